//! The `ssh` courier against a real sshd. Needs root.

mod queue;

use std::fs;
use std::io::{Read, Write};
use std::net::{TcpListener, TcpStream};
use std::os::unix::net::UnixListener;
use std::path::Path;
use std::process::Command;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::thread;
use std::time::{Duration, Instant};

use crate::support::delivery::mount::Mount;
use crate::support::delivery::sshd::{Sshd, free_port, runs};
use crate::support::delivery::{Bed, bundle, failure, service};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use grid::testing::delivery::{Answer, DeliveryEvent, Dispatch, Outcome, Progress, StepKind};

#[test]
fn bundle_is_delivered_over_ssh_and_resend_transfers_nothing() {
    require!("root", "sshd");
    let sshd = Sshd::start();
    // 127.0.0.1 stands hashed in known_hosts, 127.0.0.2 in plain.
    for address in ["127.0.0.1", "127.0.0.2"] {
        let mut bed = sshd.bed(address);
        let big = vec![b'x'; 3_000_000];
        let services = [
            service("app")
                .file("big", &big)
                .file("small", "s")
                .logged(&bed),
            service("broker").grants(&["app"], &bed).logged(&bed),
        ];
        let applied = bed.applied(&services);
        assert!(applied.bytes > 3_000_000);
        assert_eq!(bed.read("services/app/small").unwrap(), "s");
        bed.log();
        let applied = bed.applied(&services);
        assert_eq!((applied.bytes, applied.files), (0, 0));
        assert_eq!(bed.log(), ["check app", "check broker"]);
        let holding = bed.ask();
        assert_eq!(
            (holding.token, holding.manifest),
            (bed.held, bed.base.clone())
        );
    }
}

/// What a call took from the socket in passing wakes nobody who waits for that: now and then a send slept, until the machine was
/// asked whether it lives.
/// Random bytes that repeat only beyond the reach of a compressed frame.
fn incompressible(size: usize) -> Vec<u8> {
    let mut block = vec![0; 1 << 20];
    rand::Rng::fill_bytes(&mut rand::rng(), &mut block);
    let mut bytes = block.repeat(size.div_ceil(block.len()));
    bytes.truncate(size);
    bytes
}

#[test]
fn receiver_failure_during_upload_is_reported_without_waiting() {
    require!("root", "sshd");
    let sshd = Sshd::start();
    let rarely = "ServerAliveInterval 600\n";
    fs::write(sshd.home().join(".ssh/config"), rarely).unwrap();
    // Standard error is spoken on all the while.
    let noise = "{ for n in $(seq 200); do echo noise; sleep 0.01; done >&2; } &\n";
    fs::write(sshd.dir.path().join("nobody/.bashrc"), noise).unwrap();
    let mut bed = sshd.bed("127.0.0.1");
    bed.timeout = Duration::from_secs(200);
    let disk = Mount::new(&bed.dir.path().join("small"), 1024);
    bed.root = disk.at.join("root");
    let (big, began) = (incompressible(8_000_000), Instant::now());
    for _ in 0..8 {
        let outcome = bed.send(&[service("app").file("big", &big)]);
        assert_eq!(failure(&outcome).0, StepKind::Unpack, "{outcome:?}");
        bed.applied(&[service("app").file("small", "x")]);
    }
    // All of them take some seconds; one that sleeps takes longer than this by itself.
    assert!(began.elapsed() < bed.timeout);
}

