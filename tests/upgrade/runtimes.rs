//! A runtime, a volume record, a returned snapshot and a backup's parts survive an upgrade from ebcf245e.
//! `fixtures/upgrade/generate-runtimes.sh` describes the fixture. Its mirror is gone, and its volume is not mounted.

use super::Fixture;

fn unpack() -> Fixture {
    Fixture::unpack_at("ebcf245e-runtimes", "/tmp/grid-upgrade-runtimes")
}

#[test]
fn the_snapshot_still_awaits_its_migration_on_the_installed_runtime() {
    require!("faketime");
    let fixture = unpack();
    assert_eq!(
        fixture.json(&["history"]),
        fixture.json_file("expected/history.json")
    );
    fixture
        .run(&["status", "--probe", "--exit-code"])
        .exits(6)
        .prints("the machine of shop has returned to push 1")
        .prints("media, which has the data of blog, is not mounted");
    fixture.grid(&["forget", "--volume", "blog", "--yes"]);
    fixture.grid(&["push", "--all", "--migrate", "shop"]);
    assert_eq!(fixture.bench.read("migrated"), "v2 90.1.0\n");

    // The kept version has its `runtime`.
    fixture.grid(&["rollback", "shop"]);
    fixture
        .grid(&["exec", "one", "--service", "shop", "--", "node"])
        .prints("90.1.0");
}

#[test]
fn the_backup_restores_and_outlasts_one_with_less_content() {
    require!("faketime");
    let fixture = unpack();
    let bench = &fixture.bench;
    let backup = std::fs::read_dir(bench.path("backups")).unwrap().flatten();
    let backup = backup
        .map(|entry| entry.path())
        .find(|path| path.is_dir())
        .unwrap();
    fixture.grid(&["forget", "--volume", "blog", "--yes"]);
    fixture.grid(&["push", "--all", "--migrate", "shop"]);
    let back_up = || fixture.run(&["backup", "--all", "backups", "--keep", "1"]);
    back_up();
    let archive = backup.join("blog.age");
    fixture.grid(&["restore", "blog", archive.to_str().unwrap(), "--yes"]);
    assert_eq!(
        bench.read("machines/two/grid/current/services/blog/media/upload"),
        "saved"
    );

    // The index says that `empty/` had no content, so nothing is lost with this backup.
    back_up().exits(0);
    assert!(!backup.exists());
}
