//! A secret that a build copied is part of that build. The bed `php-moves` covers a real site.

use crate::support::{Bench, one_service, with_billing};

const APP: &str = "m/current/services/app";
const BILLING: &str = "machines/borealis/grid/current/services/billing";
const FLUSH: &[&str] = &["push", "--behind"];

/// A `build` that counts its runs, fails while the file `broken` exists, and then runs `script`.
fn build(bench: &Bench, script: &str) -> String {
    let mesh = bench.mesh.display();
    let script = format!("echo >>{mesh}/builds; test ! -e {mesh}/broken && {script}");
    format!("build = {}", serde_json::json!(["sh", "-c", script]))
}

fn build_count(bench: &Bench) -> usize {
    bench.read("builds").len()
}

/// Deploys `billing`, whose build caches its port and its password.
fn caching_consumer() -> Bench {
    let bench = with_billing();
    let build = build(
        &bench,
        "cat bindings/accounts/port bindings/accounts/password >cache",
    );
    bench.edit(
        "[services.billing]",
        &format!("[services.billing]\n{build}"),
    );
    bench.grid(FLUSH).exits(0);
    bench
}

fn has_current_cache(bench: &Bench) -> bool {
    let read = |path| bench.read(&format!("{BILLING}/{path}"));
    let cache = read("cache");
    !cache.is_empty()
        && cache == read("bindings/accounts/port") + &read("bindings/accounts/password")
}

fn can_log_in(bench: &Bench) -> bool {
    bench
        .grid(&["exec", "--service", "billing", "--", "sh", "login.sh"])
        .code()
        == 0
}

/// Deploys `app` with the secrets `A` and `B`, which come from the controller's environment.
fn app_with_secrets(script: &str, value_of_b: &str) -> Bench {
    let mut bench = one_service(
        "BUILD\npersist = ['data/']\nfiles = [{ path = 'settings', content = 'none' }]\n\
         env = { A = '{{ secrets.a }}', B = '{{ secrets.b }}' }\n[secrets]\na.env = 'A'\nb.env = 'B'",
    );
    bench.edit("BUILD", &build(&bench, script));
    bench.variables.insert("A".into(), "first-of-a".into());
    push_secret(&mut bench, "B", value_of_b);
    bench
}

fn push_secret(bench: &mut Bench, name: &str, value: &str) {
    bench.variables.insert(name.into(), value.into());
    bench.grid(FLUSH).exits(0);
}

#[test]
fn a_rotation_or_a_new_port_rebuilds_a_cached_binding() {
    let bench = caching_consumer();
    bench.grid(&["rotate", "accounts/billing"]).exits(0);
    bench
        .grid(&["plan"])
        .exits(0)
        .prints("build billing (skipped if the last build copied no secret that changes)");
    bench
        .grid(FLUSH)
        .exits(0)
        .prints("built billing again, because cache has a copy");
    assert!(has_current_cache(&bench) && can_log_in(&bench));
    bench.edit("port = 7000", "port = 7001");
    bench.grid(FLUSH).exits(0);
    assert!(has_current_cache(&bench));
    assert_eq!(build_count(&bench), 3);
    bench.grid(&["status", "--probe", "--exit-code"]).exits(0);
}

#[test]
fn a_failed_rebuild_keeps_the_old_account_unless_it_is_cut() {
    let bench = caching_consumer();
    bench.file("broken", "");
    bench.grid(&["rotate", "accounts/billing"]).exits(0);
    bench
        .grid(FLUSH)
        .exits(4)
        .prints("billing needs this build, because cache has a copy");
    assert!(has_current_cache(&bench) && can_log_in(&bench));
    bench
        .grid(&["rotate", "accounts/billing", "--cut"])
        .exits(0)
        .prints("billing is down until");
    bench.grid(FLUSH).exits(4);
    assert!(!can_log_in(&bench));
    std::fs::remove_file(bench.path("broken")).unwrap();
    bench.grid(FLUSH).exits(0);
    assert!(has_current_cache(&bench) && can_log_in(&bench));
}

#[test]
fn a_rebuild_keeps_a_database() {
    let bench = caching_consumer();
    let (path, page) = (
        format!("{BILLING}/db"),
        format!("{:\0<512}", "SQLite format 3"),
    );
    bench.file(&path, &page);
    bench.grid(&["rotate", "accounts/billing"]).exits(0);
    bench.grid(FLUSH).exits(0).prints("has written: db");
    assert!(has_current_cache(&bench) && can_log_in(&bench));
    assert_eq!(bench.read(&path), page);
}

#[test]
fn only_a_change_of_the_copied_secret_rebuilds() {
    let mut bench = app_with_secrets("printf %s \"$B\" >cache", "first-of-b");
    bench.file(&format!("{APP}/data/log"), "first-of-a");
    // This also shifts the position of B.
    push_secret(&mut bench, "A", "a-longer-value-of-a");
    assert_eq!(build_count(&bench), 1);
    for value in [
        "it's \"quoted\" and $escaped too",
        "third-of-b",
        "first-of-b",
        "third-of-b",
    ] {
        push_secret(&mut bench, "B", value);
        assert_eq!(bench.read(&format!("{APP}/cache")), value);
    }
    assert_eq!(bench.read(&format!("{APP}/data/log")), "first-of-a");
}

#[test]
fn a_delivered_file_that_the_build_rewrote_counts_as_a_copy() {
    let mut bench = app_with_secrets("printf %s \"$B\" >settings", "first-of-b");
    push_secret(&mut bench, "B", "second-of-b");
    assert_eq!(bench.read(&format!("{APP}/settings")), "second-of-b");
}

#[test]
fn an_edit_that_hides_the_old_value_causes_a_rebuild() {
    let mut bench = app_with_secrets("printf %s \"$B\" >cache", "first-of-b");
    let path = format!("{APP}/app.env");
    bench.file(&path, &format!("DEBUG=1\n{}", bench.read(&path)));
    push_secret(&mut bench, "B", "second-of-b");
    assert_eq!(bench.read(&format!("{APP}/cache")), "second-of-b");
}

#[test]
fn a_release_without_recorded_positions_is_searched_too() {
    let mut bench = app_with_secrets("printf %s \"$B\" >cache", "first-of-b");
    for (name, value, builds) in [
        ("A", "other-of-a", 1),
        ("B", "other-of-b", 2),
        ("B", "a-longer-value", 3),
    ] {
        std::fs::remove_file(bench.path("m/current/.secrets.app")).unwrap();
        push_secret(&mut bench, name, value);
        assert_eq!(build_count(&bench), builds, "{value}");
    }
}
