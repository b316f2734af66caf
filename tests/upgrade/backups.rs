//! The backups of b5e7444a restore, and take their place among newer ones.
//! `fixtures/upgrade/generate-backup-order.sh` describes the fixture.

use std::fs;

use super::Fixture;
use crate::store::s3::server::{Minio, minio};

const PHOTO: &str = "machine/current/services/shop/uploads/photo";

fn unpack() -> Fixture {
    let mut fixture = Fixture::unpack_at("b5e7444a-backups", "/tmp/grid-upgrade-backups");
    let identity = fixture.bench.path("identity.txt").display().to_string();
    let variables = &mut fixture.bench.variables;
    variables.insert("GRID_IDENTITY".into(), identity);
    fixture
}

fn names_in(fixture: &Fixture, directory: &str) -> Vec<String> {
    let entries = fixture.bench.path(directory).read_dir().unwrap();
    let names = entries.map(|entry| entry.unwrap().file_name().into_string().unwrap());
    let mut names: Vec<_> = names.collect();
    names.sort();
    names
}

/// Runs with the real clock, since a bucket refuses any other.
fn recover_and_prune(fixture: &Fixture, parent: &str) {
    let (bench, old) = (&fixture.bench, names_in(fixture, "backups"));
    bench.grid(&["restore", "--all", parent, "--yes"]).exits(0);
    assert_eq!(bench.read(PHOTO), "second");
    bench.file(PHOTO, "third");
    for name in old {
        let seen = bench.grid(&["backup", "--all", parent, "--keep", "2", "--json"]);
        let saved: serde_json::Value = serde_json::from_slice(seen.exits(0).raw()).unwrap();
        assert_eq!(
            saved["removed"],
            serde_json::json!([format!("{parent}/{name}")])
        );
        fs::remove_dir_all(bench.path("machine")).unwrap();
        bench.grid(&["restore", "--all", parent, "--yes"]).exits(0);
        assert_eq!(bench.read(PHOTO), "third");
    }
}

#[test]
fn backups_in_a_directory_restore_and_are_pruned_in_order() {
    recover_and_prune(&unpack(), "backups");
}

#[test]
fn backups_in_a_bucket_restore_and_are_pruned_in_order() {
    require!(minio(), "curl");
    let (mut fixture, server) = (unpack(), Minio::start());
    fixture.bench.variables.extend(server.variables());
    for backup in names_in(&fixture, "backups") {
        for file in names_in(&fixture, &format!("backups/{backup}")) {
            let key = format!("backups/{backup}/{file}");
            server.put(&key, &fs::read(fixture.bench.path(&key)).unwrap());
        }
    }
    recover_and_prune(&fixture, "s3://grid/backups");
}
