//! `image` without an engine. The bed `images` runs containers.

use crate::support::{Bench, one_service};

fn with_context(keys: &str) -> Bench {
    let bench = one_service(&format!("image = {{ build = 'app' }}\n{keys}"));
    bench.file("app/Dockerfile", "FROM scratch\nCOPY . .\n");
    bench.file("app/.dockerignore", "log\n");
    bench.file("app/code", "v1");
    bench
}

#[test]
fn previews_need_no_engine_and_a_push_without_one_changes_nothing() {
    let bench = with_context("");
    for command in ["status", "diff", "plan"] {
        bench
            .grid_with(("GRID_ENGINE", "missing"), &[command])
            .exits(0)
            .prints("app needs a build");
    }
    bench
        .grid_with(("GRID_ENGINE", "missing"), &["push", "m"])
        .exits(4)
        .prints("no container engine");
    assert!(!bench.path("m").exists());
}

#[test]
fn the_engine_sees_only_the_filtered_files_and_its_failure_is_shown() {
    let bench = with_context("");
    bench.file("app/log/today", "private");
    bench.file("engine", "#!/bin/sh\n[ $1 = build ] || exit 0\nfor last; do :; done\ncd $last && echo files: $(find . -type f | sort) && echo no compiler >&2 && exit 1");
    let engine = bench.path("engine");
    std::fs::set_permissions(&engine, std::os::unix::fs::PermissionsExt::from_mode(0o755)).unwrap();
    bench
        .grid_with(("GRID_ENGINE", engine.to_str().unwrap()), &["push", "m"])
        .exits(4)
        .prints("files: ./.dockerignore ./Dockerfile ./code\n")
        .prints("no compiler");
}

#[test]
fn keys_that_cannot_work_in_a_container_are_refused() {
    for (keys, message) in [
        ("build = ['make']", "`build` and `image`"),
        (
            "dependencies = { inputs = [], output = 'v', build = ['make'] }",
            "`dependencies` and `image`",
        ),
        (
            "run.web = { command = ['x'], socket = 80 }",
            "`socket` and `image`",
        ),
        ("persist = ['media/']", "a directory in the container"),
        (
            "persist = ['/app/db.sqlite3']",
            "a directory in the container",
        ),
    ] {
        with_context(keys).grid(&["check"]).exits(3).prints(message);
    }
}

#[test]
fn hand_written_containers_are_pointed_to_image() {
    for keys in [
        "run.worker = ['docker', 'run', 'shop']",
        "migrate = ['sh', '-c', 'exec /usr/bin/podman run shop migrate']",
    ] {
        one_service(keys)
            .grid(&["check"])
            .exits(0)
            .prints("use `image` instead");
    }
    assert!(
        !one_service("apply = ['docker', 'compose', 'up', '-d']")
            .grid(&["check"])
            .all()
            .contains("`image`")
    );
}
