//! The backups that `--keep` leaves, and the one that a recovery takes.

use super::mesh::{RECOVER, lose, save};
use super::{assert_data, json, with_data, wrap, write};
use crate::support::Bench;

const PHOTO: &str = "m/current/services/app/media/a'b";

fn delete(bench: &Bench, path: &str) {
    std::fs::remove_file(bench.path(path)).unwrap();
}

#[test]
fn the_last_backup_with_content_stays_until_the_loss_is_accepted() {
    let bench = with_data("");
    let (older, full) = (save(&bench, 0), save(&bench, 0));
    delete(&bench, PHOTO);
    let backup = ["backup", "--all", "safe", "--keep", "1"];
    for _ in 0..2 {
        let saved = json(
            "backup",
            bench.grid(&[&backup[..], &["--json"]].concat()).exits(0),
        );
        assert_eq!(saved["emptied"].as_array().unwrap().len(), 1);
        assert_eq!(saved["emptied"][0]["name"], "media/");
        assert_eq!(saved["emptied"][0]["last_content"], full.as_str());
        assert!(bench.path(&full).exists() && !bench.path(&older).exists());
    }
    bench.grid(&["push", "--all"]).exits(0);
    bench
        .grid(&backup)
        .exits(0)
        .prints("warning: media/ of app on m is empty");
    bench
        .grid(&["backup", "--all", "safe", "--accept-empty"])
        .exits(0);
    let seen = bench.grid(&backup).exits(0);
    assert!(!seen.all().contains("warning") && !bench.path(&full).exists());
}

#[test]
fn a_backup_without_parts_in_its_index_counts_as_having_content() {
    slow!();
    let bench = with_data("");
    delete(&bench, PHOTO);
    let released = save(&bench, 0);
    let path = format!("{released}/index.json");
    let mut index: serde_json::Value = serde_json::from_str(&bench.read(&path)).unwrap();
    index.as_object_mut().unwrap().remove("parts").unwrap();
    bench.file(&path, &index.to_string());
    for _ in 0..3 {
        save(&bench, 0);
    }
    assert!(bench.path(&released).exists());
}

#[test]
fn a_recovery_takes_the_last_archive_with_content() {
    slow!();
    let bench = with_data("");
    let full = save(&bench, 0);
    delete(&bench, PHOTO);
    delete(&bench, "m/current/services/app/var/my db");
    delete(&bench, "m/data/app/var%2Fmy db");
    save(&bench, 0);
    lose(&bench, &["m"]);
    bench
        .grid(&RECOVER)
        .exits(0)
        .prints(&format!("unlike in {full}, so that backup is used for app"));
    assert_data(&bench, "m", "first");
    let history = bench.grid(&["history"]).exits(0).all();
    assert!(!history.contains("exit 4"), "{history}");

    delete(&bench, PHOTO);
    bench.grid(&RECOVER).exits(0);
    assert_data(&bench, "m", "first");
}

#[test]
fn a_recovery_passes_over_an_incomplete_backup_and_stops_at_a_damaged_one() {
    let mut bench = with_data("");
    let older = save(&bench, 0);
    write(&bench, "m", "second");
    let newer = save(&bench, 0);
    let script = format!(
        "[ ! -e {} ] || exit 2; exec $real \"$@\"",
        bench.path("broken").display()
    );
    wrap(&mut bench, "tar", &script);
    bench.file("broken", "");
    let failed = json(
        "backup",
        bench.grid(&["backup", "--all", "safe", "--json"]).exits(4),
    );
    assert_eq!(failed["failures"][0]["service"], "app");
    assert_eq!(failed["failures"][0]["message"], failed["problems"][0]);
    delete(&bench, "broken");
    lose(&bench, &["m"]);

    for (file, cause) in [
        ("index.json", "failed to read its index.json"),
        ("app.age", "app.age is missing"),
    ] {
        let path = format!("{newer}/{file}");
        bench.copy(&path, "intact");
        match file {
            "index.json" => bench.file(&path, "{"),
            _ => delete(&bench, &path),
        }
        bench
            .grid(&RECOVER)
            .exits(1)
            .prints(&format!("the newest backup, {newer}, is damaged"))
            .prints(cause)
            .prints(&format!("`grid restore --all {older}`"));
        bench.copy("intact", &path);
    }
    let incomplete = failed["directory"].as_str().unwrap();
    bench
        .grid(&RECOVER)
        .exits(0)
        .prints(&format!("{incomplete} is newer, but incomplete"));
    assert_data(&bench, "m", "second");
}

#[test]
fn a_header_with_too_many_recipients_is_refused() {
    let bench = with_data("");
    let stanza = format!("-> X25519 {0}\n{0}\n", "A".repeat(43));
    let header = format!(
        "age-encryption.org/v1\n{}--- {}\n",
        stanza.repeat(50_000),
        "A".repeat(43)
    );
    bench.file("many.age", &header);
    bench
        .grid(&["restore", "app", "many.age", "--yes"])
        .exits(1)
        .prints("its header exceeds 4 MiB");
}

fn save_at(bench: &Bench, offset: &str, parent: &str) -> String {
    let seen = bench.grid_at(offset, &["backup", "--all", parent, "--json"]);
    json("backup", seen.exits(0))["directory"]
        .as_str()
        .unwrap()
        .to_owned()
}

#[test]
fn a_backup_from_a_clock_that_was_ahead_neither_wins_nor_stays() {
    require!("faketime");
    let bench = with_data("");
    let ahead = save_at(&bench, "+365d", "safe");
    write(&bench, "m", "later");
    save(&bench, 0);
    lose(&bench, &["m", ".grid"]);
    bench.grid(&RECOVER).exits(0);
    assert_data(&bench, "m", "later");
    let newest = save(&bench, 0);
    assert!(!bench.path(&ahead).exists());
    delete(&bench, &format!("{newest}/index.json"));
    bench.grid(&RECOVER).exits(1).prints("is damaged");
}

#[test]
fn the_store_orders_a_backup_from_a_slow_clock_in_another_directory() {
    slow!();
    require!("faketime");
    let bench = with_data("");
    save(&bench, 0);
    let behind = save_at(&bench, "-30d", "spool");
    let collected = behind.replace("spool", "safe");
    std::fs::rename(bench.path(&behind), bench.path(&collected)).unwrap();
    bench.grid(&RECOVER[..3]).exits(2).prints(&collected);
}

#[test]
fn a_future_backup_without_an_order_is_not_chosen() {
    require!("faketime");
    let bench = with_data("");
    save(&bench, 0);
    let path = format!("{}/index.json", save_at(&bench, "+365d", "safe"));
    let mut index: serde_json::Value = serde_json::from_str(&bench.read(&path)).unwrap();
    index.as_object_mut().unwrap().remove("order").unwrap();
    bench.file(&path, &index.to_string());
    bench.grid(&RECOVER).exits(1).prints("dated in the future");
}
