//! Files that come from a template, and that the application rewrites.

use crate::support::{Bench, one_service};

const LIVE: &str = "m/current/services/app/conf/app.ini";
const PROBE: [&str; 3] = ["status", "--probe", "--exit-code"];
const PUSH: [&str; 2] = ["push", "--all"];
const REMEDY: &str = r#"if app itself rewrites conf/app.ini, add "/conf/app.ini" to"#;

fn rewritten(keys: &str) -> Bench {
    let bench = one_service(&format!(
        "{keys}\napply = ['true']\n\
         files = [{{ path = 'conf/app.ini', template = 'app.j2' }}, {{ path = 'code', content = 'v1' }}]\n\
         [secrets]\nkey = {{ generate = 32 }}"
    ));
    bench.file("app.j2", "key={{ secrets.key }}");
    bench.grid(&PUSH).exits(0);
    bench.file(LIVE, "rewritten");
    bench
}

#[test]
fn every_hint_names_the_entry_that_ends_the_drift() {
    let bench = rewritten("");
    bench.grid(&PROBE).exits(6).prints(REMEDY);
    bench.grid(&PUSH).exits(0).prints(REMEDY);
    bench.file(LIVE, "rewritten");
    bench.edit("v1", "v2");
    let output = bench.grid(&PUSH).exits(0).prints(REMEDY).all();
    assert!(!output.contains("persist"), "{output}");
    bench.file(LIVE, "rewritten");
    bench.edit("apply =", "persist = ['conf/app.ini']\napply =");
    bench
        .grid(&PUSH)
        .exits(3)
        .prints(r#""/conf/app.ini" in `caches`"#);
    bench.edit("persist = ['", "caches = ['/");
    for _ in 0..2 {
        bench.grid(&PUSH).exits(0);
        bench.grid(&PROBE).exits(0);
        assert_eq!(bench.read(LIVE), "rewritten");
    }
}

#[test]
fn a_new_version_a_rotation_and_a_deletion_deliver_the_file_again() {
    let bench = rewritten("caches = ['/conf/app.ini']");
    bench.edit("v1", "v2");
    bench.grid(&PUSH).exits(0);
    let first = bench.read(LIVE);
    bench.file(LIVE, "rewritten");
    bench.grid(&["rotate", "--secret", "key", "--yes"]).exits(0);
    bench.grid(&PUSH).exits(0);
    let second = bench.read(LIVE);
    assert!(first.starts_with("key=") && second.starts_with("key=") && first != second);
    std::fs::remove_file(bench.path(LIVE)).unwrap();
    bench.grid(&PROBE).exits(6);
    bench.grid(&PUSH).exits(0);
    assert_eq!(bench.read(LIVE), second);
}

#[test]
fn a_pattern_or_directory_hides_no_drift() {
    rewritten("caches = ['conf/', '*.ini']")
        .grid(&PROBE)
        .exits(6);
}

#[test]
fn a_persistent_copy_keeps_the_changes() {
    let bench = rewritten("");
    bench.edit("'conf/app.ini'", "'initial'");
    let build =
        "build = ['sh', '-c', 'test -e conf/app.ini || (umask 077; cat initial >conf/app.ini)']";
    bench.edit(
        "apply =",
        &format!("persist = ['conf/app.ini']\n{build}\napply ="),
    );
    bench.grid(&PUSH).exits(0);
    bench.edit("v1", "v2");
    bench.grid(&PUSH).exits(0);
    bench.grid(&PROBE).exits(0);
    assert_eq!(bench.read(LIVE), "rewritten");

    let fresh = Bench::new(&bench.read("mesh.toml"));
    fresh.file("app.j2", "initial");
    fresh.grid(&PUSH).exits(0);
    assert_eq!(fresh.read(LIVE), "initial");
}
