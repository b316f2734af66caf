//! A new version waits for the files that the application has written outside `persist` and `caches`.

use std::fs;

use crate::support::{Bench, Seen, one_service};

const LIVE: &str = "m/current/services/app";
/// The build copies the secret, so a rotation builds again.
const BUILT: &str = "env = { KEY = '{{ secrets.key }}' }
build = ['sh', '-c', 'mkdir -p out; echo $KEY >out/key.js']
[secrets.key]
generate = 32";

fn deployed(keys: &str) -> Bench {
    let bench = one_service(&format!(
        "files = [{{ path = '.', source = 'app/' }}]\napply = ['true']\n{keys}"
    ));
    bench.file("app/public/index.php", "code");
    bench.file("app/public/images/logo.png", "logo");
    push(&bench, "1").exits(0);
    bench
}

fn push(bench: &Bench, version: &str) -> Seen {
    bench.file("app/version", version);
    bench.grid(&["push", "--all"])
}

fn write(bench: &Bench, path: &str) {
    // File times have the resolution of a clock tick.
    std::thread::sleep(std::time::Duration::from_millis(20));
    bench.file(&format!("{LIVE}/{path}"), path);
}

fn read(bench: &Bench, path: &str) -> Option<String> {
    fs::read_to_string(bench.path(&format!("{LIVE}/{path}"))).ok()
}

#[track_caller]
fn assert_has(bench: &Bench, version: &str, paths: &[&str]) {
    assert_eq!(read(bench, "version").unwrap(), version);
    for path in paths {
        assert_eq!(read(bench, path).as_deref(), Some(*path));
    }
}

fn printed_line(refusal: &Seen) -> String {
    let output = refusal.all();
    let (_, rest) = output.split_once("set: ").expect(&output);
    rest[..=rest.find(']').unwrap()].to_owned()
}

fn declare(bench: &Bench, line: &str) {
    bench.edit("apply =", &format!("{line}\napply ="));
}

#[test]
fn the_printed_line_keeps_the_files() {
    let bench = deployed(BUILT);
    let paths = [
        ".installed",
        "out/uploads/2026/a",
        "public/a.png",
        "public/images/b.png",
        "uploads/it's \"a\"/*",
    ];
    paths.iter().for_each(|path| write(&bench, path));
    let refusal = push(&bench, "2").exits(4).prints("set: caches = [");
    assert_has(&bench, "1", &paths);
    let line = printed_line(&refusal);
    assert_eq!(
        line,
        r#"persist = [".installed", "out/uploads/", "public/a.png", "public/images/", "uploads/"]"#
    );
    declare(&bench, &line);
    bench.grid(&["check"]).exits(0);
    for version in ["2", "3", "4"] {
        push(&bench, version).exits(0);
        assert_has(&bench, version, &paths);
    }
}

#[test]
fn the_error_names_a_declared_directory_that_conflicts_with_its_line() {
    let bench = deployed("persist = ['var/kept/']");
    let entry = ", { path = 'uploads', directory = true }";
    bench.edit("'app/' }", &format!("'app/' }}{entry}"));
    push(&bench, "1").exits(0);
    let paths = ["uploads/a", "var/other/b\nc"];
    paths.iter().for_each(|path| write(&bench, path));
    let refusal = push(&bench, "2").exits(4);
    bench.edit("persist = ['var/kept/']", &printed_line(&refusal));
    refusal.prints("remove uploads from `files`");
    bench.edit(entry, "");
    push(&bench, "2").exits(0);
    assert_has(&bench, "2", &paths);
}

#[test]
fn a_new_cache_and_accept_data_set_the_files_aside_once() {
    let bench = deployed("");
    write(&bench, "thumbnails/a");
    push(&bench, "2").exits(4).prints("--accept-data app");
    declare(&bench, "caches = ['/thumbnails/']");
    push(&bench, "2").exits(0).prints("set aside thumbnails/a");
    write(&bench, "thumbnails/b");
    let output = push(&bench, "2b").exits(0).all();
    assert!(!output.contains("set aside"), "{output}");

    write(&bench, "uploads/a");
    push(&bench, "3").exits(4);
    let accepted = bench.grid(&["push", "--all", "--accept-data", "app"]);
    accepted.exits(0).prints("set aside uploads/a");
    push(&bench, "4").exits(0);
    write(&bench, "uploads/b");
    push(&bench, "5").exits(4).prints("uploads/b");
}

