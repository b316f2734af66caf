//! `drain` with a real HAProxy. The `webapp` bed covers it over SSH, with systemd.

use std::io::{BufRead as _, BufReader, Read as _, Write as _};
use std::os::unix::net::{UnixListener, UnixStream};
use std::process::{Child, Command, Stdio};

use super::draining::{kill_during_apply, log, wait_until};
use super::rollouts::push;
use crate::support::Bench;
use crate::support::requirements::exhaustive;

/// `apply` logs the status of the machine in HAProxy, and waits while the file `pause` exists.
const MESH: &str = r#"
[mesh]
name = "shop"

[defaults]
courier = "local"

[nodes]
edge = { root = "machines/edge" }
web1 = { root = "machines/web1" }
web2 = { root = "machines/web2" }
web3 = { root = "machines/web3" }

[services.proxy]
node = "edge"
files = [{ path = "haproxy.cfg", template = "haproxy.cfg" }]
apply = ["sh", "-c", "! test -s DIR/pid || kill -USR2 $(cat DIR/pid)"]

[services.app]
nodes = ["web1", "web2", "web3"]
files = [{ path = "build", source = "build" }, { path = "node", template = "node.j2" }]
apply = ["sh", "DIR/apply.sh", "DIR"]
remove = ["sh", "-c", "echo remove $(cat node) >> DIR/log"]
drain = { via = "proxy", haproxy = "web", timeout = "10m" }
rollout = { waves = [1] }
"#;
const APPLY: &str = r#"test -s "$1/pid" || exit 0
status=$(perl -MIO::Socket::UNIX -e '$s = IO::Socket::UNIX->new(shift); print $s "show stat\n"; print <$s>' "$1/admin" |
  grep "^web,$(cat node)," | cut -d, -f18)
echo "apply $(cat node) $status" >> "$1/log"
while test -e "$1/pause"; do sleep 0.05; done
"#;
const CONFIG: &str = "global
    nbthread 1
    maxconn 100
    stats socket DIR/admin level admin
    server-state-file DIR/state
defaults
    mode http
    timeout connect 1m
    timeout client 10m
    timeout server 10m
    load-server-state-from-file global
listen web
    bind DIR/front
    balance first
{%- for name in mesh.services.app.serving %}
    server {{ name }} DIR/{{ name }} maxconn 50
{%- endfor %}
";

/// A deployed mesh with a running HAProxy. Its servers hold `/slow` while the file `slow` exists.
struct Site {
    bench: Bench,
    haproxy: Child,
}

fn declared(edit: impl Fn(&str) -> String) -> Bench {
    let bench = Bench::new("");
    let directory = bench.mesh.to_str().unwrap();
    bench.file("mesh.toml", &MESH.replace("DIR", directory));
    bench.file("haproxy.cfg", &edit(CONFIG).replace("DIR", directory));
    bench.file("apply.sh", APPLY);
    bench.file("node.j2", "{{ node.name }}");
    bench.file("build", "v1");
    bench
}

fn serve(bench: &Bench, name: &'static str) {
    let (listener, directory) = (UnixListener::bind(bench.path(name)), bench.mesh.clone());
    let listener = listener.unwrap();
    std::thread::spawn(move || {
        for mut stream in listener.incoming().flatten() {
            let directory = directory.clone();
            std::thread::spawn(move || {
                let lines = BufReader::new(&stream).lines().map_while(Result::ok);
                let head: String = lines.take_while(|line| !line.is_empty()).collect();
                if head.contains("/slow") {
                    std::fs::write(directory.join("slow"), "").unwrap();
                    wait_until(|| !directory.join("slow").exists());
                }
                // A health check does not wait for the body.
                _ = write!(stream, "HTTP/1.0 200 OK\r\ncontent-length: 4\r\n\r\n{name}");
            });
        }
    });
}

