//! Directory sources, and checkouts that lack sources.

mod missing_sources;
mod partial_checkouts;
mod unfetched;

use std::fs::{self, Permissions};
use std::os::unix::fs::{PermissionsExt as _, symlink};

use crate::support::{Bench, one_service};

const DEPLOYED: &str = "m/current/services/app";

fn application(keys: &str) -> Bench {
    let bench = one_service(&format!("files = [{{ source = 'app/', {keys} }}]"));
    bench.file("app/lib/main.py", "main");
    bench.file("app/run", "run");
    fs::set_permissions(bench.path("app/run"), Permissions::from_mode(0o775)).unwrap();
    bench
}

fn mode(bench: &Bench, path: &str) -> Option<u32> {
    let file = bench.path(DEPLOYED).join(path).metadata().ok()?;
    Some(file.permissions().mode() & 0o7777)
}

#[test]
fn a_tree_keeps_executable_bits_and_links_and_loses_deleted_files() {
    let bench = application("path = 'app', exclude = ['*.pyc', '/tests', 'cache/']");
    let skipped = [
        "app/lib/a.pyc",
        "app/tests/a",
        "app/lib/cache/a",
        "app/.git/HEAD",
    ];
    let kept = ["app/lib/tests/a", "app/cache", "app/.hidden", "app/page.j2"];
    for path in skipped.iter().chain(&kept) {
        bench.file(path, path);
    }
    symlink("../run", bench.path("app/lib/start")).unwrap();
    assert_eq!(bench.grid(&["check"]).exits(0).stderr(), "");
    bench.grid(&["push", "m"]).exits(0);
    assert_eq!(skipped.map(|path| mode(&bench, path)), [None; 4]);
    assert_eq!(kept.map(|path| mode(&bench, path)), [Some(0o644); 4]);
    assert_eq!(mode(&bench, "app/lib/start"), Some(0o755));
    assert!(bench.path(DEPLOYED).join("app/lib/start").is_symlink());
    bench.grid(&["compose", "m", "--out", "out"]).exits(0);
    assert!(bench.path("out/services/app/app/lib/start").is_symlink());

    fs::remove_dir_all(bench.path("app/lib")).unwrap();
    bench.grid(&["push", "m"]).exits(0);
    assert_eq!(mode(&bench, "app/lib"), None);
}

#[test]
fn unchanged_files_are_available_for_repair_and_rollback() {
    slow!();
    let bench = application("path = 'app'");
    // The link and app/run have the same digest.
    symlink("run", bench.path("app/link")).unwrap();
    bench.grid(&["push", "m"]).exits(0);
    fs::remove_dir_all(bench.path(DEPLOYED).join("app")).unwrap();
    bench.file("app/second", "2");
    bench.grid(&["push", "m"]).exits(0);
    assert_eq!(mode(&bench, "app/link"), Some(0o755));
    fs::remove_dir_all(bench.path("app")).unwrap();
    bench.file("app/third", "3");
    bench.grid(&["push", "m"]).exits(0);
    bench.grid(&["rollback", "app"]).exits(0);
    assert_eq!(bench.read(&format!("{DEPLOYED}/app/link")), "run");
    assert!(bench.path(DEPLOYED).join("app/link").is_symlink());
    assert_eq!(mode(&bench, "app/third"), None);
    bench.grid(&["diff", "--exit-code"]).exits(0);
}

#[test]
fn a_declared_mode_keeps_programs_executable() {
    let bench = application("path = '.', mode = '0640'");
    bench.grid(&["push", "m"]).exits(0);
    assert_eq!(mode(&bench, "lib/main.py"), Some(0o640));
    assert_eq!(mode(&bench, "run"), Some(0o750));
}

#[test]
fn a_tree_at_an_absolute_path_leaves_other_files_alone() {
    let bench = application("path = 'TARGET/'");
    bench.edit("TARGET", bench.path("www").to_str().unwrap());
    bench.file("www/upload", "kept");
    bench.grid(&["push", "m"]).exits(0);
    assert_eq!(bench.read("www/run"), "run");
    fs::remove_file(bench.path("app/run")).unwrap();
    bench.grid(&["push", "m"]).exits(0);
    assert!(!bench.path("www/run").exists());
    assert_eq!(bench.read("www/upload"), "kept");
    symlink("lib", bench.path("app/link")).unwrap();
    bench
        .grid(&["check"])
        .exits(3)
        .prints("\"app/link\" cannot be installed");
}

#[test]
fn bad_links_and_sockets_are_refused_by_name_before_sending() {
    let bench = application("path = 'app'");
    let bad = bench.path("app/lib/bad");
    symlink("../other", bench.path("app/lib/shallow")).unwrap();
    let refused = |cause: &str| {
        bench
            .grid(&["push", "m"])
            .exits(3)
            .prints("app/lib/bad")
            .prints(cause);
        assert!(!bench.path("m").exists());
    };
    for (target, cause) in [
        ("../../mesh.toml", "leaves the directory"),
        ("../../app/run", "leaves the directory"),
        ("shallow/../../mesh.toml", "leaves the directory"),
        (bench.path("app/run").to_str().unwrap(), "absolute path"),
        ("bad", "loop"),
        ("..", "loop"),
    ] {
        symlink(target, &bad).unwrap();
        refused(cause);
        fs::remove_file(&bad).unwrap();
    }
    std::os::unix::net::UnixListener::bind(&bad).unwrap();
    refused("is a socket");
    bench.edit("path = 'app'", "path = 'app', exclude = ['bad']");
    bench.grid(&["check"]).exits(0);
}

#[test]
fn invalid_entries_are_explained() {
    for (keys, error) in [
        ("path = 'a', exclude = ['*']", "has no files to deliver"),
        ("path = 'a', exclude = ['[']", "invalid pattern"),
        ("path = 'a', exclude = ['!']", "is empty"),
        ("path = ''", "cannot be empty"),
        ("path = '../a'", "'..'"),
        (
            "path = 'a' }, { path = 'a/run', content = ''",
            "a/run twice",
        ),
        (
            "path = 'a' }, { path = 'b', source = 'dist/'",
            "\"dist\" not found",
        ),
        (
            "path = 'a' }, { path = 'b', source = 'app/run', exclude = ['x']",
            "`exclude` requires",
        ),
    ] {
        application(keys).grid(&["check"]).exits(3).prints(error);
    }
}

#[test]
fn includes_follow_symbolic_links() {
    let bench = one_service("files = [{ path = 'conf', template = 'conf.j2' }]");
    bench.file("../shared/part.j2", "{{ node.name }}");
    symlink("../shared", bench.path("shared")).unwrap();
    bench.file("conf.j2", "{% include 'shared/part.j2' %}");
    bench.grid(&["push", "m"]).exits(0);
    assert_eq!(bench.read(&format!("{DEPLOYED}/conf")), "m");
}

#[test]
fn a_tree_that_needs_several_commits_is_stored_whole() {
    slow!();
    let bench = crate::support::one_service("files = [{ path = 'www', source = 'many' }]");
    for n in 0..4200 {
        bench.file(&format!("many/{n}"), &n.to_string());
    }
    bench.grid(&["push", "m"]).exits(0);
    std::fs::remove_dir_all(bench.path("many")).unwrap();
    bench.file("many/other", "other");
    bench.grid(&["push", "m"]).exits(0);
    bench.grid(&["rollback", "app"]).exits(0);
    for n in 0..4200 {
        assert_eq!(
            bench.read(&format!("m/current/services/app/www/{n}")),
            n.to_string()
        );
    }
}
