//! Each way in which a service loses its directory or its machine, with an upload, a cache and no file.

use std::fs;
use std::time::{Duration, UNIX_EPOCH};

use crate::support::{Bench, Seen};

const MESH: &str = r#"[mesh]
name = "shop"
[defaults]
courier = "local"
[nodes.m]
root = "m"
[nodes.n]
root = "n"
[secrets]
key.generate = 32
[services.db]
node = "m"
provides = { kind = "custom", host = "127.0.0.1", port = 7000, template = "list", load = ["true"], check = ["true"] }
[services.app]
nodes = ["m"]
consumes.db.test_login = false
files = [{ path = ".", source = "app/" }]
env.KEY = "{{ secrets.key }}"
build = ["sh", "-c", "echo $KEY >key"]
apply = ["true"]
"#;
/// Both are below `var`, which must not be kept as a whole.
const UPLOAD: &str = "var/files/photo";
const CACHE: &str = "var/cache/prod/page";
const PERSIST: &str = r#"persist = ["var/files/"]"#;
const KEPT: &str = r#"persist = ["kept/"]"#;

struct Way {
    prepare: fn(&Bench),
    /// Takes the directory from `app` on `m`.
    run: fn(&Bench) -> Seen,
    waits: bool,
    /// The service's directory afterwards.
    directory: &'static str,
}

const CARRIES: Way = Way {
    prepare: |_| {},
    run: push,
    waits: false,
    directory: "m/current/services/app",
};
const WAITS: Way = Way {
    waits: true,
    ..CARRIES
};
const LEAVES: Way = Way {
    directory: "n/current/services/app",
    ..WAITS
};

fn grid(bench: &Bench, line: &str) -> Seen {
    bench.grid(&line.split(' ').collect::<Vec<_>>())
}

fn push(bench: &Bench) -> Seen {
    grid(bench, "push --all")
}

fn release(bench: &Bench, version: &str) -> Seen {
    bench.file("app/version", version);
    push(bench)
}

fn deployed() -> Bench {
    let bench = Bench::new(MESH);
    bench.file("list", "{% for a in accounts %}{{ a.sha256 }}{% endfor %}");
    release(&bench, "1").exits(0);
    bench
}

fn write(bench: &Bench, paths: &[&str]) {
    // File times have the resolution of a clock tick.
    std::thread::sleep(Duration::from_millis(20));
    for path in paths {
        bench.file(&format!("m/current/services/app/{path}"), path);
    }
}

fn declare(bench: &Bench, line: &str) {
    bench.edit("apply =", &format!("{line}\napply ="));
}