#[test]
fn an_unknown_and_a_changed_host_key_are_refused_with_their_fingerprint() {
    require!("root", "sshd");
    let sshd = Sshd::start();
    let mut bed = sshd.bed("127.0.0.1");
    let known = fs::read_to_string(sshd.known_hosts()).unwrap();
    fs::write(sshd.known_hosts(), "").unwrap();
    let outcome = bed.send(&[service("app")]);
    let (step, _, cause) = failure(&outcome);
    assert_eq!(step, StepKind::HostKey);
    assert!(
        cause.contains("is not known: ssh-ed25519 SHA256:"),
        "{cause}"
    );
    let Outcome::NotReached(failure_) = outcome else {
        panic!("{outcome:?}");
    };
    assert!(failure_.hint.unwrap().contains("grid trust atlas SHA256:"));

    let other = sshd.dir.path().join("other");
    let made = Command::new("ssh-keygen")
        .args(["-q", "-t", "ed25519", "-N", "", "-f"])
        .arg(&other)
        .status()
        .unwrap();
    assert!(made.success());
    let other = fs::read_to_string(other.with_extension("pub")).unwrap();
    let address = format!("[127.0.0.1]:{}", sshd.port);
    fs::write(sshd.known_hosts(), format!("{address} {other}")).unwrap();
    let (step, _, cause) = failure(&bed.send(&[service("app")]));
    assert_eq!(step, StepKind::HostKey);
    assert!(
        cause.contains("has changed") && cause.contains("known_hosts:1"),
        "{cause}"
    );

    // The mesh's own file vouches for it as well.
    fs::write(bed.dir.path().join("known_hosts"), known).unwrap();
    fs::write(sshd.known_hosts(), "").unwrap();
    bed.applied(&[service("app")]);

    let key = fs::read_to_string(sshd.dir.path().join("host_key.pub")).unwrap();
    fs::write(sshd.known_hosts(), format!("@revoked * {key}")).unwrap();
    let (step, _, cause) = failure(&bed.send(&[service("app")]));
    assert_eq!(step, StepKind::HostKey);
    assert!(cause.contains("revoked"), "{cause}");
}

/// Makes the key pair `name` in a folder; returns the public key's kind and text.
fn key_pair(folder: &std::path::Path, name: &str, kind: &str) -> String {
    let file = folder.join(name);
    let file = file.to_str().unwrap();
    runs(
        "ssh-keygen",
        &["-q", "-t", kind, "-N", "", "-C", "", "-f", file],
    );
    fs::read_to_string(format!("{file}.pub")).unwrap()
}

#[test]
fn known_host_key_type_is_negotiated_among_several() {
    slow!();
    require!("root", "sshd");
    let dir = tempfile::tempdir().unwrap();
    let mut lines = String::new();
    let keys = ["ecdsa", "rsa"].map(|kind| {
        lines += &format!("HostKey {}/{kind}\n", dir.path().display());
        key_pair(dir.path(), kind, kind)
    });
    fs::write(dir.path().join("more"), lines).unwrap();
    let sshd = Sshd::start_in(dir);
    let ed25519 = fs::read_to_string(sshd.dir.path().join("host_key.pub")).unwrap();
    for key in keys.iter().chain([&ed25519]) {
        let line = format!("[127.0.0.1]:{} {key}", sshd.port);
        fs::write(sshd.known_hosts(), line).unwrap();
        sshd.bed("127.0.0.1").applied(&[service("app")]);
    }
}

#[test]
fn ca_signed_host_key_gets_hint_to_use_openssh_courier() {
    require!("root", "sshd");
    let dir = tempfile::tempdir().unwrap();
    let in_dir = |name: &str| dir.path().join(name).to_str().unwrap().to_owned();
    let authority = key_pair(dir.path(), "authority", "ed25519");
    key_pair(dir.path(), "host_key", "ed25519");
    let (signs, signed) = (in_dir("authority"), in_dir("host_key.pub"));
    let host = ["-I", "atlas", "-h", "-n", "127.0.0.1", &signed];
    runs("ssh-keygen", &[&["-q", "-s", &signs][..], &host].concat());
    let certificate = format!("HostCertificate {}\n", in_dir("host_key-cert.pub"));
    fs::write(dir.path().join("more"), certificate).unwrap();
    let sshd = Sshd::start_in(dir);
    sshd.config("");
    let line = format!("@cert-authority [127.0.0.1]:{} {authority}", sshd.port);
    fs::write(sshd.known_hosts(), line).unwrap();
    let mut bed = sshd.bed("127.0.0.1");
    let outcome = bed.send(&[service("app")]);
    assert_eq!(failure(&outcome).0, StepKind::HostKey, "{outcome:?}");
    let Outcome::NotReached(refused) = outcome else {
        panic!("{outcome:?}");
    };
    let hint = refused.hint.unwrap();
    assert!(hint.contains("courier = \"openssh\""), "{hint}");
    bed.openssh = true;
    bed.applied(&[service("app")]);
}

