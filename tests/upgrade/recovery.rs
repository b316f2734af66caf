//! A backup directory and renames survive an upgrade from 30c51789. `fixtures/upgrade/generate-recovery.sh` describes the
//! fixture: `shop` became `market`, the mesh was backed up, and `news` now waits for the files of `blog`.

use super::Fixture;

fn unpack() -> Fixture {
    Fixture::unpack_at("30c51789-recovery", "/tmp/grid-upgrade-recovery")
}

#[test]
fn the_backup_directory_recovers_a_lost_mesh() {
    require!("faketime");
    let fixture = unpack();
    let bench = &fixture.bench;
    let session = "machines/one/grid/current/services/market/session";
    let secret = bench.read(session);
    for directory in ["machines", ".grid"] {
        std::fs::remove_dir_all(bench.path(directory)).unwrap();
    }
    bench.file("mesh.toml", &bench.read("expected/backed-up.toml"));

    fixture.grid(&["restore", "--all", "backups", "--yes"]);
    fixture.assert_data("one", "market", "second");
    fixture.assert_data("two", "blog", "saved");
    assert_eq!(bench.read(session), secret);
    fixture.grid(&["status", "--probe", "--exit-code"]);
}

#[test]
fn a_pending_rename_completes_and_a_former_name_still_matches_its_backup() {
    require!("faketime");
    let fixture = unpack();
    assert_eq!(
        fixture.json(&["history"]),
        fixture.json_file("expected/history.json")
    );
    fixture
        .run(&["push", "--all"])
        .exits(4)
        .prints("news waits for its data");
    assert_eq!(fixture.bench.read("applied"), "");

    fixture.grid(&["move", "--yes"]);
    fixture.assert_data("two", "news", "unsaved");
    fixture.assert_data("one", "market", "third");

    fixture.grid(&["restore", "market", "shop.age", "--yes"]);
    fixture.assert_data("one", "market", "first");
    fixture.grid(&["status", "--probe", "--exit-code"]);
}
