//! Times the grant lists of the database kinds on real servers, with all accounts on one database or key prefix.
//!
//! `cargo bench --bench databases -- [ACCOUNTS [SERVER...]]`; needs root. The default is 1000 accounts on `postgresql`,
//! `redis` and `mariadb`. `tests/setup all` installs `postgresql-18`, `valkey-9` and `mysql-9`.
#![allow(
    clippy::unwrap_used,
    clippy::indexing_slicing,
    clippy::print_stdout,
    reason = "benchmarks may panic and print"
)]

mod bed;

use std::fs::{self, File, Permissions};
use std::os::unix::fs::PermissionsExt as _;
use std::process::{Command, Output};
use std::time::Instant;

use grid::testing::kinds::{Account, Owner};
use grid::testing::types::{Era, Generation, Salt, Secret, ServiceName};

/// A server from `tests/beds/support/database-servers.sh`. Stopped on drop.
struct Server(tempfile::TempDir);

impl Server {
    fn shell(&self, line: &str) -> Output {
        let script =
            format!("set -e; . tests/tools.sh; . tests/beds/support/database-servers.sh; {line}");
        Command::new("bash")
            .current_dir(env!("CARGO_MANIFEST_DIR"))
            .args(["-c", &script])
            .env("SERVER", self.0.path().join("server"))
            .output()
            .unwrap()
    }
}

impl Drop for Server {
    fn drop(&mut self) {
        self.shell("server_stop \"$SERVER\"");
    }
}

fn main() {
    let mut arguments = std::env::args().skip(1).filter(|word| word != "--bench");
    let count = arguments.next().map_or(1000, |text| text.parse().unwrap());
    let mut servers: Vec<String> = arguments.collect();
    if servers.is_empty() {
        servers.extend(["postgresql", "redis", "mariadb"].map(str::to_owned));
    }
    bed::conditions();
    println!(
        "{count} accounts. Every grid process pays for one first rendering; later ones reuse its hashes."
    );
    println!("server         change       render ms   load ms  check ms  load / first load");
    for name in servers {
        measure(&name, count);
    }
}

fn measure(name: &str, count: usize) {
    let server = Server(tempfile::tempdir().unwrap());
    let directory = camino::Utf8Path::from_path(server.0.path()).unwrap();
    fs::set_permissions(directory, Permissions::from_mode(0o755)).unwrap();
    let socket = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    let port = socket.local_addr().unwrap().port();
    drop(socket);
    let started = server.shell(&format!(
        r#"select_server {name}; "$KIND"_start "$SERVER" {port}; server_provides "$SERVER""#
    ));
    assert!(started.status.success(), "{started:?}");
    let keys = String::from_utf8(started.stdout).unwrap();
    let declaration = format!("[mesh]\nname = 'bench'\n[services.db]\nprovides = {{ {keys} }}\n");
    fs::write(directory.join("mesh.toml"), declaration).unwrap();
    let mesh = grid::testing::mesh::load(directory).unwrap().mesh;
    let service = &mesh.services["db"];
    let provides = service.provides.as_ref().unwrap();
    let kind = provides.provider.kind();
    let owner = Owner {
        mesh: &mesh.name,
        provider: &service.name,
    };
    let shared = match provides.provider.name() {
        "redis" => serde_json::json!({ "prefix": "shop:" }),
        _ => serde_json::json!({ "database": "shop" }),
    };
    let wants = provides.provider.read_wants(shared).unwrap();
    let credentials: Vec<_> = (0..=count)
        .map(|n| {
            let consumer = ServiceName::new(&format!("app-{n}")).unwrap();
            (consumer, Secret::new(format!("{name:_<20}{n:023}")))
        })
        .collect();
    let accounts: Vec<_> = credentials
        .iter()
        .map(|(consumer, secret)| Account {
            owner,
            consumer,
            generation: Generation {
                number: 1,
                era: Era(1),
            },
            secret,
            salt: Salt([1; 16]),
            wants: &wants,
        })
        .collect();

    let mut first = None;
    for (change, accounts) in [
        ("create all", &accounts[..count]),
        ("none", &accounts[..count]),
        ("replace one", &accounts[1..]),
        ("revoke all", &[]),
    ] {
        let began = Instant::now();
        let list = kind.list(owner, accounts, &|_| Ok(String::new())).unwrap();
        let render = began.elapsed().as_secs_f64() * 1e3;
        fs::write(directory.join("list"), list.content.expose()).unwrap();
        let connection = provides.connection(provides.declared_endpoint().unwrap());
        let [load, check] = kind.scripts(owner, &connection).map(|script| {
            let began = Instant::now();
            let status = Command::new("sh")
                .args(["-c", &provides.runs.of(script).0])
                .stdin(File::open(directory.join("list")).unwrap())
                .status();
            assert!(status.unwrap().success(), "{name}: {change}");
            began.elapsed().as_secs_f64() * 1e3
        });
        let ratio = load / *first.get_or_insert(load);
        println!("{name:<14} {change:<12} {render:>9.0} {load:>9.0} {check:>9.0} {ratio:>18.2}");
    }
}
