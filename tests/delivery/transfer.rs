//! Compression, differences and skipped verification, as seen on the wire.

use std::collections::BTreeMap;
use std::fs;
use std::os::unix::fs::{MetadataExt as _, PermissionsExt as _, symlink};
use std::path::{Path, PathBuf};

use rand::rngs::StdRng;
use rand::{Rng as _, RngExt as _, SeedableRng as _};

use crate::support::requirements::by_tier;
use crate::support::site::until;
use crate::support::{Bench, Seen};

const MESH: &str = "[mesh]\nname = 'prod'\n[nodes.atlas]\ncourier = 'local'\nroot = 'machine'\n\
    [services.app]\nnode = 'atlas'\nfiles = [{ path = 'app', source = 'app/' }]\n\
    [services.other]\nnode = 'atlas'\nfiles = [{ path = 'version', content = 'first' }]\n";
const TOOLS: &str = "tar sha256sum mv ln rm rmdir cp cat head tail mkdir chmod chown stat timeout mkfifo dd date wc \
    readlink sleep cut tr sort uniq du id true";
/// Above the size from which paths come from the plan.
const FILES: usize = 230;
const LARGE_BYTES: usize = 1_500_000;

/// A mesh whose machine has only the given tools, and records its input.
struct Site {
    bench: Bench,
    random: StdRng,
}

impl Site {
    /// With `busybox` as the first of `extra`, every tool is an applet.
    fn new(extra: &str, seed: u64) -> Self {
        let bench = Bench::new(MESH);
        let (is_busybox, extra) = extra
            .strip_prefix("busybox")
            .map_or((false, extra), |rest| (true, rest));
        fs::create_dir(bench.path("bin")).unwrap();
        for tool in TOOLS.split_whitespace().chain(extra.split_whitespace()) {
            let program = if is_busybox { "busybox" } else { tool };
            symlink(
                Path::new("/bin").join(program),
                bench.path("bin").join(tool),
            )
            .unwrap();
        }
        let mut site = Self {
            bench,
            random: StdRng::seed_from_u64(seed),
        };
        let shell = if is_busybox {
            "/bin/busybox sh"
        } else {
            "/bin/dash"
        };
        let wire = site.bench.path("wire").display().to_string();
        site.tool(
            "sh",
            &format!(
                "[ \"$3\" = grid ] || exec {shell} \"$@\"\n/bin/tee /dev/fd/3 3>&1 >>'{wire}' | {shell} \"$@\""
            ),
        );
        for index in 0..FILES {
            let path = format!("{}{}/it's *{index}", "long".repeat(25), index % 7);
            site.write(&path, format!("line {index}\n").repeat(200).as_bytes());
        }
        let large = site.bytes(LARGE_BYTES);
        site.write("large", &large);
        site
    }

    fn tool(&self, name: &str, script: &str) {
        let path = self.bench.path("bin").join(name);
        let _ = fs::remove_file(&path);
        fs::write(&path, format!("#!/bin/dash\n{script}\n")).unwrap();
        fs::set_permissions(path, fs::Permissions::from_mode(0o755)).unwrap();
    }

    fn bytes(&mut self, count: usize) -> Vec<u8> {
        let mut bytes = vec![0; count];
        self.random.fill_bytes(&mut bytes);
        bytes
    }

    fn source(&self) -> PathBuf {
        self.bench.path("app")
    }

    fn delivered(&self) -> PathBuf {
        self.bench.path("machine/current/services/app/app")
    }

    fn write(&self, path: &str, content: &[u8]) {
        let path = self.source().join(path);
        fs::create_dir_all(path.parent().unwrap()).unwrap();
        fs::write(path, content).unwrap();
    }

    fn grid(&self, arguments: &[&str]) -> Seen {
        let path = self.bench.path("bin").display().to_string();
        self.bench.grid_with(("PATH", &path), arguments)
    }

    /// Pushes, compares the machine with the sources, and returns the bytes that the machine received.
    fn push(&self, target: &str) -> Vec<u8> {
        let _ = fs::remove_file(self.bench.path("wire"));
        self.grid(&["push", target]).exits(0);
        assert!(tree(&self.source()) == tree(&self.delivered()));
        fs::read(self.bench.path("wire")).unwrap_or_default()
    }

    fn pick(&mut self, directory: &Path) -> PathBuf {
        let files: Vec<PathBuf> = tree(directory).into_keys().collect();
        let files: Vec<_> = files.iter().map(|path| directory.join(path)).collect();
        let files: Vec<_> = files.iter().filter(|path| !path.is_symlink()).collect();
        files[self.random.random_range(0..files.len())].clone()
    }

