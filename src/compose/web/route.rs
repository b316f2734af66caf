//! The files of a service's route on its balancers.
//!
//! A server's port and health check follow from the release that its machine has acknowledged, because a balancer is
//! updated before and during a rollout.

use std::net::{Ipv4Addr, Ipv6Addr, SocketAddr};

use super::{BEFORE_HOPS, CommandFiles, balancer, call, check_marker};
use crate::compose::World;
use crate::mesh::Node;
use crate::mesh::extensions::application::{HttpCheck, is_template};
use crate::mesh::extensions::web::{Route, Tls, route_key};
use crate::state::manifest::Step;
use crate::state::steps::{CERTIFICATE, OVERLAP};
use crate::types::shell::ShellScript;
use crate::types::{Digest, NodeName};

const SERVER_OPTIONS: &str = "check inter 2s fastinter 500ms downinter 500ms rise 1 fall 2";

/// The files without secrets, for the balancer `node`. `check` is the declared one, if it tests the web process.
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
    let weighting = agent
        .map(|agent| weighting(agent, &servers))
        .unwrap_or_default();
    let mut files = vec![
        balancer(),
        ("route".to_owned(), settings(route, agent.is_some())),
        ("servers".to_owned(), servers),
        (
            "backend".to_owned(),
            weighting + &backend(route, check, &has_hop),
        ),
    ];
    let steps = [
        (Step::Test.name(), "test"),
        (Step::Apply.name(), "add"),
        (Step::Check.name(), "check"),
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

/// `add server` cannot give a server its agent, so a comment with the servers makes each change of them a reload.
fn weighting(agent: SocketAddr, servers: &str) -> String {
    let (address, port) = (agent.ip(), agent.port());
    let servers = Digest::of(servers.as_bytes()).short();
    format!(
        "balance leastconn\ndefault-server weight 100 agent-check agent-addr {address} agent-port {port}\n# servers {servers}\n"
    )
}

/// The script of an earlier release ignores the variables that it does not know.
fn settings(route: &Route, has_agent: bool) -> String {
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
    settings.finish()
}

/// The lines of the backend, which must not depend on the rest of the configuration. `has_hop` has each server's entry.
fn backend(route: &Route, check: Option<&HttpCheck>, has_hop: &[bool]) -> String {
    let mut backend = check.and_then(health_check).unwrap_or_default();
    if has_hop.contains(&true) {
        if backend.is_empty() {
            // The hop accepts connections even without a process.
            backend += "option httpchk\nhttp-check send meth OPTIONS uri /\nhttp-check expect ! status 425\n";
        }
        backend += BEFORE_HOPS;
        if has_hop.contains(&false) {
            // During a rollout of `overlap`, a 425 may be the application's own.
            backend += "http-request disable-l7-retry unless METH_GET\n";
        }
    }
    if let Some(seconds) = route.silence_seconds {
        backend += &format!("timeout server {seconds}s\n");
    }
    backend.extend(route.directives.iter().flat_map(|line| [line, "\n"]));
    backend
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
    let statuses = match check.statuses.is_empty() {
        true => "200-299".to_owned(),
        false => Vec::from_iter(check.statuses.iter().map(u16::to_string)).join(","),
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
