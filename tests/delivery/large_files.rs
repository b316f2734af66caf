//! Large files are not hashed again while they are unchanged, and every change is still delivered.

use std::fs::{self, File, Permissions};
use std::os::unix::fs::{FileExt as _, MetadataExt as _, PermissionsExt as _, symlink};
use std::path::{Path, PathBuf};

use crate::support::delivery::sshd::Sshd;
use crate::support::{Bench, Seen, clock};

const LARGE_BYTES: u64 = 4 << 20;
const DELIVERED: &str = "machine/current/services/app/the model";
const CACHE: &str = "../home/.cache/grid/digests";

/// A service that copies the first byte of its large file to `started` at each restart.
struct ModelServer {
    bench: Bench,
    /// Has the source. On tmpfs, a write through a mapping changes no time.
    memory: tempfile::TempDir,
}

impl ModelServer {
    fn new() -> Self {
        let (bench, memory) = (Bench::new(""), tempfile::tempdir_in("/dev/shm").unwrap());
        let declaration = format!(
            "mesh.name = 'prod'\n[nodes.atlas]\ncourier = 'local'\nroot = 'machine'\n\
             [services.other]\nnode = 'atlas'\nfiles = [{{ path = 'version', content = 'first' }}]\n\
             [services.app]\nnode = 'atlas'\n\
             files = [{{ path = 'the model', source = 'model' }}, {{ path = 'code', source = 'code/' }}]\n\
             apply = ['sh', '-c', 'head -c 1 \"the model\" >{}']\n",
            bench.path("started").display()
        );
        bench.file("mesh.toml", &declaration);
        bench.file("code/small", "");
        let server = Self { bench, memory };
        create_large(&server.source(), b"a");
        symlink(server.source(), server.bench.path("model")).unwrap();
        server
    }

    fn source(&self) -> PathBuf {
        self.memory.path().join("model")
    }

    /// Returns the byte with which the service last started.
    fn push(&self, target: &str) -> String {
        self.bench.grid(&["push", target]).exits(0);
        self.bench.read("started")
    }

    fn push_small_change(&self, target: &str) -> String {
        let text = self.bench.read("code/small") + "+";
        self.bench.file("code/small", &text);
        self.push(target)
    }

    /// Runs `grid status` under another clock, while the files keep their times.
    fn status_at(&self, time: &str, flags: &[&str]) -> Seen {
        let mut command = self.bench.command(&["status"]);
        command.args(flags).envs(clock::off_by(time));
        let output = command.env("NO_FAKE_STAT", "1").output().unwrap();
        self.bench.seen(output, &[])
    }

    /// Also caches the digest, since the source looks an hour old.
    fn is_current(&self) -> bool {
        self.status_at("+1h", &["--exit-code"]).code() == 0
    }

    fn cache_entries(&self) -> Vec<PathBuf> {
        let entries = fs::read_dir(self.bench.path(CACHE)).unwrap();
        entries.map(|entry| entry.unwrap().path()).collect()
    }

    /// Increments the first byte of the source, and changes none of its attributes.
    fn edit_source_invisibly(&self) {
        let changed = || {
            self.source()
                .metadata()
                .map(|metadata| (metadata.ctime(), metadata.ctime_nsec()))
                .unwrap()
        };
        let before = changed();
        let script =
            "import mmap; file = open('model', 'r+b'); mmap.mmap(file.fileno(), 0)[0] += 1";
        let status = self.bench.around("python3").args(["-c", script]).status();
        assert!(status.unwrap().success());
        assert_eq!(changed(), before);
    }
}

fn create_large(path: &Path, start: &[u8]) -> File {
    let file = File::create(path).unwrap();
    file.set_len(LARGE_BYTES).unwrap();
    file.write_all_at(start, 0).unwrap();
    file
}

fn edit(path: &Path, start: &[u8]) {
    create_large(path, start);
}

