//! The files of a service's route on its balancers.
//!
//! A server's port and health check follow from the release that its machine has acknowledged, because a balancer is
//! updated before and during a rollout.

use std::collections::BTreeSet;
use std::net::{Ipv4Addr, Ipv6Addr, SocketAddr};

use super::credentials::hide_credentials;
use super::{BEFORE_HOPS, CommandFiles, balancer, call, check_marker};
use crate::compose::World;
use crate::mesh::Node;
use crate::mesh::application::{HttpCheck, is_template};
use crate::mesh::web::{Route, Tls, is_wildcard, route_key, tests_path};
use crate::state::manifest::Step;
use crate::state::steps::{CERTIFICATE, GUARDED_MARKER, OVERLAP};
use crate::types::shell::ShellScript;
use crate::types::{Digest, MeshName, NodeName};

const SERVER_OPTIONS: &str = "check inter 2s fastinter 500ms downinter 500ms rise 1 fall 2";
const IS_ALLOWED: &str = "{ var(txn.is_allowed) -m found }";

/// The files without secrets that do not depend on maintenance, for the balancer `node`.
/// `check` is the declared one, if it tests the web process.
pub(in crate::compose) fn route_files(
    world: &World<'_>,
    node: &Node,
    route: &Route,
    check: Option<&HttpCheck>,
    serving: &[NodeName],
) -> CommandFiles {
    let (name, key) = (&route.service, route_key(&world.mesh.name, &route.service));
    let (mut servers, mut check, mut has_hop) = (String::new(), check, Vec::new());
    let agent = agent(world, route);
    for machine in serving
        .iter()
        .filter_map(|machine| world.mesh.nodes.get(machine))
    {
        let Some((held, port)) = world
            .machine(&machine.name)
            .holds(name)
            .and_then(|held| Some((held, held.web_port(name)?)))
        else {
            continue;
        };
        let host = if machine.name == node.name {
            "127.0.0.1"
        } else {
            machine.host()
        };
        servers += &format!("{} {host} {port} {SERVER_OPTIONS}", machine.name);
        if agent.is_some() {
            // The script of an earlier release prints this with `echo`, which would expand \n.
            servers += &format!(" agent-send {}/{name}\\x0aservice\\x0a", machine.name);
        }
        servers.push('\n');
        check = check.filter(|check| held.command(name, &check_marker(check)).is_some());
        has_hop.push(held.command(name, OVERLAP.name).is_some());
    }
    let mut weighting = agent.map(weighting).unwrap_or_default();
    if agent.is_some() || route.has_directive("default-server") {
        // `add server` ignores `default-server`, so this comment makes each change of the servers a reload.
        weighting += &format!("# servers {}\n", Digest::of(servers.as_bytes()).short());
    }
    let mut files = vec![
        balancer(),
        (
            "route".to_owned(),
            settings(&world.mesh.name, route, agent.is_some()),
        ),
        ("servers".to_owned(), servers),
        (
            "backend".to_owned(),
            weighting + &backend(world, route, check, &has_hop),
        ),
    ];
    if route.is_guarded() {
        files.push((GUARDED_MARKER.to_owned(), GUARDED_MARKER.to_owned()));
    }
    let steps = [
        (Step::Test.name(), "test"),
        (Step::Remove.name(), "remove"),
        (CERTIFICATE.name, "certificate"),
    ];
    files.extend(steps.map(|(step, action)| (step.to_owned(), call(action, &key) + "\n")));
    files
}

/// The agent on the balancer's machine, if the route follows the signals of its service.
fn agent(world: &World<'_>, route: &Route) -> Option<SocketAddr> {
    world.mesh.services.get(&route.service)?.metrics.as_ref()?;
    let mut agent = world.mesh.signals.as_ref()?.routing.as_ref()?.agent?;
    if agent.ip().is_unspecified() {
        agent.set_ip(match agent {
            SocketAddr::V4(_) => Ipv4Addr::LOCALHOST.into(),
            SocketAddr::V6(_) => Ipv6Addr::LOCALHOST.into(),
        });
    }
    (!route.has_directive("balance")).then_some(agent)
}

fn weighting(agent: SocketAddr) -> String {
    let (address, port) = (agent.ip(), agent.port());
    format!(
        "balance leastconn\ndefault-server weight 100 agent-check agent-addr {address} agent-port {port}\n"
    )
}

/// The script of an earlier release ignores the variables that it does not know.
fn settings(mesh: &MeshName, route: &Route, has_agent: bool) -> String {
    let mut settings = ShellScript::default();
    settings
        .set("domains", &route.domains.join(" "))
        .set("proxies", &route.proxies.join(" "));
    match &route.tls {
        Tls::Acme { directory, email } => settings
            .set("tls", "acme")
            .set("acme", directory)
            .set("email", email),
        Tls::Declared { .. } => settings.set("tls", "declared"),
        Tls::None => settings.set("tls", "none"),
    };

    if has_agent && !route.has_directive("stick") {
        settings.set("breaks_ties", "1");
    }
    for (name, seconds) in [
        ("silence_seconds", route.silence_seconds),
        ("drain_seconds", route.drain_seconds),
    ] {
        if let Some(seconds) = seconds {
            settings.set(name, &seconds.to_string());
        }
    }
    if let Some(under) = &route.under {
        settings
            .set("under", &route_key(mesh, &under.parent.service))
            .set("prefixes", &under.prefixes.join(" "));
    }
    if !route.paths.is_empty() || route.domains.iter().any(|domain| is_wildcard(domain)) {
        settings
            .set("paths", &route.paths.join(" "))
            .set("mesh", mesh.as_str())
            .include(include_str!("earlier_scripts.sh"));
    }
    settings.finish()
}

