//! The files of a service's route on its balancers.
//!
//! A server's port and health check follow from the release that its machine has acknowledged, because a balancer is
//! updated before and during a rollout.

use super::{CommandFiles, balancer, call, check_marker};
use crate::compose::World;
use crate::mesh::Node;
use crate::mesh::extensions::application::{HttpCheck, is_template};
use crate::mesh::extensions::web::{Route, Tls, route_key};
use crate::state::manifest::{ServiceManifest, Step};
use crate::state::steps::{CERTIFICATE, WEB_MARKER};
use crate::types::NodeName;
use crate::types::shell::ShellScript;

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
    let prefix = format!("commands/{name}/{WEB_MARKER}port.");
    let port = |held: &ServiceManifest| {
        held.files.iter().find_map(|file| {
            file.path
                .as_str()
                .strip_prefix(&prefix)?
                .parse::<u16>()
                .ok()
        })
    };
    let (mut servers, mut check, mut has_hop) = (String::new(), check, false);
    for machine in serving
        .iter()
        .filter_map(|machine| world.mesh.nodes.get(machine))
    {
        let Some((held, port)) = world
            .machine(&machine.name)
            .holds(name)
            .and_then(|held| Some((held, port(held)?)))
        else {
            continue;
        };
        let host = if machine.name == node.name {
            "127.0.0.1"
        } else {
            machine.host()
        };
        servers += &format!("{} {host} {port} {SERVER_OPTIONS}\n", machine.name);
        check = check.filter(|check| held.command(name, &check_marker(check)).is_some());
        has_hop |= held
            .command(name, crate::state::steps::OVERLAP.name)
            .is_some();
    }
    let mut backend = check.and_then(health_check).unwrap_or_default();
    if has_hop {
        backend += "retry-on conn-failure 425\nhttp-response set-status 503 if { status 425 }\n";
        if backend.starts_with("retry-on") {
            // The hop accepts connections even without a process.
            backend += "option httpchk\nhttp-check send meth OPTIONS uri /\nhttp-check expect ! status 425\n";
        }
    }
    backend.extend(route.directives.iter().flat_map(|line| [line, "\n"]));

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
    let mut files = vec![
        balancer(),
        ("route".to_owned(), settings.finish()),
        ("servers".to_owned(), servers),
        ("backend".to_owned(), backend),
    ];
    let steps = [
        (Step::Test.name(), "test"),
        (Step::Apply.name(), "add"),
        (Step::Check.name(), "check"),
        (Step::Remove.name(), "remove"),
    ];
    let steps = steps
        .into_iter()
        .chain((route.tls != Tls::None).then_some((CERTIFICATE.name, "certificate")));
    files.extend(steps.map(|(step, action)| (step.to_owned(), call(action, &key) + "\n")));
    files
}

/// `None` for a check with templates, whose values differ between machines.
fn health_check(check: &HttpCheck) -> Option<String> {
    let url = HttpCheck::parse_url(&check.url)
        .ok()
        .filter(|url| !url.is_https())?;
    let quote = |text: &str| format!("'{}'", text.replace('%', "%%").replace('\'', r"'\''"));
    let host = check
        .headers
        .get("host")
        .cloned()
        .unwrap_or_else(|| url.authority());
    let mut send = format!(
        "http-check send meth GET uri {} ver HTTP/1.1 hdr host {}",
        quote(url.path()),
        quote(&host)
    );
    for (name, value) in check.headers.iter().filter(|(name, _)| *name != "host") {
        send += &format!(" hdr {name} {}", quote(value));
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
    (!has_templates)
        .then(|| format!("option httpchk\n{send}\nhttp-check expect status {statuses}\n"))
}
