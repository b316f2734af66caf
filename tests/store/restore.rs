//! Taking over machines from an outdated or a new store.

use super::contract::{Fixture, PASSWORD, says};

/// Makes a service log its activations and removals to the file `events`.
fn log_events(f: &Fixture, service: &str) {
    let log = |step| {
        format!(
            "{step} = ['sh', '-c', 'echo {step} {service} >>{}']\n",
            f.bench.path("events").display()
        )
    };
    let header = format!("[services.{service}]\n");
    f.bench.edit(
        &header,
        &format!("{header}{}{}", log("apply"), log("remove")),
    );
}

fn run(f: &Fixture, lines: &[&str]) {
    for line in lines {
        f.grid(line).exits(0);
    }
}

/// A pushed mesh with a backup. The consumer shares its machine, which is therefore sent to while it waits.
fn backed_up() -> Fixture {
    let f = Fixture::new(None);
    f.bench.edit("node = \"cygnus\"", "node = \"borealis\"");
    log_events(&f, "billing");
    run(&f, &["push --all", "store export backup"]);
    f
}

fn restore(f: &Fixture) {
    f.grid("store import backup --force").exits(0);
    f.bench.file("events", "");
}

fn generation(f: &Fixture) -> String {
    let manifest: serde_json::Value =
        serde_json::from_str(&f.bench.read("machines/borealis/grid/current/manifest.json"))
            .unwrap();
    let bound = &manifest["services"]["billing"]["bindings"]["accounts"]["generation"];
    bound
        .as_str()
        .unwrap()
        .split('@')
        .next()
        .unwrap()
        .to_owned()
}

fn accepts(f: &Fixture, password: &str) -> bool {
    f.bench
        .read("machines/atlas/accounts")
        .contains(&grid::testing::types::Digest::of(password.as_bytes()).to_string())
}

#[test]
fn a_restore_removes_no_service_and_reuses_no_generation() {
    for method in ["import", "copy", "new store"] {
        let f = backed_up();
        f.bench.copy(".grid", "copy");
        let first = f.bench.read(PASSWORD);
        run(&f, &["rotate --all", "push --behind"]);
        restore(&f);
        match method {
            "copy" => f.bench.copy("copy", ".grid"),
            "new store" => std::fs::remove_dir_all(f.bench.path(".grid")).unwrap(),
            _ => {}
        }
        run(
            &f,
            &["push --all --take-over", "status --probe --exit-code"],
        );
        assert_eq!(f.bench.read("events"), "apply billing\n", "{method}");
        assert_eq!(generation(&f), "3", "{method}");
        assert!(
            accepts(&f, &f.bench.read(PASSWORD)) && !accepts(&f, &first),
            "{method}"
        );
    }
}

#[test]
fn an_unchanged_account_restarts_nothing() {
    let f = backed_up();
    f.bench.file("notice.txt", "changed");
    run(&f, &["issue accounts/report --outside", "push --behind"]);
    restore(&f);
    says(
        f.grid("push --all --take-over"),
        0,
        "accounts/report is unknown to this store",
    );
    assert_eq!(
        (generation(&f).as_str(), f.bench.read("events").as_str()),
        ("1", "")
    );
}

#[test]
fn machines_that_consume_from_each_other_keep_their_services() {
    let f = Fixture::new(None);
    let list = f.bench.path("billing.list").display().to_string();
    f.bench.file(
        "mesh.toml",
        &format!(
            "{}\n[services.billing.provides]\nkind = 'custom'\nport = 1\ntemplate = 'accounts.list.j2'\n\
             load = ['sh', '-c', 'cat >{list}']\ncheck = ['cmp', '-', '{list}']\n\
             [services.shop]\nnode = 'atlas'\nconsumes = ['billing']\n\
             check = ['sh', '-c', 'grep $(sha256sum <bindings/billing/password | cut -c-64) {list}']\n",
            f.bench.read("mesh.toml")
        ),
    );
    log_events(&f, "billing");
    log_events(&f, "shop");
    run(
        &f,
        &[
            "push --all",
            "store export backup",
            "rotate --all",
            "push --behind",
        ],
    );
    restore(&f);
    run(
        &f,
        &["push --all --take-over", "status --probe --exit-code"],
    );
    let events = f.bench.read("events");
    let mut events: Vec<_> = events.lines().collect();
    events.sort_unstable();
    assert_eq!(events, ["apply billing", "apply shop"]);
}

#[test]
fn a_consumer_keeps_its_account_while_its_provider_is_not_taken_over() {
    let f = backed_up();
    run(&f, &["rotate --all", "push --behind"]);
    restore(&f);
    f.grid("push borealis --take-over").exits(8);
    f.bench.file("notice.txt", "changed");
    f.grid("push borealis").exits(8);
    assert!(accepts(&f, &f.bench.read(PASSWORD)));
    assert_eq!(f.bench.read("events"), "");
    run(&f, &["push atlas --take-over", "status --exit-code"]);
    assert_eq!(generation(&f), "3");
}

#[test]
fn a_cut_secret_stays_closed_while_its_consumer_is_not_taken_over() {
    let f = backed_up();
    let leaked = f.bench.read(PASSWORD);
    run(&f, &["rotate --all --cut --yes", "push --behind"]);
    restore(&f);
    f.grid("push atlas --take-over").exits(8);
    assert!(!accepts(&f, &leaked));
}

