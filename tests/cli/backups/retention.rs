//! The backups that `--keep` leaves, and the one that a recovery takes.

use super::mesh::{RECOVER, lose, save};
use super::{SECOND_MACHINE, assert_data, json, on_two_machines, with_data, wrap, write};
use crate::support::findings::assert_data_warning;
use crate::support::{Bench, one_service};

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
        assert_data_warning(&saved, "m", "media/ of app on m is empty");
        let findings = saved["findings"].as_array().unwrap().iter();
        let warnings = findings.filter(|it| it["severity"] == "warning");
        assert_eq!(
            Vec::from_iter(warnings.map(|it| &it["kind"])),
            ["data", "backup"]
        );
        assert_eq!(saved["emptied"][0]["last_content"], full.as_str());
        assert!(bench.path(&full).exists() && !bench.path(&older).exists());
    }
    bench.grid(&["push", "--all"]).exits(0);
    let output = bench.grid(&backup).exits(0).all();
    let warnings = output.matches("warning: media/ of app on m is empty");
    assert_eq!(warnings.count(), 1, "{output}");
    bench
        .grid(&["backup", "--all", "safe", "--accept-empty"])
        .exits(0);
    let seen = bench.grid(&backup).exits(0);
    assert!(!seen.all().contains("warning") && !bench.path(&full).exists());
}

/// Makes a backup with `--keep 1`, after which `count` backups must be left. Returns the output.
#[track_caller]
fn prune_to(bench: &Bench, count: usize, flags: &[&str]) -> String {
    let command = [&["backup", "--all", "safe", "--keep", "1"], flags].concat();
    let output = bench.grid(&command).exits(0).all();
    assert_eq!(
        std::fs::read_dir(bench.path("safe")).unwrap().count(),
        count,
        "{output}"
    );
    assert_eq!(output.contains("--keep leaves"), count > 1, "{output}");
    output
}

fn push_edit(bench: &Bench, from: &str, to: &str) {
    bench.edit(from, to);
    bench.grid(&["push", "--all"]).exits(0);
}

#[test]
fn a_narrower_path_does_not_replace_a_backup_and_a_wider_one_does() {
    let bench = with_data("");
    bench.file("m/current/services/app/media/uploads/a", "upload");
    prune_to(&bench, 1, &[]);
    push_edit(&bench, "'var/my db'", "'var/'");
    prune_to(&bench, 1, &[]);
    let whole = save(&bench, 0);
    push_edit(&bench, "'media/'", "'media/uploads/'");
    for _ in 0..2 {
        let output = prune_to(&bench, 2, &[]);
        assert!(
            output.contains("media/ of app on m is only partly backed up"),
            "{output}"
        );
        assert!(bench.path(&whole).exists());
    }
    prune_to(&bench, 1, &["--accept-empty"]);
}

#[test]
fn an_empty_directory_replaces_no_backup_of_a_path_inside_it() {
    let bench = with_data("");
    let first = save(&bench, 0);
    push_edit(&bench, "'var/my db'", "'var/other/'");
    bench.file("m/current/services/app/var/other/a", "upload");
    prune_to(&bench, 2, &[]);
    push_edit(&bench, "'var/other/'", "'var/'");
    lose(&bench, &["m/current/services/app/var/other"]);
    prune_to(&bench, 3, &[]);
    assert!(bench.path(&first).exists());
}

#[test]
fn another_machine_does_not_replace_the_backup_of_one_that_left() {
    let bench = on_two_machines();
    let both = save(&bench, 0);
    bench.grid(&["assign", "app", "m"]).exits(0);
    bench
        .grid(&["push", "--all", "--accept-data", "app"])
        .exits(0);
    let output = prune_to(&bench, 2, &[]);
    assert!(
        output.contains("media/ of app on n is not backed up"),
        "{output}"
    );
    assert!(bench.path(&both).exists());
    prune_to(&bench, 1, &["--accept-empty"]);
}

