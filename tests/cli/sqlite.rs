//! SQLite databases that an application writes outside `persist`.

use std::process::Command;

use super::backups::wrap;
use crate::support::{Bench, Seen, one_service};

const LIVE: &str = "m/current/services/app/db.sqlite3";
const TABLE: &str = "CREATE TABLE t (x)";
const ROW: &str = "INSERT INTO t VALUES ('row')";
const WAL: &str = "PRAGMA journal_mode = WAL";
/// Leaves the log as a running application does.
const NO_CHECKPOINT: &str = ".dbconfig no_ckpt_on_close on";

fn sql(bench: &Bench, path: &str, commands: &[&str]) -> String {
    let mut sqlite = Command::new("sqlite3");
    let output = sqlite.arg(bench.path(path)).args(commands).output();
    let output = output.unwrap();
    assert!(output.status.success(), "{output:?}");
    String::from_utf8(output.stdout).unwrap()
}

fn assert_has_row(bench: &Bench) {
    assert!(sql(bench, LIVE, &[NO_CHECKPOINT, "SELECT x FROM t"]).ends_with("\nrow\n"));
}

/// `shipped` creates a database in the source.
fn deployed(shipped: &[&str]) -> Bench {
    let bench = one_service(
        "persist = ['media/']\napply = ['true']\nfiles = [{ path = '.', source = 'app/' }]",
    );
    bench.file("app/code", "1");
    if !shipped.is_empty() {
        sql(&bench, "app/db.sqlite3", shipped);
    }
    bench.grid(&["push", "--all"]).exits(0);
    bench
}

#[test]
fn a_version_is_refused_until_the_printed_line_keeps_the_database() {
    require!("sqlite3");
    let line = r#"persist = ["media/", "db.sqlite3"]"#;
    for (shipped, written) in [
        (&[][..], &[TABLE, ROW][..]),
        (&[], &[NO_CHECKPOINT, WAL, TABLE, ROW]),
        (&[TABLE], &[ROW]),
        (&[WAL, TABLE], &[NO_CHECKPOINT, ROW]),
    ] {
        let bench = deployed(shipped);
        sql(&bench, LIVE, written);
        bench.file("app/code", "2");
        let refused = bench.grid(&["push", "--all"]).exits(4);
        refused.prints(line).prints("[services.app]");
        assert_eq!(bench.read("m/current/services/app/code"), "1");
        assert_has_row(&bench);
        bench.edit("persist = ['media/']", line);
        for version in ["2", "3", "4"] {
            bench.file("app/code", version);
            bench.grid(&["push", "--all"]).exits(0);
            assert_has_row(&bench);
        }
    }
}

#[test]
fn a_database_that_is_only_read_or_is_a_cache_is_replaced() {
    require!("sqlite3");
    let bench = deployed(&[WAL, TABLE, ROW]);
    assert_has_row(&bench);
    bench.file("m/current/services/app/log/other.db", &"x".repeat(4096));
    bench.file("app/code", "2");
    bench.grid(&["push", "--all"]).exits(0);
    sql(&bench, LIVE, &[NO_CHECKPOINT, ROW]);
    bench.file("app/code", "3");
    bench.grid(&["push", "--all"]).exits(4);
    bench.edit("apply =", "caches = ['*.sqlite3']\napply =");
    bench.grid(&["push", "--all"]).exits(0);
}

#[test]
fn a_first_write_during_the_build_is_seen() {
    require!("sqlite3");
    let bench = deployed(&[]);
    let live = bench.path(LIVE);
    let build = format!("build = ['sqlite3', '{}', '{TABLE}']", live.display());
    bench.edit("apply =", &format!("{build}\napply ="));
    bench.grid(&["push", "--all"]).exits(4).prints("SQLite");
}

#[test]
fn repairs_rotations_and_rollbacks_keep_the_database() {
    require!("sqlite3");
    let bench = deployed(&[TABLE]);
    bench.file("key.j2", "{{ secrets.key }}");
    bench.file("app/code", "2");
    bench.edit(
        "'app/' }]",
        "'app/' }, { path = 'key', template = 'key.j2' }]\n[secrets]\nkey = { generate = 32 }",
    );
    bench.grid(&["push", "--all"]).exits(0);
    sql(&bench, LIVE, &[ROW]);
    bench.file("m/current/services/app/code", "edited");
    bench.grid(&["push", "--all"]).exits(0);
    assert_eq!(bench.read("m/current/services/app/code"), "2");
    assert_has_row(&bench);
    bench.grid(&["rotate", "--secret", "key", "--yes"]).exits(0);
    bench.grid(&["push", "--all"]).exits(0);
    assert_has_row(&bench);
    bench.grid(&["rollback", "app"]).exits(0);
    assert_has_row(&bench);
    assert_eq!(bench.read("m/current/services/app/code"), "1");
}

