//! The rules that hide a service's credentials, in a real HAProxy.

use std::io::{Read as _, Write as _};
use std::os::unix::net::UnixStream;
use std::process::{Child, Command};

use super::draining::wait_until;
use crate::support::Bench;
use crate::support::team::Team;

struct Balancer {
    bench: Bench,
    haproxy: Child,
}

impl Balancer {
    /// Answers 200 to each request that the route of `app` would forward.
    fn start(web_keys: &str) -> Self {
        let team = Team::new().mock("app/*");
        team.add_to_app(&format!(
            "run.web = ['/bin/true']\nweb = {{ domains = ['shop.example'], https = false, pages = []{web_keys} }}"
        ));
        team.deploy();
        let bench = team.bench;
        let backend = bench.read("machines/a/current/commands/app-web/backend");
        bench.file(
            "haproxy.cfg",
            &format!(
                "global\nnbthread 1\nmaxconn 20\ntune.bufsize 32768\n\
                 defaults\nmode http\ntimeout connect 1m\ntimeout client 1m\ntimeout server 1m\n\
                 listen web\nbind {}\n{backend}http-request return status 200\n",
                bench.path("front").display()
            ),
        );
        let mut haproxy = Command::new("haproxy");
        haproxy.args(["-db", "-f"]).arg(bench.path("haproxy.cfg"));
        let balancer = Self {
            haproxy: haproxy.spawn().unwrap(),
            bench,
        };
        wait_until(|| UnixStream::connect(balancer.bench.path("front")).is_ok());
        balancer
    }

    fn status(&self, path: &str) -> String {
        let mut stream = UnixStream::connect(self.bench.path("front")).unwrap();
        let request = format!("GET {path} HTTP/1.0\r\n\r\n");
        stream.write_all(request.as_bytes()).unwrap();
        let mut response = String::new();
        stream.read_to_string(&mut response).unwrap();
        response.split(' ').nth(1).unwrap().to_owned()
    }
}

impl Drop for Balancer {
    fn drop(&mut self) {
        let _ = self.haproxy.kill();
        let _ = self.haproxy.wait();
    }
}

#[test]
fn no_spelling_of_a_path_reaches_the_credentials() {
    require!("haproxy", "git", "root");
    let balancer = Balancer::start("");
    let long = format!("%{}", "25".repeat(5000));
    for path in [
        "/app.env",
        "/docs/app.env",
        "/%2561pp.docker.env?a",
        "/bindings/db/password",
        "/static/bindings/db/uri",
        "/%62indings%2F%64b%5cpassword",
        "/bindings//db/./uri",
        "/%zz/../bindings/db/password",
        &format!("/app.env/{long}/.."),
        &format!("/{long}61pp.env"),
        &format!("/bindings/db/password/{long}/.."),
        &format!("/bindings/{}../db/uri", "%2f".repeat(9000)),
    ] {
        assert_eq!(balancer.status(path), "404", "{path:.80}");
    }
}

#[test]
fn similar_and_long_paths_reach_the_application() {
    require!("haproxy", "git", "root");
    let balancer = Balancer::start("");
    for path in [
        "/rust/bindings/src/uri",
        "/bindings/db",
        "/db/password",
        "/bindings/db?next=/password",
        "/app.envelope",
        "/%zz",
        &format!("/%{}", "25".repeat(5000)),
        &"/a%2fb".repeat(4000),
    ] {
        assert_eq!(balancer.status(path), "200", "{path:.80}");
    }
}

#[test]
fn a_page_with_the_name_of_the_credentials_needs_the_key() {
    require!("haproxy", "git", "root");
    let balancer = Balancer::start(", hide_credentials = false");
    assert_eq!(balancer.status("/docs/app.env"), "200");
}
