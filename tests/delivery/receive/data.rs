//! Persistent paths, and files that are set aside.

use std::fs;
use std::io::{BufRead as _, BufReader};
use std::os::unix::fs::{MetadataExt as _, PermissionsExt as _};
use std::process::{Command, Stdio};

use super::directories::{files_with, mesh};
use crate::support::Bench;
use crate::support::delivery::{Bed, Service, Shell, service};

crate::under_every_shell!(
    continuous_writer_loses_nothing,
    written_files_are_set_aside_once,
    file_renamed_over_its_link_is_adopted,
    delivered_file_is_updated_unless_the_application_has_changed_it,
    persisting_a_parent_or_a_child_keeps_the_data,
    superseded_data_is_set_aside,
    returning_directory_has_its_earlier_and_later_files,
    command_that_recreates_a_directory_keeps_its_data,
    directory_renamed_over_its_link_is_adopted,
    directory_renamed_during_a_deploy_is_adopted,
    interrupted_send_tells_a_replaced_directory_from_a_recreated_one,
);

const APP: &str = "[services.app]\nnode = 'atlas'\napply = ['sh', '-c', 'echo x >>../../../../applies; echo css >built.css']\n\
                   files = [{ path = 'code', content = 'v1' }, { path = 'db.sqlite3', content = 'empty' }]\n";
const DIRECTORY: &str = "machine/current/services/app";

fn deploy(bench: &Bench, from: &str, to: &str) -> String {
    bench.edit(from, to);
    bench.grid(&["push", "atlas"]).exits(0).all()
}

fn set_aside(bench: &Bench, text: &str) -> Vec<String> {
    let mut files = files_with(&bench.path("machine/set-aside"), text);
    files.retain(|path| !path.contains("/.written/"));
    files
}

#[test]
fn upload_without_persist_is_set_aside_and_named_once() {
    let bench = mesh(&format!("{APP}caches = ['tmp/', '*.bak']\n"));
    bench.grid(&["push", "atlas"]).exits(0);
    bench.file(&format!("{DIRECTORY}/media/photo.jpg"), "photo");
    for cache in ["lib/__pycache__/a.pyc", "tmp/a", "lib/a.bak"] {
        bench.file(&format!("{DIRECTORY}/{cache}"), "cached");
    }
    bench.edit("v1", "v2");
    let accepted = bench.grid(&["push", "atlas", "--accept-data", "app"]);
    accepted.exits(0).prints("set aside media/photo.jpg of");
    let output = deploy(&bench, "v2", "v3");
    assert!(!output.contains("set aside"), "{output}");
    assert_eq!(set_aside(&bench, "photo").len(), 1);
    assert!(set_aside(&bench, "cached").is_empty() && set_aside(&bench, "css").is_empty());
    let private = fs::metadata(bench.path("machine/set-aside")).unwrap();
    assert_eq!(private.mode() & 0o777, 0o700);
}

#[test]
fn modified_file_is_set_aside_by_a_deploy_a_repair_and_a_removal() {
    for (from, to) in [("v1", "v2"), ("v1", "v1"), ("node = 'atlas'", "")] {
        let bench = mesh(APP);
        bench.grid(&["push", "atlas"]).exits(0);
        bench.file(&format!("{DIRECTORY}/code"), "an edit");
        let output = deploy(&bench, from, to);
        assert!(output.contains("set aside"), "{output}");
        assert!(output.contains("code of app"), "{output}");
        assert_eq!(set_aside(&bench, "an edit").len(), 1, "{to}");
    }
}

#[test]
fn modified_installed_file_is_set_aside() {
    let mut bed = Bed::new(Shell::Dash);
    let target = bed.state().join("conf");
    let app = |text| [service("app").install(&target, text)];
    bed.applied(&app("1"));
    assert!(bed.applied(&app("2")).notes.is_empty());
    for (edit, next) in [("first edit", &app("3")[..]), ("second edit", &[])] {
        fs::write(&target, edit).unwrap();
        assert_eq!(bed.applied(next).notes.len(), 1);
        assert_eq!(files_with(&bed.root.join("set-aside"), edit).len(), 1);
    }
}