#[test]
fn a_later_revocation_is_kept_and_reported() {
    for push in [
        "push --all --take-over --quiet",
        "push --behind --take-over --json",
    ] {
        let f = backed_up();
        run(&f, &["revoke accounts/billing --yes", "push --behind"]);
        restore(&f);
        says(
            f.grid(push),
            0,
            "accounts/billing was closed after this copy of the store was made",
        );
        assert_eq!(f.bench.read("machines/atlas/accounts"), "");
        assert_eq!(f.bench.read("events"), "");
        run(&f, &["issue accounts/billing", "push --behind"]);
        assert_eq!(generation(&f), "2");
    }
}

#[test]
fn an_account_that_was_issued_again_stays_open() {
    let f = backed_up();
    run(
        &f,
        &[
            "revoke accounts/billing --yes",
            "push --behind",
            "store export backup",
            "issue accounts/billing",
            "push --behind",
        ],
    );
    restore(&f);
    says(
        f.grid("push --all --take-over"),
        0,
        "was issued again later",
    );
    assert_eq!(f.bench.read("events"), "apply billing\n");
}

#[test]
fn a_new_store_reports_an_account_that_the_provider_lacks() {
    let f = backed_up();
    run(&f, &["revoke accounts/billing --yes", "push --behind"]);
    std::fs::remove_dir_all(f.bench.path(".grid")).unwrap();
    says(
        f.grid("push --all --take-over"),
        0,
        "accounts/billing is not on its provider's list",
    );
}

#[test]
fn a_machine_restored_from_its_own_backup_revokes_nothing() {
    let f = Fixture::new(None);
    run(&f, &["unassign billing", "push --all"]);
    f.bench.copy("machines/atlas", "old-atlas");
    run(&f, &["assign billing borealis", "push --behind"]);
    f.bench.copy("old-atlas", "machines/atlas");
    f.grid("push atlas --take-over").exits(0);
    assert!(accepts(&f, &f.bench.read(PASSWORD)));
}

#[test]
fn a_restore_removes_no_replica_of_a_service_with_waves() {
    let f = Fixture::new(None);
    f.bench.edit(
        "node = \"borealis\"",
        "nodes = ['atlas', 'borealis', 'cygnus']\nrollout = { waves = [1] }",
    );
    log_events(&f, "billing");
    run(
        &f,
        &[
            "push --all",
            "store export backup",
            "rotate --all",
            "push --behind",
        ],
    );
    restore(&f);
    run(
        &f,
        &["push --all --take-over", "status --probe --exit-code"],
    );
    assert_eq!(f.bench.read("events"), "apply billing\n".repeat(3));
}

#[test]
fn a_halted_rollout_locks_out_no_replica() {
    slow!();
    let f = Fixture::new(None);
    f.bench.edit(
        "node = \"borealis\"",
        "nodes = ['borealis', 'cygnus']\nrollout = { waves = [1] }\ntest = ['true']",
    );
    f.grid("push --all").exits(0);
    f.bench.edit("test = ['true']", "test = ['false']");
    f.grid("push --behind").exits(4);
    run(&f, &["store export backup", "rotate --all"]);
    f.grid("push --behind").exits(4);
    restore(&f);
    f.grid("push --all --take-over").exits(4);
    assert_eq!(generation(&f), "3");
    for node in ["borealis", "cygnus"] {
        let password = f.bench.read(&PASSWORD.replace("borealis", node));
        assert!(accepts(&f, &password), "{node}");
    }
}

#[test]
fn a_restore_reports_the_gossip_key_and_generated_secrets() {
    slow!();
    let f = Fixture::new(None);
    f.bench.edit(
        "[defaults]\n",
        "[secrets.session]\ngenerate = 16\n\
         [signals]\nmode = 'poll'\ntrust = 'pin'\napply = ['true']\ncheck = ['true']\n[defaults]\n",
    );
    run(&f, &["push --all", "store export backup"]);
    for (rotation, is_swim) in [("rotate accounts/billing", false), ("rotate --swim", true)] {
        run(&f, &[rotation, "push --behind"]);
        restore(&f);
        let output = f.grid("push --all --take-over").exits(0).all();
        assert!(output.contains("the generated secret session"), "{output}");
        assert_eq!(output.contains("grid rotate --swim"), is_swim, "{output}");
    }
}

#[test]
fn a_replica_whose_version_no_longer_renders_stays_until_its_wave() {
    slow!();
    let f = Fixture::new(None);
    let secret = "[secrets.old]\ncommand = ['echo', 'an-old-secret']\n";
    f.bench.edit(
        "node = \"borealis\"",
        "nodes = ['borealis', 'cygnus']\nrollout = { waves = [1] }",
    );
    f.bench.file("key.j2", "{{ secrets.old }}");
    let declaration = f.bench.read("mesh.toml");
    f.bench.file(
        "mesh.toml",
        &format!(
            "{declaration}\n[[services.billing.files]]\npath = 'key'\ntemplate = 'key.j2'\n{secret}"
        ),
    );
    log_events(&f, "billing");
    run(
        &f,
        &[
            "push --all",
            "store export backup",
            "rotate --all",
            "push --behind",
        ],
    );
    restore(&f);
    f.bench.edit(secret, "");
    f.bench.file("key.j2", "none");
    run(&f, &["push --all --take-over", "status --exit-code"]);
    assert_eq!(f.bench.read("events"), "apply billing\n".repeat(2));
}