impl Site {
    fn new(edit: impl Fn(&str) -> String) -> Self {
        let bench = declared(edit);
        // HAProxy needs the delivered configuration.
        push(&bench).exits(4).prints("failed to connect");
        for name in ["web1", "web2", "web3"] {
            serve(&bench, name);
        }
        let path = format!("{}:/usr/sbin", std::env::var("PATH").unwrap());
        let haproxy = Command::new("haproxy")
            .env("PATH", path)
            .args(["-W", "-db", "-f"])
            .arg(bench.path("machines/edge/current/services/proxy/haproxy.cfg"))
            .stdout(Stdio::null())
            .stderr(Stdio::null())
            .spawn()
            .unwrap();
        bench.file("pid", &haproxy.id().to_string());
        let site = Self { bench, haproxy };
        wait_until(|| site.worker().is_some());
        site
    }

    fn send(&self, socket: &str, text: &str) -> std::io::Result<UnixStream> {
        let mut stream = UnixStream::connect(self.bench.path(socket))?;
        stream.write_all(text.as_bytes())?;
        Ok(stream)
    }

    /// Empty if HAProxy does not answer.
    fn admin(&self, command: &str) -> String {
        (self.send("admin", &format!("{command}\n"))).map_or_else(|_| String::new(), read)
    }

    fn worker(&self) -> Option<String> {
        let info = self.admin("show info");
        let line = info.lines().find(|line| line.starts_with("Pid:"));
        line.map(str::to_owned)
    }

    /// The admin flags of the servers: 1 is maintenance, 8 a drain.
    fn flags(&self) -> String {
        let state = self.admin("show servers state web");
        let flags = state.lines().skip(2);
        flags
            .filter_map(|line| line.split(' ').nth(6))
            .collect::<Vec<_>>()
            .join(" ")
    }

    fn reloads(&self, cause: impl FnOnce()) {
        let before = self.worker();
        cause();
        wait_until(|| self.worker().is_some_and(|now| Some(now) != before));
    }

    fn signal(&self, name: &str) {
        let kill = format!("kill -{name} {}", self.haproxy.id());
        let _ = Command::new("sh").args(["-c", &kill]).status();
    }

    /// Starts a request to web1 that lasts until [`Self::finish`].
    fn slow_request(&self) -> UnixStream {
        let stream = self.send("front", "POST /slow HTTP/1.0\r\n\r\n").unwrap();
        wait_until(|| self.bench.path("slow").exists());
        stream
    }

    fn finish(&self, request: UnixStream) {
        std::fs::remove_file(self.bench.path("slow")).unwrap();
        assert!(read(request).ends_with("web1"));
    }

    fn edit_config(&self, old: &str, new: &str) {
        let text = self.bench.read("haproxy.cfg");
        self.bench.file("haproxy.cfg", &text.replace(old, new));
    }
}

impl Drop for Site {
    fn drop(&mut self) {
        // The master may miss a signal while it reloads.
        while let Ok(None) = self.haproxy.try_wait() {
            self.signal("TERM");
            std::thread::sleep(std::time::Duration::from_millis(50));
        }
    }
}

fn read(mut stream: UnixStream) -> String {
    let mut text = String::new();
    let _ = stream.read_to_string(&mut text);
    text
}

#[test]
fn a_restart_waits_for_the_open_requests_of_the_drained_machine() {
    require!("haproxy", "perl");
    let site = Site::new(str::to_owned);
    let (bench, request) = (&site.bench, site.slow_request());
    bench.file("build", "v2");
    std::thread::scope(|scope| {
        let pushing = scope.spawn(|| push(bench));
        wait_until(|| site.flags() == "8 0 0" || pushing.is_finished());
        let answer = read(site.send("front", "GET / HTTP/1.0\r\n\r\n").unwrap());
        // A push that did not wait would restart the machine meanwhile.
        std::thread::sleep(std::time::Duration::from_millis(500));
        let early = log(bench);
        site.finish(request);
        pushing.join().unwrap().exits(0);
        assert!(answer.ends_with("web2"), "{answer}");
        assert_eq!(early, "");
    });
    assert_eq!(
        log(bench),
        "apply web1 DRAIN, apply web2 DRAIN, apply web3 DRAIN"
    );
    assert_eq!(site.flags(), "0 0 0");
    assert_eq!(bench.read("state"), "1\n");
}

