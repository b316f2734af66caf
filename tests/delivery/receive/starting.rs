//! Starting the script: other ssh servers and login shells, and the diagnosis of a machine that cannot run it.

use std::fs;
use std::net::TcpStream;
use std::os::unix::fs::PermissionsExt as _;
use std::path::Path;
use std::process::{Child, Command, Stdio};
use std::time::{Duration, Instant};

use crate::support::Bench;
use crate::support::delivery::sshd::{Login, Sshd, free_port, runs};

const LOCAL: &str = "courier = 'local'\nroot = 'machine'";

fn mesh(node: &str) -> Bench {
    Bench::new(&format!(
        "[mesh]\nname = 'prod'\n[nodes.atlas]\n{node}\n[services.app]\nnode = 'atlas'\napply = ['true']\n\
         files = [{{ path = 'a', content = 'here' }}]\n"
    ))
}

/// Pushes and probes over both ssh couriers, to a root whose name needs quoting.
fn assert_delivers(login: &Login, port: u16, identity: &Path, host_key: &str) {
    for courier in ["ssh", "openssh"] {
        let root = login.home.join(format!("{courier}'s !x $HOME ü"));
        let bench = mesh(&format!(
            "courier = '{courier}'\naddress = '127.0.0.1'\nport = {port}\nuser = '{}'\nidentity = '{}'\nroot = \"{}\"",
            login.name,
            identity.display(),
            root.display()
        ));
        bench.file("known_hosts", &format!("[127.0.0.1]:{port} {host_key}\n"));
        bench.grid(&["push", "atlas"]).exits(0);
        assert_eq!(
            fs::read_to_string(root.join("current/services/app/a")).unwrap(),
            "here"
        );
        bench.grid(&["status", "--probe", "--exit-code"]).exits(0);
    }
}

struct Server(Child);

impl Drop for Server {
    fn drop(&mut self) {
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}

#[test]
fn a_machine_with_dropbear_is_pushed_to() {
    require!("root", "dropbear", "ssh");
    own_users!();
    let directory = tempfile::tempdir().unwrap();
    let path = |name: &str| directory.path().join(name).display().to_string();
    let login = Login::new(directory.path(), "/bin/bash");
    runs(
        "ssh-keygen",
        &["-q", "-t", "ed25519", "-N", "", "-f", &path("id")],
    );
    login.file(
        ".ssh/authorized_keys",
        &fs::read_to_string(path("id.pub")).unwrap(),
    );
    login.file(".bashrc", "echo Welcome\n");
    let printed = runs("dropbearkey", &["-t", "ed25519", "-f", &path("host")]);
    let host_key = printed
        .lines()
        .find(|line| line.starts_with("ssh-ed25519 "))
        .unwrap();
    let port = free_port();
    let address = format!("127.0.0.1:{port}");
    let server = Command::new("/usr/sbin/dropbear")
        .args([
            "-F",
            "-E",
            "-s",
            "-p",
            &address,
            "-r",
            &path("host"),
            "-P",
            &path("pid"),
        ])
        .stdin(Stdio::null())
        .spawn();
    let _server = Server(server.unwrap());
    let deadline = Instant::now() + Duration::from_secs(20);
    while TcpStream::connect(&address).is_err() {
        assert!(Instant::now() < deadline, "dropbear did not start");
        std::thread::sleep(Duration::from_millis(20));
    }
    assert_delivers(&login, port, Path::new(&path("id")), host_key);
}

#[test]
fn any_login_shell_starts_the_script() {
    slow!();
    require!("root", "sshd", "tcsh", "fish", "zsh");
    own_users!();
    let sshd = Sshd::start();
    let host_key = fs::read_to_string(sshd.dir.path().join("host_key.pub")).unwrap();
    for shell in ["/usr/bin/tcsh", "/usr/bin/fish", "/usr/bin/zsh"] {
        let login = Login::new(sshd.dir.path(), shell);
        assert_delivers(
            &login,
            sshd.port,
            &sshd.home().join(".ssh/id_ed25519"),
            &host_key,
        );
    }
}

/// The output of a push that fails because `program` is replaced by `script`.
fn push_with(bench: &Bench, program: &str, script: &str) -> String {
    let file = format!("bin/{program}");
    bench.file(&file, &format!("#!/bin/sh\n{script}\n"));
    fs::set_permissions(bench.path(&file), fs::Permissions::from_mode(0o755)).unwrap();
    let path = format!("{}:/usr/bin:/bin", bench.path("bin").display());
    bench
        .grid_with(("PATH", &path), &["push", "atlas"])
        .exits(4)
        .all()
}

#[test]
fn missing_proc_is_reported() {
    require!("root", "unshare");
    let bench = mesh(LOCAL);
    let hidden =
        r#"exec unshare -m /bin/sh -c 'mount -t tmpfs none /proc && exec /bin/sh "$@"' sh "$@""#;
    let output = push_with(&bench, "sh", hidden);
    assert!(output.contains("this machine lacks: /proc"), "{output}");
    assert!(output.contains("mount -t proc"), "{output}");
    assert!(!bench.path("machine").exists());
}

#[test]
fn stat_without_format_option_is_reported() {
    let output = push_with(&mesh(LOCAL), "stat", "exit 1");
    assert!(
        output.contains("this machine lacks: stat with -c"),
        "{output}"
    );
}

#[test]
fn a_failure_of_unknown_cause_shows_the_error_and_no_hint() {
    for (program, script, error) in [
        ("sh", "echo cannot fork >&2; exit 2", "cannot fork"),
        (
            "tar",
            "cat >/dev/null; echo bad magic >&2; exit 2",
            "bad magic",
        ),
        ("true", "exit 137", "command exited with 137"),
    ] {
        let output = push_with(&mesh(LOCAL), program, script);
        assert!(output.contains(error), "{output}");
        assert!(!output.contains("next: atlas:"), "{output}");
    }
}
