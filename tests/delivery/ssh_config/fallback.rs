//! grid connects where `ssh` connects and refuses where it refuses, using the system's `ssh` when it has to.

use std::fs;

use super::Bed;
use crate::support::Seen;
use crate::support::delivery::sshd::{Sshd, runs};

const NOTE: &str = "note: used the system ssh for atlas: ";
/// Triggers the fallback, as the stock configuration of Fedora and RHEL does.
const MATCH_FINAL: &str = "Match final all\n Ciphers aes256-ctr\n";
const POST_QUANTUM: &str = "KexAlgorithms sntrup761x25519-sha512@openssh.com";

/// A machine without a declared courier. `server` and `client` are extra configuration lines.
fn bed(server: &str, client: &str) -> Bed {
    let bed = Bed::with_server("ssh", Sshd::with_config(server));
    bed.bench.edit("courier = \"ssh\"\n", "");
    configure(&bed, client);
    bed
}

fn configure(bed: &Bed, client: &str) {
    let atlas = bed.leads("atlas.invalid", "127.0.0.2");
    bed.file("config", &format!("{client}\n{atlas}"));
}

fn server_file(bed: &Bed, name: &str) -> String {
    bed.sshd.dir.path().join(name).display().to_string()
}

fn ssh_connects(bed: &Bed) -> bool {
    bed.run("", "ssh", &["-oBatchMode=yes", "atlas.invalid", "true"])
        .code()
        == 0
}

#[track_caller]
fn assert_says(seen: &Seen, text: &str) {
    assert!(seen.all().contains(text), "no {text:?} in\n{}", seen.all());
}

#[track_caller]
fn assert_falls_back(bed: &Bed, connects: bool) -> Seen {
    assert_eq!(ssh_connects(bed), connects);
    let pushed = bed.push("").exits(if connects { 0 } else { 4 });
    assert_says(&pushed, NOTE);
    pushed
}

#[track_caller]
fn assert_declared_courier_refuses(bed: &Bed, cause: &str) {
    bed.bench.edit(
        "[nodes.atlas]",
        "[defaults]\ncourier = \"ssh\"\n[nodes.atlas]",
    );
    let logins = bed.sshd.logins();
    let refused = bed.push("").exits(4);
    assert_says(&refused, cause);
    assert_says(&refused, "set `courier = \"openssh\"`");
    assert_eq!(bed.sshd.logins(), logins);
}

#[test]
fn revoked_host_keys_are_refused() {
    require!("root", "sshd");
    let bed = bed("", "");
    let revoked = format!("RevokedHostKeys {}", server_file(&bed, "host_key.pub"));
    assert_says(&bed.push(&revoked).exits(4), "revoked by file");
    configure(&bed, &revoked);
    assert_says(&assert_falls_back(&bed, false), "revoked by file");
    // Here `$HOME` differs from the home directory in the user database.
    assert_says(
        &bed.bench.grid(&["push", "atlas"]).exits(4),
        "revoked by file",
    );
    assert_declared_courier_refuses(&bed, "the `RevokedHostKeys` setting (~/.ssh/config:1)");
    assert_eq!(bed.sshd.logins(), 0);
}

#[test]
fn an_include_with_a_variable_is_left_to_ssh() {
    slow!();
    require!("root", "sshd");
    let bed = bed("", "");
    bed.file("port", &format!("Port {}\n", bed.sshd.port));
    configure(&bed, "Include ${HOME}/.ssh/port\nPort 1");
    // Older versions of OpenSSH do not expand the variable.
    assert_falls_back(&bed, ssh_connects(&bed));
    assert_declared_courier_refuses(&bed, "`Include` (~/.ssh/config:1)");
}

#[test]
fn a_user_certificate_is_offered() {
    require!("root", "sshd");
    let bed = bed("", "");
    let authority = server_file(&bed, "authority");
    runs(
        "ssh-keygen",
        &["-q", "-t", "ed25519", "-N", "", "-f", &authority],
    );
    let key = server_file(&bed, "home/.ssh/id_ed25519.pub");
    runs(
        "ssh-keygen",
        &["-q", "-s", &authority, "-I", "test", "-n", "root", &key],
    );
    let public = fs::read_to_string(format!("{authority}.pub")).unwrap();
    fs::write(
        server_file(&bed, "authorized_keys"),
        format!("cert-authority {public}"),
    )
    .unwrap();
    assert_falls_back(&bed, true);
    assert_declared_courier_refuses(&bed, "does not support user certificates");
    // An unused certificate does not stop the built-in client.
    bed.sshd.authorize("");
    bed.push("").exits(0);
}