/// The lines of the backend, which must not depend on the rest of the configuration. `has_hop` has each server's entry.
fn backend(
    world: &World<'_>,
    route: &Route,
    check: Option<&HttpCheck>,
    has_hop: &[bool],
) -> String {
    let mut backend = check.and_then(health_check).unwrap_or_default();
    if has_hop.contains(&true) {
        if backend.is_empty() {
            // The hop accepts connections even without a process.
            backend += "option httpchk\nhttp-check send meth OPTIONS uri /\nhttp-check expect ! status 425\n";
        }
        backend += BEFORE_HOPS;
    }
    if let Some(seconds) = route.silence_seconds {
        backend += &format!("timeout server {seconds}s\n");
    }
    // HAProxy warns about a `tcp-request` after an `http-request`. The former may use a declared `acl`.
    let is_tcp_rule = |line: &String| line.trim_start().starts_with("tcp-request");
    let last_tcp_rule = route.directives.iter().rposition(is_tcp_rule);
    let mut lines = route.directives.iter().map(|line| format!("{line}\n"));
    let leading = lines
        .by_ref()
        .take(last_tcp_rule.map_or(0, |index| index + 1));
    let mut leading: Vec<_> = leading.collect();
    let is_http_rule = |line: &String| line.trim_start().starts_with("http-request");
    let first_http_rule = leading.iter().position(is_http_rule);
    leading.insert(
        first_http_rule.unwrap_or(leading.len()),
        hide_credentials(world, route),
    );
    backend.extend(leading);
    if has_hop.contains(&true) && has_hop.contains(&false) {
        // During a rollout of `overlap`, a 425 may be the application's own.
        backend += "http-request disable-l7-retry unless METH_GET\n";
    }
    if route.directives.iter().any(|line| tests_path(line)) {
        // Another spelling of the path would evade the condition.
        backend += "http-request deny status 400 if { var(txn.ambiguous) -m found }\n";
    }
    backend.extend(lines.flat_map(|line| strip_before_allow(route, line)));
    backend + &strip_rules(route, "")
}

/// `allow` skips the later rules, so the requests that it matches lose their prefix first.
fn strip_before_allow(route: &Route, line: String) -> Vec<String> {
    let action = line.trim_start().strip_prefix("http-request");
    let condition = action.and_then(|action| action.trim_start().strip_prefix("allow"));
    match condition.filter(|_| route.strips()) {
        Some(condition) => vec![
            format!("http-request set-var(txn.is_allowed) bool(1){condition}"),
            strip_rules(route, IS_ALLOWED),
            format!("http-request allow if {IS_ALLOWED}\n"),
        ],
        None => vec![line],
    }
}

/// These rules follow the declared ones, which therefore see the visitor's path.
fn strip_rules(route: &Route, condition: &str) -> String {
    if !route.strips() {
        return String::new();
    }
    let paths = route.paths.iter().filter_map(|path| path.split_once('/'));
    let mut rules = String::new();
    for prefix in paths.map(|(_, prefix)| prefix).collect::<BTreeSet<_>>() {
        let condition = format!("if {{ var(txn.prefix) -m str /{prefix} }} {condition}");
        rules += &format!("http-request set-header x-forwarded-prefix /{prefix} {condition}\n");
        rules += &format!("http-request replace-path ^/{prefix}/?(.*) /\\1 {condition}\n");
    }
    rules
}

/// `None` for a check with templates, whose values differ between machines.
fn health_check(check: &HttpCheck) -> Option<String> {
    let url = HttpCheck::parse_url(&check.url)
        .ok()
        .filter(|url| !url.is_https())?;
    let quote = |text: &str| format!("'{}'", text.replace('\'', r"'\''"));
    // HAProxy reads a header's value as a format, but not the path.
    let quote_value = |text: &str| quote(&text.replace('%', "%%"));
    let host = check
        .headers
        .get("host")
        .cloned()
        .unwrap_or_else(|| url.authority());
    let mut send = format!(
        "http-check send meth GET uri {} ver HTTP/1.1 hdr host {}",
        quote(url.path()),
        quote_value(&host)
    );
    for (name, value) in check.headers.iter().filter(|(name, _)| *name != "host") {
        send += &format!(" hdr {name} {}", quote_value(value));
    }
    let statuses = if check.statuses.is_empty() {
        "200-299".to_owned()
    } else {
        check
            .statuses
            .iter()
            .map(u16::to_string)
            .collect::<Vec<_>>()
            .join(",")
    };
    let has_templates = check
        .headers
        .values()
        .chain([&check.url])
        .any(|text| is_template(text));
    // A rate limit may count the checks themselves.
    (!has_templates)
        .then(|| format!("option httpchk\n{send}\nhttp-check expect status {statuses},429\n"))
}
