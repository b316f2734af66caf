//! The `manifests` courier, which writes a site's resources to a directory.

use std::os::unix::fs::PermissionsExt as _;

use crate::support::Bench;
use serde_json::Value;

/// atlas is a local machine, eridanus a cluster that nobody reaches.
fn bench() -> Bench {
    let bench = Bench::new("[mesh]\nname = \"prod\"\n");
    let text = format!(
        "[mesh]\nname = \"prod\"\n[signals]\nmode = \"poll\"\ncheck = [\"true\"]\n[nodes.atlas]\ncourier = \"local\"\nroot = {:?}\n\
         address = \"10.0.0.1\"\n[nodes.eridanus]\ncourier = \"manifests\"\nfolder = \"gitops/eridanus\"\naddress = \"10.0.0.2\"\n",
        bench.path("atlas")
    );
    bench.file("mesh.toml", &text);
    bench
}

const FOLDER: &str = "gitops/eridanus";

fn documents(bench: &Bench, name: &str) -> Vec<Value> {
    let text = bench.read(&format!("{FOLDER}/{name}"));
    let documents = serde_yaml_ng::Deserializer::from_str(&text);
    documents
        .map(|document| serde::Deserialize::deserialize(document).unwrap())
        .collect()
}

fn names(bench: &Bench) -> Vec<String> {
    let mut names: Vec<String> = std::fs::read_dir(bench.path(FOLDER))
        .unwrap()
        .map(|entry| entry.unwrap().file_name().into_string().unwrap())
        .collect();
    names.sort();
    names
}

fn pins(bench: &Bench) -> usize {
    let peers = bench.read("atlas/current/services/site/peers.toml");
    let (_, of_eridanus) = peers.split_once("name = \"eridanus\"").unwrap();
    let pins = of_eridanus.split("pins = ").nth(1).unwrap();
    pins.split(']').next().unwrap().matches('"').count() / 2
}

#[test]
fn push_writes_resources_and_reports_them_as_not_observed() {
    let bench = bench();
    bench.file(&format!("{FOLDER}/kustomization.yaml"), "theirs");
    let pushed = bench.grid(&["push", "--all"]).exits(0).stdout();
    assert!(pushed.contains("rendered, not observed"), "{pushed}");
    assert_eq!(
        names(&bench),
        [
            ".gitignore",
            ".grid.json",
            "kustomization.yaml",
            "resources.yaml",
            "secrets.yaml"
        ]
    );
    let kinds: Vec<Value> = documents(&bench, "resources.yaml")
        .into_iter()
        .map(|document| document["kind"].clone())
        .collect();
    assert_eq!(kinds, ["GridNetwork", "GridSite", "GridSite"]);
    let rendered = bench
        .grid(&["signals", "render", "--site", "eridanus"])
        .exits(0);
    assert_eq!(
        String::from_utf8_lossy(rendered.raw()),
        bench.read(&format!("{FOLDER}/resources.yaml"))
    );
    let mode = |name: &str| {
        let path = bench.path(&format!("{FOLDER}/{name}"));
        std::fs::metadata(path).unwrap().permissions().mode() & 0o777
    };
    assert_eq!(
        (mode("secrets.yaml"), mode("resources.yaml")),
        (0o600, 0o644)
    );
    assert_eq!(documents(&bench, "secrets.yaml").len(), 3);
    let status = bench.grid(&["status"]).exits(0).stdout();
    let line = status
        .lines()
        .find(|line| line.contains("eridanus"))
        .unwrap();
    assert!(line.contains("rendered, not observed"), "{status}");
    let status = bench.grid(&["status", "--json"]).exits(0);
    let view: Value = serde_json::from_slice(status.raw()).unwrap();
    assert_eq!(view["machines"][1]["unobserved"], true);
    assert!(view["machines"][0]["unobserved"].is_null());

    // A second push has nothing to do; one that names it mends what somebody changed, and touches nothing of theirs.
    let again = bench.grid(&["push", "--behind"]).exits(0).stdout();
    assert!(again.contains("0 machines sent"), "{again}");
    let contacted = bench.grid(&["push", "eridanus"]).exits(0).stdout();
    assert!(!contacted.contains("repaired"), "{contacted}");
    bench.file(&format!("{FOLDER}/resources.yaml"), "changed by hand");
    let probed = bench.grid(&["status", "--probe", "--exit-code"]).exits(6);
    let told = "1 file differs from what was sent: resources.yaml";
    assert!(probed.stdout().contains(told), "{}", probed.all());
    let mended = bench.grid(&["push", "eridanus"]).exits(0).stdout();
    assert!(
        mended.contains("resources.yaml was written again"),
        "{mended}"
    );
    assert_eq!(documents(&bench, "resources.yaml").len(), 3);
    assert_eq!(
        bench.read(&format!("{FOLDER}/kustomization.yaml")),
        "theirs"
    );
    let probed = bench.grid(&["status", "--probe", "--exit-code"]).exits(0);
    // Nobody was contacted for it.
    let told = "eridanus  current  rendered, not observed; output directory is intact\n";
    assert!(probed.stdout().contains(told), "{}", probed.all());
}

