//! The balancer's choice of a server, with a real HAProxy. `benches/balancing.py` measures the shares.

use std::io::{Read as _, Write as _};
use std::os::unix::net::UnixStream;
use std::process::{Child, Command};

use super::draining::wait_until;
use crate::support::Bench;

const TIES: &str = include_str!("../../src/compose/web/ties.sh");
/// HAProxy also plays both servers. A request for `/slow` stays open without occupying either.
const CONFIG: &str = "global
    nbthread 1
    maxconn 200
    stats socket DIR/admin level admin
    lua-load DIR/ties.lua
defaults
    mode http
    timeout connect 1m
    timeout client 10m
    timeout server 10m
    timeout tarpit 10m
frontend good
    bind DIR/good
    http-request return status 200
frontend broken
    bind DIR/broken
    http-request return status 500
frontend public
    bind DIR/public
    http-request return status 204 if { path /busy } { be_conn(app) gt 20 }
    default_backend app
backend app
    balance leastconn
    http-request tarpit if { path /slow }
    http-request lua.break-tie
    use-server broken if { path /broken }
    use-server %[var(txn.drawn)] if { var(txn.drawn) -m found }
    default-server check fall 1
    server good DIR/good
    server broken DIR/broken
";

struct Balancer {
    bench: Bench,
    haproxy: Child,
}

impl Balancer {
    fn start() -> Self {
        let bench = Bench::bare();
        let script = format!("{TIES}\nprint_tie_action");
        let action = Command::new("sh").args(["-c", &script]).output().unwrap();
        bench.file("ties.lua", &String::from_utf8(action.stdout).unwrap());
        let directory = bench.mesh.to_str().unwrap();
        bench.file("haproxy.cfg", &CONFIG.replace("DIR", directory));
        let path = format!("{}:/usr/sbin", std::env::var("PATH").unwrap());
        let haproxy = Command::new("haproxy")
            .env("PATH", path)
            .args(["-db", "-f"])
            .arg(bench.path("haproxy.cfg"))
            .spawn()
            .unwrap();
        let balancer = Self { bench, haproxy };
        wait_until(|| UnixStream::connect(balancer.bench.path("public")).is_ok());
        balancer
    }

    fn send(&self, path: &str) -> UnixStream {
        let mut stream = UnixStream::connect(self.bench.path("public")).unwrap();
        let request = format!("GET {path} HTTP/1.0\r\n\r\n");
        stream.write_all(request.as_bytes()).unwrap();
        stream
    }

    fn status(&self, path: &str) -> String {
        let mut response = String::new();
        self.send(path).read_to_string(&mut response).unwrap();
        response.split(' ').nth(1).unwrap().to_owned()
    }

    /// Makes the failures uneven, and the route busy for as long as the result lives.
    fn load(&self) -> Vec<UnixStream> {
        for _ in 0..30 {
            assert_eq!(self.status("/broken"), "500");
        }
        let open = Vec::from_iter((0..21).map(|_| self.send("/slow")));
        wait_until(|| self.status("/busy") == "204");
        open
    }

    fn admin(&self, command: &str) {
        let mut stream = UnixStream::connect(self.bench.path("admin")).unwrap();
        stream.write_all(format!("{command}\n").as_bytes()).unwrap();
        let mut answer = String::new();
        stream.read_to_string(&mut answer).unwrap();
        assert_eq!(answer.trim(), "");
    }
}

impl Drop for Balancer {
    fn drop(&mut self) {
        let _ = self.haproxy.kill();
        let _ = self.haproxy.wait();
    }
}

#[test]
fn a_busy_route_avoids_a_server_that_fails_every_request() {
    require!("haproxy");
    let balancer = Balancer::start();
    let _open = balancer.load();
    for _ in 0..40 {
        assert_eq!(balancer.status("/"), "200");
    }
}

#[test]
fn a_busy_route_sends_no_request_to_a_drained_server() {
    require!("haproxy");
    let balancer = Balancer::start();
    let _open = balancer.load();
    assert_eq!(balancer.status("/"), "200");
    balancer.admin("set server app/good state drain");
    assert_eq!(balancer.status("/"), "500");
}