    /// Replaces a random range of the file with random bytes, or moves it to the end.
    fn splice(&mut self, path: &Path) {
        let mut content = fs::read(path).unwrap_or_default();
        let start = self.random.random_range(0..=content.len());
        let end = content
            .len()
            .min(start + self.random.random_range(0..200_000));
        let count = self.random.random_range(1..50_000);
        let removed: Vec<u8> = content.splice(start..end, self.bytes(count)).collect();
        if self.random.random() {
            content.extend(removed);
        }
        fs::write(path, content).unwrap();
    }

    fn edit(&mut self) {
        let source = self.source();
        let (file, name) = (self.pick(&source), self.random.random_range(0..1000));
        match self.random.random_range(0..8) {
            0 => fs::remove_file(file).unwrap(),
            1 => fs::rename(file, source.join(format!("é {name}"))).unwrap(),
            2 => self.write(&format!("new {name}/-empty"), b""),
            3 => fs::set_permissions(file, fs::Permissions::from_mode(0o755)).unwrap(),
            4 => drop(symlink("large", source.join(format!("link {name}")))),
            5 => self.splice(&file),
            _ => self.splice(&source.join("large")),
        }
    }

    fn damage(&mut self) {
        let (delivered, current) = (self.delivered(), self.bench.path("machine/current"));
        let file = match self.random.random_range(0..6) {
            0 => self.pick(&delivered),
            1 => current.join("plan"),
            2 => current.join("sums"),
            3 => current.join("manifest.json"),
            _ => delivered.join("large"),
        };
        match self.random.random_range(0..3) {
            0 => drop(fs::remove_file(file)),
            1 => fs::write(file, "").unwrap(),
            _ => self.splice(&file),
        }
    }
}

/// Whether each file is executable, and its content or target.
fn tree(directory: &Path) -> BTreeMap<PathBuf, (bool, Vec<u8>)> {
    let entries = walkdir::WalkDir::new(directory)
        .into_iter()
        .map(Result::unwrap);
    let files = entries.filter(|entry| !entry.file_type().is_dir());
    let describe = |entry: walkdir::DirEntry| {
        let content = match fs::read_link(entry.path()) {
            Ok(target) => target.into_os_string().into_encoded_bytes(),
            Err(_) => fs::read(entry.path()).unwrap(),
        };
        let is_executable = entry.path().symlink_metadata().unwrap().mode() & 0o100 != 0;
        let path = entry.path().strip_prefix(directory).unwrap();
        (path.to_owned(), (is_executable, content))
    };
    files.map(describe).collect()
}

fn random_edits_arrive(tools: &str, first_seed: u64) {
    for seed in first_seed..first_seed + by_tier(1, 1, 4) {
        let mut site = Site::new(tools, seed);
        site.push("atlas");
        for round in 0..by_tier(2, 3, 15) {
            eprintln!("seed {seed}, round {round}");
            for _ in 0..site.random.random_range(1..6) {
                site.edit();
            }
            site.write("round", round.to_string().as_bytes());
            if round % 2 == 1 {
                site.damage();
            }
            site.push(if round % 3 == 0 { "atlas" } else { "--behind" });
        }
        site.grid(&["status", "--probe", "--exit-code"]).exits(0);
    }
}

#[test]
fn random_edits_on_damaged_bases_arrive_with_coreutils() {
    slow!();
    require!("zstd");
    random_edits_arrive("zstd grep sed find", 0);
}

#[test]
fn random_edits_on_damaged_bases_arrive_with_busybox() {
    slow!();
    require!("busybox");
    random_edits_arrive("busybox gzip grep sed find", 100);
}

#[test]
fn small_changes_send_few_bytes() {
    let mut site = Site::new("gzip", 0);
    let first = site.push("atlas").len();
    // The margin is for the receiver.
    assert!(first < LARGE_BYTES + 120_000, "{first}");
    let mut large = fs::read(site.source().join("large")).unwrap();
    for at in [700_000, 100] {
        large.splice(at..at, site.bytes(1000));
        site.write("large", &large);
        let sent = site.push("atlas").len();
        assert!(sent < 170_000, "{sent}");
    }
    site.write("version", b"1.1");
    let sent = site.push("atlas").len();
    // The receiver is most of this. A digest for each unchanged file would add 7 kB.
    assert!(sent < 68_000, "{sent}");
}