#[test]
fn persist_adopts_data_without_a_restart_and_outlives_the_service() {
    let bench = mesh(APP);
    bench.grid(&["push", "atlas"]).exits(0);
    bench.file(&format!("{DIRECTORY}/media/photo.jpg"), "photo");
    bench.file(&format!("{DIRECTORY}/db.sqlite3"), "a row");
    let persist = "persist = ['media/', 'db.sqlite3']\napply =";
    deploy(&bench, "apply =", persist);
    assert_eq!(bench.read("machine/applies"), "x\n");
    let assert_kept = |directory: &str| {
        assert_eq!(bench.read(&format!("{directory}/media/photo.jpg")), "photo");
        assert_eq!(bench.read(&format!("{directory}/db.sqlite3")), "a row");
    };
    for (from, to) in [("v1", "v2"), ("v2", "v3"), ("v3", "v4"), ("v4", "v4")] {
        deploy(&bench, from, to);
        assert_kept(DIRECTORY);
        bench.grid(&["status", "--probe", "--exit-code"]).exits(0);
    }
    bench.grid(&["rollback", "app"]).exits(0);
    assert_kept(DIRECTORY);
    let output = deploy(&bench, "node = 'atlas'", "#unassigned");
    assert!(output.contains("data of app stays in"), "{output}");
    assert_kept("machine/data/app");
    deploy(&bench, "#unassigned", "node = 'atlas'");
    assert_kept(DIRECTORY);
    assert!(!bench.path("machine/set-aside").exists());
}

#[test]
fn owner_can_create_a_journal_beside_a_persistent_database() {
    require!("root");
    for adopts in [false, true] {
        let persist = "persist = ['media/', 'db.sqlite3']\napply =";
        let bench = mesh(&format!("{APP}owner = 'daemon'\n"));
        if adopts {
            bench.grid(&["push", "atlas"]).exits(0);
        }
        deploy(&bench, "apply =", persist);
        let real = |path| fs::canonicalize(bench.path(DIRECTORY).join(path)).unwrap();
        let database = real("db.sqlite3");
        for path in [&database, database.parent().unwrap(), &real("media")] {
            assert_eq!(fs::metadata(path).unwrap().uid(), 1, "{path:?}");
        }
    }
}

/// Adds the file that `persist` renders. A trailing slash marks a directory.
fn persisting(service: Service, paths: &[&str]) -> Service {
    let lines = paths.iter().map(|path| {
        let kind = if path.ends_with('/') {
            "directory"
        } else {
            "file"
        };
        let path = path.trim_end_matches('/');
        format!("{kind}\t{}\t{path}\n", path.replace('/', "%2F"))
    });
    service.command(
        "persist",
        format!("owner\t-\n{}", lines.collect::<String>()),
    )
}

fn app(code: &str) -> Service {
    service("app").file("code", code).command("apply", "true")
}

/// Commits rows over a lasting and a fresh connection, and writes files, until its input ends.
const WRITER: &str = r#"
import os, select, sqlite3, sys
os.chdir(sys.argv[1])
path = sys.argv[1] + "/db.sqlite3"
lasting = sqlite3.connect("db.sqlite3", timeout=60)
lasting.execute("pragma journal_mode=wal")
lasting.execute("create table rows (n)")
os.mkdir("media")
n = 0
print("ready", flush=True)
while not select.select([sys.stdin], [], [], 0.01)[0]:
    fresh = sqlite3.connect(path, timeout=60)
    for connection in lasting, fresh:
        connection.execute("pragma synchronous=off")
        connection.execute("insert into rows values (?)", (n,))
        connection.commit()
    fresh.close()
    with open(f"{sys.argv[1]}/media/{n}", "w") as file:
        file.write("photo")
    n += 1
reader = sqlite3.connect(path)
rows = reader.execute("select count(*) from rows").fetchone()[0]
print(n > 0, rows - 2 * n, len(os.listdir(sys.argv[1] + "/media")) - n, reader.execute("pragma integrity_check").fetchone()[0])
"#;