#[test]
fn a_post_quantum_server_is_pushed_to_trusted_and_probed() {
    slow!();
    require!("root", "sshd");
    let bed = bed(POST_QUANTUM, "");
    assert_falls_back(&bed, true);
    fs::write(bed.sshd.known_hosts(), "").unwrap();
    assert_says(&assert_falls_back(&bed, false), "grid trust atlas");
    let listing = runs("ssh-keygen", &["-lf", &server_file(&bed, "host_key.pub")]);
    let fingerprint = listing.split(' ').nth(1).unwrap();
    bed.bench.grid(&["trust", "atlas", fingerprint]).exits(0);
    bed.push("").exits(0);
    assert_says(
        &bed.bench
            .grid(&["status", "--probe", "--exit-code"])
            .exits(0),
        NOTE,
    );
    assert_declared_courier_refuses(&bed, "SSH algorithm negotiation with 127.0.0.2");
}

#[test]
fn client_restrictions_are_enforced() {
    require!("root", "sshd");
    for (server, client, cause) in [
        (
            "Ciphers aes128-ctr",
            "Ciphers -aes128-*",
            "no matching cipher",
        ),
        (
            "KexAlgorithms diffie-hellman-group14-sha1",
            "",
            "no matching key exchange",
        ),
        ("", "PubkeyAuthentication no", "Permission denied"),
        ("", "NoSuchKeyword yes", "Bad configuration option"),
    ] {
        assert_says(&assert_falls_back(&bed(server, client), false), cause);
    }
}

#[test]
fn match_blocks_are_evaluated() {
    require!("root", "sshd");
    let bed = bed("", "Include config.d/*");
    let port = bed.sshd.port;
    bed.file(
        "config.d/office",
        &format!("Match exec false\n Port 1\nMatch exec true\n Port {port}\nHost *\n Port 1\n"),
    );
    assert_falls_back(&bed, true);
    assert_declared_courier_refuses(&bed, "`Match` blocks (~/.ssh/config.d/office:1)");
}

#[test]
fn mesh_known_hosts_does_not_replace_global_file() {
    slow!();
    require!("root", "sshd");
    let bed = Bed::new("openssh");
    let key = fs::read_to_string(server_file(&bed, "host_key.pub")).unwrap();
    bed.file("global hosts", &format!("@revoked * {key}"));
    bed.bench.file("known_hosts", "");
    configure(&bed, "GlobalKnownHostsFile \"~/.ssh/global hosts\"");
    assert!(!ssh_connects(&bed));
    assert_says(&bed.push("").exits(4), "revoked");
}

#[test]
fn a_known_host_without_a_port_is_accepted() {
    slow!();
    require!("root", "sshd");
    let bed = bed("", "");
    let key = fs::read_to_string(server_file(&bed, "host_key.pub")).unwrap();
    fs::write(bed.sshd.known_hosts(), format!("127.0.0.2 {key}")).unwrap();
    assert!(ssh_connects(&bed));
    bed.push("").exits(0);
}

#[test]
fn ordinary_configuration_keeps_the_built_in_client() {
    require!("root", "sshd");
    let bed = bed(
        "LogLevel DEBUG3",
        "AddressFamily inet\nKexAlgorithms -diffie-hellman-*\nControlMaster auto\nHost other\n RevokedHostKeys /none\n\
         Match host other\n Port 1\nMatch all\n ServerAliveInterval 20",
    );
    let debian = "Include /etc/ssh/ssh_config.d/*.conf\nHost *\n SendEnv LANG LC_*\n HashKnownHosts yes\n GSSAPIAuthentication yes\n";
    let pushed = bed.push(debian).exits(0).all();
    let log = bed.sshd.log();
    assert!(
        log.contains("libssh2") && log.contains("kex-strict-c"),
        "{log}"
    );
    fs::write(server_file(&bed, "authorized_keys"), "").unwrap();
    let both = pushed + &bed.push(debian).exits(4).all();
    assert!(!both.contains(NOTE), "{both}");
}

#[test]
fn failures_show_their_cause_and_no_guess() {
    slow!();
    require!("root", "sshd");
    for (courier, client, cause) in [
        ("ssh", "", "SSH authentication failed for root@127.0.0.2"),
        ("openssh", "LogLevel QUIET", "Permission denied (publickey)"),
        ("ssh", "ProxyJump 127.0.0.1:1", "port 1: Connection refused"),
        (
            "openssh",
            "ProxyJump 127.0.0.1:1",
            "port 1: Connection refused",
        ),
    ] {
        let bed = Bed::new(courier);
        configure(&bed, &format!("Host atlas.invalid\n {client}"));
        fs::write(server_file(&bed, "authorized_keys"), "").unwrap();
        let failed = bed.push("").exits(4);
        assert!(!failed.all().contains("next: atlas:"), "{}", failed.all());
        assert_says(&failed, cause);
    }
}