#[test]
fn authentication_failure_lists_attempted_keys() {
    require!("root", "sshd");
    let sshd = Sshd::start();
    let mut bed = sshd.bed("127.0.0.1");
    fs::write(sshd.dir.path().join("authorized_keys"), "").unwrap();
    let (step, _, cause) = failure(&bed.send(&[service("app")]));
    assert_eq!(step, StepKind::Authenticate);
    assert!(cause.contains("id_ed25519"), "{cause}");
    let key = sshd.home().join(".ssh/id_ed25519");
    let locked = Command::new("ssh-keygen")
        .args(["-q", "-p", "-P", "", "-N", "a passphrase", "-f"])
        .arg(&key)
        .status()
        .unwrap();
    assert!(locked.success());
    let (step, _, cause) = failure(&bed.send(&[service("app")]));
    assert_eq!(step, StepKind::Authenticate);
    assert!(cause.contains("has a passphrase"), "{cause}");
}

/// An agent that says which key it holds, if there is one, and then never a word. Counts who speaks with it.
fn mute_agent(socket: &Path, holds: Option<&str>) -> Arc<AtomicUsize> {
    let string = |bytes: &[u8]| {
        let length = u32::try_from(bytes.len()).unwrap();
        [&length.to_be_bytes(), bytes].concat()
    };
    let answer = holds.map(|key| {
        let blob = STANDARD.decode(key.split_whitespace().nth(1).unwrap());
        let one = [0, 0, 0, 1];
        string(&[&[12], &one[..], &string(&blob.unwrap()), &string(b"mine")].concat())
    });
    let listener = UnixListener::bind(socket).unwrap();
    let asked = Arc::new(AtomicUsize::new(0));
    let count = Arc::clone(&asked);
    thread::spawn(move || {
        let mut open = Vec::new();
        for stream in listener.incoming() {
            let mut stream = stream.unwrap();
            count.fetch_add(1, Ordering::SeqCst);
            if let Some(answer) = &answer {
                stream.read_exact(&mut [0; 5]).unwrap();
                stream.write_all(answer).unwrap();
            }
            open.push(stream);
        }
    });
    asked
}

#[test]
fn unresponsive_agent_is_queried_once_and_key_file_is_used() {
    slow!();
    require!("root", "sshd");
    let sshd = Sshd::start();
    let socket = sshd.dir.path().join("agent");
    let asked = mute_agent(&socket, None);
    sshd.config(&format!("IdentityAgent {}", socket.display()));
    let mut bed = sshd.bed("127.0.0.1");
    bed.timeout = Duration::from_secs(9);
    let mut couriers = bed.couriers();
    for _ in 0..2 {
        let parcel = bed.parcel(bundle(&[service("app")]));
        bed.held = Some(parcel.token);
        let mut outcome = None;
        couriers.send(vec![parcel], &mut |_, heard| {
            if let DeliveryEvent::Settled(end) = heard {
                outcome = Some(end);
            }
        });
        assert!(matches!(outcome, Some(Outcome::Applied(_))), "{outcome:?}");
    }
    assert_eq!(asked.load(Ordering::SeqCst), 1);
}

/// As one does that waits for a touch.
#[test]
fn agent_that_never_signs_falls_back_to_key_file_or_is_reported() {
    slow!();
    require!("root", "sshd");
    let sshd = Sshd::start();
    let socket = sshd.dir.path().join("agent");
    let key = sshd.home().join(".ssh/id_ed25519");
    let public = fs::read_to_string(key.with_extension("pub")).unwrap();
    mute_agent(&socket, Some(&public));
    sshd.config(&format!("IdentityAgent {}", socket.display()));
    let mut bed = sshd.bed("127.0.0.1");
    bed.timeout = Duration::from_secs(9);
    bed.applied(&[service("app")]);

    fs::remove_file(key).unwrap();
    bed.timeout = Duration::from_secs(3);
    let began = Instant::now();
    let outcome = bed.send(&[service("app")]);
    assert!(began.elapsed() < Duration::from_secs(9));
    let Outcome::NotReached(failure) = outcome else {
        panic!("{outcome:?}");
    };
    assert_eq!(failure.step.kind, StepKind::Authenticate);
    let told = format!("the agent at {} did not answer", socket.display());
    assert!(failure.cause.contains(&told), "{}", failure.cause);
    assert!(failure.hint.unwrap().contains("`ssh-add -l`"));
}

