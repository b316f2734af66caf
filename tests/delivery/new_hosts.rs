//! A push at a terminal asks about several unknown host keys before its first send.

use std::io::{BufRead as _, BufReader};
use std::process::{Command, Stdio};
use std::time::Duration;
use std::{fs, thread};

use crate::support::Bench;
use crate::support::delivery::sshd::{Sshd, free_port, runs};
use crate::support::site::until;

/// Machines at several loopback addresses of one sshd. `app` on `web` uses `db` on `data`.
struct Mesh {
    bench: Bench,
    sshd: Sshd,
}

impl Mesh {
    fn new() -> Self {
        let sshd = Sshd::start();
        let bench = Bench::new(&format!(
            "mesh.name = 'try'\n[services.app]\nnode = 'web'\nconsumes = ['db']\n[services.db]\nnode = 'data'\n\
             provides = {{ kind = 'custom', port = {}, template = 'list', load = ['true'], check = ['true'] }}\n",
            sshd.port
        ));
        bench.file(
            "list",
            "{% for a in accounts %}{{ a.username }}{% endfor %}",
        );
        let mesh = Self { bench, sshd };
        mesh.configure("");
        mesh.add("web", 1, "");
        mesh.add("data", 2, "courier = 'openssh'");
        mesh
    }

    fn configure(&self, lines: &str) {
        let (port, key) = (self.sshd.port, self.sshd.home().join(".ssh/id_ed25519"));
        let text = format!("{lines}\nHost *\nUser root\nPort {port}\nIdentityFile {key:?}\n");
        self.bench.file("../home/.ssh/config", &text);
    }

    fn add(&self, name: &str, host: u8, more: &str) {
        let (old, root) = (self.bench.read("mesh.toml"), self.bench.path(name));
        let text =
            format!("{old}[nodes.{name}]\naddress = '127.0.0.{host}'\nroot = {root:?}\n{more}\n");
        self.bench.file("mesh.toml", &text);
    }

    fn entry(&self, host: &str, key_file: &str) -> String {
        let key = fs::read_to_string(self.sshd.dir.path().join(key_file)).unwrap();
        format!("[127.0.0.{host}]:{} {key}", self.sshd.port)
    }

    /// Requires one question for each of `answers`, all before the push begins.
    #[track_caller]
    fn run(&self, arguments: &[&str], answers: &[&str], exit: i32) -> String {
        let mut terminal = self.bench.around("python3");
        terminal.arg(concat!(env!("CARGO_MANIFEST_DIR"), "/tests/terminal.py"));
        terminal.args(answers.iter().flat_map(|answer| ["[y/N]", *answer]));
        terminal
            .args(["--", env!("CARGO_BIN_EXE_grid")])
            .args(arguments);
        let seen = self.bench.seen(terminal.output().unwrap(), &[]).exits(exit);
        let text = String::from_utf8_lossy(seen.raw()).into_owned();
        assert_eq!(
            text.matches("is a new host").count(),
            answers.len(),
            "{text}"
        );
        assert!(text.rfind("[y/N]") < text.find("maria@"), "{text}");
        text
    }

    fn has_release(&self, name: &str) -> bool {
        self.bench.path(name).exists()
    }
}

#[test]
fn only_the_machines_of_the_push_are_asked_about() {
    require!("root", "sshd", "python3");
    let mesh = Mesh::new();
    mesh.add("twin", 1, "");
    mesh.add("idle", 3, "");
    mesh.add("held", 4, "");
    mesh.bench.grid(&["hold", "held", "repair"]).exits(0);
    mesh.bench.grid(&["push", "--all"]).exits(4);
    assert_eq!(mesh.sshd.logins(), 0);
    mesh.run(&["push", "--all"], &["y\n", "Yes\n", "YES \n"], 0);
    assert_eq!(mesh.sshd.logins(), 4);

    // `web` falls behind only once `data` has loaded the new account.
    mesh.bench.file("known_hosts", "");
    mesh.run(&["push", "--behind"], &[], 0);
    mesh.bench.grid(&["rotate", "db/app"]).exits(0);
    mesh.run(&["push", "data"], &["y\n"; 2], 0);
    assert!(!mesh.bench.read("known_hosts").contains("127.0.0.3"));
}

#[test]
fn a_probe_names_an_unknown_host_key_before_the_waiting_accounts() {
    require!("root", "sshd");
    let Mesh { bench, sshd: _sshd } = &Mesh::new();
    let details = |format: &str| {
        let seen = bench.grid(&["status", "web", "--probe", format]).exits(0);
        let text = String::from_utf8_lossy(&seen.bytes()).into_owned();
        let (cause, wait) = (text.find("probe failed"), text.find("app waits"));
        assert!(cause < wait, "{text}");
        (cause.is_some(), text)
    };
    assert!(details("--format=overview").0);
    let (_, text) = details("--format=plain");
    let hint = text.lines().find(|line| line.starts_with("next: "));
    let command = hint.and_then(|hint| hint.split_once("`grid trust ")?.1.split_once('`'));
    let arguments: Vec<_> = ["trust"]
        .into_iter()
        .chain(command.unwrap().0.split(' '))
        .collect();
    bench.grid(&arguments).exits(0);
    assert!(!details("--format=plain").0);
}