#[test]
fn git_does_not_stage_new_private_keys() {
    require!("git");
    let bench = bench();
    bench.file(&format!("{FOLDER}/.gitignore"), "*.bak");
    bench.file(&format!("{FOLDER}/old.bak"), "");
    let note = "added secrets.yaml to";
    bench.grid(&["push", "--all"]).exits(0).prints(note);
    bench.file(&format!("{FOLDER}/secrets.enc.yaml"), "encrypted");
    let git = |arguments: &[&str]| {
        let output = bench.around("git").args(arguments).output().unwrap();
        assert!(output.status.success(), "{output:?}");
        String::from_utf8(output.stdout).unwrap()
    };
    git(&["init"]);
    git(&["add", "-A", FOLDER]);
    let staged = git(&["ls-files"]).replace(FOLDER, "");
    assert_eq!(
        staged,
        "/.gitignore\n/.grid.json\n/resources.yaml\n/secrets.enc.yaml\n"
    );

    // Another clone lacks the file.
    std::fs::remove_file(bench.path(&format!("{FOLDER}/secrets.yaml"))).unwrap();
    let again = bench.grid(&["push", "eridanus"]).exits(0).all();
    assert!(!again.contains(note), "{again}");
    assert_eq!(documents(&bench, "secrets.yaml").len(), 3);
}

#[test]
fn secrets_that_are_encrypted_in_place_are_not_ignored() {
    let bench = bench();
    bench.grid(&["push", "--all"]).exits(0);
    std::fs::remove_file(bench.path(&format!("{FOLDER}/.gitignore"))).unwrap();
    bench.file(&format!("{FOLDER}/secrets.yaml"), "encrypted");
    bench.grid(&["push", "eridanus"]).exits(0);
    assert_eq!(documents(&bench, "secrets.yaml").len(), 3);
    assert!(!names(&bench).contains(&".gitignore".to_owned()));
}

/// Whether a push warns that the files must be applied.
fn push_warns(bench: &Bench) -> bool {
    let output = bench.grid(&["push", "--all"]).exits(0).all();
    output.contains(&format!("{FOLDER} now"))
}

fn edit(bench: &Bench, old: &str, new: &str) {
    bench.file("mesh.toml", &bench.read("mesh.toml").replace(old, new));
}

#[test]
fn a_push_that_changes_pins_warns_that_the_files_must_be_applied() {
    let bench = bench();
    let [old, new] = ["a", "b"].map(|digit| digit.repeat(64));
    let peer = format!(
        "[nodes.draco]\ncourier = 'local'\nroot = 'draco'\naddress = '192.0.2.3'\npins = ['{old}']\n"
    );
    bench.file("mesh.toml", &(bench.read("mesh.toml") + &peer));
    assert!(!push_warns(&bench));
    bench.grid(&["rotate", "--site", "atlas"]).exits(0);
    bench.grid(&["plan"]).prints("right after the push");
    assert!(push_warns(&bench));
    edit(&bench, "[nodes.draco]", "[nodes.draco]\nregion = 'eu'");
    assert!(!push_warns(&bench));
    edit(&bench, &old, &new);
    assert!(push_warns(&bench));
}

#[test]
fn under_spiffe_only_a_new_ca_must_be_applied_at_once() {
    let bench = bench();
    edit(&bench, "[signals]", "[signals]\ntrust = 'spiffe'");
    assert!(!push_warns(&bench));
    bench.grid(&["rotate", "--site", "atlas"]).exits(0);
    assert!(!push_warns(&bench));
    bench.grid(&["rotate", "--ca"]).exits(0);
    assert!(push_warns(&bench));
}