fn continuous_writer_loses_nothing(shell: Shell) {
    require!("python3");
    let mut bed = Bed::new(shell);
    bed.applied(&[app("first")]);
    let mut writer = Command::new("python3")
        .args(["-c", WRITER])
        .arg(bed.current().join("services/app"))
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .spawn()
        .unwrap();
    let mut lines = BufReader::new(writer.stdout.take().unwrap()).lines();
    assert_eq!(lines.next().unwrap().unwrap(), "ready");
    let release = |code: &str, neighbour: &str| {
        vec![
            persisting(app(code), &["db.sqlite3", "media/"]),
            service("other")
                .file("a", neighbour)
                .command("apply", "true"),
        ]
    };
    let failing = |code: &str| {
        let mut services = release(code, "2");
        services.push(service("zulu").command("apply", "false"));
        services
    };
    let crash = |bed: &mut Bed, place, services: &[Service]| {
        bed.stop = Some(place);
        bed.send(services);
        bed.stop = None;
        let state = bed.ask();
        (bed.held, bed.base) = (state.token, state.manifest);
    };
    crash(&mut bed, "adopted", &release("first", "1"));
    for (code, neighbour) in [("first", "1"), ("2", "1"), ("2", "2"), ("first", "1")] {
        bed.applied(&release(code, neighbour));
    }
    bed.rolled_back(&failing("3"));
    let all = crate::support::requirements::exhaustive();
    let places = "unpacked verified placed tested token switched installed apply applied before-applied after-applied retired ending";
    for place in places.split(' ').step_by(if all { 1 } else { 4 }) {
        crash(&mut bed, place, &release(place, "2"));
    }
    for place in ["undo", "back-left", "back-switched", "back-applied"] {
        crash(&mut bed, place, &failing(place));
    }
    bed.applied(&release("last", "3"));
    drop(writer.stdin.take());
    assert_eq!(lines.next().unwrap().unwrap(), "True 0 0 ok");
    assert!(writer.wait().unwrap().success());
    assert!(!bed.root.join("set-aside").exists());
}

fn written_files_are_set_aside_once(shell: Shell) {
    let mut bed = Bed::new(shell);
    bed.accepted = Some("app");
    let app = |code| app(code).file("seed", "delivered").file("lib/same", "same");
    bed.applied(&[app("1")]);
    let directory = fs::canonicalize(bed.current().join("services/app")).unwrap();
    fs::create_dir(directory.join("odd")).unwrap();
    for (name, text) in [
        ("-a *b", "upload-1"),
        ("odd/line\nbreak", "upload-2"),
        ("seed", "upload-3"),
    ] {
        fs::write(directory.join(name), text).unwrap();
    }
    // A moved file keeps its old time.
    fs::write(directory.join("lib/moved"), "upload-4").unwrap();
    let moved = fs::File::open(directory.join("lib/moved")).unwrap();
    moved.set_modified(std::time::UNIX_EPOCH).unwrap();
    assert_eq!(bed.applied(&[app("2")]).notes.len(), 1);
    // An old worker writes after the deployment.
    fs::write(directory.join("late"), "upload-5").unwrap();
    let notes = bed.applied(&[app("3")]).notes;
    assert!(notes[0].starts_with("set aside late of app"), "{notes:?}");
    assert!(!directory.exists());
    for number in 1..=5 {
        let found = files_with(&bed.root.join("set-aside"), &format!("upload-{number}"));
        assert!(!found.is_empty(), "{number}");
    }
    assert_eq!(files_with(&bed.root.join("set-aside"), "same"), [""; 0]);
}

fn file_renamed_over_its_link_is_adopted(shell: Shell) {
    let mut bed = Bed::new(shell);
    let app = |code| persisting(service("app").file("code", code), &["state.json"]);
    let write = |text| format!("echo {text} >next && mv next state.json");
    bed.applied(&[app("1").command("apply", write("one"))]);
    for code in ["2", "3", "4"] {
        bed.applied(&[app(code)]);
        assert_eq!(bed.read("services/app/state.json").unwrap(), "one\n");
    }
    bed.rolled_back(&[app("5").command("apply", format!("{}; false", write("two")))]);
    assert_eq!(bed.read("services/app/state.json").unwrap(), "two\n");
    bed.applied(&[app("6")]);
    assert_eq!(bed.read("services/app/state.json").unwrap(), "two\n");
    bed.applied(&[app("7").command("apply", write("three"))]);
    bed.applied(&[]);
    bed.applied(&[app("8")]);
    assert_eq!(bed.read("services/app/state.json").unwrap(), "three\n");
}

