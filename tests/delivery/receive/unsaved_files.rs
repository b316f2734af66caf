//! The files outside `persist` that were set aside, and their return.

use std::fs;
use std::os::unix::fs::PermissionsExt;

use crate::support::delivery::{Bed, Shell, service};
use crate::support::{Bench, Seen, one_service};

crate::under_every_shell!(
    process_without_a_balancer_keeps_its_earliest_writes,
    recreated_start_up_files_are_set_aside_without_a_warning
);

const LIVE: &str = "m/current/services/app";

fn deployed() -> Bench {
    let bench = one_service(
        "files = [{ path = '.', source = 'app/' }]\napply = ['true']\ncaches = ['thumbnails/']\npersist = ['kept/']",
    );
    bench.file("app/files/delete.me", "delivered");
    bench.file("app/public/index.html", "page");
    release(&bench, "1");
    bench
}

fn release(bench: &Bench, version: &str) -> Seen {
    bench.file("app/version", version);
    bench.grid(&["push", "m", "--accept-data", "app"]).exits(0)
}

fn write(bench: &Bench, path: &str, content: &str) {
    // File times have the resolution of a clock tick.
    std::thread::sleep(std::time::Duration::from_millis(20));
    bench.file(&format!("{LIVE}/{path}"), content);
}

fn read(bench: &Bench, path: &str) -> Option<String> {
    fs::read_to_string(bench.path(&format!("{LIVE}/{path}"))).ok()
}

fn persist(bench: &Bench, entries: &str) -> Seen {
    bench.edit("persist = [", &format!("persist = [{entries}, "));
    bench.grid(&["push", "m"]).exits(0)
}

#[test]
fn files_behind_the_link_of_an_undone_entry_are_unsaved() {
    let bench = deployed();
    let declaration = bench.read("mesh.toml");
    bench.edit("persist = [", "persist = ['public/media/', ");
    bench.edit("['true']", "['false']");
    bench.grid(&["push", "m"]).exits(4);
    bench.file("mesh.toml", &declaration);
    bench.grid(&["push", "m"]).exits(0);
    let back_up = || bench.grid(&["backup", "--all", "backups"]);
    back_up().exits(0);
    write(&bench, "public/media/a", "upload");
    back_up().exits(4).prints("\"public/media/\"");
    release(&bench, "2").prints("lacks the files in public/media/");
    persist(&bench, "'public/media/'");
    assert_eq!(read(&bench, "public/media/a").as_deref(), Some("upload"));
}

#[test]
fn new_entry_takes_files_back_once_and_overwrites_none() {
    let bench = deployed();
    for version in ["2", "3"] {
        for path in [
            &format!("files/2026/-it's {version}"),
            "files/twice",
            "files/live",
            "state.json",
            "filestore/a",
        ] {
            write(&bench, path, version);
        }
        release(&bench, version);
    }
    write(&bench, "files/live", "newest");
    persist(&bench, "'files/', 'state.json'").prints("took back");
    for (path, content) in [
        ("files/2026/-it's 2", Some("2")),
        ("files/2026/-it's 3", Some("3")),
        ("files/twice", Some("3")),
        ("files/live", Some("newest")),
        ("state.json", Some("3")),
        ("filestore/a", None),
    ] {
        assert_eq!(read(&bench, path).as_deref(), content, "{path}");
    }
    fs::remove_file(bench.path(&format!("{LIVE}/files/twice"))).unwrap();
    bench.edit("'files/', ", "");
    release(&bench, "4");
    persist(&bench, "'files/'");
    assert_eq!(read(&bench, "files/twice"), None);
    assert_eq!(read(&bench, "files/live").unwrap(), "newest");
}

