//! Installing over an existing file: its permissions, and temporary files.

use std::fs;
use std::os::unix::fs::{MetadataExt as _, PermissionsExt as _, chown};
use std::path::{Path, PathBuf};

use crate::support::Bench;
use crate::support::delivery::{Bed, Shell, service};

crate::under_every_shell!(
    kept_permissions_survive_a_crash_a_rollback_and_a_repair,
    a_file_installed_without_a_record_is_left_alone,
);

const PRIVATE: (u32, u32, u32) = (0o600, 4321, 4322);

fn set(path: &Path, (mode, uid, gid): (u32, u32, u32)) {
    chown(path, Some(uid), Some(gid)).unwrap();
    fs::set_permissions(path, fs::Permissions::from_mode(mode)).unwrap();
}

fn permissions(path: &Path) -> (u32, u32, u32) {
    let file = fs::metadata(path).unwrap();
    (file.mode() & 0o7777, file.uid(), file.gid())
}

/// A mesh that installs over an existing file, with further `keys` for that file.
fn installing(keys: &str) -> (Bench, PathBuf) {
    let bench = Bench::new(&format!(
        "[mesh]\nname = 'prod'\n[nodes.atlas]\ncourier = 'local'\nroot = 'machine'\n[services.app]\nnode = 'atlas'\n\
         [[services.app.files]]\npath = '/TARGET'\ncontent = 'first'\n{keys}\n"
    ));
    let target = bench.path("etc/app.conf");
    bench.edit("/TARGET", target.to_str().unwrap());
    bench.file("etc/app.conf", "original");
    (bench, target)
}

#[test]
fn a_first_install_keeps_a_stricter_mode_and_the_owner() {
    require!("root");
    let (bench, target) = installing("");
    set(&target, PRIVATE);
    let push = |expected| {
        bench.grid(&["push", "atlas"]).exits(0);
        assert_eq!(permissions(&target), expected);
        bench.grid(&["status", "--probe", "--exit-code"]).exits(0);
    };
    push(PRIVATE);
    bench.edit("'first'", "'second'");
    push(PRIVATE);
    assert_eq!(bench.read("etc/app.conf"), "second");
    set(&target, (0o644, 0, 0));
    bench.grid(&["status", "--probe", "--exit-code"]).exits(6);
    push(PRIVATE);
    bench.edit("'second'", "'second'\nmode = '0644'");
    push((0o644, 4321, 4322));
    bench.edit("'second'", "'second'\nowner = 'root'");
    push((0o644, 0, 0));
}

#[test]
fn declared_permissions_win_and_a_wider_mode_is_not_kept() {
    slow!();
    require!("root");
    for (keys, before, after) in [
        ("mode = '0644'", PRIVATE, (0o644, 4321, 4322)),
        ("owner = 'root'", PRIVATE, (0o600, 0, 0)),
        ("", (0o4777, 0, 0), (0o755, 0, 0)),
        ("", (0o660, 0, 4322), (0o640, 0, 4322)),
    ] {
        let (bench, target) = installing(keys);
        set(&target, before);
        bench.grid(&["push", "atlas"]).exits(0);
        assert_eq!(permissions(&target), after, "{keys}");
    }
}

fn kept_permissions_survive_a_crash_a_rollback_and_a_repair(shell: Shell) {
    require!("root");
    let mut bed = Bed::new(shell);
    let target = bed.dir.path().join("app's * conf");
    fs::write(&target, "original").unwrap();
    set(&target, PRIVATE);
    let app = service("app").install(&target, "1");
    bed.stop = Some("switched");
    bed.send(std::slice::from_ref(&app));
    bed.stop = None;
    let holding = bed.ask();
    (bed.held, bed.base) = (holding.token, holding.manifest);
    assert_eq!(permissions(&target), PRIVATE);
    let mut failing = service("app")
        .install(&target, "2")
        .command("apply", "false");
    failing.owner = Some("root");
    bed.rolled_back(&[failing]);
    assert_eq!(permissions(&target), PRIVATE);
    assert!(!bed.applied(std::slice::from_ref(&app)).has_mended());
    fs::remove_file(&target).unwrap();
    bed.applied(&[app]);
    assert_eq!(permissions(&target), PRIVATE);
    assert_eq!(fs::read_to_string(&target).unwrap(), "1");
}

/// Earlier versions widened the file. Narrowing it on an upgrade would restart its service.
fn a_file_installed_without_a_record_is_left_alone(shell: Shell) {
    require!("root");
    let mut bed = Bed::new(shell);
    let target = bed.dir.path().join("conf");
    fs::write(&target, "original").unwrap();
    set(&target, PRIVATE);
    let app = service("app").install(&target, "1");
    bed.applied(std::slice::from_ref(&app));
    fs::remove_file(bed.current().join(".permissions")).unwrap();
    set(&target, (0o640, 0, 0));
    assert_eq!(bed.applied(&[app, service("other")]).applied.len(), 1);
    assert_eq!(permissions(&target), (0o640, 0, 0));
}

/// Pushes with an `mv` that runs `instead` when it is to replace the installed file.
fn push_with_failing_rename(bench: &Bench, instead: &str) {
    bench.file(
        "bin/mv",
        &format!("#!/bin/sh\ncase $3 in */.grid-*) {instead} ;; esac\nexec /bin/mv \"$@\"\n"),
    );
    fs::set_permissions(bench.path("bin/mv"), fs::Permissions::from_mode(0o755)).unwrap();
    let path = format!("{}:/usr/bin:/bin", bench.path("bin").display());
    bench
        .grid_with(("PATH", &path), &["push", "atlas"])
        .exits(4);
}

#[test]
fn a_failed_install_leaves_no_temporary_file() {
    let (bench, _) = installing("");
    push_with_failing_rename(&bench, "exit 1");
    assert_eq!(bench.read("etc/app.conf"), "original");
    assert_eq!(fs::read_dir(bench.path("etc")).unwrap().count(), 1);
}

#[test]
fn the_next_push_removes_the_temporary_file_of_a_killed_install() {
    slow!();
    let (bench, _) = installing("");
    // The local courier gives the script its own process group.
    push_with_failing_rename(&bench, "kill -9 0");
    bench.grid(&["push", "atlas"]).exits(0);
    assert_eq!(bench.read("etc/app.conf"), "first");
    assert_eq!(fs::read_dir(bench.path("etc")).unwrap().count(), 1);
}