#[test]
fn machine_with_an_old_dd_gets_uncompressed_differences() {
    slow!();
    let mut site = Site::new("gzip", 0);
    site.tool(
        "dd",
        "case $* in *iflag*) exit 1 ;; esac; exec /bin/dd \"$@\"",
    );
    assert!(site.push("atlas").len() > LARGE_BYTES + FILES * 1600);
    site.splice(&site.source().join("large"));
    let sent = site.push("atlas").len();
    assert!(sent < LARGE_BYTES / 2, "{sent}");
}

#[test]
fn file_rendered_from_a_secret_is_not_compressed() {
    require!("zstd");
    for codec in ["zstd", "gzip"] {
        let site = Site::new(codec, 0);
        fs::remove_dir_all(site.source()).unwrap();
        site.write("public", "public ".repeat(100).as_bytes());
        let secret = "hunter2-hunter2-hunter2";
        site.bench.file("token", secret);
        site.bench
            .file("conf.j2", "{{ secrets.token }} guess=hunter2-hunter2");
        site.bench.edit(
            "content = 'first' }]",
            "template = 'conf.j2' }]\n[secrets]\ntoken = { command = ['cat', 'token'] }",
        );
        let wire = site.push("atlas");
        let has = |text: &str| memchr::memmem::find(&wire, text.as_bytes()).is_some();
        assert!(has(&format!("{secret} guess=hunter2-hunter2")), "{codec}");
        assert!(!has(&"public ".repeat(100)), "{codec}");
    }
}

#[test]
fn truncated_or_corrupt_stream_changes_nothing() {
    let mut site = Site::new("gzip", 0);
    site.push("atlas");
    let before = tree(&site.delivered());
    let added = site.bytes(400_000);
    site.write("added", &added);
    for filter in ["/bin/head -c 150000", "/bin/tr a b"] {
        // Only the archive's packets have six digits or more.
        site.tool(
            "dd",
            &format!(
                "case $1 in bs=??????*) /bin/dd \"$@\" | {filter} ;; *) exec /bin/dd \"$@\" ;; esac"
            ),
        );
        site.grid(&["push", "atlas"]).exits(4);
        assert!(tree(&site.delivered()) == before, "{filter}");
    }
    site.tool("dd", "exec /bin/dd \"$@\"");
    site.push("atlas");
}

#[test]
fn stream_that_ends_before_an_initial_value_changes_nothing() {
    let mut site = Site::new("gzip", 0);
    site.bench.edit(
        "source = 'app/' }]",
        "source = 'app/' }, { path = 'seed', content = 'initial', mode = '0600' }]\npersist = ['seed']",
    );
    site.push("atlas");
    let before = tree(&site.delivered());
    // This file ends the first packet. The private initial value, which is never verified, is in the second.
    let added = site.bytes(400_000);
    site.write("added", &added);
    let pid = site.bench.path("pid").display().to_string();
    site.tool(
        "sh",
        &format!("/bin/dash -c 'echo $$ >\"$0\"; exec /bin/cat' '{pid}' | /bin/dash \"$@\""),
    );
    site.tool(
        "dd",
        &format!(
            "/bin/dd \"$@\" || exit\ncase $1 in bs=??????*) kill \"$(cat '{pid}')\"; cat >/dev/null ;; esac"
        ),
    );
    site.grid(&["push", "atlas"]).exits(4);
    assert!(tree(&site.delivered()) == before);
}

#[test]
fn plain_stream_that_is_cut_between_entries_changes_nothing() {
    let site = Site::new("grep", 0);
    fs::remove_dir_all(site.source()).unwrap();
    site.write("code", b"code");
    site.bench.edit(
        "source = 'app/' }]",
        "source = 'app/' }, { path = 'seed', content = 'initial', mode = '0600' }]\npersist = ['seed']",
    );
    site.push("atlas");
    let before = tree(&site.delivered());
    site.write("code", b"changed");
    // Ends the archive before the header of the initial value, which is never verified.
    let copy = site.bench.path("archive").display().to_string();
    site.tool(
        "head",
        &format!(
            "/bin/head \"$@\" >'{copy}'$$\nat=$(grep -abo 'run/new/[a-z/]*seed' '{copy}'$$) || exec cat '{copy}'$$\n\
             exec /bin/head -c \"${{at%%:*}}\" '{copy}'$$"
        ),
    );
    site.grid(&["push", "atlas"]).exits(4);
    assert!(tree(&site.delivered()) == before);
    site.tool("head", "exec /bin/head \"$@\"");
    site.push("atlas");
}

