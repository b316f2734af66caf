//! Encrypted SSH keys, with and without a terminal, against a real sshd. Needs root and python3.

use std::io::{Read as _, Write as _};
use std::process::Stdio;

use crate::support::delivery::sshd::{Sshd, runs};
use crate::support::{Bench, Seen};
use grid::testing::store::{StoreDir, running};

const RIGHT: &str = "the right words, with a ü";

/// Three machines that all want one key, which has a passphrase.
fn three() -> (Sshd, Bench) {
    let sshd = Sshd::start();
    let mut text = String::from(
        "[mesh]\nname = \"try\"\n\n[services.app]\nnodes = [\"atlas\", \"borealis\", \"cygnus\"]\n\n",
    );
    for (last, name) in [(2, "atlas"), (3, "borealis"), (4, "cygnus")] {
        text.push_str(&format!(
            "[nodes.{name}]\naddress = \"127.0.0.{last}\"\nport = {}\nuser = \"root\"\nidentity = \"{}\"\nroot = \"{}\"\n\n",
            sshd.port,
            sshd.home().join(".ssh/id_ed25519").display(),
            sshd.dir.path().join(name).display(),
        ));
    }
    let bench = Bench::new(&text);
    std::fs::copy(sshd.known_hosts(), bench.path("known_hosts")).unwrap();
    let key = sshd.home().join(".ssh/id_ed25519");
    runs(
        "ssh-keygen",
        &[
            "-q",
            "-p",
            "-P",
            "",
            "-N",
            RIGHT,
            "-f",
            key.to_str().unwrap(),
        ],
    );
    (sshd, bench)
}

/// Pushes at a terminal, where somebody types these answers.
fn pushed(bench: &Bench, answers: &[&str]) -> Seen {
    typed(bench, &["push", "--all"], answers)
}

fn typed(bench: &Bench, arguments: &[&str], answers: &[&str]) -> Seen {
    let grid = bench.command(arguments);
    let mut python = std::process::Command::new("python3");
    python.arg(concat!(env!("CARGO_MANIFEST_DIR"), "/tests/passphrase.py"));
    python
        .args(answers)
        .arg("--")
        .arg(grid.get_program())
        .args(grid.get_args());
    python.current_dir(&bench.mesh).env_clear();
    for (name, value) in grid.get_envs() {
        python.env(name, value.unwrap());
    }
    bench.seen(python.output().unwrap(), arguments)
}

fn questions(seen: &Seen) -> usize {
    seen.stdout().matches("Passphrase of ").count()
}

#[test]
fn passphrase_is_prompted_once_for_all_machines_without_echo() {
    require!("root", "sshd", "python3");
    let (_sshd, bench) = three();
    let seen = pushed(&bench, &[RIGHT]).exits(0);
    assert_eq!(questions(&seen), 1, "{}", seen.all());
    assert!(seen.stdout().contains("[quiet]"), "{}", seen.all());
    assert!(!seen.stdout().contains(RIGHT), "{}", seen.all());
    assert!(seen.stdout().contains("3 machines sent"), "{}", seen.all());
}

#[test]
fn status_probe_prompts_for_passphrase() {
    slow!();
    require!("root", "sshd", "python3");
    let (_sshd, bench) = three();
    let seen = typed(&bench, &["status", "--probe"], &[RIGHT]).exits(0);
    assert_eq!(questions(&seen), 1, "{}", seen.all());
    let answered = seen.stdout().matches("  reachable").count();
    assert_eq!(answered, 3, "{}", seen.all());
}

#[test]
fn wrong_passphrase_is_prompted_at_most_three_times() {
    slow!();
    require!("root", "sshd", "python3");
    let (_sshd, bench) = three();
    // One is taken back before it is sent: Ctrl-U, and a letter by backspace.
    let corrected = format!("oops\u{15}{RIGHT}ü\u{7f}");
    let seen = pushed(&bench, &["wrong", &corrected]).exits(0);
    assert_eq!(questions(&seen), 2, "{}", seen.all());
    assert!(
        seen.stdout().contains("Wrong. Passphrase of "),
        "{}",
        seen.all()
    );
    bench.edit("[services.app]\n", "[services.app]\nowner = \"root\"\n");
    let seen = pushed(&bench, &["a", "b", "c"]).exits(4);
    assert_eq!(questions(&seen), 3, "{}", seen.all());
    let told = seen.stdout();
    assert!(
        told.contains("was wrong three times") && told.contains("ssh-add "),
        "{told}"
    );
    for machine in ["atlas", "borealis", "cygnus"] {
        assert!(told.contains(&format!("failed      {machine}")), "{told}");
    }
}

#[test]
fn interrupt_or_eof_stops_passphrase_prompts() {
    slow!();
    require!("root", "sshd", "python3");
    let (_sshd, bench) = three();
    let seen = pushed(&bench, &["^C"]).exits(130);
    assert_eq!(questions(&seen), 1, "{}", seen.all());
    let seen = pushed(&bench, &["\u{4}"]).exits(4);
    assert_eq!(questions(&seen), 1, "{}", seen.all());
    assert!(
        seen.stdout()
            .contains("has a passphrase, and no agent holds it"),
        "{}",
        seen.all()
    );
}