#[test]
fn databases_delivered_files_and_replaced_data_never_return() {
    let bench = deployed();
    bench.grid(&["backup", "app", "empty.age"]).exits(0);
    write(&bench, "kept/replaced", "data");
    bench
        .grid(&["restore", "app", "empty.age", "--yes"])
        .exits(0);
    bench.edit("'kept/'", "");
    release(&bench, "2");
    bench.file("app/files/secret", "delivered");
    release(&bench, "3");
    write(&bench, "files/secret", "edited");
    write(
        &bench,
        "files/index.db",
        &format!("{:<4096}", "SQLite format 3\0"),
    );
    write(&bench, "files/index.db-wal", "rows");
    write(&bench, "files/upload", "upload");
    fs::remove_file(bench.path("app/files/secret")).unwrap();
    release(&bench, "4");
    assert!(
        !persist(&bench, "'files/', 'kept/'")
            .all()
            .contains("cp -an")
    );
    assert!(read(&bench, "files/upload").is_some());
    for path in [
        "kept/replaced",
        "files/secret",
        "files/index.db",
        "files/index.db-wal",
    ] {
        assert_eq!(read(&bench, path), None, "{path}");
    }
}

#[test]
fn new_entry_keeps_private_modes_and_names_the_files_that_it_leaves() {
    let bench = deployed();
    bench.edit(
        "['true']",
        "['sh', '-c', 'test -e db.json || echo empty >db.json']",
    );
    release(&bench, "2");
    let returning = ["notes/travel-journal", "notes/travel", "notes/a/b/sea-wal"];
    let taken: Vec<_> = (0..9).map(|number| format!("notes/{number}")).collect();
    for path in taken
        .iter()
        .map(String::as_str)
        .chain(returning)
        .chain(["db.json"])
    {
        write(&bench, path, "earlier");
    }
    let modes = [("notes", 0o700), ("notes/a", 0o750), ("notes/a/b", 0o700)];
    for (path, mode) in modes {
        let directory = bench.path(&format!("{LIVE}/{path}"));
        fs::set_permissions(directory, fs::Permissions::from_mode(mode)).unwrap();
    }
    release(&bench, "3");
    taken.iter().for_each(|path| write(&bench, path, "later"));
    persist(&bench, "'notes/', 'db.json'")
        .prints("took back 3 ")
        .prints("the 9 files that")
        .prints("warning: app on m: db.json takes back no existing name");
    for path in returning {
        assert_eq!(read(&bench, path).as_deref(), Some("earlier"), "{path}");
    }
    for (path, mode) in modes {
        let found = fs::metadata(bench.path(&format!("{LIVE}/{path}"))).unwrap();
        assert_eq!(found.permissions().mode() & 0o777, mode, "{path}");
    }
    let left = bench.read("m/set-aside/.left.app.notes");
    let contents = left
        .lines()
        .map(|path| bench.read(&format!("m/set-aside/app/{path}")));
    assert_eq!(contents.collect::<Vec<_>>(), ["earlier"; 9]);
}

#[test]
fn more_files_than_one_command_takes_are_set_aside_and_return() {
    let bench = deployed();
    let paths: Vec<_> = (0..450)
        .map(|number| format!("files/{}/{number}", number % 230))
        .collect();
    let page = "x".repeat(512);
    write(&bench, "files/first", "");
    for path in &paths {
        bench.file(&format!("{LIVE}/{path}"), &page);
    }
    release(&bench, "2").prints("and 448 more files");
    let output = persist(&bench, "'files/'").prints("took back 451 ").all();
    assert!(!output.contains("warning"), "{output}");
    assert!(
        paths
            .iter()
            .all(|path| read(&bench, path) == Some(page.clone()))
    );
}

#[test]
fn files_of_unknown_origin_get_a_command() {
    let bench = deployed();
    bench.file("m/set-aside/app/20260101-000000-1/files/earlier", "upload");
    bench.edit("persist = [", "persist = ['files/', ");
    let output = bench.command(&["push", "m"]).output().unwrap();
    let output = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
    assert_eq!(read(&bench, "files/earlier"), None);
    let command = output
        .split('`')
        .find(|text| text.starts_with("cp "))
        .expect(&output);
    assert!(
        bench
            .around("sh")
            .args(["-c", command])
            .status()
            .unwrap()
            .success()
    );
    assert_eq!(read(&bench, "files/earlier").unwrap(), "upload");
}