/// The day on which the sites' certificates expire, which precedes that of the CA.
fn certificate_end(bench: &Bench) -> String {
    let status = bench.grid(&["status", "--json"]).exits(0);
    let status = String::from_utf8_lossy(status.raw());
    let dates = regex::Regex::new(r#""expires": ?"([\d-]+)""#).unwrap();
    let dates = dates
        .captures_iter(&status)
        .map(|captures| captures[1].to_owned());
    dates.min().unwrap()
}

#[test]
fn under_spiffe_the_named_steps_end_the_trust_in_an_old_certificate() {
    const STEP: &str = "run `grid rotate --site eridanus`";
    let bench = bench();
    edit(&bench, "[signals]", "[signals]\ntrust = 'spiffe'");
    let push = || bench.grid(&["push", "--behind"]).exits(0);
    let trusted = || bench.read("atlas/current/services/site/authorities.pem");
    push();
    let old_authority = trusted();
    assert!(old_authority.contains("BEGIN CERTIFICATE"));
    let validity = format!("of atlas stays valid until {}", certificate_end(&bench));
    let rotated = bench.grid(&["rotate", "--site", "atlas"]).exits(0);
    let output = rotated.prints(&validity).prints("`grid rotate --ca`").all();
    assert!(!output.contains("removed"), "{output}");
    push();
    assert!(!bench.grid(&["status"]).all().contains(STEP));

    bench.grid(&["rotate", "--ca"]).exits(0).prints(STEP);
    push();
    assert!(trusted().contains(&old_authority));
    bench.grid(&["status"]).prints(STEP);
    let last_step = bench.grid(&["rotate", "--site", "eridanus"]).exits(0).all();
    assert!(!last_step.contains("--ca"), "{last_step}");
    push();
    assert!(!trusted().contains(&old_authority));
    assert!(!bench.grid(&["status"]).all().contains(STEP));
}

#[test]
fn forget_names_the_validity_of_a_certificate_only_under_spiffe() {
    for (trust, stays_valid) in [("spiffe", true), ("pin", false)] {
        let bench = bench();
        edit(
            &bench,
            "[signals]",
            &format!("[signals]\ntrust = '{trust}'"),
        );
        bench.grid(&["push", "--all"]).exits(0);
        let validity = format!("stays valid until {}", certificate_end(&bench));
        let declaration = bench.read("mesh.toml");
        bench.file(
            "mesh.toml",
            declaration.split("[nodes.eridanus]").next().unwrap(),
        );
        for site in ["eridanus", "atlas"] {
            let output = bench.grid(&["forget", site, "--yes"]).exits(0).all();
            for text in [&validity, "`grid rotate --ca`"] {
                assert_eq!(output.contains(text), stays_valid, "{output}");
            }
            let is_conditional = output.contains("whenever a site of that name is declared");
            assert_eq!(
                is_conditional,
                stays_valid && site == "eridanus",
                "{output}"
            );
        }
    }
}

#[test]
fn push_refuses_to_overwrite_foreign_file() {
    let bench = bench();
    bench.file(&format!("{FOLDER}/resources.yaml"), "theirs");
    let refused = bench.grid(&["push", "--all"]).exits(4).all();
    assert!(
        refused.contains("resources.yaml already exists, and grid did not write it"),
        "{refused}"
    );
    assert_eq!(bench.read(&format!("{FOLDER}/resources.yaml")), "theirs");
    assert!(!names(&bench).contains(&"secrets.yaml".to_owned()));
    std::fs::remove_file(bench.path(&format!("{FOLDER}/resources.yaml"))).unwrap();
    bench.grid(&["push", "--behind"]).exits(0);
}

#[test]
fn another_store_is_fenced_off_until_it_takes_over() {
    let bench = bench();
    bench.grid(&["push", "--all"]).exits(0);
    std::fs::remove_dir_all(bench.path(".grid")).unwrap();
    let before = bench.read(&format!("{FOLDER}/secrets.yaml"));
    let fenced = bench.grid(&["push", "eridanus"]).exits(8).all();
    assert!(fenced.contains("eridanus"), "{fenced}");
    assert_eq!(bench.read(&format!("{FOLDER}/secrets.yaml")), before);
    bench.grid(&["push", "--all", "--take-over"]).exits(0);
    assert_ne!(bench.read(&format!("{FOLDER}/secrets.yaml")), before);
}

#[test]
fn unobserved_site_keeps_old_pin_until_next_renewal() {
    slow!();
    let bench = bench();
    bench.grid(&["push", "--all"]).exits(0);
    assert_eq!(pins(&bench), 1);
    for _ in 0..2 {
        bench.grid(&["rotate", "--site", "eridanus"]).exits(0);
        bench.grid(&["push", "--behind"]).exits(0);
        assert_eq!(pins(&bench), 2);
        bench.grid(&["push", "--all"]).exits(0);
        assert_eq!(pins(&bench), 2);
    }
    // An observed one gives its older pin up.
    bench.grid(&["rotate", "--site", "atlas"]).exits(0);
    bench.grid(&["push", "--behind"]).exits(0);
    let sites = documents(&bench, "resources.yaml");
    let fingerprints = |index: usize| {
        let trust = &sites[index]["spec"]["trust"]["canonicalFingerprints"];
        trust.as_array().unwrap().len()
    };
    assert_eq!((fingerprints(1), fingerprints(2)), (1, 2));
}

#[test]
fn second_ca_rotation_requires_renewal_of_unobserved_site() {
    slow!();
    let bench = bench();
    let push = || bench.grid(&["push", "--behind"]).exits(0);
    push();
    bench.grid(&["rotate", "--ca"]).exits(0);
    let early = bench.grid(&["rotate", "--ca"]).exits(1);
    push();
    bench.grid(&["status", "--exit-code"]).exits(0);
    let unseen = bench.grid(&["rotate", "--ca"]).exits(1);
    insta::assert_snapshot!(crate::support::told(&[early, unseen]), @"
    $ grid rotate --ca
    ! error: the previous CA rotation is still in progress
    ! next: `grid push --behind` continues it; `grid status` shows the machines that are behind
    [exit 1]
    $ grid rotate --ca
    ! error: the previous CA is still needed: its certificates may be in use at unobserved sites (eridanus)
    ! next: apply the manifests from the last push there, run `grid rotate --site eridanus` and `grid push --behind`, then retry
    [exit 1]
    ");
    // What was written may not be applied there yet, so its peers admit both.
    assert_eq!(pins(&bench), 2);
    bench.grid(&["rotate", "--site", "eridanus"]).exits(0);
    push();
    bench.grid(&["rotate", "--ca"]).exits(0);
}

#[test]
fn manifests_node_rejects_services_and_requires_signals() {
    let bench = bench();
    bench.edit(
        "[nodes.atlas]\n",
        "[services.web]\nnode = \"eridanus\"\n[nodes.atlas]\nfolder = \"x\"\n",
    );
    bench.edit("folder = \"gitops/eridanus\"\n", "root = \"/x\"\n");
    let wrong = bench.grid(&["check"]).exits(3).all();
    for part in [
        "`folder` requires `courier = \"manifests\"`",
        "`root` cannot be used with `courier = \"manifests\"`",
        "requires an output directory",
    ] {
        assert!(wrong.contains(part), "{part} is not in {wrong}");
    }
    bench.edit("root = \"/x\"\n", "folder = \"gitops/eridanus\"\n");
    bench.edit("folder = \"x\"\n", "");
    let wrong = bench.grid(&["check"]).exits(3).all();
    assert!(
        wrong.contains("web is assigned to eridanus, which cannot run services"),
        "{wrong}"
    );
    bench.edit("[services.web]\nnode = \"eridanus\"\n", "");
    bench.edit("[signals]\nmode = \"poll\"\ncheck = [\"true\"]\n", "");
    let wrong = bench.grid(&["check"]).exits(3).all();
    assert!(
        wrong.contains("courier, which requires `[signals]`"),
        "{wrong}"
    );
}

#[test]
fn evidence_of_manifests_node_suggests_file_option() {
    let bench = bench();
    bench.grid(&["push", "--all"]).exits(0);
    for arguments in [
        &["evidence", "eridanus"][..],
        &["evidence", "clear", "eridanus", "--stale"],
    ] {
        let refused = bench.grid(arguments).exits(2).all();
        assert!(
            refused.contains("cannot connect to eridanus")
                && refused.contains("grid evidence --file FILE"),
            "{refused}"
        );
    }
}
