//! `become_password` with a real sudo, over every courier that runs commands.

use std::fs;
use std::io::Write as _;
use std::os::unix::fs::MetadataExt as _;
use std::process::Stdio;

use crate::support::delivery::sshd::{Login, Sshd, runs};
use crate::support::{Bench, Seen, one_service};

const PASSWORD: &str = "it's a $ecret \\ %p";
const FROM_SECRET: &str = "{ secret = 'sudo' }";

/// Machines that are reached through one login, whose sudo requires `PASSWORD`.
struct Fleet {
    bench: Bench,
    login: Login,
    sshd: Sshd,
    directory: tempfile::TempDir,
}

impl Fleet {
    fn new(source: &str, couriers: &[&str]) -> Self {
        let (sshd, directory) = (Sshd::start(), tempfile::tempdir().unwrap());
        let login = Login::new(directory.path(), "/bin/sh");
        let script = "printf '%s:%s\\n' \"$0\" \"$1\" | /usr/sbin/chpasswd";
        runs("sh", &["-c", script, &login.name, PASSWORD]);
        let (name, at) = (&login.name, directory.path().display());
        login.sudoer(&format!(
            "ALL=(ALL) ALL\nDefaults:{name} logfile={at}/sudo.log"
        ));
        let key = sshd.home().join(".ssh/id_ed25519");
        let mut toml = format!(
            "[mesh]\nname = 'shop'\n[secrets.sudo]\nenv = 'SUDO'\n\
             [defaults]\naddress = '127.0.0.2'\nport = {}\nuser = '{name}'\nidentity = {key:?}\ntags = ['all']\n\
             become = 'sudo'\nbecome_password = {source}\n\
             [services.app]\nnodes = ['@all']\nfiles = [{{ path = 'a', content = 'a' }}]\n",
            sshd.port
        );
        for courier in couriers {
            toml += &format!("[nodes.{courier}]\ncourier = '{courier}'\nroot = '{at}/{courier}'\n");
        }
        let bench = Bench::new(&toml);
        let host_key = fs::read_to_string(sshd.dir.path().join("host_key.pub")).unwrap();
        bench.file(
            "known_hosts",
            &format!("[127.0.0.2]:{} {host_key}", sshd.port),
        );
        Self {
            bench,
            login,
            sshd,
            directory,
        }
    }

    fn grid(&self, password: &str, arguments: &[&str]) -> Seen {
        self.bench.grid_with(("SUDO", password), arguments)
    }

    fn owner(&self, machine: &str) -> Option<u32> {
        let file = self
            .directory
            .path()
            .join(machine)
            .join("current/services/app/a");
        Some(file.metadata().ok()?.uid())
    }

    fn type_at_prompts(&self, answers: &[&str], arguments: &[&str]) -> Seen {
        let mut python = self.bench.around("python3");
        python.arg(concat!(env!("CARGO_MANIFEST_DIR"), "/tests/passphrase.py"));
        python
            .args(answers)
            .args(["--", env!("CARGO_BIN_EXE_grid")])
            .args(arguments);
        self.bench.seen(python.output().unwrap(), arguments)
    }
}

#[test]
fn a_secret_password_serves_pushes_queries_and_exec_and_is_recorded_nowhere() {
    require!("root", "sshd", "sudo");
    own_users!();
    let fleet = Fleet::new(FROM_SECRET, &["ssh", "openssh"]);
    let mut printed = fleet
        .grid(PASSWORD, &["push", "--all", "-v"])
        .exits(0)
        .all();
    assert_eq!([fleet.owner("ssh"), fleet.owner("openssh")], [Some(0); 2]);
    printed += &fleet
        .grid(PASSWORD, &["status", "--probe", "--exit-code"])
        .exits(0)
        .all();
    let script = "id -u; for p in $$ $PPID $(cut -d' ' -f4 /proc/$PPID/stat); do cat /proc/$p/cmdline /proc/$p/environ; done";
    let seen = fleet.grid(
        PASSWORD,
        &["exec", "--all", "--show-secrets", "--", "sh", "-c", script],
    );
    printed += &seen
        .exits(0)
        .prints("ssh     | 0")
        .prints("openssh | 0")
        .all();
    let log = fs::read_to_string(fleet.directory.path().join("sudo.log")).unwrap();
    assert!(log.contains("COMMAND="), "{log}");
    for text in [printed, log, fleet.sshd.log()] {
        assert!(!text.contains("ecret \\"), "{text}");
    }
}

#[test]
fn a_stored_password_serves_pushes_queries_and_a_recovery() {
    require!("root", "sshd", "sudo");
    own_users!();
    let fleet = Fleet::new(FROM_SECRET, &["ssh"]);
    let bench = &fleet.bench;
    bench.edit("env = 'SUDO'", "stored = true");
    let unset = bench.grid(&["push", "--all"]);
    unset.exits(4).prints("grid secret set sudo");
    let set = bench.grid_reading(PASSWORD.as_bytes(), &["secret", "set", "sudo"]);
    set.exits(0);
    bench.grid(&["push", "--all"]).exits(0);
    assert_eq!(fleet.owner("ssh"), Some(0));
    bench.grid(&["status", "--probe", "--exit-code"]).exits(0);
    bench.grid(&["exec", "ssh", "--", "true"]).exits(0);
    bench.grid(&["backup", "--all", "backups"]).exits(0);
    for lost in [bench.path(".grid"), fleet.directory.path().join("ssh")] {
        fs::remove_dir_all(lost).unwrap();
    }
    bench
        .grid(&["restore", "--all", "backups", "--yes"])
        .exits(0);
    assert_eq!(fleet.owner("ssh"), Some(0));
}