fn delivered_file_is_updated_unless_the_application_has_changed_it(shell: Shell) {
    let mut bed = Bed::new(shell);
    let app = |text: &str| {
        let app = app("1").file("db", text).file("media/logo", text);
        [persisting(
            app.file(&format!("media/{text}/new"), text),
            &["db", "media/"],
        )]
    };
    bed.applied(&app("first"));
    fs::write(bed.current().join("services/app/db"), "rows").unwrap();
    assert!(!bed.applied(&app("first")).has_mended());
    bed.applied(&app("second"));
    for (path, text) in [
        ("db", "rows"),
        ("media/logo", "second"),
        ("media/second/new", "second"),
    ] {
        assert_eq!(bed.read(&format!("services/app/{path}")).unwrap(), text);
    }
}

fn persisting_a_parent_or_a_child_keeps_the_data(shell: Shell) {
    for (before, after) in [("var/", "var/db/"), ("var/db/", "var/")] {
        let mut bed = Bed::new(shell);
        bed.applied(&[persisting(app("1"), &[before])]);
        let directory = bed.current().join("services/app/var/db");
        fs::create_dir_all(&directory).unwrap();
        fs::write(directory.join("rows"), "rows").unwrap();
        for (code, paths) in [("2", after), ("3", after), ("4", before), ("5", after)] {
            let notes = bed
                .applied(&[persisting(app(code), &[paths])])
                .notes
                .join("\n");
            assert!(
                !notes.contains("var/db of app is no longer persistent"),
                "{notes}"
            );
            assert_eq!(
                bed.read("services/app/var/db/rows").unwrap(),
                "rows",
                "{after}"
            );
        }
    }
}

fn superseded_data_is_set_aside(shell: Shell) {
    let mut bed = Bed::new(shell);
    let media = bed.current().join("services/app/media");
    for (photo, codes) in [
        ("first photo", ["1", "2", "3"]),
        ("second photo", ["4", "5", "6"]),
    ] {
        let notes = bed.applied(&[app(codes[0])]).notes.join("\n");
        assert_eq!(notes.contains("no longer persistent"), codes[0] == "4");
        fs::create_dir(&media).unwrap();
        fs::write(media.join("photo"), photo).unwrap();
        for code in codes {
            bed.applied(&[persisting(app(code), &["media/"])]);
        }
        assert_eq!(fs::read_to_string(media.join("photo")).unwrap(), photo);
    }
    let found = files_with(&bed.root.join("set-aside"), "first photo");
    assert!(!found.is_empty());
}

fn returning_directory_has_its_earlier_and_later_files(shell: Shell) {
    let mut bed = Bed::new(shell);
    let app = |code, path| persisting(app(code).file("media/index", "delivered"), &[path]);
    let media = bed.current().join("services/app/media");
    let upload = |name: &str| {
        fs::create_dir_all(media.join("2026")).unwrap();
        fs::write(media.join("2026").join(name), name).unwrap();
        fs::write(media.join("generated"), "same").unwrap();
    };
    bed.applied(&[app("1", "media/")]);
    upload("earlier");
    fs::write(media.join("index"), "written").unwrap();
    bed.applied(&[app("2", "meida/")]);
    upload("later\n..");
    for code in ["2", "3", "4"] {
        bed.applied(&[app(code, "media/")]);
        for (path, text) in [
            ("2026/earlier", "earlier"),
            ("2026/later\n..", "later\n.."),
            ("index", "written"),
        ] {
            assert_eq!(fs::read_to_string(media.join(path)).unwrap(), text);
        }
    }
}

