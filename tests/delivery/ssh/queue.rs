//! Machines that wait their turn: for a jump host, or for a `--parallel` slot.

use std::fs;
use std::io;
use std::net::{Shutdown, TcpListener, TcpStream};
use std::thread;
use std::time::{Duration, Instant};

use crate::support::delivery::sshd::Sshd;
use crate::support::{Bench, events};

/// A mesh of `count` machines on `sshd`, with `config` as the start of the user's ssh configuration.
fn fleet(sshd: &Sshd, count: usize, courier: &str, config: &str) -> Bench {
    let mut mesh = format!(
        "[mesh]\nname = \"try\"\n[defaults]\nuser = \"root\"\ncourier = \"{courier}\"\ntags = [\"all\"]\n\
         [services.app]\nnodes = [\"@all\"]\napply = [\"sleep\", \"0.5\"]\n"
    );
    let dir = sshd.dir.path().display();
    for n in 0..count {
        mesh += &format!("[nodes.m{n}]\naddress = \"127.0.0.2\"\nroot = \"{dir}/m{n}\"\n");
    }
    let bench = Bench::new(&mesh);
    sshd.config(config);
    let config = fs::read_to_string(sshd.home().join(".ssh/config")).unwrap();
    bench.file("../home/.ssh/config", &config);
    bench
}

/// A relay to `port` that delays the client's first bytes, as the round trips of a distant handshake would.
fn slow_relay(port: u16) -> u16 {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let relay = listener.local_addr().unwrap().port();
    let forward = |mut from: TcpStream, mut to: TcpStream, delay| {
        thread::spawn(move || {
            thread::sleep(delay);
            let _ = io::copy(&mut from, &mut to);
            let _ = to.shutdown(Shutdown::Write);
        })
    };
    thread::spawn(move || {
        for client in listener.incoming().flatten() {
            let server = TcpStream::connect(("127.0.0.1", port)).unwrap();
            forward(
                server.try_clone().unwrap(),
                client.try_clone().unwrap(),
                Duration::ZERO,
            );
            forward(client, server, Duration::from_millis(750));
        }
    });
    relay
}

fn push_through_a_bastion(courier: &str) {
    let (sshd, bastion) = (Sshd::start(), Sshd::with_config("MaxStartups 10:30:100"));
    let config = format!(
        "KexAlgorithms curve25519-sha256\nHost 127.0.0.2\n ProxyJump bastion\n\
         Host bastion\n HostName 127.0.0.1\n Port {}\n HostKeyAlias [127.0.0.2]:{}\n\
         IdentityFile {2}/id_ed25519\n UserKnownHostsFile {2}/known_hosts",
        slow_relay(bastion.port),
        bastion.port,
        bastion.home().join(".ssh").display(),
    );
    let bench = fleet(&sshd, 32, courier, &config);
    bench.grid(&["push", "--all", "--parallel", "32"]).exits(0);
    let log = bastion.log();
    assert!(!log.to_lowercase().contains("maxstartups"), "{log}");
    assert_eq!(bastion.logins(), 32);
}

#[test]
fn a_bastion_drops_no_connection_of_the_built_in_client() {
    require!("root", "sshd");
    push_through_a_bastion("ssh");
}

#[test]
fn a_bastion_drops_no_connection_of_the_system_ssh() {
    slow!();
    require!("root", "sshd");
    push_through_a_bastion("openssh");
}

#[test]
fn reported_times_exclude_the_wait_in_the_queue() {
    slow!();
    require!("root", "sshd");
    for json in [false, true] {
        let sshd = Sshd::start();
        let bench = fleet(&sshd, 4, "ssh", "");
        let mut arguments = vec!["push", "--all", "--parallel", "1"];
        arguments.extend(json.then_some("--json"));
        let started = Instant::now();
        let pushed = bench.grid(&arguments).exits(0);
        let total = started.elapsed().as_secs_f64();
        let times: Vec<f64> = if json {
            let seconds =
                |event: &serde_json::Value| Some(event["milliseconds"].as_f64()? / 1000.0);
            events(&pushed).iter().filter_map(seconds).collect()
        } else {
            let text = String::from_utf8_lossy(pushed.raw());
            text.split("sent ")
                .filter_map(|rest| rest.split_once(" s")?.0.parse().ok())
                .collect()
        };
        assert_eq!(times.len(), 4, "{}", pushed.all());
        assert!(times.iter().all(|time| *time >= 0.5), "{times:?}");
        // Sends that never overlap fit into the whole push under any load, apart from rounding.
        assert!(
            times.iter().sum::<f64>() <= total + 0.2,
            "{times:?} in {total}"
        );
    }
}

/// Three waves, each followed by a test of the earlier ones. The second ends the idle session to the first machine.
fn sessions_are_reused_and_replaced(courier: &str) {
    let sshd = Sshd::start();
    let bench = fleet(&sshd, 3, courier, "");
    let dir = sshd.dir.path().display();
    let script = format!(
        "cd {dir}; machine=${{GRID_RELEASE#{dir}/}}; machine=${{machine%%/*}}; echo $1 $machine >>calls\n\
         session=$$; until grep -q ^sshd /proc/$session/comm; do session=$(sed -n 's/^PPid:\\s*//p' /proc/$session/status); done\n\
         echo $session >$machine.session; [ $1.$machine != apply.m1 ] || kill -9 $(cat m0.session)\n"
    );
    fs::write(sshd.dir.path().join("step"), script).unwrap();
    let mesh = fs::read_to_string(bench.path("mesh.toml")).unwrap();
    let steps = format!(
        "apply = ['sh', '{dir}/step', 'apply']\ncheck = ['sh', '{dir}/step', 'check']\nrollout.waves = [1]"
    );
    bench.file(
        "mesh.toml",
        &mesh.replace("apply = [\"sleep\", \"0.5\"]", &steps),
    );
    bench.grid(&["push", "--all"]).exits(0);
    let calls = fs::read_to_string(sshd.dir.path().join("calls")).unwrap();
    let count = |call: &str| calls.lines().filter(|line| *line == call).count();
    assert_eq!(
        ["apply m0", "check m0", "check m1"].map(count),
        [1, 4, 3],
        "{calls}"
    );
    assert_eq!(sshd.logins(), 4);
}

#[test]
fn the_built_in_client_reuses_a_session_and_replaces_one_that_died() {
    require!("root", "sshd");
    sessions_are_reused_and_replaced("ssh");
}

#[test]
fn the_system_ssh_reuses_a_session_and_replaces_one_that_died() {
    slow!();
    require!("root", "sshd");
    sessions_are_reused_and_replaced("openssh");
}
