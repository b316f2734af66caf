//! A store with handovers and a firewall survives an upgrade from 30c51789. `fixtures/upgrade/generate-handovers.sh`
//! describes the fixture: the balancer on `box` is retained, and `market` waits for the data of `app`.
//!
//! The fixture has no machines, so these tests run only commands that contact none.

use super::Fixture;

fn unpack() -> Fixture {
    Fixture::unpack_at("30c51789-handovers", "/tmp/grid-upgrade-handovers")
}

#[test]
fn the_successor_still_waits_for_the_data() {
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
    fixture
        .run(&["status", "--exit-code"])
        .exits(6)
        .prints("market would start without the database app")
        .prints("market would start without the persistent files of app");
    fixture
        .run(&["plan"])
        .exits(4)
        .prints("keeps app until its move completes");
}

#[test]
fn the_replaced_balancer_stays_until_it_is_released() {
    require!("faketime");
    let fixture = unpack();
    let release = ["push", "--retire-balancer", "box", "--dry-run"];
    fixture.run(&release).exits(2).prints("cannot release box");
    fixture.bench.edit("services.market", "services.app");
    fixture
        .grid(&["plan"])
        .prints("box still serves shop.example");
}

#[test]
fn the_providers_and_the_firewall_rules_are_unchanged() {
    require!("faketime");
    let fixture = unpack();
    let diff = || fixture.grid(&["diff", "box"]).all();
    let changes = diff();
    assert!(!changes.contains("grid-firewall/rules"), "{changes}");
    for path in ["services/db/", "services/cache/"] {
        assert!(!changes.contains(path), "{changes}");
    }
    let plan = fixture.run(&["plan"]).prints("setup cache").stdout();
    assert!(!plan.contains("    restart "), "{plan}");

    // The diff does name such files, and compares them with the stored ones.
    fixture.bench.edit("192.0.2.0/24", "198.51.100.0/24");
    let changes = diff();
    for part in ["grid-firewall/rules", "192.0.2.0/24", "198.51.100.0/24"] {
        assert!(changes.contains(part), "{changes}");
    }
}
