//! Pushes to a store on etcd, migrates it to sled, and measures the same commands on both.

use std::net::TcpListener;
use std::process::{Child, Command, Stdio};
use std::time::Instant;

use super::{GROUP, declaration, pushed, several, show};

/// A single etcd member with default limits.
struct Server {
    process: Child,
    address: String,
    directory: tempfile::TempDir,
}

impl Server {
    fn start() -> Self {
        let sockets = [(); 2].map(|()| TcpListener::bind("127.0.0.1:0").unwrap());
        let [address, peer] = sockets.map(|socket| socket.local_addr().unwrap().to_string());
        let directory = tempfile::tempdir().unwrap();
        let process = Command::new("etcd")
            .current_dir(directory.path())
            .arg(format!("--listen-client-urls=http://{address}"))
            .arg(format!("--advertise-client-urls=http://{address}"))
            .arg(format!("--listen-peer-urls=http://{peer}"))
            .stderr(Stdio::null())
            .spawn()
            .expect("etcd is required");
        let server = Self {
            process,
            address,
            directory,
        };
        let mut health = Command::new("etcdctl");
        health.args([
            "--endpoints",
            &server.address,
            "--command-timeout=30s",
            "endpoint",
            "health",
        ]);
        assert!(
            health.output().unwrap().status.success(),
            "etcd did not start"
        );
        server
    }

    fn database_mib(&self) -> u64 {
        self.directory
            .path()
            .join("default.etcd/member/snap/db")
            .metadata()
            .unwrap()
            .len()
            >> 20
    }
}

impl Drop for Server {
    fn drop(&mut self) {
        let _ = self.process.kill();
        let _ = self.process.wait();
    }
}

pub fn compare() {
    let mut sizes: Vec<usize> = std::env::args()
        .filter_map(|argument| argument.parse().ok())
        .collect();
    if sizes.is_empty() {
        sizes = vec![1_000, 10_000];
    }
    for count in sizes {
        assert!(count >= GROUP, "the smallest mesh has {GROUP} machines");
        let server = Server::start();
        let url = format!("etcd://{}/bench", server.address);
        let started = Instant::now();
        let operator = pushed(count, &url);
        let first_push = started.elapsed();
        let measure = |backend: &str, store: &str| {
            operator.write(
                "mesh.toml",
                declaration(count).replacen("[mesh]", &format!("[mesh]\nstore = \"{store}\""), 1),
            );
            let status = several(&operator, &["status", "--quiet", "--exit-code"], 3);
            show(&format!("status, {count} machines, {backend}"), status);
            show(
                &format!("push --behind, {count} machines, {backend}"),
                operator.grid(&["push", "--behind", "--quiet"]),
            );
            status
        };
        let etcd = measure("etcd", &url);
        show(
            &format!("store migrate, {count} machines"),
            operator.grid(&["store", "migrate", "sled"]),
        );
        let sled = measure("sled", "sled");
        println!(
            "status on etcd: {:.2} × sled's time (goal 2), {:.0} MiB (goal 300); first push {first_push:.1?}, database {} MiB",
            etcd.wall / sled.wall,
            etcd.peak,
            server.database_mib()
        );
    }
}
