//! A service with any key of the declaration keeps its processes and its versions in an upgrade from b5e7444a.
//! `fixtures/upgrade/generate-keys.sh` describes the fixture.
//!
//! The fixture has no machines, so these tests run only commands that contact none.

use super::Fixture;

pub(super) fn unpack() -> Fixture {
    Fixture::unpack_at("b5e7444a-keys", "/tmp/grid-upgrade-keys")
}

pub(super) fn import() -> Fixture {
    let fixture = unpack();
    fixture.grid(&["store", "import", "store.grid"]);
    fixture
}

#[test]
fn nothing_is_restarted_or_built() {
    require!("faketime");
    let fixture = import();
    // Every push looks up an image that is declared by its name. The route gains rules, which only reloads the balancer.
    // The machine skips a `setup` that differs only in grid's own functions.
    assert_eq!(
        fixture.grid(&["plan"]).stdout(),
        "prepare the image of named
inspect the data of mysql on box
inspect the data of postgresql on box
round 0
  box
    load the image of built (skipped if the machine has it)
    load the image of model (skipped if the machine has it)
    load the image of named (skipped if the machine has it)
    setup built (skipped if the machine has run it before)
    setup named (skipped if the machine has run it before)
    setup shop (skipped if the machine has run it before)
    setup shop-web (skipped if the machine has run it before)
    start grid-watch
    restart shop-web (new settings)
request the home page of shop on box
dry run: 1 machine to send, 0 failed, 0 already current
shop is rolled back to the version of push 2, until its declared version changes
"
    );

    let mut history = fixture.json(&["history"]);
    let import = history["entries"].as_array_mut().unwrap().pop().unwrap();
    assert_eq!(import["command"], "store import store.grid");
    assert_eq!(history, fixture.json_file("expected/history.json"));
    assert_eq!(
        fixture.json(&["provisions", "--show-secrets"]),
        fixture.json_file("expected/provisions.json")
    );
}

#[test]
fn every_version_is_kept_and_the_declared_one_is_recognised() {
    require!("faketime");
    let fixture = import();
    let changes = regex::Regex::new(r"\d+ files? of \w+ changed").unwrap();
    for (service, push, is_declared, changed_files) in [
        ("shop", "1", false, Some("1 file of shop changed")),
        ("shop", "2", false, None),
        ("shop", "3", true, Some("1 file of shop changed")),
        ("model", "1", false, Some("2 files of model changed")),
        ("model", "2", true, None),
        ("built", "1", true, None),
        ("named", "1", true, None),
    ] {
        let rollback = fixture.grid(&["rollback", service, "--to", push, "--dry-run"]);
        let shown = rollback.stdout();
        let changes: Vec<_> = changes
            .find_iter(&shown)
            .map(|found| found.as_str())
            .collect();
        assert_eq!(changes, Vec::from_iter(changed_files), "{shown}");
        let is_rolled_back = shown.contains(&format!("{service} is rolled back"));
        assert_eq!(is_rolled_back, !is_declared, "{service} {push}: {shown}");
    }
}

/// The halt ends if the digest of the service's files differs from the stored one.
#[test]
fn a_halted_restart_and_an_open_drain_remain() {
    require!("faketime");
    unpack()
        .grid(&["--mesh", "failed", "status"])
        .prints("restart of api halted at edge in push 2")
        .prints("api may be drained on edge");
}

#[test]
fn the_journal_continues_its_chain() {
    require!("faketime");
    let fixture = unpack();
    let check = ["--mesh", "failed", "store", "check"];
    fixture.grid(&check).prints("is intact");
    fixture.grid(&["--mesh", "failed", "store", "export", "failed.grid"]);
    fixture.grid(&check).prints("is intact");
}
