//! Set-aside files and backups survive an upgrade from eb4ae43c.
//! `fixtures/upgrade/generate-uploads.sh` describes the fixture.

use super::Fixture;

fn unpack() -> Fixture {
    Fixture::unpack_at("eb4ae43c-uploads", "/tmp/grid-upgrade-uploads")
}

#[test]
fn a_new_persist_entry_takes_back_the_recorded_files() {
    require!("faketime");
    let fixture = unpack();
    let photo = "machines/one/grid/current/services/shop/uploads/2026/a photo";
    assert!(!fixture.bench.path(photo).exists());
    fixture.bench.edit("\"kept/\"", "'kept/', 'uploads/'");
    fixture.grid(&["push", "--all"]);
    assert_eq!(fixture.bench.read(photo), "photo");
}

#[test]
fn an_accepted_omission_and_a_move_keep_no_backup() {
    require!("faketime");
    let saved = unpack().json(&["backup", "--all", "backups", "--keep", "1"]);
    assert_eq!(saved["removed"].as_array().unwrap().len(), 2, "{saved}");
}
