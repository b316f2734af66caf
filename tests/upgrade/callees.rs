//! A callee's port, stopped processes, a shared database and the records of failures survive an upgrade from 6750782d.
//! `fixtures/upgrade/generate-callees.sh` describes the fixture.

use std::fs;

use super::Fixture;

pub(super) fn unpack() -> Fixture {
    Fixture::unpack_at("6750782d-callees", "/tmp/grid-upgrade-callees")
}

#[test]
fn the_markers_and_accounts_stay_as_they_are() {
    require!("faketime");
    let fixture = unpack();
    for command in ["history", "provisions"] {
        assert_eq!(
            fixture.json(&[command]),
            fixture.json_file(&format!("expected/{command}.json"))
        );
    }
    // grid's scripts, and its functions in `setup`, have changed since.
    let plan = fixture.grid(&["plan"]).stdout();
    let mut steps = plan.lines().filter_map(|line| line.strip_prefix("    "));
    let is_harmless = |step: &str| {
        step.starts_with("setup ")
            || ["apply grid-firewall", "no file changes or restarts"].contains(&step)
    };
    assert!(steps.all(is_harmless), "{plan}");
    assert!(plan.contains("2 machines to send, 0 failed"), "{plan}");
    fixture
        .grid(&["status"])
        .prints("app.report is stopped on edge")
        .prints("app.worker is stopped on edge");
}

#[test]
fn the_store_keeps_its_records_of_failures_and_renames() {
    require!("faketime");
    let fixture = unpack();
    let bench = &fixture.bench;
    fs::remove_dir_all(bench.path(".grid")).unwrap();
    for name in [".grid", "mesh.toml"] {
        fs::rename(bench.path(&format!("failed/{name}")), bench.path(name)).unwrap();
    }
    fixture.grid(&["store", "check"]);
    fixture.assert_stored(&[
        r"renamed_nodes: \{[^}]*edge[^}]*front",
        r"skipped_retests: \{[^}]*db[^}]*front",
        r"held_versions: \{[^}]*box[^}]*notes",
        r"halted_outside_version: Some\(6\)",
        r"rollback_to: Some\(1\)",
    ]);
}