fn command_that_recreates_a_directory_keeps_its_data(shell: Shell) {
    for step in ["build", "test", "apply"] {
        let mut bed = Bed::new(shell);
        let app = |code| persisting(service("app").file("code", code), &["media/"]);
        bed.applied(&[app("1")]);
        fs::write(bed.current().join("services/app/media/photo"), "photo").unwrap();
        let cleaning = app("2").command(step, "rm -rf media; mkdir media");
        bed.rolled_back(&[cleaning.clone().command("check", "false").limit(1)]);
        assert_eq!(bed.read("services/app/media/photo").unwrap(), "photo");
        bed.applied(&[cleaning]);
        assert_eq!(bed.read("services/app/media/photo").unwrap(), "photo");
    }
}

/// The commands with which an application replaces `media` by a directory whose `photo` has `text`.
fn swap(text: &str) -> String {
    format!("mkdir next && echo {text} >next/photo && mv media last && mv next media && rm -r last")
}

fn swap_live(bed: &Bed, text: &str) {
    let status = Command::new("sh")
        .args(["-c", &swap(text)])
        .current_dir(bed.current().join("services/app"))
        .status();
    assert!(status.unwrap().success());
}

fn with_media(code: &str) -> Service {
    persisting(service("app").file("code", code), &["media/"])
}

#[track_caller]
fn assert_photo(bed: &Bed, text: &str) {
    for directory in ["current/services/app", "data/app"] {
        let photo = fs::read_to_string(bed.root.join(directory).join("media/photo"));
        assert_eq!(photo.unwrap().trim(), text, "{directory}");
    }
}

fn directory_renamed_over_its_link_is_adopted(shell: Shell) {
    let mut bed = Bed::new(shell);
    let running = bed.state().join("running");
    let app = |code| {
        with_media(code)
            .command("apply", format!("true >'{}'", running.display()))
            .command("check", format!("test -f '{}'", running.display()))
            .limit(1)
    };
    bed.applied(&[app("1")]);
    fs::write(bed.root.join("data/app/media/photo"), "original").unwrap();
    for (text, services) in [
        ("deploy", vec![app("2")]),
        ("return", vec![app("1")]),
        ("neighbour", vec![app("1"), service("other").file("a", "1")]),
        ("again", vec![app("3")]),
    ] {
        swap_live(&bed, text);
        bed.applied(&services);
        assert_photo(&bed, text);
    }
    assert_eq!(files_with(&bed.root.join("set-aside"), "original").len(), 1);

    swap_live(&bed, "repair");
    fs::remove_file(&running).unwrap();
    assert!(bed.applied(&[app("3")]).has_mended());
    assert_photo(&bed, "repair");

    bed.applied(&[app("4")]);
    swap_live(&bed, "removal");
    bed.applied(&[]);
    bed.applied(&[app("5")]);
    assert_photo(&bed, "removal");
}

fn directory_renamed_during_a_deploy_is_adopted(shell: Shell) {
    let mut bed = Bed::new(shell);
    bed.applied(&[with_media("1")]);
    // The old version swaps while the new one is built, and as it stops.
    for (step, then) in [
        ("build", "true"),
        ("apply", "test $(cat media/photo) = apply"),
    ] {
        let old = fs::canonicalize(bed.current().join("services/app")).unwrap();
        let old = old.to_str().unwrap().replace('\'', r"'\''");
        let command = format!("(cd '{old}' && {}) && {then}", swap(step));
        bed.applied(&[with_media(step).command(step, command)]);
        assert_photo(&bed, step);
    }
    bed.applied(&[with_media("2").command("apply", "true")]);
    let failing = with_media("3")
        .command("apply", "true")
        .command("check", swap("rollback"));
    bed.rolled_back(&[failing, service("zulu").command("apply", "false")]);
    assert_photo(&bed, "rollback");
}

fn interrupted_send_tells_a_replaced_directory_from_a_recreated_one(shell: Shell) {
    let mut bed = Bed::new(shell);
    bed.applied(&[with_media("1")]);
    for place in ["adopted", "switched", "apply", "applied"] {
        swap_live(&bed, place);
        let cleaning = [with_media(place).command("apply", "rm -r media; mkdir media")];
        bed.stop = Some(place);
        bed.send(&cleaning);
        bed.stop = None;
        let state = bed.ask();
        (bed.held, bed.base) = (state.token, state.manifest);
        bed.applied(&cleaning);
        assert_photo(&bed, place);
    }
}

