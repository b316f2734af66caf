//! The `data` record, unfinished transfers and a backup of files survive an upgrade from 30900c1.
//! `fixtures/upgrade/generate-data.sh` describes the fixture: `moved` went from machine one to two, and the controller
//! was killed in the same move of `moving` and in a restore of `restoring`.

use std::path::Path;

use super::Fixture;

fn unpack() -> Fixture {
    Fixture::unpack_at("30900c1-data", "/tmp/grid-upgrade-data")
}

/// The fixture after a push has ended both transfers.
fn unpack_and_recover() -> Fixture {
    let fixture = unpack();
    fixture.grid(&["assign", "moving", "one"]);
    fixture.grid(&["push", "--all"]);
    fixture
}

impl Fixture {
    #[track_caller]
    pub(super) fn assert_data(&self, node: &str, service: &str, text: &str) {
        for path in ["media/a'b", "var/my db"] {
            let path = format!("machines/{node}/grid/current/services/{service}/{path}");
            assert_eq!(self.bench.read(&path), text, "{path}");
        }
    }
}

#[test]
fn a_push_finishes_the_restore_and_undoes_the_move() {
    require!("faketime");
    let fixture = unpack();
    let history = fixture.json_file("expected/history.json");
    assert_eq!(fixture.json(&["history"]), history);
    fixture.grid(&["store", "check"]);
    fixture
        .run(&["status", "--exit-code"])
        .exits(6)
        .prints("writers of moving are shut out")
        .prints("writers of restoring are shut out");

    let push = fixture.run(&["push", "--all"]);
    push.exits(4).prints("moving waits for its data");
    fixture.assert_data("one", "restoring", "first");
    fixture.assert_data("one", "moving", "first");
    fixture.assert_data("two", "moved", "second");
    assert_eq!(fixture.bench.read("applied"), "moving\nrestoring\n");

    fixture.grid(&["move", "moving", "--yes"]);
    fixture.assert_data("two", "moving", "first");
    fixture.grid(&["status", "--probe", "--exit-code"]);
}

#[test]
fn the_copy_that_a_move_left_stays_outdated() {
    require!("faketime");
    let fixture = unpack_and_recover();
    fixture.grid(&["assign", "moved", "one"]);
    let push = fixture.run(&["push", "--behind"]);
    push.exits(4).prints("is an outdated copy on one");
    fixture.assert_data("two", "moved", "second");
}

#[test]
fn a_backup_of_files_is_restored() {
    require!("faketime");
    let fixture = unpack_and_recover();
    let media = "machines/two/grid/current/services/moved/media";
    let [large, link] = ["large", "link"].map(|name| fixture.bench.path(media).join(name));
    std::fs::remove_file(&large).unwrap();
    std::fs::remove_file(&link).unwrap();

    fixture.grid(&["restore", "moved", "moved.age", "--yes"]);
    fixture.assert_data("two", "moved", "first");
    let content = std::fs::read_to_string(large).unwrap();
    assert_eq!(content.len(), 1_100_000);
    assert_eq!(content.trim_start_matches('0'), "1");
    assert_eq!(link.read_link().unwrap(), Path::new("large"));
    fixture.grid(&["status", "--probe", "--exit-code"]);
}