#[test]
fn a_refused_port_is_retried_and_named() {
    require!("root", "sshd");
    let sshd = Sshd::start();
    sshd.config("");
    for openssh in [false, true] {
        let mut bed = sshd.bed("127.0.0.1");
        bed.openssh = openssh;
        bed.ssh = Some(("127.0.0.1".into(), free_port(), sshd.home()));
        let outcome = bed.send(&[service("app")]);
        let (step, _, cause) = failure(&outcome);
        assert!(matches!(outcome, Outcome::NotReached(_)));
        assert_eq!(step, StepKind::Connect);
        let cause = cause.to_lowercase();
        assert!(cause.contains("connection refused"), "{cause}");
        let retries = bed
            .progress
            .iter()
            .filter(|p| matches!(p, Progress::Retrying { .. }))
            .count();
        assert_eq!(retries, 2, "openssh: {openssh}");
        assert!(matches!(bed.answer(), Answer::Unknown(f) if f.step.kind == StepKind::Connect));
    }
}

#[test]
fn both_couriers_retry_until_machine_accepts_connection() {
    slow!();
    require!("root", "sshd");
    let sshd = Sshd::start();
    sshd.config("");
    for openssh in [false, true] {
        let mut bed = sshd.bed("127.0.0.1");
        (bed.openssh, bed.attempts) = (openssh, 8);
        let port = free_port();
        knows(&bed, &sshd, port);
        bed.ssh = Some(("127.0.0.1".into(), port, sshd.home()));
        let parcel = bed.parcel(bundle(&[service("app")]));
        let (mut outcome, mut retries) = (None, 0);
        bed.couriers()
            .send(vec![parcel], &mut |_, heard| match heard {
                DeliveryEvent::Progress(Progress::Retrying { .. }) => {
                    retries += 1;
                    if retries == 1 {
                        let listener = TcpListener::bind(("127.0.0.1", port)).unwrap();
                        cuts(listener, sshd.port, usize::MAX);
                    }
                }
                DeliveryEvent::Settled(end) => outcome = Some(end),
                _ => {}
            });
        assert!(matches!(outcome, Some(Outcome::Applied(_))), "{outcome:?}");
        assert!(retries > 0, "openssh: {openssh}");
    }
}

#[test]
fn missing_sudo_is_reported() {
    require!("root", "sshd");
    let sshd = Sshd::start();
    let mut bed = sshd.bed("127.0.0.1");
    bed.become_root = Some(grid::testing::mesh::Become::Sudo);
    // A machine without sudo: the login's shell says so.
    sshd.authorize(
        "command=\"PATH=/nowhere; export PATH; exec /bin/sh -c \\\"$SSH_ORIGINAL_COMMAND\\\"\" ",
    );
    let outcome = bed.send(&[service("app")]);
    let (step, _, cause) = failure(&outcome);
    assert!(matches!(outcome, Outcome::Refused(_)), "{outcome:?}");
    assert_eq!(step, StepKind::Start);
    assert!(cause.contains("sudo: not found"), "{cause}");
}

/// The machine is known at this port too.
fn knows(bed: &Bed, sshd: &Sshd, port: u16) {
    let key = fs::read_to_string(sshd.dir.path().join("host_key.pub")).unwrap();
    let line = format!("[127.0.0.1]:{port} {key}");
    fs::write(bed.dir.path().join("known_hosts"), line).unwrap();
}

/// Passes the bytes of one connection on to sshd, and cuts both ways once the controller has sent `limit`.
fn cuts(listener: TcpListener, to: u16, limit: usize) {
    thread::spawn(move || {
        let Ok((mut client, _)) = listener.accept() else {
            return;
        };
        let mut server = TcpStream::connect(("127.0.0.1", to)).unwrap();
        let (mut back_from, mut back_to) =
            (server.try_clone().unwrap(), client.try_clone().unwrap());
        thread::spawn(move || std::io::copy(&mut back_from, &mut back_to));
        let (mut buffer, mut passed) = ([0; 4096], 0);
        while passed < limit {
            match client.read(&mut buffer) {
                Ok(n) if n > 0 => {
                    passed += n;
                    server.write_all(&buffer[..n]).unwrap();
                }
                _ => break,
            }
        }
        let _ = client.shutdown(std::net::Shutdown::Both);
        let _ = server.shutdown(std::net::Shutdown::Both);
    });
}