#[test]
fn moved_data_replaces_its_backup_unless_it_was_abandoned_later() {
    let bench = with_data("[nodes.o]\ncourier = 'local'\nroot = 'o'");
    save(&bench, 0);
    bench.grid(&["move", "app", "n", "--yes"]).exits(0);
    prune_to(&bench, 1, &[]);

    bench.grid(&["move", "app", "m", "--yes"]).exits(0);
    bench.grid(&["assign", "app", "o"]).exits(0);
    bench
        .grid(&["push", "--all", "--accept-data", "app"])
        .exits(0);
    write(&bench, "o", "unrelated");
    prune_to(&bench, 2, &[]);
}

/// Follows the manual. `others` are the further machines of the service.
fn rename_machine(bench: &Bench, old: &str, new: &str, others: &[&str]) {
    declare_new_name(bench, old, new, others);
    bench.grid(&["push", new, "--take-over", "--yes"]).exits(0);
}

fn declare_new_name(bench: &Bench, old: &str, new: &str, others: &[&str]) {
    let assignment = regex::Regex::new("(?m)^nodes? = .*").unwrap();
    let nodes = format!("nodes = {:?}", [&[new], others].concat());
    bench.file(
        "mesh.toml",
        &assignment.replace(&bench.read("mesh.toml"), nodes),
    );
    bench.edit(&format!("[nodes.{old}]"), &format!("[nodes.{new}]"));
    bench.grid(&["forget", old, "--yes"]).exits(0);
}

/// Without an address, a local machine's location depends on its name.
fn with_addresses() -> Bench {
    let bench = one_service(&format!(
        "persist = ['media/', 'var/my db']\napply = ['true']\n{SECOND_MACHINE}\naddress = '127.0.0.2'"
    ));
    bench.edit("[nodes.m]", "[nodes.m]\naddress = '127.0.0.1'");
    bench.grid(&["assign", "app", "m", "n"]).exits(0);
    bench.grid(&["push", "--all"]).exits(0);
    write(&bench, "m", "first");
    bench
}

#[test]
fn a_renamed_machine_replaces_its_own_backups() {
    let bench = with_addresses();
    save(&bench, 0);
    rename_machine(&bench, "m", "k", &["n"]);
    rename_machine(&bench, "k", "l", &["n"]);
    prune_to(&bench, 1, &[]);

    rename_machine(&bench, "l", "m", &["n"]);
    delete(&bench, PHOTO);
    let output = prune_to(&bench, 2, &[]);
    assert_eq!(output.matches("unlike in").count(), 1, "{output}");
    assert!(output.contains("media/ of app on m is empty"), "{output}");
}

#[test]
fn a_machine_that_is_reinstalled_under_a_new_name_replaces_no_backup() {
    let bench = one_service("persist = ['media/', 'var/my db']\napply = ['true']");
    push_edit(&bench, "[nodes.m]", "[nodes.m]\naddress = '127.0.0.1'");
    write(&bench, "m", "first");
    let first = save(&bench, 0);
    lose(&bench, &["m"]);
    declare_new_name(&bench, "m", "k", &[]);
    bench.grid(&["push", "k"]).exits(4);
    bench.grid(&["push", "k", "--accept-data", "app"]).exits(0);
    write(&bench, "m", "unrelated");
    prune_to(&bench, 2, &[]);
    assert!(bench.path(&first).exists());
}

#[test]
fn a_new_machine_at_the_location_of_abandoned_data_replaces_no_backup() {
    let bench = with_addresses();
    let first = save(&bench, 0);
    bench.grid(&["assign", "app", "n"]).exits(0);
    bench
        .grid(&["push", "--all", "--accept-data", "app"])
        .exits(0);
    lose(&bench, &["m"]);
    rename_machine(&bench, "m", "k", &["n"]);
    write(&bench, "m", "unrelated");
    write(&bench, "n", "other");
    prune_to(&bench, 2, &[]);
    assert!(bench.path(&first).exists());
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
