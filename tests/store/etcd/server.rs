//! A real etcd cluster on loopback. `GRID_TEST_ETCD` selects another server binary.

use std::io::{Read as _, Write as _};
use std::net::{Shutdown, TcpListener, TcpStream};
use std::process::{Child, Command, Output, Stdio};
use std::sync::Arc;
use std::time::{Duration, Instant};

fn program() -> std::ffi::OsString {
    std::env::var_os("GRID_TEST_ETCD").unwrap_or("etcd".into())
}

pub struct Etcd {
    directory: tempfile::TempDir,
    members: Vec<Child>,
    pub ports: Vec<u16>,
    /// An additional TLS port of the first member, if it was given `--cert-file`.
    pub tls_port: u16,
}

impl Etcd {
    pub fn start() -> Self {
        Self::with(1, &[])
    }

    pub fn with(members: usize, flags: &[&str]) -> Self {
        // Another process may take a port before etcd binds it.
        (0..3)
            .find_map(|_| Self::try_start(members, flags))
            .expect("etcd did not start")
    }

    fn try_start(count: usize, flags: &[&str]) -> Option<Self> {
        let sockets: Vec<_> = (0..=2 * count)
            .map(|_| TcpListener::bind("127.0.0.1:0").unwrap())
            .collect();
        let ports: Vec<u16> = sockets
            .into_iter()
            .map(|socket| socket.local_addr().unwrap().port())
            .collect();
        let url = |index: usize| format!("http://127.0.0.1:{}", ports[index]);
        let cluster: Vec<_> = (0..count)
            .map(|n| format!("m{n}={}", url(count + n)))
            .collect();
        let mut etcd = Self {
            directory: tempfile::tempdir().unwrap(),
            members: Vec::new(),
            ports: ports[..count].to_vec(),
            tls_port: ports[2 * count],
        };
        for n in 0..count {
            let mut listen = url(n);
            if flags.contains(&"--cert-file") {
                listen = format!("{listen},https://127.0.0.1:{}", etcd.tls_port);
            }
            let member = Command::new(program())
                .current_dir(etcd.directory.path())
                .args([
                    "--name",
                    &format!("m{n}"),
                    "--initial-cluster",
                    &cluster.join(","),
                ])
                .args([
                    "--listen-client-urls",
                    &listen,
                    "--advertise-client-urls",
                    &url(n),
                ])
                .args([
                    "--listen-peer-urls",
                    &url(count + n),
                    "--initial-advertise-peer-urls",
                    &url(count + n),
                ])
                .args([
                    "--heartbeat-interval=50",
                    "--election-timeout=300",
                    "--bcrypt-cost=4",
                ])
                .args(flags)
                .stdout(Stdio::null())
                .stderr(Stdio::null())
                .spawn();
            etcd.members.push(member.unwrap());
        }
        let deadline = Instant::now() + Duration::from_secs(30);
        while TcpStream::connect(("127.0.0.1", ports[0])).is_err()
            || !etcd.run(&["get", "ready"]).status.success()
        {
            if Instant::now() > deadline
                || etcd
                    .members
                    .iter_mut()
                    .any(|member| member.try_wait().unwrap().is_some())
            {
                return None;
            }
            std::thread::sleep(Duration::from_millis(50));
        }
        Some(etcd)
    }

    pub fn url(&self) -> String {
        let endpoints: Vec<_> = self
            .ports
            .iter()
            .map(|port| format!("127.0.0.1:{port}"))
            .collect();
        format!("etcd://{}/grid", endpoints.join(","))
    }

    pub fn run(&self, arguments: &[&str]) -> Output {
        let endpoint = format!("--endpoints=127.0.0.1:{}", self.ports[0]);
        Command::new("etcdctl")
            .arg(endpoint)
            .args(arguments)
            .output()
            .unwrap()
    }

    pub fn ctl(&self, arguments: &[&str]) -> String {
        let output = self.run(arguments);
        assert!(output.status.success(), "{output:?}");
        String::from_utf8_lossy(&output.stdout).into_owned()
    }

    /// Creates the users `root:root` and `ci:hunter2`, which may use only the prefix `/grid/`.
    pub fn enable_auth(&self) {
        for line in [
            "user add root:root",
            "user add ci:hunter2",
            "role add ci",
            "role grant-permission ci --prefix readwrite /grid/",
            "user grant-role ci ci",
            "auth enable",
        ] {
            self.ctl(&line.split(' ').collect::<Vec<_>>());
        }
    }