fn edit_keeping_time(path: &Path, start: &[u8]) {
    let time = path.metadata().unwrap().modified().unwrap();
    create_large(path, start).set_modified(time).unwrap();
}

fn replace_keeping_time(path: &Path, start: &[u8]) {
    let time = path.metadata().unwrap().modified().unwrap();
    let new = path.with_extension("new");
    create_large(&new, start).set_modified(time).unwrap();
    fs::rename(new, path).unwrap();
}

#[test]
fn source_that_keeps_its_size_and_modification_time_is_delivered() {
    require!("faketime");
    let server = ModelServer::new();
    server.push("atlas");
    assert!(server.is_current());
    assert_eq!(server.cache_entries().len(), 1);
    edit_keeping_time(&server.source(), b"b");
    assert_eq!(server.push("--behind"), "b");
    assert!(server.is_current());
    replace_keeping_time(&server.source(), b"c");
    assert_eq!(server.push("--behind"), "c");
}

#[test]
fn edit_in_the_same_instant_as_the_hashing_is_delivered() {
    require!("faketime", "python3");
    let mut server = ModelServer::new();
    server.push("atlas");
    edit(&server.source(), b"a");
    // The clock stands still, within a second after that write.
    let second = server.source().metadata().unwrap().ctime() + 1;
    let variables = [("FAKETIME_FMT", "%s"), ("DONT_FAKE_MONOTONIC", "1")];
    server.bench.variables = variables
        .map(|(name, value)| (name.to_owned(), value.to_owned()))
        .into();
    server
        .status_at(&second.to_string(), &["--exit-code"])
        .exits(0);
    server.edit_source_invisibly();
    assert_eq!(server.push("--behind"), "b");
}

#[test]
fn wrong_cached_digest_ends_with_all_the_probe_or_a_failed_send() {
    require!("faketime", "python3");
    let server = ModelServer::new();
    let make_cache_wrong = || {
        assert!(server.is_current());
        server.edit_source_invisibly();
        assert!(server.is_current(), "the source was hashed");
    };
    server.push("atlas");
    make_cache_wrong();
    assert_eq!(server.push("--all"), "b");
    make_cache_wrong();
    server.bench.grid(&["status", "--probe"]);
    assert_eq!(server.push("--behind"), "c");
    make_cache_wrong();
    fs::remove_file(server.bench.path(DELIVERED)).unwrap();
    let failed = server.bench.grid(&["push", "atlas"]).exits(4);
    failed.prints("model changed while it was sent");
    assert_eq!(server.push("--behind"), "d");
}

#[test]
fn damaged_shared_or_unwritable_cache_is_ignored() {
    require!("faketime", "python3");
    let server = ModelServer::new();
    server.push("atlas");
    assert!(server.is_current());
    let (cache, entry) = (server.bench.path(CACHE), &server.cache_entries()[0]);
    let modes = [&cache, entry].map(|path| path.metadata().unwrap().mode() & 0o777);
    assert_eq!(modes, [0o700, 0o600]);
    let text = fs::read_to_string(entry).unwrap();
    for damaged in [String::new(), "0".repeat(64) + &text[64..]] {
        fs::write(entry, damaged).unwrap();
        assert!(server.is_current());
        assert_eq!(fs::read_to_string(entry).unwrap(), text);
    }
    server.edit_source_invisibly();
    fs::set_permissions(&cache, Permissions::from_mode(0o777)).unwrap();
    assert_eq!(server.push("--behind"), "b");
    fs::remove_dir_all(&cache).unwrap();
    fs::write(&cache, "").unwrap();
    assert!(server.is_current());
}

#[test]
fn cache_is_never_created_in_a_source_or_the_store() {
    let server = ModelServer::new();
    symlink("code", server.bench.path("link")).unwrap();
    for (place, is_used) in [
        ("link/cache", false),
        (".grid/cache", false),
        ("cache", true),
    ] {
        let path = server.bench.path(place);
        let variable = ("XDG_CACHE_HOME", path.to_str().unwrap());
        server.bench.grid_with(variable, &["status"]).exits(0);
        assert_eq!(path.exists(), is_used, "{place}");
    }
}

