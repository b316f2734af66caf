//! The keys `persist`, `caches`, `follows` and `sync_timeout`.

use super::folder::{errors_in, is_right};
use crate::support::one_service;

#[track_caller]
fn assert_error(text: &str, expected: &str) {
    let errors = errors_in(text);
    assert!(errors.contains(expected), "{text}:\n{errors}");
}

#[test]
fn valid_settings_load() {
    is_right(
        r#"sync_timeout = "2m"
[defaults]
sync_timeout = "5s"
[services.web]
persist = ["media/", "media.db", "var/my data/", "pages/[id]/", "other.env", "a/bindings/"]
caches = ["tmp/", "*.pyc", "/build", "var/cache-[0-9]/"]
files = [{ path = "media/logo", content = "" }, { path = "media.db", content = "" }]
[services.worker]
follows = "web"
[services.cron]
follows = "worker"
"#,
    );
}

#[test]
fn invalid_persistent_paths_are_refused() {
    let many: Vec<String> = (0..65).map(|n| format!("'f{n}'")).collect();
    for (entries, expected) in [
        ("'../x'", "leaves the service's directory"),
        ("'a/../../x/'", "leaves the service's directory"),
        ("'/var/lib/x/'", "leaves the service's directory"),
        ("'~/x'", "leaves the service's directory"),
        ("'{release}/x'", "is not expanded"),
        ("''", "cannot be empty"),
        ("'./'", "'.' or '..' component"),
        ("'a//'", "'.' or '..' component"),
        ("'*.db'", "patterns are not supported"),
        (r"'a\b'", "backslashes"),
        (r#""a\nb""#, "control characters"),
        (&format!("'{}'", "a".repeat(256)), "path too long"),
        (&many.join(","), "at most 64 entries"),
        ("'a', 'a/'", "lists a twice"),
        ("'a/', 'a/b'", "a/b is inside a/"),
        ("'a/b/', 'a'", "a/b/ is inside a"),
        ("'bindings/db/'", "bindings is reserved"),
        ("'web.env'", "web.env is reserved"),
        ("'grants.json'", "grants.json is reserved"),
        ("'conf'", "write \"conf/\""),
        ("'conf/app/'", "write \"conf/app\", without the slash"),
        ("'conf/app/x'", "which is delivered as a file"),
    ] {
        let files = "files = [{ path = 'conf/app', content = '' }]";
        let text = format!("[services.web]\n{files}\npersist = [{entries}]");
        assert_error(&text, expected);
    }
}

#[test]
fn a_persistent_path_may_not_pass_through_a_delivered_link() {
    let bench = one_service("files = [{ path = '.', source = 'app/' }]\npersist = ['link/data']");
    bench.file("app/real/file", "");
    std::os::unix::fs::symlink("real", bench.path("app/link")).unwrap();
    let checked = bench.grid(&["check"]).exits(3);
    checked.prints("link is delivered as a symbolic link");
}

#[test]
fn a_persistent_path_may_not_contain_a_template() {
    let files = "files = [{ path = 'conf/app', template = 'mesh.toml' }]";
    for entry in ["conf/", "conf/app"] {
        let text = format!("[services.web]\n{files}\npersist = ['{entry}']");
        assert_error(&text, "conf/app is a template");
    }
}

#[test]
fn invalid_cache_patterns_are_refused() {
    for (pattern, expected) in [
        ("/", "cannot be empty"),
        ("!keep", "negation"),
        ("**/tmp", "`**` is not supported"),
        ("../tmp", "'..' component"),
        ("[a", "invalid range pattern"),
        (r"a\*", "backslashes"),
    ] {
        assert_error(&format!("[services.web]\ncaches = ['{pattern}']"), expected);
    }
}

#[test]
fn follows_must_name_a_service_and_form_no_cycle() {
    let web = "[services.web]\nfollows = 'worker'\n[services.worker]\nfollows = ";
    assert_error(&format!("{web}'wbe'"), "unknown service wbe");
    assert_error(&format!("{web}'web'"), "cycle: web -> worker -> web");
    assert_error(&format!("{web}'worker'"), "cycle: worker -> worker");
}

#[test]
fn sync_timeout_is_a_bounded_duration() {
    assert_error("sync_timeout = 20", "a duration in quotes");
    assert_error(
        "[defaults]\nsync_timeout = '0s'",
        "between \"1s\" and \"60m\"",
    );
}

#[test]
fn check_warns_about_persistent_data_on_several_machines() {
    let bench = one_service("persist = ['media/']\n[nodes.n]");
    assert_eq!(bench.grid(&["check"]).exits(0).stderr(), "");
    bench.edit("node = \"m\"", "nodes = ['m', 'n']");
    let checked = bench.grid(&["check"]).exits(0);
    checked.prints("app has `persist` and 2 machines: each keeps its own media/");
}