#[test]
fn failed_change_of_user_leaves_the_data_with_the_running_version() {
    require!("root");
    let mut bed = Bed::new(Shell::Dash);
    let app = |user: &str| {
        let persist = format!("owner\t{user}\ndirectory\tmedia\tmedia\n");
        app("1")
            .command("user", format!("{user}\n"))
            .command("persist", persist)
    };
    let media = bed.root.join("data/app/media");
    let owner = || fs::metadata(&media).unwrap().uid();
    let build = "mkdir \"$GRID_CACHE/d\"";
    bed.applied(&[app("daemon").command("build", build)]);
    bed.refused(&[app("bin").command("test", "false")]);
    assert_eq!(owner(), 1);
    bed.rolled_back(&[app("bin").command("check", "false").limit(1)]);
    assert_eq!(owner(), 1);
    // The new user starts with an empty cache.
    bed.applied(&[app("bin").command("build", build)]);
    assert_eq!(owner(), 2);
}

#[test]
fn returning_user_gets_the_files_that_root_wrote_until_the_restart() {
    require!("root");
    let mut bed = Bed::new(Shell::Dash);
    let paths = "directory\tmedia\tmedia\n";
    let as_daemon = || {
        service("app")
            .file("code", "1")
            .command("user", "daemon\n")
            .command("persist", format!("owner\tdaemon\n{paths}"))
    };
    let media = bed.root.join("data/app/media");
    bed.applied(&[as_daemon()]);
    bed.applied(&[app("1").command("persist", paths)]);
    fs::write(media.join("early"), "").unwrap();
    let apply = format!("cd {media:?} && [ $(stat -c %U early) = daemon ] && touch late");
    bed.applied(&[as_daemon().command("apply", apply)]);
    assert_eq!(fs::metadata(media.join("late")).unwrap().uid(), 1);
}

#[test]
fn rollback_returns_the_files_that_root_wrote_until_the_restart() {
    require!("root");
    let mut bed = Bed::new(Shell::Dash);
    let paths = "directory\tmedia\tmedia\n";
    let media = bed.root.join("data/app/media");
    let apply = format!("cd {media:?} && [ ! -e early ] || stat -c %U early >late");
    bed.applied(&[service("app")
        .file("code", "1")
        .command("user", "daemon\n")
        .command("persist", format!("owner\tdaemon\n{paths}"))
        .command("apply", apply)]);
    bed.rolled_back(&[service("app")
        .file("code", "2")
        .command("persist", format!("owner\t-\n{paths}"))
        .command("apply", "touch media/early; false")]);
    assert_eq!(fs::read_to_string(media.join("late")).unwrap(), "daemon\n");
    assert_eq!(fs::metadata(media.join("late")).unwrap().uid(), 1);
}

#[test]
fn change_of_user_fails_while_a_file_cannot_get_its_owner() {
    require!("root");
    let mut bed = Bed::new(Shell::Dash);
    let app = |user: &str| {
        let persist = format!("owner\t{user}\ndirectory\tmedia\tmedia\n");
        service("app")
            .file("code", user)
            .command("user", format!("{user}\n"))
            .command("persist", persist)
    };
    bed.applied(&[app("daemon")]);
    let chown = bed.dir.path().join("chown");
    bed.instead = vec![("chown", chown.clone())];
    let fail_with = |cause: &str| {
        let script = format!(
            "#!/bin/sh\n[ \"$3 $4\" = 'bin ./media' ] || exec /bin/chown \"$@\"\n\
             echo 'chown: ./media/photo: {cause}' >&2\nexit 1\n"
        );
        fs::write(&chown, script).unwrap();
        fs::set_permissions(&chown, fs::Permissions::from_mode(0o755)).unwrap();
    };
    fail_with("Operation not permitted");
    for _ in 0..2 {
        let cause = bed.refused(&[app("bin")]).cause;
        assert!(cause.contains("photo: Operation not permitted"), "{cause}");
        assert_eq!(fs::metadata(bed.root.join("data/app")).unwrap().uid(), 1);
    }
    // The running version has deleted the file.
    fail_with("No such file or directory");
    bed.applied(&[app("bin")]);
}