#[test]
fn slow_hashing_shows_its_progress() {
    require!("faketime");
    let mut server = ModelServer::new();
    server
        .bench
        .variables
        .insert("XDG_CACHE_HOME".into(), "/dev/null".into());
    // Each reading of the clock advances it.
    let status = |flags: &[&str]| server.status_at("+0 i0.05", flags).exits(0).stderr();
    let shown = status(&[]);
    assert!(
        shown.contains("hashing sources: 4.0 MiB read, at 100% of model"),
        "{shown}"
    );
    assert!(!status(&["--quiet"]).contains("hashing"));
    fs::write(server.source(), "small").unwrap();
    assert!(!status(&[]).contains("hashing"));
    for index in 0..70 {
        server
            .bench
            .file(&format!("code/{index}"), &"x".repeat(65_000));
    }
    assert!(status(&[]).contains("% of code/"));
}

#[test]
fn file_that_was_edited_on_the_machine_is_repaired_before_the_restart() {
    let server = ModelServer::new();
    server.push("atlas");
    for change in [edit, replace_keeping_time] {
        assert!(server.bench.read("machine/verified").contains("the model"));
        change(&server.bench.path(DELIVERED), b"x");
        fs::remove_file(server.bench.path("started")).unwrap();
        assert_eq!(server.push_small_change("--behind"), "a");
    }
    // The smaller files are still hashed.
    server
        .bench
        .file("machine/current/services/other/version", "wrong");
    server.push_small_change("--behind");
    assert_eq!(
        server.bench.read("machine/current/services/other/version"),
        "first"
    );
}

#[test]
fn flush_that_completes_a_restart_repairs_the_unchanged_service() {
    let mut server = ModelServer::new();
    server.push("atlas");
    server.bench.add_program("tar", "exit 1");
    server.bench.grid(&["restart", "app"]).exits(4);
    server.bench.variables.clear();
    edit(&server.bench.path(DELIVERED), b"x");
    fs::remove_file(server.bench.path("started")).unwrap();
    assert_eq!(server.push("--behind"), "a");
}

/// Only hashing finds these edits, so an `x` shows that the machine has skipped the file.
#[test]
fn machine_hashes_a_verified_file_only_if_named_probed_or_after_a_failure() {
    let server = ModelServer::new();
    let (bench, delivered) = (&server.bench, server.bench.path(DELIVERED));
    server.push("atlas");
    server.push_small_change("--behind");
    edit_keeping_time(&delivered, b"x");
    bench.edit("'first'", "'second'");
    server.push("--behind");
    assert_eq!(server.push_small_change("--behind"), "x");
    bench.grid(&["status", "--probe"]).prints("the model");
    assert_eq!(server.push_small_change("atlas"), "a");

    edit_keeping_time(&delivered, b"x");
    bench.edit("'second' }]", "'third' }]\ntest = ['false']");
    bench.grid(&["push", "--behind"]).exits(4);
    bench.edit("\ntest = ['false']", "");
    assert_eq!(server.push_small_change("--behind"), "a");
}

#[test]
fn installed_file_and_file_among_many_are_skipped_until_they_change() {
    let server = ModelServer::new();
    let (bench, installed) = (&server.bench, server.bench.path("installed"));
    let entry = format!("source = 'model' }}, {{ path = {installed:?}, source = 'model' }}");
    bench.edit("source = 'model' }", &entry);
    for index in 0..200 {
        bench.file(&format!("code/{index}"), "");
    }
    server.push("atlas");
    server.push_small_change("--behind");
    for (change, expected) in [(edit_keeping_time as fn(&Path, &[u8]), "x"), (edit, "a")] {
        change(&installed, b"x");
        change(&bench.path(DELIVERED), b"x");
        assert_eq!(server.push_small_change("--behind"), expected);
        assert!(bench.read("installed").starts_with(expected));
    }
}

