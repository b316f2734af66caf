//! Minting and rotating the SWIM key with the real commands.

use std::collections::BTreeMap;
use std::os::unix::fs::PermissionsExt as _;

use crate::support::Bench;

const SITES: [&str; 3] = ["atlas", "borealis", "caelum"];

/// Each delivery appends the site's name, its sending key and its other keys to the file `log`.
fn declare(bench: &Bench, sites: &[&str], more: &str) {
    let log = r#"echo $(sed -n 's/^site = //p' site.toml) $(cat swim.key) $(cat swim-next.key) $(cat swim-previous.key) >>"$0""#;
    let mut text = format!(
        "[mesh]\nname = \"prod\"\n[signals]\ncheck = [\"true\"]\napply = [\"sh\", \"-c\", {log:?}, {:?}]\n{more}\n",
        bench.path("log")
    );
    for (n, site) in (2..).zip(sites) {
        text += &format!(
            "[nodes.{site}]\ncourier = \"local\"\naddress = \"127.0.0.{n}\"\nroot = {:?}\n",
            bench.path(site)
        );
    }
    bench.file("mesh.toml", &text);
}

fn pushed(sites: &[&str], more: &str) -> Bench {
    let bench = Bench::new("[mesh]\nname = \"prod\"\n");
    declare(&bench, sites, more);
    bench.grid(&["push", "--all"]).exits(0);
    bench
}

fn run(bench: &Bench, command: &str, exit: i32) -> String {
    bench
        .grid(&command.split(' ').collect::<Vec<_>>())
        .exits(exit)
        .all()
}

/// The keys of a site, starting with the one that it sends with.
fn keys(bench: &Bench, site: &str) -> Vec<String> {
    let read = |file| {
        std::fs::read_to_string(bench.path(&format!("{site}/current/services/site/{file}.key")))
            .ok()
    };
    ["swim", "swim-next", "swim-previous"]
        .into_iter()
        .filter_map(read)
        .collect()
}

/// Checks that after each delivery, every site accepted the sending key of every other.
fn assert_no_gap(bench: &Bench) {
    let log = bench.read("log");
    let mut sites = BTreeMap::new();
    for line in log.lines() {
        let (site, keys) = line.split_once(' ').unwrap();
        sites.insert(site, keys.split(' ').collect::<Vec<_>>());
        for sender in sites.values() {
            assert!(
                sites.values().all(|keys| keys.contains(&sender[0])),
                "{log}"
            );
        }
    }
    assert_eq!(sites.len(), SITES.len());
}

#[test]
fn one_push_rotates_the_swim_key_without_a_gap() {
    let bench = pushed(&SITES, "");
    let old = keys(&bench, "atlas");
    let file = bench.path("atlas/current/services/site/swim.key");
    assert_eq!(file.metadata().unwrap().permissions().mode() & 0o777, 0o600);
    assert!(run(&bench, "rotate --swim", 0).contains("minted SWIM key 2"));
    assert!(run(&bench, "signals diff", 0).contains("SWIM keys"));
    run(&bench, "push --behind", 0);
    let new = keys(&bench, "atlas");
    assert_eq!((old.len(), new.len()), (1, 1));
    assert_ne!(old, new);
    assert_no_gap(&bench);
    assert!(!run(&bench, "status --exit-code", 0).contains("SWIM"));
    assert!(!run(&bench, "compose atlas", 0).contains(&new[0]));
}

#[test]
fn a_held_site_delays_rotations_and_a_new_site_joins_meanwhile() {
    slow!();
    let bench = pushed(&SITES[..2], "");
    let old = keys(&bench, "atlas").remove(0);
    run(&bench, "rotate --swim", 0);
    declare(&bench, &SITES, "");
    run(&bench, "hold borealis repair", 0);
    for _ in 0..2 {
        let output = bench.grid(&["push", "--behind"]).all();
        assert!(output.contains("rotation waits for borealis"), "{output}");
        assert_eq!(keys(&bench, "caelum")[0], old);
        run(&bench, "rotate --swim", 0);
    }
    run(&bench, "unhold borealis", 0);
    run(&bench, "push --behind", 0);
    assert!(SITES.iter().all(|site| !keys(&bench, site).contains(&old)));
    assert_no_gap(&bench);
}

#[test]
fn removing_a_site_rotates_the_swim_key_and_adding_one_does_not() {
    let bench = pushed(&SITES[..2], "");
    let old = keys(&bench, "atlas");
    declare(&bench, &SITES, "");
    run(&bench, "push --behind", 0);
    assert_eq!(keys(&bench, "caelum"), old);
    declare(&bench, &SITES[..2], "");
    run(&bench, "push --behind", 0);
    assert!(!keys(&bench, "atlas").contains(&old[0]));
    assert_eq!(keys(&bench, "atlas"), keys(&bench, "borealis"));
}

#[test]
fn a_rotation_waits_for_confirmation_that_manifests_were_applied() {
    slow!();
    let cluster =
        "[nodes.cluster]\ncourier = \"manifests\"\naddress = \"127.0.0.9\"\nfolder = \"cluster\"";
    let bench = pushed(&SITES, cluster);
    let assert_secret = |entries: &[(&str, &String)]| {
        let text = bench.read("cluster/secrets.yaml");
        let secret: serde_json::Value =
            serde_yaml_ng::from_str(text.rsplit("\n---\n").next().unwrap()).unwrap();
        assert_eq!(
            secret["data"],
            serde_json::json!(entries.iter().copied().collect::<BTreeMap<_, _>>())
        );
        assert!(
            bench
                .read("cluster/resources.yaml")
                .contains(secret["metadata"]["name"].as_str().unwrap())
        );
        assert!(
            keys(&bench, "atlas")
                .iter()
                .eq(entries.iter().map(|(_, key)| *key))
        );
    };
    let old = keys(&bench, "atlas").remove(0);
    assert_secret(&[("key", &old)]);
    run(&bench, "rotate --swim", 0);
    assert!(run(&bench, "rotate --swim --applied", 1).contains("out of date"));
    assert!(run(&bench, "push --behind", 0).contains("grid rotate --swim --applied"));
    let new = keys(&bench, "atlas").remove(1);
    assert_secret(&[("key", &old), ("next", &new)]);
    for entries in [&[("key", &new), ("previous", &old)][..], &[("key", &new)]] {
        run(&bench, "rotate --swim --applied", 0);
        run(&bench, "push --behind", 0);
        assert_secret(entries);
    }
    assert!(run(&bench, "rotate --swim --applied", 1).contains("no SWIM key rotation"));
    assert_no_gap(&bench);
}

#[test]
fn invalid_swim_settings_and_a_rotation_without_a_key_are_errors() {
    let bench = Bench::new("[mesh]\nname = \"prod\"\n");
    declare(&bench, &SITES, "");
    assert!(run(&bench, "rotate --swim", 1).contains("no SWIM key"));
    for setting in ["port = 0", "probe_interval_ms = 5", "suspicion_ms = 600001"] {
        declare(&bench, &SITES, &format!("swim = {{ {setting} }}"));
        assert!(run(&bench, "check", 3).contains(&format!("{setting} is not between")));
    }
}

#[test]
fn the_output_of_a_failed_command_does_not_show_the_swim_key() {
    let bench = pushed(&SITES[..1], "");
    bench.edit(
        "echo $(sed",
        "echo shown $(cat swim.key); exit 1; echo $(sed",
    );
    let output = bench.grid(&["push", "atlas"]).all();
    assert!(output.contains("shown"), "{output}");
    assert!(!output.contains(&keys(&bench, "atlas")[0]), "{output}");
}