#[test]
fn disconnect_during_upload_changes_nothing() {
    require!("root", "sshd");
    let sshd = Sshd::start();
    let mut bed = sshd.bed("127.0.0.1");
    let app = service("app").file("a", "1").logged(&bed);
    bed.applied(std::slice::from_ref(&app));
    let held = bed.held;
    let big = app.clone().file("big", incompressible(8_000_000));
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let port = listener.local_addr().unwrap().port();
    cuts(listener, sshd.port, 1_000_000);
    knows(&bed, &sshd, port);
    bed.ssh = Some(("127.0.0.1".into(), port, sshd.home()));
    let outcome = bed.send(std::slice::from_ref(&big));
    let (step, _, cause) = failure(&outcome);
    assert!(matches!(outcome, Outcome::Refused(_)), "{outcome:?}");
    assert_eq!(step, StepKind::Unpack, "{cause}");
    bed.ssh = Some(("127.0.0.1".into(), sshd.port, sshd.home()));
    assert_eq!(bed.ask().token, held);
    assert!(bed.read("services/app/big").is_none());
    bed.applied(&[big]);
}

#[test]
fn unresponsive_machine_times_out() {
    require!("root", "sshd");
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let port = listener.local_addr().unwrap().port();
    let sshd = Sshd::start();
    let mut bed = sshd.bed("127.0.0.1");
    bed.timeout = std::time::Duration::from_secs(1);
    bed.ssh = Some(("127.0.0.1".into(), port, sshd.home()));
    let (step, _, cause) = failure(&bed.send(&[service("app")]));
    assert_eq!(step, StepKind::Connect);
    assert!(cause.contains("timed out"), "{cause}");
    drop(listener);
}

#[test]
fn machine_is_reached_through_jump_hosts_or_proxy_command() {
    require!("root", "sshd");
    let sshd = Sshd::start();
    let proxies = [
        ("ProxyJump root@127.0.0.3", 2),
        ("ProxyJump root@127.0.0.3,root@127.0.0.4", 3),
        ("ProxyCommand busybox nc \"%h\" %p", 1),
    ];
    for (proxy, logins) in proxies {
        // Nobody but the one at its end knows this name: straight it is not reached.
        sshd.config(&format!(
            "Host atlas.invalid\n HostName 127.0.0.2\n {proxy}"
        ));
        let mut bed = sshd.bed("atlas.invalid");
        let before = sshd.logins();
        bed.applied(&[service("app").file("a", "1")]);
        assert_eq!(sshd.logins() - before, logins, "{proxy}");
    }
    // All machines but this one are behind it.
    sshd.config("Host 127.0.0.2\n ProxyJump none\nHost *\n ProxyJump root@bastion.invalid");
    let before = sshd.logins();
    sshd.bed("127.0.0.2").applied(&[service("app")]);
    assert_eq!(sshd.logins() - before, 1);
    sshd.config(
        "Host atlas.invalid\n HostName 127.0.0.2\n ProxyCommand sh -c 'echo no way >&2; exit 1'",
    );
    let outcome = sshd.bed("atlas.invalid").send(&[service("app")]);
    let (step, _, cause) = failure(&outcome);
    assert!(matches!(outcome, Outcome::NotReached(_)), "{outcome:?}");
    assert_eq!(step, StepKind::Connect);
    assert!(cause.contains("the proxy reported: no way"), "{cause}");
    assert!(cause.contains("through ProxyCommand"), "{cause}");
    sshd.config("Host atlas.invalid\n HostName 127.0.0.2\n ProxyJump root@bastion.invalid");
    let outcome = sshd.bed("atlas.invalid").send(&[service("app")]);
    let (_, _, cause) = failure(&outcome);
    assert!(
        cause.contains("through ProxyJump root@bastion.invalid"),
        "{cause}"
    );
}

