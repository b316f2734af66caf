//! The balancer's choice of a server, with a real HAProxy.
//!
//! The tests set the action's clock and seed, and order every event, so the machine's speed does not affect a share.
//! The limits on the shares leave room for other seeds.

use std::cell::Cell;
use std::io::{BufRead as _, BufReader, Read as _, Write as _};
use std::os::unix::net::{UnixListener, UnixStream};
use std::process::{Child, Command};
use std::time::{Duration, Instant};

use rand::rngs::StdRng;
use rand::{RngExt as _, SeedableRng as _};

use super::draining::wait_until;
use crate::support::Bench;
use crate::support::requirements::tool_program;

const DEADLINE: Duration = Duration::from_secs(120);
const TIES: &str = include_str!("../../src/compose/web/ties.sh");
/// Precedes the action, and gives it the time in a request's `x-seconds`, fixed random numbers and a fixed order of
/// servers. Under HAProxy, a `math.randomseed` at load time does not make the runs repeat.
const CLOCK: &str = "local seconds, state = 0, 1
local function random()
    state = state * 6364136223846793005 + 1442695040888963407
    return (state >> 11) / 2 ^ 53
end
local math = setmetatable({ random = random }, { __index = math })
local function pairs(map)
    local keys, values, index = {}, {}, 0
    for key, value in _G.pairs(map) do keys[#keys + 1], values[key] = key, value end
    table.sort(keys)
    return function()
        index = index + 1
        return keys[index], values[keys[index]]
    end
end
local core = setmetatable({ now = function() return { sec = seconds } end }, { __index = core })
core.register_action('set-clock', { 'http-req' }, function(txn) seconds = txn.f:req_hdr_val('x-seconds') end)
";
/// HAProxy also plays both servers of `app`. `/bad` fails on both, `/fine` on neither, and any other path on `broken`.
/// A request for `/slow` stays open without occupying either. The test itself plays the servers of `held`.
const CONFIG: &str = "global
    nbthread 1
    maxconn 200
    max-spread-checks 1ms
    stats socket DIR/admin level admin
    lua-load DIR/ties.lua
defaults
    mode http
    timeout connect 1m
    timeout client 10m
    timeout server 10m
    timeout tarpit 10m
    timeout check 1m
frontend good
    bind DIR/good
    http-request set-var(proc.is_sick) bool(1) if { path /sicken }
    http-request return status 503 if METH_OPTIONS { var(proc.is_sick) -m found }
    http-request return status 500 if { path /bad }
    http-request return status 200
frontend broken
    bind DIR/broken
    http-request return status 200 if METH_OPTIONS || { path /fine }
    http-request return status 500
frontend public
    bind DIR/public
    http-request return status 204 if { path /busy } { be_conn(app) gt 20 }
    http-request lua.set-clock
    use_backend held if { path /held }
    default_backend app
backend app
    balance leastconn
    http-request tarpit if { path /slow }
    http-request lua.break-tie
    use-server broken if { path /broken }
    use-server good if { path /sicken }
    use-server %[var(txn.drawn)] if { var(txn.drawn) -m found }
    http-response set-header x-server %s
    option httpchk
    default-server check inter 500ms fastinter 1h rise 1 fall 2
    server good DIR/good
    server broken DIR/broken
backend held
    balance leastconn
    http-request lua.break-tie
    use-server %[var(txn.drawn)] if { var(txn.drawn) -m found }
    http-send-name-header x-server
    default-server check inter 1h
    server first DIR/held
    server second DIR/held
";

struct Balancer {
    bench: Bench,
    haproxy: Child,
    held: UnixListener,
    milliseconds: Cell<u32>,
}

/// A request that a server of `held` has not answered yet.
struct Held {
    server: String,
    client: UnixStream,
    connection: UnixStream,
}

impl Held {
    fn answer(mut self, status: u16) {
        let response = format!("HTTP/1.0 {status} -\r\ncontent-length: 0\r\n\r\n");
        self.connection.write_all(response.as_bytes()).unwrap();
        assert_eq!(status_of(&read(self.client)), status.to_string());
    }

    /// Closes the connection, as the death of the server's process does.
    fn cut(self) {
        drop(self.connection);
        assert_eq!(status_of(&read(self.client)), "502");
    }

    fn is_on_first(&self) -> bool {
        self.server.ends_with("first")
    }
}

fn read(mut stream: UnixStream) -> String {
    let mut text = String::new();
    stream.set_read_timeout(Some(DEADLINE)).unwrap();
    stream.read_to_string(&mut text).unwrap();
    text
}

fn status_of(response: &str) -> &str {
    response.split(' ').nth(1).unwrap()
}

fn percent_of(count: usize, mut trial: impl FnMut(usize) -> bool) -> usize {
    100 * (0..count).filter(|index| trial(*index)).count() / count
}

impl Balancer {
    fn start() -> Self {
        Self::with_config(CONFIG)
    }

    fn with_config(config: &str) -> Self {
        Self::with_program("haproxy", config)
    }

    fn with_program(program: &str, config: &str) -> Self {
        let bench = Bench::bare();
        let script = format!("{TIES}\nprint_tie_action");
        let action = Command::new("sh").args(["-c", &script]).output().unwrap();
        let action = String::from_utf8(action.stdout).unwrap();
        bench.file("ties.lua", &format!("{CLOCK}{action}"));
        let held = UnixListener::bind(bench.path("held")).unwrap();
        held.set_nonblocking(true).unwrap();
        let directory = bench.mesh.to_str().unwrap();
        bench.file("haproxy.cfg", &config.replace("DIR", directory));
        let path = format!("{}:/usr/sbin", std::env::var("PATH").unwrap());
        let haproxy = Command::new(program)
            .env("PATH", path)
            .args(["-db", "-f"])
            .arg(bench.path("haproxy.cfg"))
            .spawn()
            .unwrap();
        let balancer = Self {
            bench,
            haproxy,
            held,
            milliseconds: Cell::new(0),
        };
        wait_until(|| UnixStream::connect(balancer.bench.path("admin")).is_ok());
        wait_until(|| balancer.health("good") == "UP" && balancer.health("broken") == "UP");
        balancer
    }

    fn advance(&self, milliseconds: u32) {
        self.milliseconds.update(|now| now + milliseconds);
    }

    fn send(&self, path: &str) -> UnixStream {
        let mut stream = UnixStream::connect(self.bench.path("public")).unwrap();
        let seconds = self.milliseconds.get() / 1000;
        let request = format!("GET {path} HTTP/1.0\r\nx-seconds: {seconds}\r\n\r\n");
        stream.write_all(request.as_bytes()).unwrap();
        stream
    }

    fn status(&self, path: &str) -> String {
        status_of(&read(self.send(path))).to_owned()
    }

    fn fails_after(&self, milliseconds: u32) -> bool {
        self.advance(milliseconds);
        self.status("/") != "200"
    }

    fn reaches_broken(&self, path: &str) -> bool {
        read(self.send(path)).contains("x-server: broken")
    }

    fn hold(&self) -> Held {
        let (client, started) = (self.send("/held"), Instant::now());
        loop {
            assert!(started.elapsed() < DEADLINE, "no server got the request");
            let Ok((connection, _)) = self.held.accept() else {
                std::thread::sleep(Duration::from_micros(100));
                continue;
            };
            connection.set_nonblocking(false).unwrap();
            connection.set_read_timeout(Some(DEADLINE)).unwrap();
            // A health check sends nothing.
            let server = BufReader::new(&connection)
                .lines()
                .map_while(Result::ok)
                .find(|line| line.starts_with("x-server:"));
            if let Some(server) = server {
                return Held {
                    server,
                    client,
                    connection,
                };
            }
        }
    }

    /// Holds a request on `first`. Those that reach the other server meanwhile count as neither success nor failure.
    fn hold_on_first(&self) -> Held {
        for _ in 0..10_000 {
            let request = self.hold();
            if request.is_on_first() {
                return request;
            }
            request.answer(404);
        }
        panic!("the first server gets no request");
    }

    /// How many of eight simultaneous requests reach `first`.
    fn burst_on_first(&self) -> usize {
        let open = [(); 8].map(|()| self.hold());
        let count = open.iter().filter(|request| request.is_on_first()).count();
        for request in open {
            request.answer(404);
        }
        count
    }

    /// Gives `broken` many failures, and makes the route busy for as long as the result lives.
    fn load(&self) -> Vec<UnixStream> {
        for _ in 0..30 {
            assert_eq!(self.status("/broken"), "500");
        }
        let open: Vec<_> = (0..21).map(|_| self.send("/slow")).collect();
        wait_until(|| self.status("/busy") == "204");
        open
    }

    fn admin(&self, command: &str) -> String {
        let mut stream = UnixStream::connect(self.bench.path("admin")).unwrap();
        stream.write_all(format!("{command}\n").as_bytes()).unwrap();
        read(stream).trim().to_owned()
    }

    fn health(&self, server: &str) -> String {
        let (table, name) = (self.admin("show stat"), format!("app,{server},"));
        let row = table.lines().find(|row| row.starts_with(&name)).unwrap();
        row.split(',').nth(17).unwrap().to_owned()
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
    assert_eq!(balancer.admin("set server app/good state drain"), "");
    assert_eq!(balancer.status("/"), "500");
}

#[test]
fn a_quiet_route_avoids_a_failing_server() {
    require!("haproxy");
    let balancer = Balancer::start();
    let failed = percent_of(600, |_| balancer.fails_after(8000));
    assert!(failed < 15, "{failed}% failed");
}

#[test]
fn requests_that_fail_everywhere_do_not_hide_a_failing_server() {
    require!("haproxy");
    let balancer = Balancer::start();
    let failed = percent_of(600, |index| {
        if index % 3 == 0 {
            assert_eq!(balancer.status("/bad"), "500");
        }
        balancer.fails_after(400)
    });
    assert!(failed < 6, "{failed}% failed");
}

#[test]
fn a_server_that_missed_a_health_check_is_preferred_to_a_failing_one() {
    require!("haproxy");
    for (fall, health) in [("fall 2", "UP 1/2"), ("fall 3", "UP 2/3")] {
        let balancer = Balancer::with_config(&CONFIG.replace("fall 2", fall));
        assert_eq!(balancer.status("/sicken"), "200");
        wait_until(|| balancer.health("good") == health);
        let failed = percent_of(200, |_| balancer.fails_after(100));
        assert!(failed < 10, "{failed}% failed at {health}");
    }
}

/// Two looping clients share two servers of one slot. A third client sends as many requests, which all fail.
#[test]
fn a_failing_client_does_not_queue_the_requests_of_others() {
    require!("haproxy");
    let (balancer, mut random) = (Balancer::start(), StdRng::seed_from_u64(0));
    let mut open = vec![balancer.hold()];
    let mut next_waits = |_| {
        open.push(balancer.hold());
        let waits = open[0].server == open[1].server;
        while random.random_bool(0.5) {
            balancer.hold().answer(500);
        }
        balancer.advance(if waits { 200 } else { 100 });
        let finished = usize::from(!waits && random.random_bool(0.25));
        open.remove(finished).answer(200);
        waits
    };
    // Chance can discredit a server for a while, so the median counts.
    let mut waited = [300; 5].map(|count| percent_of(count, &mut next_waits));
    waited.sort_unstable();
    assert!(waited[2] < 14, "{waited:?}% waited");
}

#[test]
fn a_single_failure_does_not_queue_a_burst_at_the_other_server() {
    require!("haproxy");
    let config = CONFIG.replace("check inter 1h", "check inter 1h maxconn 4");
    for shared_failures in [0, 1] {
        let balancer = Balancer::with_config(&config);
        // `hold` returns once a server has the request.
        let burst = || [(); 8].map(|()| balancer.hold());
        let (first, second): (Vec<_>, Vec<_>) =
            (burst().into_iter()).partition(|request| request.server.ends_with("first"));
        for (requests, failures) in [(first, shared_failures + 1), (second, shared_failures)] {
            for (index, request) in requests.into_iter().enumerate() {
                request.answer(if index < failures { 500 } else { 404 });
            }
        }
        let open = burst();
        let on_first = open
            .iter()
            .filter(|request| request.server.ends_with("first"));
        assert_eq!(on_first.count(), 4);
    }
}

/// HAProxy 3.0 counts each cut request twice. A request that waits for a slot gets 503, and so never reaches a server.
#[test]
fn requests_that_were_cut_together_do_not_queue_a_burst() {
    let debian_13 = tool_program("haproxy");
    require!("haproxy", &debian_13);
    let config = CONFIG.replace("check inter 1h", "check inter 1h maxconn 4");
    for program in [&debian_13, "haproxy"] {
        for count in 1..=4 {
            let balancer = Balancer::with_program(program, &config);
            let open = [(); 8].map(|()| balancer.hold());
            let (mut cut, mut others): (Vec<_>, Vec<_>) =
                open.into_iter().partition(Held::is_on_first);
            others.extend(cut.split_off(count));
            for request in others {
                request.answer(404);
            }
            // A request in between makes the action count the earlier ones.
            balancer.hold().answer(404);
            cut.into_iter().for_each(Held::cut);
            assert_eq!(balancer.burst_on_first(), 4, "{count} cut on {program}");
        }
    }
}

#[test]
fn only_over_four_failures_on_a_quiet_route_queue_a_burst() {
    let debian_13 = tool_program("haproxy");
    require!(&debian_13);
    for failures in 1..=5 {
        let balancer = Balancer::with_program(&debian_13, CONFIG);
        for _ in 0..failures {
            balancer.hold_on_first().answer(500);
        }
        for pause_seconds in [1, 30] {
            balancer.advance(pause_seconds * 1000);
            let on_first = balancer.burst_on_first();
            let expected = if failures > 4 { 0..=1 } else { 4..=4 };
            assert!(
                expected.contains(&on_first),
                "{on_first} after {failures} failures and {pause_seconds} s"
            );
        }
    }
}

#[test]
fn old_strikes_of_a_repaired_server_do_not_queue_a_burst_at_it() {
    let debian_13 = tool_program("haproxy");
    require!(&debian_13);
    for options in ["check inter 1h", "check inter 1h maxconn 4"] {
        for (is_long_outage, successes) in [(false, 0), (true, 4)] {
            let config = CONFIG.replace("check inter 1h", options);
            let balancer = Balancer::with_program(&debian_13, &config);
            if is_long_outage {
                for _ in 0..112 {
                    balancer.advance(8000);
                    let request = balancer.hold();
                    let status = if request.is_on_first() { 500 } else { 200 };
                    request.answer(status);
                }
            } else {
                for _ in 0..6 {
                    balancer.advance(60_000);
                    balancer.hold_on_first().answer(500);
                }
            }
            balancer.advance(8 * 3_600_000);
            for _ in 0..successes {
                balancer.advance(8000);
                balancer.hold().answer(200);
            }
            balancer.advance(8000);
            let mut request = balancer.hold();
            while request.is_on_first() {
                request.answer(404);
                request = balancer.hold();
            }
            request.answer(500);
            balancer.advance(1000);
            assert_eq!(
                balancer.burst_on_first(),
                4,
                "{options}, {successes} successes"
            );
        }
    }
}

#[test]
fn old_strikes_do_not_queue_a_burst_when_their_server_fails_again() {
    let debian_13 = tool_program("haproxy");
    require!(&debian_13);
    let config = CONFIG.replace("check inter 1h", "check inter 1h maxconn 4");
    for failures in [1, 4] {
        let balancer = Balancer::with_program(&debian_13, &config);
        for _ in 0..6 {
            balancer.advance(60_000);
            balancer.hold_on_first().answer(500);
        }
        balancer.advance(8 * 3_600_000);
        for _ in 0..failures {
            balancer.hold_on_first().answer(500);
        }
        balancer.advance(1000);
        assert_eq!(balancer.burst_on_first(), 4, "{failures} new failures");
    }
}

#[test]
fn errors_that_are_answered_together_are_a_strike_each() {
    let debian_13 = tool_program("haproxy");
    require!(&debian_13);
    let balancer = Balancer::with_program(&debian_13, CONFIG);
    for _ in 0..2 {
        balancer.advance(8000);
        balancer.hold_on_first().answer(500);
    }
    let mut failed = 0;
    for _ in 0..3 {
        balancer.advance(10_000);
        for request in [(); 8].map(|()| balancer.hold()) {
            let status = if request.is_on_first() { 500 } else { 200 };
            failed += usize::from(request.is_on_first());
            request.answer(status);
        }
    }
    // Two strikes are no lead yet, so half of the first burst fails.
    assert!(failed <= 6, "{failed} failed");
}

#[test]
fn a_fast_route_keeps_using_a_server_that_rarely_fails() {
    require!("haproxy");
    let (balancer, mut answered) = (Balancer::start(), 0);
    let mut reaches_broken = |_| {
        balancer.advance(5);
        let path = if answered % 20 == 0 { "/" } else { "/fine" };
        let is_reached = balancer.reaches_broken(path);
        answered += usize::from(is_reached);
        is_reached
    };
    percent_of(1000, &mut reaches_broken);
    let share = percent_of(500, &mut reaches_broken);
    assert!(share >= 38, "the server got {share}%");
}

#[test]
fn earlier_successes_do_not_hide_an_outage_and_a_recovered_server_returns() {
    require!("haproxy");
    let balancer = Balancer::start();
    let share = || percent_of(400, |_| balancer.reaches_broken("/fine"));
    assert!((36..64).contains(&share()));
    let failed = percent_of(300, |_| balancer.fails_after(10));
    assert!(failed < 8, "{failed}% failed");
    balancer.advance(180_000);
    assert!((36..64).contains(&share()));
}

/// At 12 requests a second, both servers fail for 30 s, and `broken` for some seconds more.
#[test]
fn the_last_server_to_recover_from_a_shared_outage_regains_its_share() {
    require!("haproxy");
    for lag_seconds in [3, 10, 60] {
        let balancer = Balancer::start();
        let share_during = |seconds: usize, path| {
            percent_of(12 * seconds, |_| {
                balancer.advance(83);
                balancer.reaches_broken(path)
            })
        };
        share_during(10, "/fine");
        share_during(30, "/bad");
        share_during(lag_seconds, "/");
        share_during(30, "/fine");
        let share = share_during(20, "/fine");
        assert!(share >= 36, "{share}% after a lag of {lag_seconds} s");
    }
}