#[test]
fn a_wrong_password_is_named_and_tried_once_per_machine() {
    require!("root", "sshd", "sudo");
    own_users!();
    let fleet = Fleet::new(FROM_SECRET, &["ssh", "openssh"]);
    let printed = fleet.grid("hunter2", &["push", "--all"]).exits(4).all();
    assert!(
        printed.contains("sudo rejected the password in secret sudo")
            && !printed.contains("hunter2"),
        "{printed}"
    );
    assert_eq!([fleet.owner("ssh"), fleet.owner("openssh")], [None; 2]);
    assert_eq!(fleet.sshd.logins(), 2);
    fleet
        .bench
        .grid(&["push", "ssh"])
        .exits(4)
        .prints("$SUDO is not set");
    fleet
        .grid("a\nb", &["push", "ssh"])
        .exits(4)
        .prints("contains a line break");
    fleet.login.sudoer("ALL=(ALL) /bin/true");
    fleet
        .grid(PASSWORD, &["push", "ssh"])
        .exits(4)
        .prints("is not allowed to execute");
}

#[test]
fn no_password_is_read_or_sent_unless_sudo_asks() {
    require!("root", "sshd", "sudo");
    own_users!();
    let fleet = Fleet::new(FROM_SECRET, &["ssh", "openssh"]);
    fleet.login.sudoer("ALL=(ALL) NOPASSWD: ALL");
    fleet.bench.grid(&["push", "--all"]).exits(0);
    assert_eq!([fleet.owner("ssh"), fleet.owner("openssh")], [Some(0); 2]);
}

#[test]
fn one_prompt_serves_all_machines_and_a_typo_can_be_corrected() {
    slow!();
    require!("root", "sshd", "sudo", "python3");
    own_users!();
    let fleet = Fleet::new("'prompt'", &["ssh", "openssh"]);
    fleet
        .bench
        .grid(&["exec", "ssh", "--", "true"])
        .exits(4)
        .prints("no terminal to prompt on");
    let shown = fleet
        .type_at_prompts(&["typo", PASSWORD], &["push", "--all"])
        .exits(0)
        .stdout();
    assert_eq!(shown.matches("sudo password for").count(), 2, "{shown}");
    assert!(
        shown.contains("Wrong. sudo password")
            && !shown.contains("[echo]")
            && !shown.contains("typo"),
        "{shown}"
    );
    assert_eq!([fleet.owner("ssh"), fleet.owner("openssh")], [Some(0); 2]);
}

#[test]
fn the_local_courier_passes_the_password_to_sudo_and_the_input_to_the_command() {
    require!("root", "sshd", "sudo");
    own_users!();
    let fleet = Fleet::new(FROM_SECRET, &["local"]);
    let (name, home) = (&fleet.login.name, &fleet.login.home);
    fs::copy(env!("CARGO_BIN_EXE_grid"), home.join("grid")).unwrap();
    fs::copy(fleet.bench.path("mesh.toml"), home.join("mesh.toml")).unwrap();
    let run = |password: &str, script: &str| {
        let mut command = std::process::Command::new("setpriv");
        command.args([
            "--reuid",
            name,
            "--regid",
            name,
            "--init-groups",
            "sh",
            "-c",
            script,
        ]);
        command
            .current_dir(home)
            .env_clear()
            .envs([("SUDO", password), ("PATH", "/usr/bin:/bin")])
            .env("HOME", home);
        let mut child = command
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .stderr(Stdio::piped())
            .spawn()
            .unwrap();
        child.stdin.take().unwrap().write_all(b"input\n").unwrap();
        fleet
            .bench
            .seen(child.wait_with_output().unwrap(), &[script])
    };
    run("wrong", "./grid init --name shop && ./grid push local")
        .exits(4)
        .prints("sudo rejected the password");
    run(PASSWORD, "./grid push local && ./grid exec -i local -- cat")
        .exits(0)
        .prints("local | input");
    assert_eq!(fleet.owner("local"), Some(0));
}

#[test]
fn invalid_settings_are_explained_without_showing_a_password() {
    for (keys, error) in [
        (
            "become = 'sudo'\nbecome_password = 'hunter2'",
            "must be \"prompt\" or",
        ),
        (
            "become = 'sudo'\nbecome_password = { secret = 'hunter2' }",
            "is not declared",
        ),
        (
            "become = 'sudo'\nbecome_password = { secret = 'minted' }",
            "cannot be generated",
        ),
        ("become_password = 'prompt'", "requires `become`"),
    ] {
        let bench = one_service("[secrets.minted]\ngenerate = 32");
        bench.edit("[nodes.m]", &format!("[nodes.m]\n{keys}"));
        let printed = bench.grid(&["check"]).exits(3).prints(error).all();
        assert!(!printed.contains("hunter2"), "{printed}");
    }
}