#[test]
fn last_backup_of_a_path_that_left_persist_stays_until_that_is_accepted() {
    let bench = deployed();
    let back_up = |flags: &[&str]| {
        let output = bench
            .grid(&[&["backup", "--all", "backups", "--keep", "1"], flags].concat())
            .exits(0)
            .all();
        (
            fs::read_dir(bench.path("backups")).unwrap().count(),
            output.contains("kept/ of app on m is not backed up"),
        )
    };
    write(&bench, "kept/a", "data");
    assert_eq!([back_up(&[]), back_up(&[])], [(1, false); 2]);
    bench.edit("'kept/'", "'other/'");
    release(&bench, "2");
    assert_eq!([back_up(&[]), back_up(&[])], [(2, true); 2]);
    assert_eq!(
        [back_up(&["--accept-empty"]), back_up(&[])],
        [(1, false); 2]
    );
}

/// The script `stop` marks a service with `run`. A database from its start must not block the next version.
fn process_without_a_balancer_keeps_its_earliest_writes(shell: Shell) {
    let mut bed = Bed::new(shell);
    let start = "printf %-512s 'SQLite format 3' >index.db
        mkdir -m 700 -p files/private; cp version files/private/$(cat version)";
    let version = |number: &str| {
        let app = service("app").file("version", number);
        app.command("stop", "true").command("apply", start)
    };
    bed.applied(&[version("1")]);
    let notes = bed.applied(&[version("2")]).notes.concat();
    assert!(
        notes.contains("set aside files/private/1 of app"),
        "{notes}"
    );
    let persist = "owner\t-\ndirectory\tfiles\tfiles\n";
    bed.applied(&[version("3")]);
    bed.applied(&[version("3").command("persist", persist)]);
    let directory = bed.current().join("services/app/files/private");
    assert_eq!(fs::read_dir(&directory).unwrap().count(), 3);
    assert_eq!(bed.mode(&directory), 0o700);
}

#[test]
fn entry_that_widens_again_keeps_the_uploads_from_meanwhile() {
    let bench = deployed();
    write(&bench, "kept/a/1", "upload");
    write(&bench, "kept/b/2", "upload");
    bench.edit("'kept/'", "'kept/a/'");
    release(&bench, "2");
    write(&bench, "kept/b/3", "upload");
    bench.edit("'kept/a/'", "'kept/'");
    release(&bench, "2");
    for path in ["kept/a/1", "kept/b/2", "kept/b/3"] {
        assert_eq!(read(&bench, path).as_deref(), Some("upload"), "{path}");
    }
}

fn recreated_start_up_files_are_set_aside_without_a_warning(shell: Shell) {
    let mut bed = Bed::new(shell);
    bed.accepted = Some("app");
    let start = "mkdir cache
        for file in state.json worker.log cache/index orders.json only-$(cat version); do cp version $file; done";
    let version = |number: &str| {
        let app = service("app").file("version", number);
        app.command("stop", "true").command("apply", start)
    };
    bed.applied(&[version("1")]);
    // BusyBox compares whole seconds.
    std::thread::sleep(std::time::Duration::from_millis(1100));
    fs::write(bed.current().join("services/app/orders.json"), "order").unwrap();
    let notes = bed.applied(&[version("2")]).notes.concat();
    assert!(notes.contains("set aside cache/index"), "{notes}");
    let output = format!("{:?}", bed.progress).replace('\\', "");
    assert!(!output.contains("warning"), "{output}");
    let mut runs = fs::read_dir(bed.current().with_file_name("set-aside/app")).unwrap();
    let run = runs.next().unwrap().unwrap().path();
    for path in ["state.json", "worker.log", "cache/index"] {
        assert_eq!(fs::read_to_string(run.join(path)).unwrap(), "1");
    }
    assert_eq!(fs::read(run.join("orders.json")).unwrap(), b"order");
}