    /// Starts a member without a vote, and returns its client address.
    pub fn add_learner(&mut self) -> String {
        let sockets = [(); 2].map(|()| TcpListener::bind("127.0.0.1:0").unwrap());
        let [client, peer] = sockets.each_ref().map(|one| one.local_addr().unwrap());
        let (client_url, peer_url) = (format!("http://{client}"), format!("http://{peer}"));
        let added = self.ctl(&[
            "member",
            "add",
            "learner",
            "--learner",
            "--peer-urls",
            &peer_url,
        ]);
        let settings = added
            .lines()
            .filter_map(|line| line.split_once('='))
            .map(|(name, value)| (name, value.trim_matches('"')));
        drop(sockets);
        let member = Command::new(program())
            .current_dir(self.directory.path())
            .envs(settings)
            .args(["--listen-client-urls", &client_url])
            .args(["--advertise-client-urls", &client_url])
            .args(["--listen-peer-urls", &peer_url])
            .stdout(Stdio::null())
            .stderr(Stdio::null())
            .spawn();
        self.members.push(member.unwrap());
        let deadline = Instant::now() + Duration::from_secs(60);
        let mut status = Command::new("etcdctl");
        status.args(["--endpoints", &client_url, "endpoint", "status"]);
        while TcpStream::connect(client).is_err() || !status.output().unwrap().status.success() {
            assert!(Instant::now() < deadline, "the learner did not start");
            std::thread::sleep(Duration::from_millis(50));
        }
        client.to_string()
    }

    /// Writes 1 MB below each prefix. The values are small, because large ones inflate the database unpredictably.
    pub fn fill(&self, prefixes: impl IntoIterator<Item = impl std::fmt::Display>) {
        let value = "x".repeat(20_000);
        for prefix in prefixes {
            let mut txn = Command::new("etcdctl")
                .arg(format!("--endpoints=127.0.0.1:{}", self.ports[0]))
                .args(["--command-timeout=60s", "txn"])
                .stdin(Stdio::piped())
                .stdout(Stdio::null())
                .spawn()
                .unwrap();
            let mut input = txn.stdin.take().unwrap();
            // Empty lines end the comparisons, the operations and the alternatives.
            writeln!(input).unwrap();
            for key in 0..50 {
                writeln!(input, "put {prefix}/{key} {value}").unwrap();
            }
            writeln!(input, "\n").unwrap();
            drop(input);
            assert!(txn.wait().unwrap().success());
        }
    }

    pub fn count_keys(&self, prefix: &str) -> usize {
        self.ctl(&["get", "--prefix", "--keys-only", prefix])
            .split_whitespace()
            .count()
    }

    pub fn signal(&self, member: usize, signal: rustix::process::Signal) {
        rustix::process::kill_process(
            rustix::process::Pid::from_child(&self.members[member]),
            signal,
        )
        .unwrap();
    }

    /// The store's URL through a proxy. `inspect` sees the client's bytes before etcd does. If it returns false, they
    /// still arrive, but the client gets no response.
    pub fn proxied(&self, inspect: impl Fn(&[u8]) -> bool + Send + Sync + 'static) -> String {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let url = format!("etcd://{}/grid", listener.local_addr().unwrap());
        let (port, inspect) = (self.ports[0], Arc::new(inspect));
        std::thread::spawn(move || {
            for mut client in listener.incoming().flatten() {
                let mut server = TcpStream::connect(("127.0.0.1", port)).unwrap();
                client.set_nodelay(true).unwrap();
                server.set_nodelay(true).unwrap();
                let (mut from, mut to) = (server.try_clone().unwrap(), client.try_clone().unwrap());
                std::thread::spawn(move || std::io::copy(&mut from, &mut to));
                let inspect = Arc::clone(&inspect);
                std::thread::spawn(move || {
                    let mut buffer = vec![0; 65536];
                    while let Ok(length @ 1..) = client.read(&mut buffer) {
                        if !inspect(&buffer[..length]) {
                            client.shutdown(Shutdown::Write).unwrap();
                        }
                        let _ = server.write_all(&buffer[..length]);
                    }
                    // Closing at once would cancel the last request.
                    std::thread::sleep(Duration::from_secs(1));
                });
            }
        });
        url
    }
}

impl Drop for Etcd {
    fn drop(&mut self) {
        for member in &mut self.members {
            let _ = member.kill();
            let _ = member.wait();
        }
    }
}
