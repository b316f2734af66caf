//! The backups that `--keep` leaves, and the one that a recovery takes.

use super::locations::{Backups, Location};
use super::mesh::lose;
use super::{SECOND_MACHINE, assert_data, json, on_two_machines, with_data, wrap, write};
use crate::support::findings::assert_data_warning;
use crate::support::{Bench, one_service};

const PHOTO: &str = "m/current/services/app/media/a'b";

on_both_locations!(
    the_last_backup_with_content_stays_until_the_loss_is_accepted,
    a_narrower_path_does_not_replace_a_backup_and_a_wider_one_does: slow,
    an_empty_directory_replaces_no_backup_of_a_path_inside_it: slow,
    another_machine_does_not_replace_the_backup_of_one_that_left: slow,
    moved_data_replaces_its_backup_unless_it_was_abandoned_later: slow,
    a_renamed_machine_replaces_its_own_backups: slow,
    a_machine_that_is_reinstalled_under_a_new_name_replaces_no_backup: slow,
    a_new_machine_at_the_location_of_abandoned_data_replaces_no_backup: slow,
    a_backup_without_parts_in_its_index_counts_as_having_content: slow,
    a_recovery_takes_the_last_archive_with_content: slow,
    a_recovery_passes_over_an_incomplete_backup_and_stops_at_a_damaged_one,
    a_backup_from_a_clock_that_was_ahead_neither_wins_nor_stays: slow,
    the_store_orders_a_backup_from_a_slow_clock_in_another_directory: slow,
    a_future_backup_without_an_order_is_not_chosen: slow,
);

fn the_last_backup_with_content_stays_until_the_loss_is_accepted(location: Location) {
    let bench = location.of(with_data(""));
    let (older, full) = (bench.save(0), bench.save(0));
    bench.delete(PHOTO);
    let backup = ["backup", "--all", bench.parent, "--keep", "1"];
    for _ in 0..2 {
        let saved = json(
            "backup",
            bench.grid(&[&backup[..], &["--json"]].concat()).exits(0),
        );
        assert_eq!(saved["emptied"].as_array().unwrap().len(), 1);
        assert_eq!(saved["emptied"][0]["name"], "media/");
        assert_data_warning(&saved, "m", "media/ of app on m is empty");
        let findings = saved["findings"].as_array().unwrap().iter();
        let warnings = findings.filter(|finding| finding["severity"] == "warning");
        assert_eq!(
            warnings.map(|warning| &warning["kind"]).collect::<Vec<_>>(),
            ["data"]
        );
        assert_eq!(saved["emptied"][0]["last_content"], full.as_str());
        assert!(bench.has(&full) && !bench.has(&older));
    }
    bench.grid(&["push", "--all"]).exits(0);
    let output = bench.grid(&backup).exits(0).all();
    let warnings = output.matches("warning: media/ of app on m is empty");
    assert_eq!(warnings.count(), 1, "{output}");
    bench.back_up(&["--accept-empty"]).exits(0);
    let seen = bench.grid(&backup).exits(0);
    assert!(!seen.all().contains("warning") && !bench.has(&full));
}

/// Makes a backup with `--keep 1`, after which `count` backups must be left. Returns the output.
#[track_caller]
fn prune_to(bench: &Backups, count: usize, flags: &[&str]) -> String {
    let flags = [&["--keep", "1"], flags].concat();
    let output = bench.back_up(&flags).exits(0).all();
    assert_eq!(bench.count(), count, "{output}");
    assert_eq!(output.contains("--keep leaves"), count > 1, "{output}");
    output
}

fn push_edit(bench: &Bench, from: &str, to: &str) {
    bench.edit(from, to);
    bench
        .grid(&["push", "--all", "--accept-data", "app"])
        .exits(0);
}

