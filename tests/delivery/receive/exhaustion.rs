//! Rollbacks on an exhausted file system, and a sync that fails.

use std::fs;
use std::os::unix::fs::PermissionsExt as _;

use super::directories::mesh;
use crate::support::Bench;
use crate::support::delivery::mount::Mount;
use crate::support::delivery::sshd::runs;
use crate::support::delivery::{Bed, Shell, service};
use grid::testing::delivery::{Answer, Outcome};

crate::under_every_shell!(
    copy_for_a_build_reports_a_full_disk,
    noisy_check_ends_on_a_disk_without_inodes,
);

fn copy_for_a_build_reports_a_full_disk(shell: Shell) {
    require!("root");
    let mut bed = Bed::new(shell);
    let disk = Mount::new(&bed.dir.path().join("disk"), 8192);
    bed.root = disk.at.join("root");
    // `cp` prints an error for each file, far more than a pipe holds.
    let app = |version: &str| {
        let app = service("app").command("build", "true");
        let paths = (0..400).map(|n| format!("{n:0>200}"));
        paths.fold(app.file("version", version), |app, path| {
            app.file(&path, "x")
        })
    };
    bed.applied(&[app("1")]);
    disk.fill(900);
    let refused = bed.refused(&[app("2")]);
    assert!(refused.cause.starts_with("cp: "), "{refused:?}");
    assert!(refused.hint.unwrap().contains("free some space"));
    disk.empty();
    bed.applied(&[app("2")]);
}

fn noisy_check_ends_on_a_disk_without_inodes(shell: Shell) {
    require!("root");
    let mut bed = Bed::new(shell);
    let disk = Mount::new(&bed.dir.path().join("disk"), 4096);
    let path = disk.at.to_str().unwrap();
    runs("mount", &["-o", "remount,nr_inodes=300", path]);
    bed.root = disk.at.join("root");
    bed.applied(&[service("app").file("version", "1")]);
    // The first try uses up the budget for output, so the second one's output is due in a file.
    let check = "yes $(printf %0400d 0) | head -n 400; n=0; while true >fill$n; do n=$((n + 1)); done; false";
    let app = service("app").file("version", "2").command("check", check);
    let (failure, _) = bed.rolled_back(&[app.limit(1)]);
    assert!(failure.cause.contains("still failing"), "{failure:?}");
    assert_eq!(bed.read("services/app/version").unwrap(), "1");
}

#[test]
fn rollback_works_on_an_exhausted_file_system_and_frees_the_failed_version() {
    require!("root");
    for fill in [
        "cat /dev/zero >fill",
        "n=0; while true >fill$n; do n=$((n + 1)); done",
        "cat /dev/zero >../../../../../fill",
    ] {
        let bench = mesh(&format!(
            "[services.app]\nnode = 'atlas'\napply = ['sh', 'apply.sh']\n\
             files = [{{ path = 'apply.sh', content = 'true' }}, {{ path = '/TARGET', content = '{}' }}]\n",
            "good ".repeat(4000)
        ));
        let disk = Mount::new(&bench.path("disk"), 4096);
        let path = disk.at.to_str().unwrap();
        runs("mount", &["-o", "remount,nr_inodes=300", path]);
        bench.edit("'machine'", "'disk/machine'");
        bench.edit("/TARGET", &format!("{path}/etc/conf"));
        bench.grid(&["push", "atlas"]).exits(0);
        let good = bench.read("mesh.toml");
        bench.edit("'true'", &format!("'{fill}; false'"));
        bench.edit(&"good ".repeat(4000), "bad");
        bench
            .grid(&["push", "atlas"])
            .exits(4)
            .prints("rolled back");
        assert!(bench.read("disk/etc/conf").starts_with("good"), "{fill}");
        let _ = fs::remove_file(bench.path("disk/fill"));
        fs::write(bench.path("disk/room"), vec![0; 3 << 20]).unwrap();
        bench.file("mesh.toml", &good);
        bench.grid(&["push", "--behind"]).exits(0);
        bench.grid(&["status", "--probe", "--exit-code"]).exits(0);
    }
}

#[test]
fn machine_stays_uncertain_until_its_files_are_restored() {
    require!("root");
    let mut bed = Bed::new(Shell::Dash);
    let disk = Mount::new(&bed.dir.path().join("etc"), 1024);
    let target = disk.at.join("conf");
    bed.applied(&[service("app").install(&target, "good")]);
    let breaks = format!("mount -o remount,ro '{}'; false", disk.at.display());
    let outcome = bed.send(&[service("app")
        .install(&target, "bad")
        .command("apply", breaks)]);
    assert!(matches!(outcome, Outcome::Uncertain(_)), "{outcome:?}");
    let answer = bed.answer();
    assert!(matches!(answer, Answer::Unknown(_)), "{answer:?}");
    disk.writable();
    assert_eq!(bed.ask().manifest, bed.base);
    assert_eq!(fs::read_to_string(target).unwrap(), "good");
}

/// Pushes with a `sync` that runs `instead` once `apply` has run.
fn push_with_sync(bench: &Bench, instead: &str) -> crate::support::Seen {
    let applies = bench.path("machine/applies");
    let script = format!(
        "#!/bin/sh\n[ ! -e '{}' ] || [ \"$2\" = /proc ] || {instead}\n",
        applies.display()
    );
    bench.file("bin/sync", &script);
    fs::set_permissions(bench.path("bin/sync"), fs::Permissions::from_mode(0o755)).unwrap();
    let path = format!("{}:/usr/bin:/bin", bench.path("bin").display());
    bench.grid_with(("PATH", &path), &["push", "--behind"])
}

#[test]
fn failed_sync_leaves_the_machine_uncertain_without_a_rollback() {
    for (setting, instead, cause) in [
        ("", "exit 1", "sync exited with 1"),
        (
            "sync_timeout = '1s'",
            "exec sleep 30",
            "sync timed out after 1 s",
        ),
    ] {
        let bench = mesh(&format!(
            "{setting}\n[services.app]\nnode = 'atlas'\napply = ['sh', '-c', 'echo x >>../../../../applies']\n"
        ));
        // With its root on another file system than /etc, as /tmp may be, a machine repeats `apply` until a sync succeeds.
        let root = tempfile::tempdir_in("/var/tmp").unwrap();
        std::os::unix::fs::symlink(root.path(), bench.path("machine")).unwrap();
        for _ in 0..2 {
            push_with_sync(&bench, instead).exits(4).prints(cause);
            bench.grid(&["status"]).prints("uncertain");
        }
        push_with_sync(&bench, "true").exits(0);
        assert_eq!(bench.read("machine/applies"), "x\n");
        bench.grid(&["status", "--exit-code"]).exits(0);
    }
}