#[test]
fn each_remedy_continues_a_rollout() {
    for (line, flags) in [
        ("persist = ['uploads/']", &[][..]),
        ("caches = ['uploads/']", &[]),
        ("", &["--accept-data", "app"]),
    ] {
        let bench = deployed("rollout = { waves = [1] }");
        write(&bench, "uploads/a");
        push(&bench, "2").exits(4);
        declare(&bench, line);
        bench.grid(&[&["push", "--all"], flags].concat()).exits(0);
        assert_has(&bench, "2", &[]);
    }
}

#[test]
fn a_refusal_ends_the_waves_of_that_push() {
    let bench = deployed("rollout = { waves = [1] }");
    bench.edit("node = \"m\"", "nodes = ['m', 'n']");
    let node = format!(
        "[nodes.n]\ncourier = 'local'\nroot = '{}'\n",
        bench.path("n").display()
    );
    bench.file("mesh.toml", &(bench.read("mesh.toml") + "\n" + &node));
    push(&bench, "1").exits(0);
    write(&bench, "uploads/a");
    for _ in 0..2 {
        push(&bench, "2").exits(4);
        assert_eq!(bench.read("n/current/services/app/version"), "1");
    }
}

#[test]
fn other_services_arrive_and_a_rollback_goes_ahead() {
    let bench = deployed("[services.other]\nnode = 'm'\nfiles = [{ path = 'a', content = 'old' }]");
    push(&bench, "2").exits(0);
    write(&bench, "uploads/a");
    bench.edit("'old'", "'new'");
    push(&bench, "3").exits(4);
    assert_eq!(bench.read("m/current/services/other/a"), "new");
    assert_has(&bench, "2", &["uploads/a"]);
    let rollback = bench.grid(&["rollback", "app", "--to", "1"]).exits(0);
    rollback.prints("links to the files that it has written: uploads");
    assert_has(&bench, "1", &["uploads/a"]);
}

