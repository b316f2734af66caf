//! A restore names the generated secrets that it would revert.

use super::contract::Fixture;
use super::ownership::with_secret;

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
            let note = format!("lacks the current value of the generated secret {secret}");
            assert_eq!(output.contains(&note), is_lost, "{output}");
        }
    }
}

#[test]
fn an_import_of_a_newer_export_reports_no_loss() {
    let f = rotated_after_export();
    f.grid("store export newer").exits(0);
    f.grid("store import backup --force").exits(0);
    let output = f.grid("store import newer --force").exits(0).all();
    assert!(output.contains("imported"), "{output}");
    let job = |line| f.with(&[("GRID_STORE", "../job")], line).exits(0).all();
    f.grid("store export first").exits(0);
    job("store import first");
    job("rotate --secret session");
    job("store export second");
    let output = f.grid("store import second").exits(0).all();
    assert!(!output.contains("lacks the current value"), "{output}");
}