/// A host without IPv6 has nothing to show here.
#[test]
fn a_machine_is_reached_over_ipv6_and_known_by_its_port() {
    require!("root", "sshd");
    if std::net::TcpListener::bind("[::1]:0").is_err() {
        return;
    }
    let sshd = Sshd::start();
    sshd.config("");
    let mut bed = sshd.bed("::1");
    let app = service("app").file("a", "1").logged(&bed);
    let (step, _, cause) = failure(&bed.send(std::slice::from_ref(&app)));
    assert_eq!(step, StepKind::HostKey, "{cause}");
    let key = fs::read_to_string(sshd.dir.path().join("host_key.pub")).unwrap();
    let line = format!("[::1]:{} {key}", sshd.port);
    fs::write(sshd.known_hosts(), line).unwrap();
    for openssh in [false, true] {
        bed.openssh = openssh;
        bed.applied(std::slice::from_ref(&app));
        assert_eq!(bed.ask().token, bed.held, "openssh: {openssh}");
    }
}

/// A remote command may exit with 255, as ssh itself does.
#[test]
fn openssh_courier_delivers_and_separates_ssh_from_remote_failures() {
    require!("root", "sshd");
    let sshd = Sshd::start();
    sshd.config("");
    let mut bed = sshd.bed("127.0.0.1");
    bed.openssh = true;
    let app = service("app")
        .file("big", vec![b'x'; 3_000_000])
        .logged(&bed);
    bed.applied(std::slice::from_ref(&app));
    assert_eq!(bed.ask().token, bed.held);

    // The command over there ends with 255, as `ssh` does where it fails itself.
    sshd.authorize("command=\"exit 255\" ");
    let outcome = bed.send(std::slice::from_ref(&app));
    let (step, _, cause) = failure(&outcome);
    assert!(matches!(outcome, Outcome::Refused(_)), "{outcome:?}");
    assert_eq!(step, StepKind::Start);
    assert!(cause.contains("exit status: 255"), "{cause}");

    fs::write(sshd.dir.path().join("authorized_keys"), "").unwrap();
    let outcome = bed.send(std::slice::from_ref(&app));
    let (step, _, cause) = failure(&outcome);
    assert!(matches!(outcome, Outcome::NotReached(_)), "{outcome:?}");
    assert_eq!(step, StepKind::Authenticate);
    assert!(cause.contains("Permission denied"), "{cause}");

    let known = fs::read_to_string(sshd.known_hosts()).unwrap();
    fs::write(sshd.known_hosts(), "").unwrap();
    let (step, ..) = failure(&bed.send(std::slice::from_ref(&app)));
    assert_eq!(step, StepKind::HostKey);

    // The mesh's own file vouches for it as well.
    fs::write(bed.dir.path().join("known_hosts"), known).unwrap();
    sshd.authorize("");
    bed.applied(std::slice::from_ref(&app));

    bed.ssh = Some(("127.0.0.1".into(), free_port(), sshd.home()));
    let (step, _, cause) = failure(&bed.send(std::slice::from_ref(&app)));
    assert_eq!(step, StepKind::Connect);
    assert!(cause.contains("Connection refused"), "{cause}");
    bed.ssh = Some(("nowhere.invalid".into(), sshd.port, sshd.home()));
    let (step, ..) = failure(&bed.send(std::slice::from_ref(&app)));
    assert_eq!(step, StepKind::Resolve);
}

