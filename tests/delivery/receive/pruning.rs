//! A service's directory outlives its release.

use std::fs::{self, File};
use std::os::fd::AsRawFd as _;
use std::path::{Path, PathBuf};
use std::process::Command;

use crate::support::Bench;
use crate::support::delivery::{Bed, Service, Shell, service};

crate::under_every_shell!(
    a_directory_stays_until_its_service_is_applied_or_removed,
    a_directory_survives_the_return_of_its_release,
    a_root_without_a_record_keeps_the_directory,
    a_provider_keeps_no_old_grant_list,
    the_grant_list_of_a_previous_directory_is_not_set_aside,
);

/// Holds the directory of `web` as a daemon would: by inode and by physical path.
struct WorkingDirectory {
    handle: File,
    path: PathBuf,
}

impl WorkingDirectory {
    fn open(bed: &Bed) -> Self {
        let path = fs::canonicalize(bed.current().join("services/web")).unwrap();
        Self {
            handle: File::open(&path).unwrap(),
            path,
        }
    }

    #[track_caller]
    fn assert_serves(&self, page: &str) {
        let inode = PathBuf::from(format!("/proc/self/fd/{}", self.handle.as_raw_fd()));
        for directory in [&inode, &self.path] {
            assert_eq!(
                fs::read_to_string(directory.join("www/index.html")).unwrap(),
                page
            );
        }
    }
}

fn web(page: &str) -> Service {
    service("web")
        .file("www/index.html", page)
        .command("apply", "true")
}

fn other(version: u32) -> Service {
    service("other").file("key", format!("secret-{version}"))
}

fn contains(root: &Path, text: &str) -> bool {
    Command::new("grep")
        .args(["-rqF", "-e", text])
        .arg(root)
        .status()
        .unwrap()
        .success()
}

#[test]
fn a_daemon_keeps_its_working_directory_while_another_service_changes() {
    let bench = Bench::new(
        r#"
[mesh]
name = "prod"
[nodes.atlas]
courier = "local"
root = "machine"
[services.web]
node = "atlas"
files = [{ path = "index.html", content = "hello" }]
apply = ["sh", "-c", "sleep 120 & echo $! >../../../../pid"]
[services.other]
node = "atlas"
files = [{ path = "key", content = "secret-1" }]
"#,
    );
    bench.grid(&["push", "--all"]).exits(0);
    let pid = bench.read("machine/pid");
    for (old, new) in [("secret-1", "secret-2"), ("secret-2", "secret-3")] {
        bench.edit(old, new);
        bench.grid(&["push", "--behind"]).exits(0);
    }
    let page = fs::read_to_string(format!("/proc/{}/cwd/index.html", pid.trim()));
    assert!(
        Command::new("kill")
            .arg(pid.trim())
            .status()
            .unwrap()
            .success()
    );
    assert_eq!(page.unwrap(), "hello");
    assert!(!contains(&bench.path("machine"), "secret-1"));
    bench.grid(&["status", "--probe", "--exit-code"]).exits(0);
}

fn a_directory_stays_until_its_service_is_applied_or_removed(shell: Shell) {
    for last in [vec![web("b"), other(4)], vec![other(4)]] {
        let mut bed = Bed::new(shell);
        bed.applied(&[web("a"), other(1)]);
        let directory = WorkingDirectory::open(&bed);
        for version in 2..=4 {
            bed.applied(&[web("a"), other(version)]);
        }
        directory.assert_serves("a");
        assert_eq!(bed.releases(), 3);
        assert!(!contains(&bed.root, "secret-1") && !contains(&bed.root, "secret-2"));
        bed.applied(&last);
        // Old workers keep the previous version's directory.
        if last.len() == 2 {
            assert!(directory.path.exists());
            bed.applied(&[web("c"), other(4)]);
        }
        assert!(!directory.path.exists());
        assert!(bed.releases() <= 4);
    }
}

fn a_directory_survives_the_return_of_its_release(shell: Shell) {
    let mut bed = Bed::new(shell);
    let state = bed.state();
    let fails = |step: &str| format!("! rm '{}'", state.join(step).display());
    let first = [
        web("a"),
        other(1)
            .command("test", fails("test"))
            .command("apply", fails("apply")),
    ];
    bed.applied(&first);
    let directory = WorkingDirectory::open(&bed);
    bed.applied(&[web("a"), other(2)]);
    fs::write(state.join("test"), "").unwrap();
    bed.refused(&first);
    directory.assert_serves("a");
    fs::write(state.join("apply"), "").unwrap();
    bed.rolled_back(&first);
    directory.assert_serves("a");
    assert!(!contains(&bed.root, "secret-1"));
    // Without a base every file is sent again, and replaces the one in the directory.
    bed.base = None;
    assert_eq!(bed.applied(&first).applied.len(), 1);
    directory.assert_serves("a");
    assert!(!bed.applied(&first).has_mended());
}

fn a_root_without_a_record_keeps_the_directory(shell: Shell) {
    let mut bed = Bed::new(shell);
    bed.applied(&[web("a"), other(1)]);
    let directory = WorkingDirectory::open(&bed);
    bed.applied(&[web("a"), other(2)]);
    // Up to 9ff5d30, each release had its own copy and no records.
    let script = "cd \"$0\" && rm current/services/web releases/*/.service.* && cp -al \"$1\" current/services/";
    let mut copy = Command::new("sh");
    copy.args(["-c", script])
        .arg(&bed.root)
        .arg(&directory.path);
    assert!(copy.status().unwrap().success());
    fs::write(directory.path.join("db"), "rows").unwrap();
    assert_eq!(bed.applied(&[web("a"), other(3)]).applied.len(), 1);
    directory.assert_serves("a");
    // The daemon's data is in its working directory, not below `current`.
    let persist = |web: Service| web.command("persist", "owner\t-\nfile\tdb\tdb\n");
    assert!(
        bed.applied(&[persist(web("a")), other(3)])
            .applied
            .is_empty()
    );
    for page in ["b", "c", "d"] {
        bed.applied(&[persist(web(page)), other(3)]);
        assert_eq!(bed.read("services/web/db").unwrap(), "rows");
    }
    assert!(!contains(&bed.root, "secret-1"));
}

fn a_provider_keeps_no_old_grant_list(shell: Shell) {
    let mut bed = Bed::new(shell);
    bed.applied(&[web("a").grants(&["secret-1"], &bed)]);
    let directory = WorkingDirectory::open(&bed);
    for consumer in ["secret-2", "secret-3", "secret-4"] {
        bed.applied(&[web("a").grants(&[consumer], &bed)]);
    }
    directory.assert_serves("a");
    assert!(!contains(&bed.root, "secret-1"));
    assert_eq!(
        fs::read_to_string(directory.path.join("grants.txt")).unwrap(),
        "secret-4"
    );
}

fn the_grant_list_of_a_previous_directory_is_not_set_aside(shell: Shell) {
    let mut bed = Bed::new(shell);
    for (page, consumer) in [
        ("a", "one"),
        ("b", "one"),
        ("b", "two"),
        ("c", "three"),
        ("c", "four"),
    ] {
        bed.applied(&[web(page).grants(&[consumer], &bed)]);
    }
    bed.applied(&[other(1)]);
    assert!(!bed.root.join("set-aside").exists());
}
