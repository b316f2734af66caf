//! `grid set-aside`, and set-aside files in `grid status --probe`.

use serde_json::{Value, json};

use crate::support::schema::hold;
use crate::support::{Bench, Seen, a_push_that_applies, all_current, go_on, one_service};

const RUN: &str = "20260101T000000Z-1";

fn parse(schema: &str, seen: &Seen) -> Value {
    let value: Value = serde_json::from_slice(seen.raw()).unwrap();
    hold(schema, std::slice::from_ref(&value));
    value
}

/// Puts a file of `size` bytes where a push would have set it aside.
fn put(bench: &Bench, node: &str, service: &str, path: &str, size: usize) -> std::path::PathBuf {
    let path = format!("machines/{node}/grid/set-aside/{service}/{RUN}/{path}");
    bench.file(&path, &"x".repeat(size));
    bench.path(&path)
}

#[test]
fn a_file_that_a_push_set_aside_is_listed_and_removed() {
    let bench = one_service("files = [{ path = 'conf', source = 'conf' }]");
    bench.file("conf", "1");
    bench.grid(&["push", "m"]).exits(0);
    bench
        .grid(&["set-aside", "--remove"])
        .exits(0)
        .prints("no files are set aside");
    bench.file("m/current/services/app/media/photo.jpg", &"x".repeat(2048));
    for version in ["2", "3"] {
        bench.file("conf", version);
        bench.grid(&["push", "m", "--accept-data", "app"]).exits(0);
    }
    bench
        .grid(&["status", "--probe", "--exit-code"])
        .exits(0)
        .prints("set aside: 1 file, 2.0 KiB (app/media/photo.jpg)")
        .prints("`grid set-aside`");
    let status = parse("status", &bench.grid(&["status", "--probe", "--json"]));
    let listed = parse("set-aside", &bench.grid(&["set-aside", "--json"]).exits(0));
    assert_eq!(status["set_aside"], listed["machines"]);
    assert_eq!(
        listed["machines"]["m"]["directories"][0]["files"],
        json!([{ "path": "media/photo.jpg", "bytes": 2048 }])
    );

    bench
        .grid(&["set-aside", "m", "--remove"])
        .exits(2)
        .prints("media/photo.jpg")
        .prints("--yes");
    bench
        .grid(&["set-aside"])
        .exits(0)
        .prints("2.0 KiB  media/photo.jpg");
    bench
        .grid(&["set-aside", "m", "--remove", "--yes"])
        .exits(0)
        .prints("m  deleted [DIR]/mesh/m/set-aside/app/")
        .prints("media/photo.jpg");
    assert!(!bench.path("m/set-aside/app").exists());
    bench.grid(&["history"]).prints("set-aside m --remove");
    let status = parse(
        "status",
        &bench
            .grid(&["status", "--probe", "--json", "--exit-code"])
            .exits(0),
    );
    assert_eq!(status.get("set_aside"), None);
    bench.grid(&["push", "m"]).exits(0);
}

#[test]
fn removal_is_limited_to_the_selected_machine_and_service() {
    let bench = all_current();
    let removed = put(&bench, "atlas", "former", "a", 1);
    let kept = [
        put(&bench, "atlas", "accounts", "a", 1),
        put(&bench, "cygnus", "former", "a", 1),
    ];
    bench.file("outside/a", "kept");
    std::os::unix::fs::symlink(bench.path("outside"), removed.with_file_name("link")).unwrap();
    let note = |service| {
        format!(
            "set aside a of {service} in {}\n",
            bench
                .path(&format!("machines/atlas/grid/set-aside/{service}/{RUN}"))
                .display()
        )
    };
    bench.file(
        "machines/atlas/grid/set-aside/.unreported",
        &(note("former") + &note("accounts")),
    );

    let arguments = [
        "set-aside",
        "atlas",
        "--service",
        "former",
        "--remove",
        "--yes",
        "--json",
    ];
    let result = parse("set-aside", &bench.grid(&arguments).exits(0));
    assert_eq!(
        (&result["removed"], &result["machines"]["atlas"]["count"]),
        (&json!(true), &json!(2))
    );
    assert!(!removed.exists() && kept.iter().all(|path| path.exists()));
    assert_eq!(bench.read("outside/a"), "kept");
    assert_eq!(
        bench.read("machines/atlas/grid/set-aside/.unreported"),
        note("accounts")
    );
    for service in ["../current", "*", ""] {
        bench
            .grid(&["set-aside", "--service", service, "--remove", "--yes"])
            .exits(2);
    }
    bench.grid(&["set-aside", "nowhere"]).exits(2);
}