#[test]
fn the_files_of_apply_stop_no_version_but_those_of_a_command_do() {
    let bench = deployed("");
    bench.edit("['true']", "['sh', '-c', 'date +%N >applied']");
    push(&bench, "1").exits(0);
    bench.grid(&["restart", "app"]).exits(0);
    for path in ["log/a", "error.log", ".npm/a", "tmp/a"] {
        write(&bench, path);
    }
    push(&bench, "2").exits(0).prints("set aside");

    let script = "sleep 0.02; mkdir reports; echo 1 >reports/a; echo 2 >error.log";
    let command = ["exec", "--service", "app", "--", "sh", "-c", script];
    let finished = bench.grid(&command).exits(0);
    assert_eq!(finished.stdout(), "");
    let line = printed_line(&push(&bench, "3").exits(4));
    assert_eq!(line, printed_line(&finished));
    assert_eq!(line, r#"persist = ["reports/"]"#);
    let command = ["run", "app", "--", "touch", "dump"];
    let finished = bench.grid(&command).exits(0);
    assert_eq!(printed_line(&finished), r#"persist = ["dump"]"#);
}

#[test]
fn files_that_appear_until_the_check_passes_stop_no_version() {
    let bench = deployed("check = ['sh', '-c', 'sleep 0.02; date +%N >late']");
    push(&bench, "2").exits(0);
    bench.grid(&["restart", "app"]).exits(0);
    push(&bench, "3").exits(0);
    // This push only checks.
    push(&bench, "3").exits(0);
    bench.grid(&["status", "--probe", "--exit-code"]).exits(0);
    let output = push(&bench, "4").exits(0).all();
    assert!(!output.contains("warning"), "{output}");
    write(&bench, "late");
    bench.grid(&["restart", "app"]).exits(0);
    push(&bench, "5").exits(4).prints(r#"persist = ["late"]"#);
}

#[test]
fn an_upload_during_a_check_stops_a_version() {
    let keys = "check = ['sh', '-c', 'sleep 0.02; [ ! -f own ] || echo >upload; date +%N >own']";
    for command in [
        &["status", "--probe", "--exit-code"][..],
        &["push", "--all"],
        &["restart", "app"],
    ] {
        let bench = deployed(keys);
        bench.grid(command).exits(0);
        let line = printed_line(&push(&bench, "2").exits(4));
        assert_eq!(line, r#"persist = ["upload"]"#);
    }
}

#[test]
fn a_start_outside_grid_may_write_the_same_files_again() {
    let bench = deployed("");
    let start = "['sh', '-c', 'sleep 0.02; printf same >same; printf 0000 >data']";
    bench.edit("['true']", start);
    push(&bench, "2").exits(0);
    write(&bench, "same");
    push(&bench, "3").exits(0);

    write(&bench, "same");
    write(&bench, "data");
    let line = printed_line(&push(&bench, "4").exits(4));
    assert_eq!(line, r#"persist = ["data"]"#);
}

/// The `apply` of `a` stands for a crashing process of `app`, which restarts in whichever directory is current.
#[test]
fn a_process_that_restarts_before_its_turn_stops_no_version() {
    let bench = deployed(
        "[services.a]
        node = 'm'
        files = [{ path = 'version', source = 'app/version' }]
        apply = ['sh', '-c', 'sleep 0.02; date +%N >$GRID_RELEASE/../app/state']",
    );
    let start = "['sh', '-c', 'sleep 0.02; date +%N >state; ! grep -q bad version']";
    bench.edit("['true']", start);
    bench.file("app/version", "accepted");
    bench
        .grid(&["push", "--all", "--accept-data", "app"])
        .exits(0);
    push(&bench, "2").exits(0);
    push(&bench, "bad").exits(4).prints("rolled back");
    push(&bench, "3").exits(0);
}

#[test]
fn the_output_of_a_providers_load_stops_no_version() {
    let bench = one_service(
        "files = [{ path = '.', source = 'app/' }]
        [services.app.provides]
        kind = 'custom'
        host = '127.0.0.1'
        port = 7000
        template = 'list'
        load = ['sh', '-c', 'cat >users']
        check = ['cmp', '-', 'users']
        [services.client]
        node = 'm'
        consumes = ['app']",
    );
    bench.file("list", "{% for a in accounts %}{{ a.sha256 }}{% endfor %}");
    push(&bench, "1").exits(0);
    push(&bench, "2").exits(0);
    bench.grid(&["rotate", "app/client", "--yes"]).exits(0);
    push(&bench, "2").exits(0);
    write(&bench, "state");
    let line = printed_line(&push(&bench, "3").exits(4));
    assert_eq!(line, r#"persist = ["state"]"#);
}

#[test]
fn a_rotation_carries_the_files_into_its_build_also_during_the_wait() {
    let bench = deployed(BUILT);
    let mut paths = vec!["uploads/a", "out/b", "state.json"];
    paths.iter().for_each(|path| write(&bench, path));
    let mut keys = vec![read(&bench, "out/key.js").unwrap()];
    bench.file(&format!("{LIVE}/runtime/config"), &keys[0]);
    for later in ["uploads/c", "more/d", "uploads/e"] {
        push(&bench, "2").exits(4);
        bench.grid(&["rotate", "--secret", "key", "--yes"]).exits(0);
        push(&bench, "2").exits(4);
        let key = read(&bench, "out/key.js").unwrap();
        assert!(!keys.contains(&key));
        keys.push(key);
        assert_has(&bench, "1", &paths);
        assert_eq!(read(&bench, "runtime/config"), None);
        write(&bench, later);
        paths.push(later);
    }
    declare(&bench, &printed_line(&push(&bench, "2").exits(4)));
    for version in ["2", "3", "4"] {
        push(&bench, version).exits(0);
        assert_has(&bench, version, &paths);
    }
}

#[test]
fn a_directory_with_only_a_placeholder_is_carried_as_a_whole() {
    let kept = r#"persist = ["uploads/"]"#;
    for (line, flags) in [(kept, &[][..]), ("", &["--accept-data", "app"])] {
        let bench = deployed(BUILT);
        bench.file("app/uploads/.gitkeep", "");
        push(&bench, "2").exits(0);
        let paths = ["uploads/a", "uploads/b", "uploads/c"];
        for path in paths {
            write(&bench, path);
            bench.grid(&["rotate", "--secret", "key", "--yes"]).exits(0);
            // The second push looks for drift.
            push(&bench, "2").exits(0);
            push(&bench, "2").exits(0);
        }
        assert_has(&bench, "2", &paths);
        assert_eq!(fs::read_dir(bench.path("m/data/app")).unwrap().count(), 1);
        assert!(!bench.path("m/set-aside").exists());

        assert_eq!(printed_line(&push(&bench, "3").exits(4)), kept);
        declare(&bench, line);
        bench.grid(&[&["push", "--all"], flags].concat()).exits(0);
        push(&bench, "4").exits(0);
        assert_has(&bench, "4", if line == kept { &paths } else { &[] });
        assert_eq!(read(&bench, "uploads/.gitkeep").unwrap(), "");
    }
}

#[test]
fn carried_files_yield_to_caches_and_to_accept_data() {
    for (line, flags) in [
        ("caches = ['uploads/']", &[][..]),
        ("", &["--accept-data", "app"]),
    ] {
        let bench = deployed(BUILT);
        write(&bench, "uploads/a");
        bench.grid(&["rotate", "--secret", "key", "--yes"]).exits(0);
        push(&bench, "1").exits(0);
        push(&bench, "2").exits(4);
        declare(&bench, line);
        bench.grid(&[&["push", "--all"], flags].concat()).exits(0);
        push(&bench, "3").exits(0);
        assert_eq!(read(&bench, "uploads/a"), None);
    }
}

#[test]
fn a_changed_file_below_persist_arrives_and_returns_with_a_rollback() {
    let bench = deployed(
        "persist = ['public/images/', 'seed']\ncheck = ['test', '!', '-e', 'bad']\nlimits.check = '1s'",
    );
    let paths = ["public/images/logo.png", "public/images/own.png", "seed"];
    let deliver = |version: &str| {
        for path in paths {
            bench.file(&format!("app/{path}"), version);
        }
        push(&bench, version)
    };
    let assert_at = |version: &str| {
        let contents = paths.map(|path| read(&bench, path).unwrap());
        assert_eq!(contents, [version, paths[1], version]);
    };
    deliver("2").exits(0);
    write(&bench, paths[1]);
    deliver("3")
        .exits(0)
        .prints("public/images/own.png of app has changed on the machine");
    assert_at("3");
    bench.file("app/bad", "");
    deliver("4").exits(4);
    assert_at("3");
    bench.grid(&["rollback", "app", "--to", "2"]).exits(0);
    assert_at("2");
    bench.grid(&["rollback", "app", "--end"]).exits(0);
    fs::remove_file(bench.path("app/bad")).unwrap();
    deliver("5").exits(0);
    assert_at("5");
    assert!(!bench.path("m/set-aside").exists());
}

#[test]
fn a_changed_file_arrives_although_persist_came_after_it() {
    let bench = deployed("");
    bench.file("app/seed", "2");
    push(&bench, "2").exits(0);
    declare(&bench, "persist = ['seed']");
    push(&bench, "2").exits(0);
    for version in ["3", "4"] {
        bench.file("app/seed", version);
        push(&bench, version).exits(0);
        assert_eq!(read(&bench, "seed").unwrap(), version);
    }
    write(&bench, "seed");
    bench.file("app/seed", "5");
    push(&bench, "5").exits(0);
    assert_has(&bench, "5", &["seed"]);
}