#[test]
fn decompressor_that_does_not_run_is_not_used() {
    slow!();
    let site = Site::new("", 0);
    site.tool("zstd", "exit 127");
    site.tool("gzip", "exit 127");
    site.push("atlas");
}

#[test]
fn flush_leaves_an_unchanged_service_unverified_unless_its_directory_is_gone() {
    slow!();
    let site = Site::new("gzip grep", 0);
    site.push("atlas");
    let large = site.delivered().join("large");
    fs::write(&large, "edited").unwrap();
    site.bench.edit("'first'", "'second'");
    site.grid(&["push", "--behind"]).exits(0);
    assert_eq!(
        site.bench.read("machine/current/services/other/version"),
        "second"
    );
    assert_eq!(fs::read(&large).unwrap(), b"edited");
    site.grid(&["status", "--probe"]).prints("app/large");
    site.bench.edit("'second'", "'third'");
    site.push("atlas");
    fs::remove_dir_all(site.delivered().parent().unwrap().canonicalize().unwrap()).unwrap();
    site.bench.edit("'third'", "'fourth'");
    site.push("--behind");
}

#[test]
fn files_written_into_a_large_service_are_set_aside() {
    let site = Site::new("gzip find", 0);
    let set_aside = |name: &str| {
        let files = tree(&site.bench.path("machine/set-aside"));
        files
            .into_keys()
            .filter(|path| path.ends_with(name))
            .count()
    };
    site.push("atlas");
    let previous = site.delivered().canonicalize().unwrap();
    let upload = fs::File::create(previous.join("upload")).unwrap();
    upload.set_modified(std::time::UNIX_EPOCH).unwrap();
    site.write("version", b"2");
    site.grid(&["push", "atlas"]).exits(4).prints("app/upload");
    site.grid(&["push", "atlas", "--accept-data", "app"])
        .exits(0);
    assert_eq!([set_aside("upload"), set_aside("large")], [1, 0]);
    fs::write(previous.join("late"), "by an old worker").unwrap();
    site.write("version", b"3");
    site.push("atlas");
    assert_eq!(["upload", "late", "large"].map(set_aside), [1, 1, 0]);
    assert!(!previous.join("late").exists());
}

#[test]
fn machines_that_share_frames_each_get_the_tree() {
    slow!();
    let site = Site::new("gzip", 0);
    let second = "[nodes.borealis]\ncourier = 'local'\nroot = 'second'\n\
        [services.app]\nnodes = ['atlas', 'borealis']";
    site.bench.edit("[services.app]\nnode = 'atlas'", second);
    site.push("--all");
    let copy = site.bench.path("second/current/services/app/app");
    assert!(tree(&copy) == tree(&site.source()));
}

#[test]
fn large_directory_is_deleted_after_the_result_or_by_the_next_push() {
    slow!();
    let site = Site::new("gzip find", 0);
    for index in 0..500 {
        site.write(&format!("{}/{index}", "x".repeat(240)), b"");
    }
    let copies = || {
        let entries = walkdir::WalkDir::new(site.bench.path("machine/releases"));
        let entries = entries.into_iter().flatten();
        entries.filter(|entry| entry.file_name() == "large").count()
    };
    let push = |version: &str| {
        site.write("version", version.as_bytes());
        site.push("atlas");
    };
    push("1");
    push("2");
    site.tool(
        "rm",
        "case $3 in */.old-*) exit 1 ;; esac; exec /bin/rm \"$@\"",
    );
    push("3");
    assert_eq!(copies(), 3);
    let rm = site.bench.path("bin/rm");
    fs::remove_file(&rm).unwrap();
    symlink("/bin/rm", rm).unwrap();
    push("4");
    until("the deletion", || (copies() == 2).then_some(()));
}

#[test]
fn change_that_is_too_large_for_memory_can_be_rolled_back() {
    slow!();
    let mut site = Site::new("gzip", 0);
    for index in 0..250 {
        let bytes = site.bytes(60_000);
        site.write(&format!("new/{index}"), &bytes);
    }
    site.push("atlas");
    let first = tree(&site.source());
    fs::remove_dir_all(site.source().join("new")).unwrap();
    site.push("atlas");
    site.grid(&["rollback", "app"]).exits(0);
    assert!(tree(&site.delivered()) == first);
}