/// Leaves the choice of key to ssh_config. Returns the path of the authorized key.
fn undeclare_key(bed: &Bed) -> String {
    let key = server_file(bed, "home/.ssh/id_ed25519");
    bed.bench.edit(&format!("identity = \"{key}\"\n"), "");
    key
}

#[test]
fn an_encrypted_key_from_the_configuration_gets_a_hint() {
    require!("root", "sshd");
    let bed = bed("", MATCH_FINAL);
    let key = undeclare_key(&bed);
    runs(
        "ssh-keygen",
        &["-q", "-p", "-P", "", "-N", "secret", "-f", &key],
    );
    let failed = assert_falls_back(&bed, false);
    assert_says(&failed, &format!("{key} has a passphrase"));
    assert_says(&failed, "`ssh-add`");
}

#[test]
fn a_jump_host_is_trusted_by_the_mesh_unless_revoked() {
    require!("root", "sshd");
    let bed = bed("", "");
    let bastion = bed.leads("bastion.invalid", "127.0.0.3");
    configure(
        &bed,
        &format!(
            "{bastion} BatchMode yes\n GlobalKnownHostsFile ~/.ssh/global\nHost atlas.invalid\n ProxyJump root@bastion.invalid"
        ),
    );
    fs::copy(bed.sshd.known_hosts(), bed.bench.path("known_hosts")).unwrap();
    fs::write(bed.sshd.known_hosts(), "").unwrap();
    let key = fs::read_to_string(server_file(&bed, "host_key.pub")).unwrap();
    bed.file("global", &format!("@revoked * {key}"));
    assert_says(&bed.push(MATCH_FINAL).exits(4), "revoked");
    bed.file("global", "");
    assert_says(&bed.push(MATCH_FINAL).exits(0), NOTE);
    assert_eq!(bed.sshd.logins(), 2);
}

#[test]
fn keys_and_known_hosts_are_found_in_a_relocated_home() {
    slow!();
    require!("root", "sshd");
    for (name, setting) in [
        ("id_ed25519", ""),
        ("deploy", "IdentityFile ~/.ssh/deploy"),
        ("root key", "IdentityFile \"%d/.ssh/%r key\""),
    ] {
        let bed = bed("", "");
        let (ssh, port) = (bed.home().join(".ssh"), bed.sshd.port);
        fs::copy(undeclare_key(&bed), ssh.join(name)).unwrap();
        fs::copy(bed.sshd.known_hosts(), ssh.join("known_hosts")).unwrap();
        bed.file(
            "config",
            &format!("HostName 127.0.0.2\nPort {port}\n{setting}\n{MATCH_FINAL}"),
        );
        assert_says(&bed.bench.grid(&["push", "atlas"]).exits(0), NOTE);
    }
}

#[test]
fn stdin_null_is_overridden() {
    slow!();
    require!("root", "sshd");
    assert_falls_back(&bed("", &format!("StdinNull yes\n{MATCH_FINAL}")), true);
}

#[test]
fn a_jump_host_may_be_an_ipv6_address_or_any_alias() {
    slow!();
    require!("root", "sshd");
    let bed = bed("", "");
    let port = bed.sshd.port;
    let host_key = fs::read_to_string(server_file(&bed, "host_key.pub")).unwrap();
    let known = fs::read_to_string(bed.sshd.known_hosts()).unwrap();
    fs::write(
        bed.sshd.known_hosts(),
        format!("{known}[::1]:{port} {host_key}"),
    )
    .unwrap();
    let hosts = bed
        .leads("::1", "::1")
        .replace(&format!("Port {port}"), "Port 1")
        + &bed.leads("_gate+eu", "127.0.0.3");
    let mut jumps = vec![
        "_gate+eu".to_owned(),
        format!("ssh://root@127.0.0.3:{port}"),
    ];
    if std::net::TcpListener::bind("[::1]:0").is_ok() {
        jumps.extend([
            format!("[::1]:{port}"),
            format!("_gate+eu,root@[::1]:{port}"),
        ]);
    }
    let hosts = hosts + &bed.leads("127.0.0.3", "127.0.0.3");
    for jump in jumps {
        configure(
            &bed,
            &format!("{hosts}Host atlas.invalid\n ProxyJump {jump}"),
        );
        assert!(ssh_connects(&bed), "{jump}");
        bed.push("").exits(0);
    }
}