/// A machine on which a mock engine reports the file `diff` for a container whose entry in /proc is `process/`.
/// The bed `images-data` has real engines.
fn with_mock_container() -> Bench {
    let mut bench = one_service(
        "persist = ['srv/db/inner/', 'media/']\napply = ['true', '1']\nfiles = [{ path = '.container', content = '' }]",
    );
    bench.grid(&["push", "--all"]).exits(0);
    let engine = format!(
        "case $* in diff*) cat '{}' ;; *State.Pid*) echo '..{}' ;; esac",
        bench.path("diff").display(),
        bench.path("process").display()
    );
    wrap(&mut bench, "mock-engine", &engine);
    wrap(&mut bench, "systemctl", "echo active");
    bench.file("process/mountinfo", "");
    bench.file("process/task/1/root/running", "");
    bench.file("m/engine", "mock-engine\n");
    bench.file("run/grid-containers/grid.shop.app.web/.volumes", "");
    bench.file("process/root/srv/server.js", "code");
    bench.file("process/root/srv/db/README.md", "no code");
    bench.edit("'1'", "'2'");
    bench
}

fn push_to_mock_container(bench: &Bench) -> Seen {
    beside_mock_container(bench, "push --all")
}

fn beside_mock_container(bench: &Bench, line: &str) -> Seen {
    let script = &format!("mount --bind run /run && exec \"$0\" {line}");
    let mut command = bench.around("unshare");
    command.args(["--mount", "sh", "-c", script, env!("CARGO_BIN_EXE_grid")]);
    bench.seen(command.output().unwrap(), &[line])
}

#[test]
fn a_backup_fails_for_the_files_of_a_container_that_are_not_disposable() {
    require!("root", "unshare");
    let bench = with_mock_container();
    let mut diff = String::new();
    for (change, path, code) in [
        ("A", "srv/var/cache/page", 0),
        ("A", "etc/nginx/default.conf", 0),
        ("C", "srv/server.js", 0),
        ("A", "srv/files/photo", 4),
    ] {
        bench.file(&format!("process/root/{path}"), "written");
        diff += &format!("{change} /{path}\n");
        bench.file("diff", &diff);
        let backup = beside_mock_container(&bench, "backup --all backups").exits(code);
        assert_eq!(backup.all().contains("such as /srv/files/photo"), code == 4);
    }
}

#[test]
fn a_database_in_a_container_blocks_its_restart() {
    require!("root", "unshare", "sqlite3");
    let bench = with_mock_container();
    push_to_mock_container(&bench)
        .exits(4)
        .prints("failed to list the files");
    for (path, remedy) in [
        ("db/my data", r#"persist = ["/media/", "/srv/db/"]"#),
        ("my data", "`--accept-data app`"),
    ] {
        sql(&bench, &format!("process/root/srv/{path}"), &[TABLE]);
        bench.file("diff", &format!("C /srv\nA /srv/{path}\n"));
        push_to_mock_container(&bench).exits(4).prints(remedy);
    }
    bench.edit("apply =", "caches = ['my *']\napply =");
    push_to_mock_container(&bench).exits(0);
}

#[test]
fn a_rebuild_for_a_rotation_keeps_a_database_that_is_in_use() {
    require!("sqlite3");
    for (shipped, written) in [
        (&[][..], &[NO_CHECKPOINT, WAL, TABLE, ROW][..]),
        (&[TABLE], &[ROW]),
    ] {
        let bench = deployed(shipped);
        let keys = "env = { KEY = '{{ secrets.key }}' }\nbuild = ['sh', '-c', 'echo $KEY >key']";
        bench.edit(
            "'app/' }]",
            &format!("'app/' }}]\n{keys}\n[secrets]\nkey = {{ generate = 32 }}"),
        );
        bench.grid(&["push", "--all"]).exits(0);
        sql(&bench, LIVE, written);
        let first = std::fs::canonicalize(bench.path(LIVE)).unwrap();
        for _ in 0..2 {
            bench.grid(&["rotate", "--secret", "key", "--yes"]).exits(0);
            bench.grid(&["push", "--all"]).exits(0);
            assert_has_row(&bench);
            // The old process writes to the same file until it stops.
            assert_eq!(std::fs::canonicalize(bench.path(LIVE)).unwrap(), first);
        }
        bench.grid(&["status", "--probe", "--exit-code"]).exits(0);
        bench.file("app/code", "2");
        bench.grid(&["push", "--all"]).exits(4);
        bench.edit("['media/']", "['media/', 'db.sqlite3']");
        bench.grid(&["push", "--all"]).exits(0);
        assert_has_row(&bench);
    }
}