#[test]
fn declined_unreachable_and_changed_hosts_block_no_other() {
    require!("root", "sshd", "python3");
    let mesh = Mesh::new();
    mesh.bench.edit("consumes = ['db']", "");
    mesh.add("down", 3, &format!("port = {}", free_port()));
    mesh.add("changed", 4, "");
    let other_key = mesh.entry("4", "home/.ssh/id_ed25519.pub");
    mesh.bench.file("known_hosts", &other_key);
    let text = mesh.run(&["push", "--all"], &["n\n", "y\n"], 4);
    let trusts_web = text.find("data (") < text.find("web (");
    let released = ["web", "data", "changed"].map(|name| mesh.has_release(name));
    assert_eq!(released, [trusts_web, !trusts_web, false], "{text}");
    assert!(mesh.bench.read("known_hosts").ends_with(&other_key));
}

#[test]
fn an_interrupt_ends_the_questions_and_sends_nothing() {
    require!("root", "sshd", "python3");
    let mesh = Mesh::new();
    mesh.add("third", 3, "");
    mesh.run(&["push", "--all"], &["y\n", "\x03"], 130);
    assert_eq!(
        ["web", "data", "third"].map(|name| mesh.has_release(name)),
        [false; 3]
    );
    assert_eq!(mesh.bench.read("known_hosts").lines().count(), 1);
}

#[test]
fn end_of_input_declines_a_key_and_ends_the_line() {
    require!("root", "sshd", "python3");
    let mesh = Mesh::new();
    let text = mesh.run(&["push", "--all"], &["\x04"; 2], 4);
    let questions = text
        .lines()
        .filter(|line| line.trim_end().ends_with("[y/N]"));
    assert_eq!(questions.count(), 2, "{text}");
    assert_eq!(mesh.sshd.logins(), 0);
}

#[test]
fn hosts_behind_a_jump_host_are_asked_about_first() {
    require!("root", "sshd", "python3");
    let mesh = Mesh::new();
    mesh.configure("Host 127.0.0.1 127.0.0.2\nProxyJump 127.0.0.9");
    mesh.bench
        .file("known_hosts", &mesh.entry("9", "host_key.pub"));
    mesh.run(&["push", "web"], &["y\n"; 2], 0);
}

#[test]
fn known_hosts_get_no_early_question_or_login() {
    require!("root", "sshd", "python3");
    for (config, form) in [
        ("", "hashed"),
        ("", "portless"),
        ("", "*"),
        ("Match final all", "1"),
    ] {
        let mesh = Mesh::new();
        mesh.configure(config);
        mesh.bench.edit("consumes = ['db']", "");
        mesh.bench.edit("127.0.0.2", "127.0.0.1");
        let with_port = format!("[127.0.0.1]:{}", mesh.sshd.port);
        let known = match form {
            "hashed" => fs::read_to_string(mesh.sshd.known_hosts()).unwrap(),
            "portless" => mesh
                .entry("1", "host_key.pub")
                .replace(&with_port, "127.0.0.1"),
            host => mesh.entry(host, "host_key.pub"),
        };
        mesh.bench.file("known_hosts", &known);
        // An early login would count, because each attempt fails and leaves no session.
        fs::write(mesh.sshd.dir.path().join("authorized_keys"), "").unwrap();
        mesh.run(&["push", "--all"], &[], 4);
        let attempts = until("sshd has logged the attempts", || {
            let count = mesh.sshd.log().matches("authenticating user").count();
            (count >= 2).then_some(count)
        });
        assert_eq!(attempts, 2, "{known}");
    }
}

#[test]
fn an_agent_that_unlocks_slowly_logs_in_after_the_questions() {
    require!("root", "sshd", "python3");
    let mesh = Mesh::new();
    mesh.bench.edit("courier = 'openssh'", "");
    let (socket, key) = (
        mesh.sshd.dir.path().join("agent"),
        mesh.sshd.home().join(".ssh/id_ed25519"),
    );
    let mut agent = Command::new("timeout")
        .args(["--foreground", "120", "ssh-agent", "-D", "-a"])
        .arg(&socket)
        .stdout(Stdio::piped())
        .spawn()
        .unwrap();
    let mut output = BufReader::new(agent.stdout.take().unwrap()).lines();
    let pid = output
        .find_map(|line| Some(line.ok()?.strip_prefix("echo Agent pid ")?.replace(';', "")))
        .unwrap();
    let added = Command::new("ssh-add")
        .arg("-q")
        .arg(&key)
        .env("SSH_AUTH_SOCK", &socket)
        .status();
    assert!(added.unwrap().success());
    fs::remove_file(key).unwrap();
    mesh.configure(&format!("IdentityAgent {}", socket.display()));
    runs("kill", &["-STOP", &pid]);
    thread::scope(|scope| {
        scope.spawn(|| {
            thread::sleep(Duration::from_secs(15));
            runs("kill", &["-CONT", &pid]);
        });
        mesh.run(&["push", "--all"], &["y\n"; 2], 0);
    });
    runs("kill", &[&pid]);
    agent.wait().unwrap();
}
