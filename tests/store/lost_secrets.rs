//! A restore names the generated secrets that it would revert.

use super::contract::{Fixture, says};
use super::ownership::with_secret;
use crate::support::events;
use crate::support::findings::assert_data_warning;

const KEY: &str = "m/current/services/app/key";
const PREVIEW: &str = "push --all --take-over --dry-run";

fn rotated_after_export() -> Fixture {
    let f = with_secret();
    f.bench
        .edit("[secrets.", "[secrets.stable]\ngenerate = 16\n[secrets.");
    for line in [
        "push --all",
        "store export backup",
        "rotate --secret session",
        "push --behind",
    ] {
        f.grid(line).exits(0);
    }
    f
}

#[test]
fn an_import_names_the_secrets_that_it_loses() {
    let f = rotated_after_export();
    f.bench
        .edit("[secrets.", "[secrets.later]\ngenerate = 16\n[secrets.");
    f.grid("push --behind").exits(0);
    for (line, code) in [
        ("store import backup", 1),
        ("store import backup --force", 0),
    ] {
        let output = f.grid(line).exits(code).all();
        for (secret, is_lost) in [("session", true), ("later", true), ("stable", false)] {
            let note = format!(
                "warning: the export lacks the current value of the generated secret {secret}"
            );
            assert_eq!(output.contains(&note), is_lost, "{output}");
        }
    }
}

#[test]
fn an_import_of_a_newer_export_reports_no_loss() {
    let f = rotated_after_export();
    let job = |line| f.with(&[("GRID_STORE", "../job")], line).exits(0).all();
    f.grid("store export first").exits(0);
    job("store import first");
    job("rotate --secret session");
    job("store export second");
    let output = f.grid("store import second").exits(0).all();
    assert!(!output.contains("lacks the current value"), "{output}");
}

#[test]
fn the_dry_run_of_a_take_over_names_the_secret_and_changes_nothing() {
    for has_backup in [true, false] {
        let f = rotated_after_export();
        std::fs::remove_dir_all(f.bench.path(".grid")).unwrap();
        if has_backup {
            says(f.grid("store import backup"), 0, "add `--dry-run` first");
        }
        let machine = || [KEY, "m/token", "m/log"].map(|file| f.bench.read(file));
        let before = machine();
        f.grid(PREVIEW)
            .exits(0)
            .prints("1 machine to send")
            .prints("replaces a release that this store never sent on m")
            .prints("the generated secret session would get this store's value");
        let preview = events(&f.grid(&format!("{PREVIEW} --json")).exits(0));
        for loss in ["never sent", "generated secret session"] {
            assert_data_warning(preview.last().unwrap(), "m", loss);
        }
        assert_eq!(machine(), before);

        f.grid("push --all --take-over").exits(0);
        assert_ne!(f.bench.read(KEY), before[0]);
        let output = f.grid(PREVIEW).exits(0).prints("0 machines to send").all();
        assert!(!output.contains("generated secret"), "{output}");
    }
}

#[test]
fn the_dry_run_of_a_take_over_does_not_vouch_for_an_unreachable_machine() {
    let f = rotated_after_export();
    f.grid("store import backup --force").exits(0);
    std::fs::remove_dir_all(f.bench.path("m")).unwrap();
    f.bench.file("m", "not a directory");
    f.grid(PREVIEW)
        .prints("failed to inspect m")
        .prints("the generated secret session");
}