/// Above 200 files, the machine checks the small files while it hashes the large ones.
#[test]
fn damaged_small_and_large_files_among_many_are_repaired() {
    let server = ModelServer::new();
    let (bench, small) = (&server.bench, "machine/current/services/app/code/7");
    for index in 0..200 {
        bench.file(&format!("code/{index}"), "a");
    }
    server.push("atlas");
    for damaged in [&[small][..], &[DELIVERED], &[small, DELIVERED]] {
        for push in [ModelServer::push, ModelServer::push_small_change] {
            for path in damaged {
                edit_keeping_time(&bench.path(path), b"x");
            }
            assert_eq!(push(&server, "atlas"), "a", "{damaged:?}");
            for path in damaged {
                assert!(bench.read(path).starts_with('a'), "{path} of {damaged:?}");
            }
        }
    }
}

#[test]
fn unknown_host_key_is_settled_before_a_large_change_is_stored() {
    require!("root", "sshd", "python3");
    let sshd = Sshd::start();
    let bench = Bench::new(&format!(
        "mesh.name = 'prod'\n[nodes.borealis]\ncourier = 'local'\nroot = 'machine'\n\
         [nodes.atlas]\ncourier = 'openssh'\naddress = '127.0.0.1'\nport = {}\nuser = 'root'\n\
         identity = {:?}\nroot = {:?}\n\
         [services.app]\nnode = 'atlas'\nmigrate = ['true']\nfiles = [{{ path = 'tree', source = 'tree/' }}]\n\
         [services.other]\nnode = 'borealis'\nfiles = [{{ path = 'code', source = 'code/' }}]\n",
        sshd.port,
        sshd.home().join(".ssh/id_ed25519"),
        sshd.dir.path().join("machine"),
    ));
    bench.file("code/version", "first\n");
    fs::create_dir(bench.path("tree")).unwrap();
    // The last file is stored with the version, and the others before the push.
    for (index, size) in std::iter::repeat_n(65_000, 66)
        .chain([2_500_000])
        .enumerate()
    {
        let mut bytes = vec![0; size];
        openssl::rand::rand_bytes(&mut bytes).unwrap();
        fs::write(bench.path(&format!("tree/{index}")), bytes).unwrap();
    }
    let stored_bytes = || -> u64 {
        let files = walkdir::WalkDir::new(bench.path(".grid")).into_iter();
        files
            .map(|file| file.unwrap().path().symlink_metadata().unwrap().blocks() * 512)
            .sum()
    };
    let refuse = || {
        let seen = bench.grid(&["push", "--all"]).exits(4);
        seen.prints("checking the host key")
            .prints("grid trust atlas");
        assert!(stored_bytes() < 2_000_000, "{}", stored_bytes());
    };
    refuse();
    // The other machine got its service, whose contents are stored.
    bench.file("code/version", "second\n");
    bench.grid(&["diff", "borealis"]).prints("-first");
    bench.edit("'openssh'", "'ssh'");
    refuse();

    let mut terminal = bench.around("python3");
    terminal.arg(concat!(env!("CARGO_MANIFEST_DIR"), "/tests/terminal.py"));
    terminal.args([
        "[y/N]",
        "y\n",
        "--",
        env!("CARGO_BIN_EXE_grid"),
        "push",
        "--behind",
    ]);
    let text = bench.seen(terminal.output().unwrap(), &[]).exits(0).all();
    assert_eq!(text.matches("Trust this key?").count(), 1, "{text}");
    assert!(stored_bytes() > 6_500_000);
    assert!(
        sshd.dir
            .path()
            .join("machine/current/services/app/tree/66")
            .exists()
    );
}
