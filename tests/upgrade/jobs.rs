//! Scheduled runs, singletons, image options and a machine's unsynced work survive an upgrade from eb4ae43c.
//! `fixtures/upgrade/generate-jobs.sh` describes the fixture.
//!
//! The fixture has no machines, so these tests run only commands that contact none.

use std::fs;
use std::process::Command;

use super::Fixture;

pub(super) fn unpack() -> Fixture {
    Fixture::unpack_at("eb4ae43c-jobs", "/tmp/grid-upgrade-jobs")
}

#[test]
fn the_store_keeps_its_optional_fields() {
    require!("faketime");
    let fixture = unpack();
    let bench = &fixture.bench;
    assert_eq!(
        fixture.json(&["history"]),
        fixture.json_file("expected/history.json")
    );
    assert_eq!(
        fixture.json(&["provisions", "--show-secrets"]),
        fixture.json_file("expected/provisions.json")
    );

    fs::remove_dir_all(bench.path(".grid")).unwrap();
    fs::rename(bench.path("interrupted"), bench.path(".grid")).unwrap();
    fixture.grid(&["store", "check"]);
    fixture.assert_stored(&[
        r#"job_bindings: \{JobBinding .*runs: \{"[0-9a-f]{32}": "report""#,
        "has_background_work: true",
        "is_single: true",
        r"options: \[[^\]]*/dev/null",
        r"options: \[[^\]]*shm-size=134217728",
    ]);
}

/// Runs `script` among the machine's records, after the functions for package records.
fn run_on_records(fixture: &Fixture, script: &str) -> String {
    let library = include_str!("../../src/shell_library/package_records.sh");
    let output = Command::new("bash")
        .args(["-c", &format!("{library}\n{script}")])
        .current_dir(fixture.bench.path("records"))
        .output()
        .unwrap();
    assert!(output.status.success(), "{output:?}");
    String::from_utf8(output.stdout).unwrap()
}

#[test]
fn an_installation_from_an_earlier_boot_is_repeated() {
    let script = r#"
        package_records=${package_records#/var/lib/}
        never_ask() { :; }; resume_dpkg() { :; }; sync() { :; }
        dpkg-query() { shift 3; printf 'installed %s\n' "$@"; }
        purge_doubtful() { printf 'purge %s\n' $doubtful; }
        apt_install() { printf 'install %s\n' "$@"; }
        repair_unsynced_packages"#;
    let fixture = unpack();
    let calls = run_on_records(&fixture, script);
    for call in ["purge redis-tools\n", "install redis-server\n"] {
        assert!(calls.contains(call), "{calls}");
    }
    assert_eq!(run_on_records(&fixture, script), "");
}

#[test]
fn an_image_load_from_an_earlier_boot_is_dropped() {
    let transfer = include_str!("../../src/image/transfer.sh");
    let script = format!(
        "require_root() {{ :; }}; log() {{ echo \"$@\" >&3; }}\n\
         GRID_RELEASE=$PWD/current engine=log action=none\n\
         {transfer}\ndrop_unsynced_loads 3>&1"
    );
    let fixture = unpack();
    let calls = run_on_records(&fixture, &script);
    let removal = regex::Regex::new(r"^version\nrmi \S+model:[0-9a-f]{64}\n$").unwrap();
    assert!(removal.is_match(&calls), "{calls}");
    assert_eq!(run_on_records(&fixture, &script), "");
}