#[test]
fn a_plain_hold_reads_a_secret_once_and_warns_only_if_the_machine_is_known_to_be_behind() {
    require!("haproxy", "perl");
    let site = Site::new(str::to_owned);
    let bench = &site.bench;
    let secret = "[secrets.key]\ncommand = ['sh', '-c', 'echo >>reads; cat secret']\n[nodes]";
    bench.edit("[nodes]", secret);
    bench.edit(r#"source = "build""#, r#"template = "build""#);
    bench.file("build", "v1 {{ secrets.key }}");
    bench.file("secret", "the-value");
    push(bench).exits(0);
    let warns = || {
        bench.file("reads", "");
        let held = bench.grid(&["hold", "web1", "why"]).exits(0).all();
        assert_eq!(std::fs::read(bench.path("reads")).unwrap(), b"\n");
        bench.grid(&["unhold", "web1"]).exits(0);
        held.contains("web1 is behind, but stays in its balancers")
    };
    assert!(!warns());
    std::fs::remove_file(bench.path("secret")).unwrap();
    assert!(!warns());
    bench.file("secret", "the-value");
    bench.file("build", "v2 {{ secrets.key }}");
    assert!(warns());
    bench.file("apply.sh", "! grep -q v2 build");
    push(bench).exits(4).prints("halted at web1");
    std::fs::remove_file(bench.path("secret")).unwrap();
    assert!(warns());
}

#[test]
fn the_wait_ends_at_the_timeout_and_covers_a_process_that_a_reload_replaced() {
    if !exhaustive() {
        return;
    }
    require!("haproxy", "perl");
    let site = Site::new(str::to_owned);
    let (bench, request) = (&site.bench, site.slow_request());
    bench.edit("\"10m\"", "\"1s\"");
    let restart = bench.grid(&["restart", "app", "web1"]).exits(0);
    restart.prints("1 request was still open after 1 s");
    site.reloads(|| site.signal("USR2"));
    bench.grid(&["assign", "app", "web2", "web3"]).exits(0);
    (push(bench).exits(0)).prints("a replaced HAProxy process still had connections");
    site.finish(request);
}

#[test]
fn an_operators_states_outlast_drains_and_reloads_and_the_last_server_is_not_drained() {
    slow!();
    require!("haproxy", "perl");
    let site = Site::new(str::to_owned);
    let bench = &site.bench;
    site.admin("set server web/web1 state maint; set server web/web2 state drain");
    site.edit_config("maxconn 100", "maxconn 101");
    site.reloads(|| drop(push(bench).exits(0)));
    assert_eq!(site.flags(), "1 8 0");
    bench.file("build", "v2");
    (push(bench).exits(0)).prints("app was not drained: proxy on edge has no other server");
    assert_eq!(
        log(bench),
        "apply web1 MAINT, apply web2 DRAIN, apply web3 no check"
    );
    assert_eq!(site.flags(), "1 8 0");
    // The state that grid saved must not come back after the operator has ended it.
    assert_eq!(bench.read("state"), "1\n");
}

#[test]
fn a_wave_leaves_a_server_that_haproxy_reports_as_active() {
    if !exhaustive() {
        return;
    }
    require!("haproxy", "perl");
    let site = Site::new(str::to_owned);
    site.admin("set server web/web3 state maint");
    site.bench.edit("waves = [1]", "waves = [3]");
    site.bench.file("build", "v2");
    push(&site.bench).exits(0);
    let log = log(&site.bench);
    assert!(
        log.contains("apply web1 DRAIN") && log.ends_with("apply web2 DRAIN"),
        "{log}"
    );
}

#[test]
fn every_machine_of_a_large_wave_is_drained_and_returned() {
    slow!();
    require!("haproxy", "perl");
    let more = (4..=7).map(|n| format!("web{n} = {{ root = 'machines/web{n}' }}\n"));
    let nodes = format!("[nodes]\n{}", more.collect::<String>());
    let site = Site::new(str::to_owned);
    site.bench.edit("[nodes]\n", &nodes);
    site.bench.edit(
        "\"web3\"]",
        "\"web3\", \"web4\", \"web5\", \"web6\", \"web7\"]",
    );
    site.bench.edit("waves = [1]", "waves = [6]");
    site.reloads(|| drop(push(&site.bench).exits(0)));
    site.bench.file("build", "v2");
    log(&site.bench);
    push(&site.bench).exits(0);
    let log = log(&site.bench);
    assert_eq!(log.matches(" DRAIN").count(), 7, "{log}");
    assert_eq!(site.flags(), ["0"; 7].join(" "));
}

#[test]
fn the_drain_of_a_killed_controller_outlasts_a_reload_and_turns_away_sticky_requests() {
    slow!();
    require!("haproxy", "perl");
    let site = Site::new(|config| {
        (config.replace("balance first", "balance first\n    cookie SERVER insert"))
            .replace("maxconn 50", "maxconn 50 cookie {{ name }}")
    });
    let sticky = || {
        let request = "GET / HTTP/1.0\r\ncookie: SERVER=web1\r\n\r\n";
        read(site.send("front", request).unwrap())
    };
    site.bench.file("build", "v2");
    kill_during_apply(&site.bench);
    site.reloads(|| site.signal("USR2"));
    assert_eq!(site.flags(), "8 0 0");
    assert!(sticky().ends_with("web2"));
    push(&site.bench).exits(0);
    assert_eq!(site.flags(), "0 0 0");
    assert!(sticky().ends_with("web1"));
}

#[test]
fn maintenance_that_begins_during_a_drain_stays() {
    if !exhaustive() {
        return;
    }
    require!("haproxy", "perl");
    let site = Site::new(str::to_owned);
    site.bench.file("build", "v2");
    kill_during_apply(&site.bench);
    site.admin("set server web/web1 state maint");
    push(&site.bench).exits(0);
    assert_eq!(site.flags(), "1 0 0");
}

#[test]
fn a_missing_state_file_is_noted_and_an_unknown_backend_halts_the_rollout() {
    if !exhaustive() {
        return;
    }
    require!("haproxy", "perl");
    let site = Site::new(|config| config.replace("load-server", "# load-server"));
    let (bench, note) = (&site.bench, "would forget");
    bench.grid(&["check"]).exits(0).prints(note);
    let restart = bench.grid(&["restart", "app", "web1"]).exits(0);
    restart.prints(note);
    bench.edit("haproxy = \"web\"", "haproxy = \"shop\"");
    bench.file("build", "v2");
    push(bench).exits(4).prints("HAProxy has no backend shop");
}

#[test]
fn a_missing_admin_socket_is_reported_by_check_and_halts_the_rollout() {
    slow!();
    let bench = declared(str::to_owned);
    assert!(!bench.grid(&["check"]).exits(0).all().contains("drain"));
    let bench = declared(|config| config.replace("level admin", "level user"));
    let checked = bench.grid(&["check"]).exits(0);
    checked.prints("`drain` needs an admin socket");
    push(&bench).exits(4).prints("HAProxy has no admin socket");
    bench.file("build", "v2");
    (push(&bench).exits(4))
        .prints("HAProxy has no admin socket")
        .prints("rollout of app halted");
}

#[test]
fn a_reload_gives_a_saved_server_its_new_port() {
    slow!();
    require!("haproxy", "perl");
    let [old, new] = [(); 2].map(|()| listen(Default::default(), None).to_string());
    let site = Site::new(|config| config.replace("DIR/{{ name }}", &format!("127.0.0.1:{old}")));
    site.admin("set server web/web1 state maint");
    site.edit_config(&format!(":{old}"), &format!(":{new}"));
    site.reloads(|| drop(push(&site.bench).exits(0)));
    let state = site.admin("show servers state web");
    let servers = state.lines().skip(2);
    let ports: Vec<_> = servers.filter_map(|line| line.split(' ').nth(18)).collect();
    assert_eq!(ports, [new.as_str(); 3]);
    assert_eq!(site.flags(), "1 0 0");
}

#[test]
fn a_backup_server_on_the_same_machine_is_no_other_server() {
    if !exhaustive() {
        return;
    }
    require!("haproxy", "perl");
    let port = listen(Default::default(), None);
    let site = Site::new(|config| {
        let servers = config.replace(
            "DIR/{{ name }}",
            &format!("127.0.0.{{{{ loop.index }}}}:{port}"),
        );
        format!("{servers}    server fallback 127.0.0.1:{port} backup\n")
    });
    site.admin("set server web/web2 state maint; set server web/web3 state maint");
    let restart = site.bench.grid(&["restart", "app", "web1"]).exits(0);
    restart.prints("proxy on edge has no other server");
}

#[test]
fn check_reports_a_weight_that_the_agent_can_round_to_zero() {
    let bench = declared(str::to_owned);
    for (defaults, backend, server, is_reported) in [
        ("", "", "", true),
        ("", "default-server weight 100", "weight 9", true),
        ("backend other\ndefault-server weight 100", "", "", true),
        ("", "", "weight 10", false),
        ("", "", "weight {{ 100 }}", false),
        ("", "default-server weight 100", "", false),
        (
            "default-server weight 100",
            "default-server check",
            "",
            false,
        ),
    ] {
        let server = format!("server a 10.0.0.1:80 agent-check agent-send \"a/llm\\n\" {server}");
        let config = format!("defaults\n{defaults}\nbackend llm\n{backend}\n{server}\n");
        bench.file("haproxy.cfg", &config);
        let output = bench.grid(&["check"]).exits(0).all();
        assert_eq!(output.contains("round down to 0"), is_reported, "{config}");
    }
}

/// Deploys a version during a slow request to web1, and returns the answers to `request` during the drain.
fn answers_during_drain(site: &Site, request: &str) -> String {
    let (bench, slow) = (&site.bench, site.slow_request());
    bench.file("build", "v2");
    std::thread::scope(|scope| {
        let pushing = scope.spawn(|| push(bench));
        wait_until(|| bench.read("state").contains("web1") || pushing.is_finished());
        // An agent answers several times meanwhile, and a push that did not wait would restart the machine.
        std::thread::sleep(std::time::Duration::from_secs(1));
        let (answer, early) = (read(site.send("front", request).unwrap()), log(bench));
        site.finish(slow);
        pushing.join().unwrap().exits(0);
        assert_eq!(early, "");
        assert!(read(site.send("front", request).unwrap()).ends_with("web1"));
        answer
    })
}

/// A TCP port that relays to the server `name`, or else answers as an agent.
fn listen(
    bench_directory: std::sync::Arc<std::sync::OnceLock<std::path::PathBuf>>,
    name: Option<&'static str>,
) -> u16 {
    let listener = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    let port = listener.local_addr().unwrap().port();
    std::thread::spawn(move || {
        for mut stream in listener.incoming().flatten() {
            let directory = bench_directory.get().cloned();
            std::thread::spawn(move || match name.zip(directory) {
                Some((name, directory)) => {
                    let mut server = UnixStream::connect(directory.join(name))?;
                    let lines = BufReader::new(&stream).lines().map_while(Result::ok);
                    write!(
                        server,
                        "{}\r\n\r\n",
                        lines
                            .take_while(|line| !line.is_empty())
                            .collect::<String>()
                    )?;
                    std::io::copy(&mut server, &mut stream).map(drop)
                }
                None => stream.write_all(b"ready\n"),
            });
        }
    });
    port
}

#[test]
fn a_drain_waits_although_a_frontend_has_the_name_of_the_backend() {
    slow!();
    require!("haproxy", "perl");
    let site = Site::new(|config| {
        config
            .replace("listen web", "frontend web\ndefault_backend web")
            .replace("balance", "backend web\nbalance")
    });
    assert!(answers_during_drain(&site, "GET / HTTP/1.0\r\n\r\n").ends_with("web2"));
}

#[test]
fn a_drain_holds_for_a_sticky_server_that_tracks_another_and_against_an_agent() {
    slow!();
    require!("haproxy", "perl");
    let agent = format!(
        "agent-check agent-addr 127.0.0.1 agent-port {} agent-inter 100ms",
        listen(Default::default(), None)
    );
    for options in ["track checks/{{ name }}", &agent] {
        let site = Site::new(|config| {
            let checks = "backend checks\nserver web1 DIR/web1 check\nserver web2 DIR/web2 check\nserver web3 DIR/web3 check\n";
            config
                .replace("balance first", "balance first\ncookie S insert")
                .replace(
                    "maxconn 50",
                    &format!("maxconn 50 cookie {{{{ name }}}} {options}"),
                )
                + checks
        });
        assert!(
            answers_during_drain(&site, "GET / HTTP/1.0\r\nCookie: S=web1\r\n\r\n")
                .ends_with("web2"),
            "{options}"
        );
    }
}

#[test]
fn a_drain_covers_the_same_address_and_port_in_a_second_backend() {
    slow!();
    require!("haproxy", "perl");
    let directory = std::sync::Arc::new(std::sync::OnceLock::new());
    let ports = ["web1", "web2", "web3"].map(|name| listen(directory.clone(), Some(name)));
    let site = Site::new(|config| {
        let config = config.replace(
            "DIR/{{ name }}",
            &format!("127.0.0.1:{{{{ {ports:?}[loop.index0] }}}}"),
        );
        config.replace(
            "balance first",
            "balance first\nuse_backend api if { path /api }",
        ) + &format!(
            "backend api\nbalance first\nserver x 127.0.0.1:{} maxconn 9\nserver y 127.0.0.1:{} maxconn 9\n",
            ports[0], ports[1]
        )
    });
    directory.set(site.bench.mesh.clone()).unwrap();
    assert!(answers_during_drain(&site, "GET /api HTTP/1.0\r\n\r\n").ends_with("web2"));
}

#[test]
fn the_state_file_undoes_no_change_of_the_configuration() {
    slow!();
    require!("haproxy", "perl");
    let site = Site::new(|config| {
        config.replace(
            "maxconn 50",
            "maxconn 50 {{ 'disabled' if name == 'web3' else '' }}",
        )
    });
    site.admin("set server web/web2 state maint");
    site.edit_config(
        "'disabled' if name == 'web3'",
        "'ssl verify none' if name == 'web2'",
    );
    site.reloads(|| drop(push(&site.bench).exits(0)));
    assert_eq!(site.flags(), "0 1 0");
    let state = site.admin("show servers state web");
    let uses_tls = state
        .lines()
        .find(|line| line.contains(" web2 "))
        .unwrap()
        .split(' ')
        .nth(20);
    assert_eq!(uses_tls, Some("1"), "{state}");
}

#[test]
fn a_push_and_the_probe_fail_while_the_balancers_own_health_check_does() {
    require!("haproxy", "perl");
    let site = Site::new(str::to_owned);
    let bench = &site.bench;
    bench.edit("\"10m\"", "\"3s\"");
    site.edit_config("maxconn 50", "maxconn 50 check inter 200ms");
    site.edit_config(
        "balance first",
        "balance first\noption httpchk\nhttp-check expect status 204",
    );
    let output = push(bench).exits(4).all();
    // The status is unknown while the next check runs.
    let causes = ["L7STS 200", "L7STS"]
        .map(|check| format!("web/web1 is down: its health check fails ({check})"));
    assert!(
        causes.iter().any(|cause| output.contains(cause)),
        "{output}"
    );
    bench
        .grid(&["status", "--probe", "--exit-code"])
        .exits(6)
        .prints("app is unhealthy: proxy on edge");
    bench.grid(&["push", "--all"]).exits(4);
    site.edit_config("status 204", "status 200");
    push(bench).exits(0);
    bench.grid(&["status", "--probe", "--exit-code"]).exits(0);
}