#[test]
fn no_passphrase_prompt_without_terminal() {
    require!("root", "sshd");
    let (_sshd, bench) = three();
    // `setsid`: whoever runs the tests may have one.
    let arguments = ["push", "--all"];
    let grid = bench.command(&arguments);
    let mut apart = std::process::Command::new("setsid");
    apart
        .arg("-w")
        .arg(grid.get_program())
        .args(grid.get_args());
    apart
        .current_dir(&bench.mesh)
        .env_clear()
        .stdin(std::process::Stdio::null());
    for (name, value) in grid.get_envs() {
        apart.env(name, value.unwrap());
    }
    let seen = bench.seen(apart.output().unwrap(), &arguments).exits(4);
    let told = seen.all();
    assert!(
        told.contains("has a passphrase, and no agent holds it"),
        "{told}"
    );
    assert!(told.contains("ssh-add "), "{told}");
    assert!(!told.contains("Passphrase of"), "{told}");
}

#[test]
fn evidence_clear_holds_no_lock_during_passphrase_prompt() {
    slow!();
    require!("root", "sshd");
    let (_sshd, bench) = three();
    let declared = bench.read("mesh.toml");
    bench.file("mesh.toml", &format!("{declared}[signals]\n"));
    let grid = env!("CARGO_BIN_EXE_grid");
    let typed = format!("exec '{grid}' evidence clear atlas --stale");
    let mut terminal = bench.around("script");
    terminal
        .args(["-qec", &typed, "/dev/null"])
        .env("SHELL", "/bin/sh")
        .stdin(Stdio::piped())
        .stdout(Stdio::piped());
    let mut child = terminal.spawn().unwrap();
    let mut seen = String::new();
    while !seen.contains("Passphrase of ") {
        let mut part = [0; 64];
        let shown = child.stdout.as_mut().unwrap().read(&mut part).unwrap();
        assert!(shown > 0, "{seen}");
        seen.push_str(&String::from_utf8_lossy(&part[..shown]));
    }
    let holder = running(&StoreDir::beside(&bench.mesh));
    child.stdin.as_mut().unwrap().write_all(b"\x03").unwrap();
    child.wait().unwrap();
    assert_eq!(holder, None);
}

fn write_ssh_config(bench: &Bench, text: &str) {
    bench.file("../home/.ssh/config", text);
}

#[test]
fn the_system_ssh_asks_for_a_passphrase_once_for_all_machines() {
    slow!();
    require!("root", "sshd", "python3");
    let (_sshd, bench) = three();
    write_ssh_config(&bench, "Match final all\n Ciphers aes256-ctr\n");
    let seen = pushed(&bench, &["a", "b", "c"]).exits(4).prints("ssh-add");
    assert_eq!(questions(&seen), 3, "{}", seen.all());
    let seen = pushed(&bench, &["wrong", RIGHT])
        .exits(0)
        .prints("used the system ssh")
        .prints("3 machines sent");
    assert_eq!(questions(&seen), 2, "{}", seen.all());
    assert!(!seen.stdout().contains(RIGHT), "{}", seen.all());
    assert_eq!(std::fs::read_dir(bench.path("../tmp")).unwrap().count(), 0);
}

#[test]
fn one_prompt_unlocks_a_key_for_a_jump_host_and_its_machines() {
    slow!();
    require!("root", "sshd", "python3");
    let (sshd, bench) = three();
    let key = sshd.home().join(".ssh/id_ed25519");
    let jump = format!(
        "Host jump\n HostName 127.0.0.9\n Port {}\n User root\n IdentityFile {}\n",
        sshd.port,
        key.display()
    );
    for client in ["", "Match final all\n Ciphers aes256-ctr\n"] {
        write_ssh_config(
            &bench,
            &format!("{jump}Host 127.0.0.2 127.0.0.3\n ProxyJump jump\n{client}"),
        );
        let seen = pushed(&bench, &[RIGHT]).exits(0);
        assert_eq!(questions(&seen), 1, "{}", seen.all());
    }
}

#[test]
fn an_agent_s_key_is_found_without_a_public_key_file() {
    require!("root", "sshd");
    let (sshd, bench) = three();
    let key = sshd.home().join(".ssh/id_ed25519");
    std::fs::remove_file(key.with_extension("pub")).unwrap();
    std::fs::copy(&key, bench.path("plain")).unwrap();
    runs(
        "ssh-keygen",
        &[
            "-qp",
            "-P",
            RIGHT,
            "-N",
            "",
            "-f",
            bench.path("plain").to_str().unwrap(),
        ],
    );
    write_ssh_config(&bench, "IdentitiesOnly yes\n");
    let mut agent = bench.around("ssh-agent");
    let script = "ssh-add -q plain && exec \"$0\" push --all";
    agent.args(["sh", "-c", script, env!("CARGO_BIN_EXE_grid")]);
    bench
        .seen(agent.output().unwrap(), &["push", "--all"])
        .exits(0);
}