#[test]
fn push_at_a_terminal_offers_an_unknown_key_but_never_a_changed_one() {
    require!("root", "sshd", "python3");
    for courier in ["ssh", "openssh"] {
        let sshd = Sshd::start();
        let bench = crate::support::Bench::new(&format!(
            "mesh.name = 'try'\n[nodes.atlas]\naddress = '127.0.0.1'\nport = {}\nuser = 'root'\ncourier = '{courier}'\n\
             identity = {:?}\nroot = {:?}\n[services.db]\nnode = 'atlas'\n\
             provides = {{ kind = 'custom', port = 1, template = 'list', load = ['true'], check = ['true'] }}\n\
             [services.app]\nnode = 'atlas'\nconsumes = ['db']\nmigrate = ['true']\n",
            sshd.port,
            sshd.home().join(".ssh/id_ed25519"),
            sshd.dir.path().join("machine"),
        ));
        bench.file("list", "");
        let push = |answer: &str, variable: &str, flag: &str| {
            let mut terminal = bench.around("python3");
            terminal
                .env(variable, "1")
                .arg(concat!(env!("CARGO_MANIFEST_DIR"), "/tests/terminal.py"))
                .args([
                    "[y/N]",
                    answer,
                    "--",
                    env!("CARGO_BIN_EXE_grid"),
                    "push",
                    "--all",
                    flag,
                ]);
            let seen = bench.seen(terminal.output().unwrap(), &[]);
            (seen.code(), seen.all().matches("Trust this key?").count())
        };
        let piped = bench.grid(&["push", "--all"]).exits(4).all();
        assert_eq!(piped.matches("not reached").count(), 1, "{piped}");
        assert!(
            !piped.contains("waits") && !piped.contains("rollout"),
            "{piped}"
        );
        for (variable, flag) in [("CI", "-v"), ("OTHER", "--yes"), ("OTHER", "--json")] {
            assert_eq!(push("y\n", variable, flag), (4, 0));
        }
        assert_eq!(push("n\n", "OTHER", "-v"), (4, 1));
        assert!(!bench.path("known_hosts").exists());
        assert_eq!(push("y\n", "OTHER", "-v"), (0, 1));
        assert_eq!(push("y\n", "OTHER", "-v"), (0, 0));
        for kind in ["ed25519", "ecdsa"] {
            bench
                .around("ssh-keygen")
                .args(["-qN", "", "-t", kind, "-f", kind])
                .status()
                .unwrap();
            bench.file(
                "known_hosts",
                &format!(
                    "[127.0.0.1]:{} {}",
                    sshd.port,
                    bench.read(&format!("{kind}.pub"))
                ),
            );
            assert_eq!(push("y\n", "OTHER", "-v"), (4, 0), "{courier} {kind}");
        }
    }
}

#[test]
fn trust_records_only_key_with_given_fingerprint() {
    require!("root", "sshd");
    let sshd = Sshd::start();
    let key = fs::read_to_string(sshd.dir.path().join("host_key.pub")).unwrap();
    let shown = Command::new("ssh-keygen")
        .arg("-lf")
        .arg(sshd.dir.path().join("host_key.pub"))
        .output()
        .unwrap();
    let shown = String::from_utf8(shown.stdout).unwrap();
    let fingerprint = shown.split_whitespace().nth(1).unwrap();
    let bench = crate::support::Bench::new(&format!(
        "[mesh]\nname = \"try\"\n[nodes.atlas]\naddress = \"127.0.0.1\"\nport = {}\nuser = \"root\"\n\
         identity = \"{}\"\nroot = \"{}\"\n[services.app]\nnode = \"atlas\"\n",
        sshd.port,
        sshd.home().join(".ssh/id_ed25519").display(),
        sshd.dir.path().join("machine").display(),
    ));
    let unknown = bench.grid(&["push", "atlas"]).exits(4);
    let typed = format!("grid trust atlas {fingerprint}");
    assert!(unknown.all().contains(&typed), "{}", unknown.all());

    let other = format!("SHA256:{}", "A".repeat(43));
    let refused = bench.grid(&["trust", "atlas", &other]).exits(4);
    assert!(
        refused
            .stderr()
            .contains(&format!("it offers ssh-ed25519 {fingerprint}")),
        "{}",
        refused.all()
    );
    assert!(!bench.path("known_hosts").exists());
    bench.grid(&["trust", "atlas", "SHA256:short"]).exits(2);
    bench.grid(&["trust", "atlsa", fingerprint]).exits(2);

    bench.grid(&["trust", "atlas", fingerprint]).exits(0);
    let words: Vec<&str> = key.split_whitespace().collect();
    assert_eq!(
        bench.read("known_hosts"),
        format!("[127.0.0.1]:{} {} {}\n", sshd.port, words[0], words[1])
    );
    let home = bench.mesh.parent().unwrap().join("home/.ssh");
    fs::create_dir(&home).unwrap();
    fs::write(home.join("config"), "Match host 127.0.0.*\n Port 1\n").unwrap();
    let pushed = bench.grid(&["push", "atlas"]).exits(0);
    assert!(
        pushed
            .stderr()
            .contains("does not support `Match` blocks (~/.ssh/config:1)"),
        "{}",
        pushed.all()
    );
    bench.grid(&["status", "--probe", "--exit-code"]).exits(0);
}
