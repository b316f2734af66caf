//! The script that asks a MySQL server as its `admin` survives an upgrade from c34a39f1.
//! `fixtures/upgrade/generate-mysql-admin.sh` describes the fixture.

use super::Fixture;

#[test]
fn a_server_with_an_admin_stays_as_it_is() {
    require!("faketime");
    let fixture = Fixture::unpack_at("c34a39f1-mysql-admin", "/tmp/grid-upgrade-mysql-admin");
    for command in ["history", "provisions"] {
        assert_eq!(
            fixture.json(&[command]),
            fixture.json_file(&format!("expected/{command}.json"))
        );
    }
    // grid's functions in `setup` have changed since.
    let plan = fixture
        .run(&["plan"])
        .exits(4)
        .prints("ports open to every network: 3306")
        .stdout();
    let mut steps = plan.lines().filter_map(|line| line.strip_prefix("    "));
    assert!(steps.all(|step| step.starts_with("setup ")), "{plan}");
    assert!(plan.contains("1 machine to send, 0 failed"), "{plan}");
    fixture.grid(&["compose", "box", "--out", "composed"]);
    assert!(
        fixture
            .bench
            .path("composed/commands/db/bind-address")
            .exists()
    );
}
