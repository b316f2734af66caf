//! The tests that are due, and the stamp of a migration, survive an upgrade from ebcf245e.
//! `fixtures/upgrade/generate-health.sh` describes the fixture.
//!
//! The fixture has no machines, so these tests run only commands that contact none.

use grid::testing::store::{Holder, Identity, MeshStore, Store as _, StoreDir, StoreLocation};

use super::Fixture;

fn unpack() -> Fixture {
    Fixture::unpack_at("ebcf245e-health", "/tmp/grid-upgrade-health")
}

#[test]
fn the_store_keeps_its_optional_fields() {
    require!("faketime");
    let fixture = unpack();
    fixture.grid(&["store", "check"]);
    assert_eq!(
        fixture.json(&["history"]),
        fixture.json_file("expected/history.json")
    );
    assert_eq!(
        fixture.json(&["provisions", "--show-secrets"]),
        fixture.json_file("expected/provisions.json")
    );
    let problems = fixture.json(&["status"])["problems"].take();
    for expected in fixture.json_file("expected/status.json")["problems"]
        .as_array()
        .unwrap()
    {
        assert!(
            problems.as_array().unwrap().contains(expected),
            "{expected} is not in {problems}"
        );
    }

    // No command prints these fields.
    let identity = Identity::read(&fixture.bench.path("identity.txt")).unwrap();
    let holder = Holder::here("maria", "read", jiff::Timestamp::now());
    let mut store = MeshStore::reading(
        StoreLocation::directory(StoreDir::beside(&fixture.bench.mesh)),
        identity,
        holder,
    );
    let state = format!("{:?}", store.load().unwrap());
    for field in [
        r"stamped_push: Some\(2\)",
        r"untested_firewalls: \{[^}]*data[^}]*web",
        r"failed_pushes: \{[^}]*data",
        r"pages: Some\([^)]*/index.html",
    ] {
        assert!(
            regex::Regex::new(field).unwrap().is_match(&state),
            "{field}"
        );
    }
}

#[test]
fn the_providers_are_neither_restarted_nor_set_up_again() {
    require!("faketime");
    let fixture = unpack();
    let plan = || fixture.run(&["plan"]).prints("setup cache").stdout();
    let changes = fixture.grid(&["diff", "data"]).all();
    for provider in ["db", "cache"] {
        assert!(
            !changes.contains(&format!("services/{provider}/")),
            "{changes}"
        );
        assert!(
            !plan().contains(&format!("restart {provider}")),
            "{}",
            plan()
        );
        // The machine does not run `setup` again if only grid's functions, before this call, have changed.
        let setup = changes
            .split("diff data ")
            .find(|file| file.starts_with(&format!("commands/{provider}/setup")));
        let (_, declared) = setup.unwrap().split_once("\n install_packages ").unwrap();
        assert!(
            !declared.contains("\n+") && !declared.contains("\n-"),
            "{declared}"
        );
    }
    fixture
        .bench
        .edit("kind = \"redis\"", "kind = \"redis\", tls = true");
    assert!(plan().contains("restart cache (new apply)"), "{}", plan());
}