fn play(way: &Way) {
    for written in [&[UPLOAD, CACHE][..], &[CACHE], &[]] {
        let bench = deployed();
        (way.prepare)(&bench);
        write(&bench, written);
        let has_upload = written.contains(&UPLOAD);
        let result = (way.run)(&bench);
        if way.waits && has_upload {
            let caches = r#"caches = ["/var/files/"]"#;
            let output = result.exits(4).prints(caches).all();
            let line = &output[output.find("persist = [").unwrap()..];
            let line = &line[..=line.find(']').unwrap()];
            assert!(line.ends_with(r#""var/files/"]"#), "{output}");
            assert_eq!(
                bench.read(&format!("m/current/services/app/{UPLOAD}")),
                UPLOAD
            );
            bench.file("mesh.toml", &bench.read("mesh.toml").replace(KEPT, ""));
            declare(&bench, line);
            if push(&bench).code() != 0 {
                grid(&bench, "move --yes").exits(0);
            }
        } else {
            result.exits(0);
        }
        let has = |path: &str| bench.path(&format!("{}/{path}", way.directory)).exists();
        let found = ["version", UPLOAD, CACHE].map(has);
        assert_eq!(found, [true, has_upload, false], "{written:?}");
        if has_upload && !way.waits {
            // The carried file is still unsaved.
            grid(&bench, "backup --all backups")
                .exits(4)
                .prints(PERSIST);
        }
    }
}

macro_rules! ways {
    ($($name:ident: $way:expr,)*) => {$(
        #[test]
        fn $name() {
            play(&$way);
        }
    )*};
}

ways! {
    a_new_version: Way { run: |bench| release(bench, "2"), ..WAITS },
    an_assignment: Way {
        run: |bench| {
            grid(bench, "assign app n").exits(0);
            push(bench)
        },
        ..LEAVES
    },
    a_move: Way {
        prepare: |bench| {
            declare(bench, KEPT);
            push(bench).exits(0);
        },
        run: |bench| grid(bench, "move app n --yes"),
        ..LEAVES
    },
    fewer_machines: Way {
        prepare: |bench| {
            bench.edit(r#"["m"]"#, r#"["m", "n"]"#);
            push(bench).exits(0);
        },
        run: |bench| {
            bench.edit(r#"["m", "n"]"#, r#"["n"]"#);
            push(bench)
        },
        ..LEAVES
    },
    a_rename: Way {
        run: |bench| {
            bench.edit("[services.app]", "[services.shop]\nrenamed_from = 'app'");
            push(bench)
        },
        directory: "m/current/services/shop",
        ..WAITS
    },
    a_rollback: Way {
        prepare: |bench| _ = release(bench, "2").exits(0),
        run: |bench| grid(bench, "rollback app"),
        ..CARRIES
    },
    a_rotation: Way {
        run: |bench| {
            grid(bench, "rotate --secret key --yes").exits(0);
            push(bench)
        },
        ..CARRIES
    },
    a_take_over: Way {
        run: |bench| {
            fs::remove_dir_all(bench.path(".grid")).unwrap();
            bench.file("app/version", "2");
            grid(bench, "push --all --take-over --yes")
        },
        ..CARRIES
    },
    the_return_after_a_revocation: Way {
        run: |bench| {
            grid(bench, "revoke db/app --yes").exits(0);
            push(bench).exits(0);
            assert!(!bench.path("m/current/services/app").exists());
            grid(bench, "issue db/app").exits(0);
            push(bench)
        },
        ..CARRIES
    },
    the_return_after_a_removal: Way {
        run: |bench| {
            grid(bench, "unassign app").exits(0);
            push(bench).exits(0);
            grid(bench, "assign app m").exits(0);
            release(bench, "2")
        },
        ..CARRIES
    },
}

#[test]
fn caches_and_accept_data_let_a_service_leave() {
    for (line, flags) in [("caches = ['/var/files/']", ""), ("", " --accept-data app")] {
        let bench = deployed();
        write(&bench, &[UPLOAD]);
        grid(&bench, "assign app n").exits(0);
        push(&bench).exits(4);
        declare(&bench, line);
        grid(&bench, &format!("push --all{flags}")).exits(0);
        assert!(bench.path("n/current/services/app").exists());
        grid(&bench, "set-aside").prints(UPLOAD);
    }
}

#[test]
fn disposable_names_stop_nothing_and_are_set_aside() {
    let symfony = ["var/cache/prod/pools/a", "var/log/prod.log", "symfony.lock"];
    let yii = [
        "runtime/cache/a.bin",
        "runtime/debug/index.data",
        "web/assets/5f3a9c1e/yii.js",
    ];
    let celery = [
        "celerybeat-schedule",
        "celerybeat-schedule.db",
        "worker.lock",
    ];
    let crashes = [
        "core",
        "core.4242",
        "java_pid7.hprof",
        "erl_crash.dump",
        "error_log",
    ];
    let others = [
        "backend/tmp/a",
        "temp/a",
        ".next/server/a.html",
        ".parcel-cache/a",
        "templates_c/a",
    ];
    let bench = deployed();
    for version in ["2", "3"] {
        write(
            &bench,
            &[&symfony[..], &yii, &celery, &crashes, &others].concat(),
        );
        let database = format!("{:\0<512}", "SQLite format 3");
        bench.file("m/current/services/app/celerybeat-schedule", &database);
        grid(&bench, "backup --all backups").exits(0);
        release(&bench, version)
            .exits(0)
            .prints("and 16 more files");
    }
}

#[test]
fn names_that_only_resemble_them_stop_a_backup_and_a_version() {
    let bench = deployed();
    let paths = [
        ".data/a",
        "caches/a",
        "core.json",
        "media/tmp/a",
        "uploads/logs/a.log",
    ];
    write(&bench, &paths);
    // An unpacked or moved file keeps its time.
    let moved = fs::File::open(bench.path("m/current/services/app/core.json"));
    moved.unwrap().set_modified(UNIX_EPOCH).unwrap();
    let line = r#"persist = [".data/", "caches/", "core.json", "media/", "uploads/"]"#;
    grid(&bench, "backup --all backups").exits(4).prints(line);
    release(&bench, "2").exits(4).prints(line);
}

#[test]
fn the_log_of_leveldb_is_data() {
    let bench = deployed();
    write(&bench, &["level/000003.log", "daily/202701.log"]);
    release(&bench, "2")
        .exits(4)
        .prints(r#"persist = ["level/"]"#);
}

#[test]
fn a_backup_reviews_a_service_without_apply() {
    let bench = crate::support::one_service("files = [{ path = 'index.php', content = '' }]");
    push(&bench).exits(0);
    write(&bench, &[UPLOAD]);
    grid(&bench, "backup --all backups").exits(4).prints(UPLOAD);
}

#[test]
fn rewritten_data_is_never_reset_but_other_delivered_files_are() {
    let bench = deployed();
    let paths = ["db.json", "package.json", "index.js"];
    for path in paths {
        bench.file(&format!("app/{path}"), "delivered");
    }
    release(&bench, "2").exits(0);
    let read = |path| bench.read(&format!("m/current/services/app/{path}"));
    write(&bench, &paths);
    push(&bench).exits(0);
    assert_eq!(paths.map(read), ["db.json", "delivered", "delivered"]);
    grid(&bench, "status --probe --exit-code").exits(0);

    let line = r#"persist = ["db.json"]"#;
    grid(&bench, "backup --all backups").exits(4).prints(line);
    grid(&bench, "rollback app").exits(0);
    assert_eq!(read("db.json"), "db.json");
    // This returns to the directory that has the file.
    grid(&bench, "rollback app --end").exits(0);
    push(&bench).exits(4).prints(line);
    assert_eq!(read("db.json"), "db.json");
    declare(&bench, line);
    for version in ["2", "3", "4"] {
        release(&bench, version).exits(0);
        assert_eq!(read("db.json"), "db.json");
    }
}

#[test]
fn a_rewritten_template_with_a_data_extension_is_drift() {
    let bench = deployed();
    bench.file("settings.j2", "rendered");
    bench.edit(
        r#""app/" }"#,
        r#""app/" }, { path = "settings.json", template = "settings.j2" }"#,
    );
    push(&bench).exits(0);
    write(&bench, &["settings.json"]);
    grid(&bench, "backup --all backups").exits(0);
    grid(&bench, "status --probe --exit-code").exits(6);
    push(&bench).exits(0);
    assert_eq!(
        bench.read("m/current/services/app/settings.json"),
        "rendered"
    );
}

/// The file `upload` of the bench has a command, which stands for a request during `apply`.
#[test]
fn an_upload_during_apply_is_kept() {
    let old_directory = "echo >$previous/photo";
    for (request, command, path) in [
        ("echo >photo", "restart app", "photo"),
        (
            "mkdir uploads; echo >uploads/photo",
            "push --all",
            "uploads/photo",
        ),
        (old_directory, "push --all", "photo"),
    ] {
        let bench = deployed();
        let script = bench.path("upload");
        bench.file("upload", "");
        bench.edit(
            r#"apply = ["true"]"#,
            &format!("apply = ['sh', '{}']", script.display()),
        );
        release(&bench, "2").exits(0);
        let previous = fs::canonicalize(bench.path("m/current/services/app")).unwrap();
        bench.file(
            "upload",
            &format!("previous='{}'; sleep 0.02; {request}", previous.display()),
        );
        bench.file("app/version", "3");
        grid(&bench, command).exits(0);
        bench.file("upload", "");
        release(&bench, "4").exits(4).prints(path);
        assert_eq!(bench.read(&format!("m/current/services/app/{path}")), "\n");
    }
}

#[test]
fn a_rollback_adds_carried_files_to_a_delivered_directory() {
    let bench = deployed();
    bench.file("app/files/code", "old");
    release(&bench, "2").exits(0);
    fs::remove_dir_all(bench.path("app/files")).unwrap();
    release(&bench, "3").exits(0);
    write(&bench, &["files/photo"]);
    grid(&bench, "rotate --secret key --yes").exits(0);
    push(&bench).exits(0);
    grid(&bench, "rollback app --to 2").exits(0);
    let read = |path| bench.read(&format!("m/current/services/app/{path}"));
    assert_eq!(
        ["files/code", "files/photo"].map(read),
        ["old", "files/photo"]
    );
}

#[test]
fn a_path_moves_from_persist_to_caches_without_a_wait() {
    let bench = deployed();
    declare(&bench, "persist = ['var/']");
    push(&bench).exits(0);
    write(&bench, &[UPLOAD, CACHE]);
    bench.edit(
        "persist = ['var/']",
        &format!("{PERSIST}\ncaches = ['cache/']"),
    );
    release(&bench, "2").exits(0);
    let has = |path| {
        bench
            .path(&format!("m/current/services/app/{path}"))
            .exists()
    };
    assert_eq!([UPLOAD, CACHE].map(has), [true, false]);
    assert_eq!(bench.read("m/data/app/var/cache/prod/page"), CACHE);
}

#[test]
fn an_entry_without_its_slash_waits_unless_the_machine_has_the_directory() {
    let bench = deployed();
    for directory in ["app/uploads", "app/media"] {
        fs::create_dir(bench.path(directory)).unwrap();
    }
    write(&bench, &["media/a"]);
    declare(&bench, "persist = ['media', 'uploads']");
    let output = release(&bench, "2")
        .exits(4)
        .prints(r#"write "uploads/""#)
        .all();
    assert!(!output.contains(r#""media/""#), "{output}");
    assert_eq!(bench.read("m/current/services/app/version"), "1");

    let first = Bench::new(&bench.read("mesh.toml").replace("'media', ", ""));
    first.file("list", "");
    fs::create_dir_all(first.path("app/uploads")).unwrap();
    release(&first, "1").exits(4).prints(r#"write "uploads/""#);

    bench.edit("'uploads'", "'uploads/'");
    push(&bench).exits(0);
    assert!(bench.path("m/current/services/app/uploads").is_dir());
    assert_eq!(bench.read("m/current/services/app/media/a"), "media/a");
}

#[test]
fn a_data_file_that_apply_fills_in_gets_a_rotated_secret() {
    let bench = deployed();
    bench.file("app/config.json", "@KEY@");
    let fill = r#"apply = ["sh", "-c", ". ./app.env; sed -i s/@KEY@/$KEY/ config.json"]"#;
    bench.edit(r#"apply = ["true"]"#, fill);
    bench.edit(r#"build = ["sh", "-c", "echo $KEY >key"]"#, "");
    push(&bench).exits(0);
    let read = |path| bench.read(&format!("m/current/services/app/{path}"));
    let first = read("config.json");
    grid(&bench, "rotate --secret key --yes").exits(0);
    push(&bench).exits(0);
    let second = read("config.json");
    assert!(second != first && read("app.env").contains(&second));
}

#[test]
fn the_printed_command_completes_a_rollback_that_carried_files_break() {
    let bench = deployed();
    let check = "check = ['sh', '-c', 'grep -q 2 version || test ! -e state']\nlimits.check = '1s'";
    declare(&bench, check);
    push(&bench).exits(0);
    release(&bench, "2").exits(0);
    write(&bench, &["state"]);
    let remedy = "push --keep-versions --accept-data app";
    grid(&bench, "rollback app").exits(4).prints(remedy);
    grid(&bench, remedy).exits(0);
    assert_eq!(bench.read("m/current/services/app/version"), "1");
    assert_eq!(bench.read("m/data/app/state"), "state");
}

#[test]
fn accept_data_restores_a_delivered_file_that_the_application_has_damaged() {
    let bench = deployed();
    bench.file("app/settings.json", "delivered");
    push(&bench).exits(0);
    write(&bench, &["settings.json"]);
    grid(&bench, "push --all --accept-data app").exits(0);
    let path = "m/current/services/app/settings.json";
    assert_eq!(bench.read(path), "delivered");
    grid(&bench, "set-aside").prints("settings.json");
}

#[test]
fn uploads_beside_a_delivered_picture_are_carried_as_one_directory() {
    let bench = deployed();
    bench.file("app/uploads/people/default.png", "delivered");
    for version in ["2", "3"] {
        release(&bench, version).exits(0);
    }
    let paths = ["uploads/a", "uploads/people/b"];
    write(&bench, &paths);
    let returns = ["revoke db/app --yes", "push --all", "issue db/app"];
    for lines in [&["rollback app"][..], &returns] {
        for line in lines.iter().chain(&["push --keep-versions"]) {
            grid(&bench, line);
        }
        grid(&bench, "push --keep-versions m").exits(0);
        assert!(bench.path("m/current/services/app/uploads").is_symlink());
        let read = |path| bench.read(&format!("m/current/services/app/{path}"));
        assert_eq!(paths.map(read), paths);
        assert_eq!(read("uploads/people/default.png"), "delivered");
    }
}

#[test]
fn uploads_survive_a_return_to_the_directory_that_holds_them() {
    let bench = deployed();
    release(&bench, "2").exits(0);
    let paths = ["uploads/a", "uploads/people/b"];
    write(&bench, &paths);
    for line in ["rollback app", "rollback app --to 2"] {
        grid(&bench, line).exits(0);
        let read = |path| bench.read(&format!("m/current/services/app/{path}"));
        assert_eq!(paths.map(read), paths, "{line}");
    }
}

#[test]
fn uploads_survive_the_removal_and_return_of_the_same_release() {
    let head = "mesh.name = 'shop'\nnodes.m = { courier = 'local', root = 'm' }\n";
    let app = "services.app = { node = 'm', files = [{ path = '.', source = 'app/' }], apply = ['true'] }";
    let bench = Bench::new(&format!("{head}{app}"));
    release(&bench, "1").exits(0);
    write(&bench, &["uploads/a"]);
    for services in ["", app] {
        bench.file("mesh.toml", &format!("{head}{services}"));
        grid(&bench, "push --all --yes").exits(0);
    }
    assert_eq!(bench.read("m/current/services/app/uploads/a"), "uploads/a");
}

#[test]
fn a_cache_that_appears_after_a_carry_does_not_outlive_its_version() {
    let bench = deployed();
    for version in ["2", "3"] {
        release(&bench, version).exits(0);
    }
    write(&bench, &[UPLOAD]);
    grid(&bench, "rollback app").exits(0);
    write(&bench, &[CACHE]);
    grid(&bench, "rollback app --to 1").exits(0);
    let has = |path| bench.path("m/current/services/app").join(path).exists();
    assert_eq!([UPLOAD, CACHE].map(has), [true, false]);
}

#[test]
fn a_file_that_an_old_worker_writes_after_the_deploy_gets_a_warning() {
    let bench = deployed();
    let previous = fs::canonicalize(bench.path("m/current/services/app")).unwrap();
    release(&bench, "2").exits(0);
    std::thread::sleep(Duration::from_millis(20));
    fs::write(previous.join("invoice"), "late").unwrap();
    let output = ["3", "4"].map(|version| release(&bench, version).exits(0).all());
    let warning = "app lacks invoice, which its previous version wrote after the deploy";
    assert!(output.concat().contains(warning), "{output:?}");
}

#[test]
fn a_restore_during_the_wait_of_a_departure_does_not_guess_its_machine() {
    for is_lost in [false, true] {
        let bench = deployed();
        declare(&bench, KEPT);
        bench.edit("consumes.db.test_login = false", "");
        bench.edit(r#"node = "m""#, r#"node = "n""#);
        grid(&bench, "push --all --accept-data app --accept-data db").exits(0);
        write(&bench, &["kept/saved"]);
        grid(&bench, "backup app app.age").exits(0);
        write(&bench, &[UPLOAD, "kept/later"]);
        grid(&bench, "assign app n").exits(0);
        push(&bench).exits(4);
        if is_lost {
            fs::remove_dir_all(bench.path("m")).unwrap();
            grid(&bench, "restore app app.age --yes").exits(0);
            assert!(bench.path("n/data/app/kept/saved").exists());
        } else {
            let refused = grid(&bench, "restore app app.age --yes").exits(2);
            refused.prints("pass `--node m` or `--node n`");
            assert!(bench.path("m/current/services/app/kept/later").exists());
            grid(&bench, "restore app app.age --node n --yes").exits(0);
        }
        push(&bench).exits(0);
        assert!(bench.path("n/current/services/app/kept/saved").exists());
    }
}
