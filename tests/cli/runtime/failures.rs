//! Runtimes that cannot be installed, or that are damaged later.

use super::mirror::{Fault, Mirror};
use super::{assert_runs, installed, probe, push, with_mirror};
use crate::support::Bench;
use crate::support::delivery::mount::Mount;

/// The machine runs Node 90, and the declaration asks for `versions`.
fn before_change(versions: &str) -> (Bench, Mirror) {
    let (bench, mirror) = with_mirror("node = '90'", "");
    push(&bench);
    mirror.add_node("91.0.0");
    bench.edit("node = '90'", versions);
    (bench, mirror)
}

/// The push fails with `message`, leaves no file of the download, and keeps the running version.
#[track_caller]
fn assert_refused(bench: &Bench, message: &str) {
    let seen = bench.grid(&["push", "m"]).exits(4);
    seen.prints("failed at runtime").prints(message);
    assert_eq!(installed(bench), ["node-90.1.0"]);
    assert_runs(bench, "node", "90.1.0");
}

#[test]
fn a_damaged_download_is_never_used() {
    require!("curl");
    for (program, release) in [("node", "91.0.0"), ("python", "3.90.1")] {
        let (bench, mirror) = before_change(&format!("{program} = '{release}'"));
        for (fault, message) in [
            (Fault::Altered, "wrong checksum"),
            (Fault::CutOff, "was cut off"),
            (Fault::Missing, "error: 404"),
        ] {
            mirror.state().fault = Some(fault);
            assert_refused(&bench, message);
        }
        mirror.state().fault = None;
        push(&bench);
        assert_runs(&bench, program, release);
    }
}

#[test]
fn a_stalled_download_ends_at_the_timeout() {
    require!("curl");
    let (bench, mirror) = before_change("node = '91'");
    bench.edit("files =", "limits.setup = '1s'\nfiles =");
    mirror.state().fault = Some(Fault::Stalled);
    assert_refused(&bench, "timed out");
}

#[test]
fn an_invalid_list_is_refused() {
    require!("curl");
    let (bench, mirror) = before_change("node = '91'");
    for (path, message) in [
        ("/v91.0.0/SHASUMS256.txt", "the published list has none"),
        ("/index.tab", "is not a list of Node's releases"),
    ] {
        mirror.state().files.insert(path.into(), "<html>".into());
        assert_refused(&bench, message);
    }
}

#[test]
fn a_full_disk_leaves_the_running_version() {
    require!("root", "curl");
    let (bench, mirror) = with_mirror("node = '90'", "");
    let disk = Mount::new(&bench.path("m"), 80 * 1024);
    push(&bench);
    mirror.add_node_script(
        "91.0.0",
        &format!("echo 91.0.0; exit\n{}", "#".repeat(4 << 20)),
    );
    bench.edit("'90'", "'91'");
    // Too little for the download, and then for its contents.
    for free_mib in [2, 66] {
        disk.fill(free_mib * 1024);
        assert_refused(&bench, "not enough disk space for node 91");
        disk.empty();
    }
    push(&bench);
    assert_runs(&bench, "node", "91.0.0");
}

#[test]
fn an_unknown_version_is_named() {
    require!("curl");
    let (bench, _mirror) = before_change("node = '99'");
    assert_refused(&bench, "lists no node 99 for linux-x64");
    bench.edit("node = '99'", "python = '3.99'");
    assert_refused(&bench, "lists no python 3.99 for x86_64");
}

#[test]
fn an_unsupported_system_is_named() {
    require!("curl");
    let (mut bench, mirror) = before_change("node = '92'");
    mirror.add_node_script("92.0.0", "echo 'version GLIBC_2.99 not found' >&2; exit 1");
    assert_refused(&bench, "cannot run on this machine: version GLIBC_2.99");
    bench.add_program("uname", "echo aarch64");
    assert_refused(&bench, "lists no node 92 for linux-arm64");
    bench.add_program("uname", "echo mips64");
    assert_refused(&bench, "no build for a 64-bit system on mips64");
    bench.add_program("ldd", "echo 'musl libc (x86_64)' >&2; exit 1");
    assert_refused(&bench, "this machine has musl");
}

#[test]
fn an_unreachable_server_is_named() {
    require!("curl");
    let (bench, mirror) = before_change("node = '91'");
    // The socket reserves a port, and does not listen.
    let socket = tokio::net::TcpSocket::new_v4().unwrap();
    socket.bind(([127, 0, 0, 1], 0).into()).unwrap();
    bench.edit(
        &mirror.url,
        &format!("http://{}", socket.local_addr().unwrap()),
    );
    assert_refused(&bench, "cannot reach the server of http://127.0.0.1");
}

#[test]
fn a_push_restores_the_same_release_of_a_deleted_or_damaged_runtime() {
    require!("curl");
    let (bench, mirror) = with_mirror("node = '90'", "");
    push(&bench);
    mirror.add_node("90.2.0");
    std::fs::remove_dir_all(bench.path("m/runtimes/node-90.1.0")).unwrap();
    let seen = bench.grid(&["exec", "m", "--service", "app", "--", "true"]);
    assert_ne!(seen.prints("the runtime node 90 is missing").code(), 0);
    push(&bench);
    bench.file("m/runtimes/node-90.1.0/bin/node", "");
    let cause = probe(&bench)["unhealthy"]["m"]["app"].to_string();
    assert!(cause.contains("the runtime node 90 is unusable"), "{cause}");
    push(&bench);
    assert_runs(&bench, "node", "90.1.0");
}

#[test]
fn a_missing_libatomic_is_installed_and_another_library_is_named() {
    require!("root", "curl");
    own_users!();
    let (mut bench, mirror) = before_change("node = '92'");
    let log = bench.path("apt.log").display().to_string();
    bench.add_program("apt-get", &format!("echo \"$*\" >>{log}"));
    bench.add_program(
        "dpkg-query",
        &format!("grep -qs libatomic1 {log} && echo installed"),
    );
    for program in ["apt-cache", "dpkg"] {
        bench.add_program(program, "true");
    }
    for (release, library) in [("92.0.0", "libother"), ("93.0.0", "libatomic")] {
        let error = format!("{library}.so.1: cannot open shared object file");
        mirror.add_node_script(
            release,
            &format!("grep -qs {library}1 {log} || {{ echo {error}; exit 127; }}; echo {release}"),
        );
    }
    assert_refused(&bench, "add the package of that library");
    assert!(!bench.path("apt.log").exists());
    bench.edit("'92'", "'93'");
    push(&bench);
    assert_runs(&bench, "node", "93.0.0");
}
