//! grid reads the same configuration files as `ssh`. Uses a real sshd and a private `/etc/ssh/ssh_config`; needs root.

mod fallback;

use std::fs;
use std::path::PathBuf;

use crate::support::delivery::sshd::Sshd;
use crate::support::{Bench, Seen};

/// An sshd, and a mesh with the machine atlas, whose name only the configuration can lead to it.
struct Bed {
    sshd: Sshd,
    bench: Bench,
}

impl Bed {
    fn new(courier: &str) -> Self {
        Self::with_server(courier, Sshd::start())
    }

    fn with_server(courier: &str, sshd: Sshd) -> Self {
        let bench = Bench::new(&format!(
            "[mesh]\nname = \"try\"\n[nodes.atlas]\naddress = \"atlas.invalid\"\nuser = \"root\"\ncourier = \"{courier}\"\n\
             identity = \"{}\"\nroot = \"{}\"\n[services.app]\nnode = \"atlas\"\n",
            sshd.home().join(".ssh/id_ed25519").display(),
            sshd.dir.path().join("machine").display(),
        ));
        fs::create_dir(bench.mesh.parent().unwrap().join("home/.ssh")).unwrap();
        Self { sshd, bench }
    }

    fn home(&self) -> PathBuf {
        self.bench.mesh.parent().unwrap().join("home")
    }

    /// Writes a file below `~/.ssh`.
    fn file(&self, path: &str, text: &str) {
        let path = self.home().join(".ssh").join(path);
        fs::create_dir_all(path.parent().unwrap()).unwrap();
        fs::write(path, text).unwrap();
    }

    /// What leads `name` to the sshd.
    fn leads(&self, name: &str, address: &str) -> String {
        let ssh = self.sshd.home().join(".ssh");
        format!(
            "Host {name}\n HostName {address}\n Port {}\n User root\n UserKnownHostsFile {1}/known_hosts\n IdentityFile {1}/id_ed25519\n",
            self.sshd.port,
            ssh.display()
        )
    }

    fn push(&self, system: &str) -> Seen {
        self.run(system, env!("CARGO_BIN_EXE_grid"), &["push", "atlas"])
    }

    /// Runs `program` where `system` is what `/etc/ssh/ssh_config` says, and `/etc/passwd` names `$HOME`.
    fn run(&self, system: &str, program: &str, typed: &[&str]) -> Seen {
        let etc = self.home().join("etc");
        fs::create_dir_all(etc.join("ssh")).unwrap();
        fs::write(etc.join("ssh/ssh_config"), system).unwrap();
        let users = fs::read_to_string("/etc/passwd").unwrap();
        let root = format!("root:x:0:0:root:{}:/bin/sh\n", self.home().display());
        fs::write(etc.join("passwd"), root + &users).unwrap();
        // A bind mount on /etc/passwd would vanish when another test's `useradd` replaces that file.
        let mounts =
            "mount -t overlay -o \"lowerdir=$1:/etc\" overlay /etc && shift && exec \"$@\"";
        let mut apart = self.bench.around("unshare");
        apart
            .args(["--mount", "sh", "-c", mounts, "sh"])
            .arg(etc)
            .arg(program)
            .args(typed);
        self.bench.seen(apart.output().unwrap(), typed)
    }
}

#[test]
fn system_config_applies_alongside_user_config() {
    require!("root", "sshd");
    for courier in ["openssh", "ssh"] {
        let bed = Bed::new(courier);
        // The user's file comes first, and says nothing of where atlas is.
        bed.file("config", "Host atlas.invalid\n ServerAliveInterval 20\n");
        let system = format!(
            "{}Host *\n Port 1\n",
            bed.leads("atlas.invalid", "127.0.0.2")
        );
        let pushed = bed.push(&system);
        assert_eq!(pushed.code(), 0, "{courier}\n{}", pushed.all());
    }
}

#[test]
fn jump_host_is_resolved_from_system_config() {
    require!("root", "sshd");
    let bed = Bed::new("ssh");
    let atlas = bed.leads("atlas.invalid", "127.0.0.2");
    bed.file("config", &format!("{atlas} ProxyJump bastion.invalid\n"));
    bed.push(&bed.leads("bastion.invalid", "127.0.0.3"))
        .exits(0);
    assert_eq!(bed.sshd.logins(), 2);
}

#[test]
fn match_block_in_included_file_is_ignored_and_reported() {
    require!("root", "sshd");
    let bed = Bed::new("ssh");
    bed.file(
        "config.d/at-home",
        "# The same machine, by its cable.\nMatch originalhost atlas.invalid exec \"false\"\n HostName 127.0.0.9\n Port 1\n\
         # By where it is found.\nMatch host 127.0.0.*\n Port 1\n",
    );
    let atlas = bed.leads("atlas.invalid", "127.0.0.2");
    bed.file("config", &format!("Include config.d/*\n{atlas}"));
    let refused = bed.push("").exits(4).all();
    assert!(
        refused.contains("`Match` blocks (~/.ssh/config.d/at-home:2)"),
        "{refused}"
    );
}