#[test]
fn every_file_is_counted_whatever_its_name() {
    let bench = all_current();
    for name in ["a\n7 b", "..dots", ".hidden/*", "-n", "\x1b[2J"] {
        put(&bench, "atlas", "accounts", name, 10);
    }
    for n in 0..250 {
        put(&bench, "atlas", "many", &n.to_string(), 2);
    }
    bench.file(
        "machines/atlas/grid/set-aside/accounts/my notes/a",
        "not set aside by grid",
    );
    let listed = parse("set-aside", &bench.grid(&["set-aside", "--json"]).exits(0));
    let atlas = &listed["machines"]["atlas"];
    assert_eq!(
        (&atlas["count"], &atlas["bytes"]),
        (&json!(255), &json!(550))
    );
    assert_eq!(
        atlas["directories"][0]["files"].as_array().unwrap().len(),
        5
    );
    let text = bench
        .grid(&["set-aside", "--remove", "--yes"])
        .exits(0)
        .prints("and 150 more files");
    assert!(!text.all().contains('\x1b'));
    assert!(
        bench
            .path("machines/atlas/grid/set-aside/accounts/my notes/a")
            .exists()
    );
}

#[test]
fn nothing_is_removed_during_a_push() {
    let bench = all_current();
    let files = ["atlas", "cygnus"].map(|node| put(&bench, node, "notice", "a", 1));
    let mut push = a_push_that_applies(&bench);
    let [idle, busy] =
        ["atlas", "cygnus"].map(|node| bench.grid(&["set-aside", node, "--remove", "--yes"]));
    let listed = bench.grid(&["set-aside"]);
    go_on(&bench);
    assert!(push.wait().unwrap().success());
    idle.exits(7);
    busy.exits(4).prints("cygnus: a send is in progress");
    listed.exits(0).prints("cygnus/grid/set-aside/notice");
    assert!(files.iter().all(|path| path.exists()));
}

#[test]
fn a_directory_that_grew_during_the_prompt_is_kept() {
    use std::io::{BufRead as _, BufReader, Read as _, Write as _};
    use std::process::Stdio;

    require!("script");
    let bench = all_current();
    let listed = put(&bench, "atlas", "accounts", "a", 1);
    let unchanged = put(&bench, "atlas", "other", "a", 1);
    let command = format!("exec {} set-aside --remove", env!("CARGO_BIN_EXE_grid"));
    let mut terminal = bench.around("script");
    terminal
        .args(["-qec", &command, "/dev/null"])
        .env("SHELL", "/bin/sh");
    let mut terminal = terminal
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .spawn()
        .unwrap();
    let mut output = BufReader::new(terminal.stdout.take().unwrap());
    let mut text = Vec::new();
    output.read_until(b'?', &mut text).unwrap();
    put(&bench, "atlas", "accounts", "late", 1);
    terminal.stdin.as_mut().unwrap().write_all(b"y\n").unwrap();
    output.read_to_end(&mut text).unwrap();
    let text = String::from_utf8_lossy(&text);
    assert_eq!(terminal.wait().unwrap().code(), Some(4), "{text}");
    assert!(text.contains("Delete 2 files"), "{text}");
    assert!(listed.exists() && !unchanged.exists(), "{text}");
}