fn a_narrower_path_does_not_replace_a_backup_and_a_wider_one_does(location: Location) {
    let bench = location.of(with_data(""));
    bench.file("m/current/services/app/media/uploads/a", "upload");
    prune_to(&bench, 1, &[]);
    push_edit(&bench, "'var/my db'", "'var/'");
    prune_to(&bench, 1, &[]);
    let whole = bench.save(0);
    push_edit(&bench, "'media/'", "'media/uploads/'");
    for _ in 0..2 {
        let output = prune_to(&bench, 2, &[]);
        assert!(
            output.contains("media/ of app on m is only partly backed up"),
            "{output}"
        );
        assert!(bench.has(&whole));
    }
    prune_to(&bench, 1, &["--accept-empty"]);
}

fn an_empty_directory_replaces_no_backup_of_a_path_inside_it(location: Location) {
    let bench = location.of(with_data(""));
    let first = bench.save(0);
    push_edit(&bench, "'var/my db'", "'var/other/'");
    bench.file("m/current/services/app/var/other/a", "upload");
    prune_to(&bench, 2, &[]);
    push_edit(&bench, "'var/other/'", "'var/'");
    lose(&bench, &["m/current/services/app/var/other"]);
    prune_to(&bench, 3, &[]);
    assert!(bench.has(&first));
}

fn another_machine_does_not_replace_the_backup_of_one_that_left(location: Location) {
    let bench = location.of(on_two_machines());
    let both = bench.save(0);
    bench.grid(&["assign", "app", "m"]).exits(0);
    bench
        .grid(&["push", "--all", "--accept-data", "app"])
        .exits(0);
    let output = prune_to(&bench, 2, &[]);
    assert!(
        output.contains("media/ of app on n is not backed up"),
        "{output}"
    );
    assert!(bench.has(&both));
    prune_to(&bench, 1, &["--accept-empty"]);
}

