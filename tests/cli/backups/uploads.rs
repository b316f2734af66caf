//! The choice among uploads and manual backups below one path. The uploads are made from manual archives.

use std::io::Read as _;
use std::time::Duration;

use serde_json::{Value, json};

use super::inputs::{identity, member};
use super::mesh::{RECOVER, lose, save};
use super::{assert_data, with_data, write};
use crate::support::{Bench, one_service};

const MEDIA: &str = "m/current/services/app/media/a'b";

/// The store is local, so a push only mints the secret of the proofs.
fn with_schedule<T>(bench: &Bench, work: impl FnOnce() -> T) -> T {
    let mesh = bench.read("mesh.toml");
    let backup = "[backup]\nto = 's3://bucket/backups'\nkey = 'ID:KEY'";
    bench.file("mesh.toml", &format!("{mesh}\n{backup}\n"));
    let result = work();
    bench.file("mesh.toml", &mesh);
    result
}

fn mint_proofs(bench: &Bench) {
    with_schedule(bench, || bench.grid(&["push", "--all"]).exits(4));
    bench.grid(&["push", "--all"]).exits(0);
}

/// Saves `app` as the job of `node` would.
fn upload(bench: &Bench, node: &str) {
    // Its name has whole seconds, and must sort after the earlier backups.
    std::thread::sleep(Duration::from_secs(1));
    let compose = ["compose", node, "--out", "out", "--show-secrets"];
    with_schedule(bench, || bench.grid(&compose).exits(0));
    let proof = bench.read("out/commands/grid-backup/proof.app");
    lose(bench, &["out"]);
    let saved = bench.grid(&["backup", "app"]).exits(0);
    let plain = age::decrypt(&identity(bench), saved.raw()).unwrap();
    let mut text = String::new();
    let mut archive = tar::Archive::new(&plain[..]);
    let mut first = archive.entries().unwrap().next().unwrap().unwrap();
    first.read_to_string(&mut text).unwrap();
    let rest = &plain[512 + text.len().next_multiple_of(512)..];

    let mut header: Value = serde_json::from_str(&text).unwrap();
    let token = bench.read(&format!("{node}/token"));
    header["proof"] = json!(proof);
    header["host"] = json!({ "token": token.trim(), "boot": node, "secrets": {}, "omitted": [] });
    let plain = [&member("backup.json", header.to_string().as_bytes()), rest].concat();
    let time = jiff::Timestamp::now().strftime("%Y-%m-%dT%H%M%SZ");
    let path = format!("safe/shop/_base/app/{node}/{time}-0.age");
    bench.file(&path, "");
    let encrypted = age::encrypt(&identity(bench).to_public(), &plain).unwrap();
    std::fs::write(bench.path(&path), encrypted).unwrap();
}

fn assert_recovery_ignores_checkout(bench: &Bench, node: &str) {
    upload(bench, node);
    lose(bench, &[node]);
    bench.edit(
        "apply =",
        "files = [{ path = 'draft', content = '' }]\napply =",
    );
    bench.grid(&RECOVER).exits(0);
    let directory = bench.path(node).join("current/services/app");
    assert!(directory.join("media").exists() && !directory.join("draft").exists());
}

#[test]
fn a_manual_backup_of_emptied_files_hides_no_upload() {
    for has_earlier in [true, false] {
        let bench = one_service("persist = ['media/']\napply = ['true']");
        mint_proofs(&bench);
        bench.file(MEDIA, "old");
        if has_earlier {
            save(&bench, 0);
        }
        bench.file(MEDIA, "uploaded");
        upload(&bench, "m");
        let empty = || std::fs::remove_file(bench.path(MEDIA)).unwrap();
        let restore = || bench.grid(&["restore", "app", "safe", "--yes"]).exits(0);
        empty();
        save(&bench, 0);
        let restored = restore();
        assert_eq!(bench.read(MEDIA), "uploaded");
        restored.prints("media/ on m has become empty");

        empty();
        let accept = ["backup", "--all", "safe", "--accept-empty"];
        bench.grid(&accept).exits(0);
        restore();
        upload(&bench, "m");
        restore();
        assert!(!bench.path(MEDIA).exists());
    }
}

#[test]
fn a_repeated_recovery_still_knows_that_its_export_was_outdated() {
    for predates_schedule in [false, true] {
        let bench = with_data("");
        if predates_schedule {
            save(&bench, 0);
        }
        mint_proofs(&bench);
        if !predates_schedule {
            save(&bench, 0);
        }
        upload(&bench, "m");
        bench.grid(&["move", "app", "n", "--yes"]).exits(0);
        write(&bench, "n", "moved");
        upload(&bench, "n");
        lose(&bench, &["m", "n", ".grid"]);
        let force = ["--force"; 1];
        let recover = [&RECOVER[..], &force[..predates_schedule.into()]].concat();

        // The first attempt ends before its push, and the second one cannot reach the machine.
        let mesh = bench.read("mesh.toml");
        bench.edit(
            "apply =",
            "files = [{ path = 'a', source = 'unbuilt' }]\napply =",
        );
        bench.grid(&recover).exits(3).prints("imported ");
        bench.file("mesh.toml", &mesh);
        bench.file("n", "");
        with_schedule(&bench, || bench.grid(&recover).exits(4));
        std::fs::remove_file(bench.path("n")).unwrap();
        bench.grid(&recover).exits(0);
        assert_data(&bench, "n", "moved");

        assert_recovery_ignores_checkout(&bench, "n");
    }
}

#[test]
fn a_push_that_ends_a_recovery_makes_the_store_current_again() {
    let bench = with_data("");
    mint_proofs(&bench);
    save(&bench, 0);
    let apply = format!("apply = ['test', '!', '-e', {:?}]", bench.path("broken"));
    bench.edit("apply = ['true']", &apply);
    bench.grid(&["push", "--all"]).exits(0);
    upload(&bench, "m");
    lose(&bench, &["m", "n", ".grid"]);
    bench.file("broken/apply", "");
    bench.grid(&RECOVER).exits(4).prints("failed at apply");
    lose(&bench, &["broken"]);
    bench.grid(&["push", "--all", "--resume"]).exits(0);
    assert_recovery_ignores_checkout(&bench, "m");
}

#[test]
fn an_earlier_manual_backup_with_a_future_time_hides_no_data() {
    let bench = with_data("");
    mint_proofs(&bench);
    let old = save(&bench, 0);
    let new = old.replace("shop-2", "shop-3");
    std::fs::rename(bench.path(&old), bench.path(&new)).unwrap();
    let index = format!("{new}/index.json");
    let mut fields: Value = serde_json::from_str(&bench.read(&index)).unwrap();
    fields["time"] = json!(fields["time"].as_str().unwrap().replacen('2', "3", 1));
    bench.file(&index, &fields.to_string());
    upload(&bench, "m");
    write(&bench, "m", "newest");
    save(&bench, 0);
    write(&bench, "m", "damaged");
    bench.grid(&["restore", "app", "safe", "--yes"]).exits(0);
    assert_data(&bench, "m", "newest");
}