fn moved_data_replaces_its_backup_unless_it_was_abandoned_later(location: Location) {
    let bench = location.of(with_data("[nodes.o]\ncourier = 'local'\nroot = 'o'"));
    bench.save(0);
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

fn a_renamed_machine_replaces_its_own_backups(location: Location) {
    let bench = location.of(with_addresses());
    bench.save(0);
    rename_machine(&bench, "m", "k", &["n"]);
    rename_machine(&bench, "k", "l", &["n"]);
    prune_to(&bench, 1, &[]);

    rename_machine(&bench, "l", "m", &["n"]);
    bench.delete(PHOTO);
    let output = prune_to(&bench, 2, &[]);
    assert_eq!(output.matches("unlike in").count(), 1, "{output}");
    assert!(output.contains("media/ of app on m is empty"), "{output}");
}

fn a_machine_that_is_reinstalled_under_a_new_name_replaces_no_backup(location: Location) {
    let bench = location.of(one_service(
        "persist = ['media/', 'var/my db']\napply = ['true']",
    ));
    push_edit(&bench, "[nodes.m]", "[nodes.m]\naddress = '127.0.0.1'");
    write(&bench, "m", "first");
    let first = bench.save(0);
    lose(&bench, &["m"]);
    declare_new_name(&bench, "m", "k", &[]);
    bench.grid(&["push", "k"]).exits(4);
    bench.grid(&["push", "k", "--accept-data", "app"]).exits(0);
    write(&bench, "m", "unrelated");
    prune_to(&bench, 2, &[]);
    assert!(bench.has(&first));
}

fn a_new_machine_at_the_location_of_abandoned_data_replaces_no_backup(location: Location) {
    let bench = location.of(with_addresses());
    let first = bench.save(0);
    bench.grid(&["assign", "app", "n"]).exits(0);
    bench
        .grid(&["push", "--all", "--accept-data", "app"])
        .exits(0);
    lose(&bench, &["m"]);
    rename_machine(&bench, "m", "k", &["n"]);
    write(&bench, "m", "unrelated");
    write(&bench, "n", "other");
    prune_to(&bench, 2, &[]);
    assert!(bench.has(&first));
}

fn a_backup_without_parts_in_its_index_counts_as_having_content(location: Location) {
    slow!();
    let bench = location.of(with_data(""));
    bench.delete(PHOTO);
    let released = bench.save(0);
    bench.remove_from_index(&released, "parts");
    for _ in 0..3 {
        bench.save(0);
    }
    assert!(bench.has(&released));
}

fn a_recovery_takes_the_last_archive_with_content(location: Location) {
    slow!();
    let bench = location.of(with_data(""));
    let full = bench.save(0);
    bench.delete(PHOTO);
    bench.delete("m/current/services/app/var/my db");
    bench.delete("m/data/app/var%2Fmy db");
    bench.save(0);
    lose(&bench, &["m"]);
    bench
        .recover()
        .exits(0)
        .prints(&format!("unlike in {full}, so that backup is used for app"));
    assert_data(&bench, "m", "first");
    let history = bench.grid(&["history"]).exits(0).all();
    assert!(!history.contains("exit 4"), "{history}");

    bench.delete(PHOTO);
    bench.recover().exits(0);
    assert_data(&bench, "m", "first");
}

fn a_recovery_passes_over_an_incomplete_backup_and_stops_at_a_damaged_one(location: Location) {
    let mut bench = location.of(with_data(""));
    let older = bench.save(0);
    write(&bench, "m", "second");
    let newer = bench.save(0);
    let script = format!(
        "[ ! -e {} ] || exit 2; exec $real \"$@\"",
        bench.path("broken").display()
    );
    wrap(&mut bench, "tar", &script);
    bench.file("broken", "");
    let failed = json("backup", bench.back_up(&["--json"]).exits(4));
    assert_eq!(failed["failures"][0]["service"], "app");
    assert_eq!(failed["failures"][0]["message"], failed["problems"][0]);
    bench.delete("broken");
    lose(&bench, &["m"]);

    for (file, content, cause) in [
        ("index.json", Some("{"), "failed to read its index.json"),
        ("index.json", Some(""), "failed to read its index.json"),
        ("index.json", None, "failed to read its index.json"),
        ("app.age", None, "app.age is missing"),
    ] {
        let path = format!("{newer}/{file}");
        let intact = bench.get(&path);
        match content {
            Some(content) => bench.put(&path, content.as_bytes()),
            None => bench.delete(&path),
        }
        bench
            .recover()
            .exits(1)
            .prints(&format!("the newest backup, {newer}, is damaged"))
            .prints(cause)
            .prints(&format!("`grid restore --all {older}`"));
        bench.put(&path, &intact);
    }
    let incomplete = failed["directory"].as_str().unwrap();
    bench
        .recover()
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

/// Saves to another directory, and copies the backup from there: a bucket refuses the requests of a wrong clock.
fn save_at(bench: &Backups, offset: &str) -> String {
    let seen = bench.grid_at(offset, &["backup", "--all", "spool", "--json"]);
    let saved = json("backup", seen.exits(0));
    let spooled = saved["directory"].as_str().unwrap();
    let collected = spooled.replace("spool", bench.parent);
    bench.copy_backup(spooled, &collected);
    collected
}

fn a_backup_from_a_clock_that_was_ahead_neither_wins_nor_stays(location: Location) {
    require!("faketime");
    let bench = location.of(with_data(""));
    let ahead = save_at(&bench, "+365d");
    write(&bench, "m", "later");
    bench.save(0);
    lose(&bench, &["m", ".grid"]);
    bench.recover().exits(0);
    assert_data(&bench, "m", "later");
    let newest = bench.save(0);
    assert!(!bench.has(&ahead));
    bench.delete(&format!("{newest}/index.json"));
    bench.recover().exits(1).prints("is damaged");
}

fn the_store_orders_a_backup_from_a_slow_clock_in_another_directory(location: Location) {
    slow!();
    require!("faketime");
    let bench = location.of(with_data(""));
    bench.save(0);
    let behind = save_at(&bench, "-30d");
    bench
        .grid(&["restore", "--all", bench.parent])
        .exits(2)
        .prints(&behind);
}

fn a_future_backup_without_an_order_is_not_chosen(location: Location) {
    require!("faketime");
    let bench = location.of(with_data(""));
    bench.save(0);
    bench.remove_from_index(&save_at(&bench, "+365d"), "order");
    bench.recover().exits(1).prints("dated in the future");
}
