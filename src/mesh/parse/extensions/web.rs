//! Expands `web` into the service's port, check and drain, and into a service for its balancers.

mod paths;

use std::collections::BTreeMap;

use super::setup::network;
use crate::mesh::diagnostics::span::{At, Problem, Span};
use crate::mesh::extensions::application::ProcessName;
use crate::mesh::extensions::drain::{Drain, DrainMethod};
use crate::mesh::extensions::web::{
    DRAIN_SECONDS, Overlap, Pages, Route, Tls, WebProcess, is_wildcard, route_key,
};
use crate::mesh::parse::raw::web::{ProcessChoice, Web};
use crate::mesh::parse::read_error::quoted;
use crate::mesh::parse::service::{Draft, Drafts};
use crate::mesh::parse::strings::Machines;
use crate::types::{Digest, MeshName, ScrapeUrl, SecretName, ServiceName};

const LETS_ENCRYPT: &str = "https://acme-v02.api.letsencrypt.org/directory";
/// Each service takes three ports from here on, all below the kernel's ephemeral range.
const FIRST_PORT: u16 = 20_000;
const PORT_SLOTS: u16 = 4_000;
const MAX_PAGES: usize = 16;
const MAX_PATH_BYTES: usize = 2048;
/// A line of HAProxy's configuration has at most 64 words.
const MAX_ENTRIES: usize = 40;
const DOMAIN_HINT: &str = "write a DNS name in ASCII, like \"shop.example\" or \"*.shop.example\", without a scheme or a port";
const SECTIONS: [&str; 14] = [
    "global",
    "defaults",
    "frontend",
    "backend",
    "listen",
    "server",
    "peers",
    "resolvers",
    "userlist",
    "cache",
    "program",
    "ring",
    "mailers",
    "http-errors",
];

/// Adds a service `NAME-web` for each service with `web`. Runs before machines are assigned.
pub(crate) fn expand(
    drafts: &mut Drafts<'_>,
    mesh: &MeshName,
    is_secret: impl Fn(&SecretName) -> bool,
    problems: &mut Vec<Problem>,
) {
    let (mut routes, mut placements) = (BTreeMap::new(), BTreeMap::new());
    for (name, draft) in drafts.iter() {
        if let Some(At { value: web, span }) = &draft.web {
            routes.insert(name.clone(), route(name, web, *span, &is_secret, problems));
            placements.insert(name.clone(), balancers(draft, web));
        }
    }
    paths::attach(drafts, &mut routes, problems);
    let (mut generated, mut owners) = (Vec::new(), BTreeMap::new());
    for (name, draft) in drafts.iter_mut() {
        let Some((At { value: web, span }, route)) = draft.web.take().zip(routes.remove(name))
        else {
            continue;
        };
        let Ok(via) = ServiceName::new(&format!("{name}-web")) else {
            problems.push(Problem::bare(
                span,
                "the name of a service with `web` may have at most 59 characters",
            ));
            continue;
        };
        let result = configure(draft, mesh, &web, &route, &via);
        problems.extend(
            result
                .err()
                .map(|(message, hint)| Problem::new(span, message, hint)),
        );
        for claim in &route.domains {
            if let Some(other) = owners.insert(claim.clone(), name.clone()) {
                problems.push(Problem::new(
                    span,
                    format!("{claim} belongs to {other} already"),
                    "to share a domain, give one service `under` and `paths` instead of `domains`",
                ));
            }
        }
        let mut balancer = Draft::new(via, span, None);
        // The paths of a service without machines keep their route, so that they do not reach the parent.
        let placement = placements.get(&route.origin().service);
        balancer.named = placement.cloned().unwrap_or_default();
        let for_tls: &[&str] = match route.tls {
            Tls::Acme { .. } => &["ca-certificates", "dehydrated"],
            Tls::Declared { .. } => &["ca-certificates"],
            Tls::None => &[],
        };
        let packages = for_tls
            .iter()
            .copied()
            .chain(["haproxy", "openssl", "socat"]);
        balancer.extensions.setup.packages = packages.map(str::to_owned).collect();
        balancer.extensions.route = Some(route);
        balancer.service.moves = crate::mesh::Move::StartFirst;
        generated.push(balancer);
    }
    for balancer in generated {
        let (name, span) = (balancer.service.name.clone(), balancer.span);
        if drafts.insert(name.clone(), balancer).is_some() {
            problems.push(Problem::new(
                span,
                format!("`web` generates the service {name}, which is declared too"),
                "rename that service",
            ));
        }
    }
}

fn balancers(draft: &Draft<'_>, web: &Web) -> Vec<(&'static str, At<Machines>)> {
    match &web.on {
        Some(on) if !draft.named.is_empty() => on
            .value
            .as_slice()
            .iter()
            .map(|named| {
                (
                    "on",
                    At {
                        value: named.clone(),
                        span: on.span,
                    },
                )
            })
            .collect(),
        _ => draft.named.clone(),
    }
}

/// Sets the port, the check and the drain of the service itself. An error has a message and a hint.
fn configure(
    draft: &mut Draft<'_>,
    mesh: &MeshName,
    web: &Web,
    route: &Route,
    via: &ServiceName,
) -> Result<(), (String, &'static str)> {
    let error = |message: &str, hint| Err((message.to_owned(), hint));
    let (key, settings) = (route_key(mesh, &draft.service.name), &mut draft.extensions);
    let method = DrainMethod::Haproxy {
        backend: key.clone(),
        is_managed: true,
    };
    if settings
        .drain
        .replace(Drain {
            via: via.clone(),
            method,
            timeout_seconds: route.drain_seconds.unwrap_or(DRAIN_SECONDS),
        })
        .is_some()
    {
        return error(
            "`web` and `drain` cannot both be set",
            "`web` drains through its own balancer",
        );
    }
    let application = &mut settings.application;
    let daemons = Vec::from_iter(
        application
            .run
            .iter()
            .filter(|(_, process)| process.schedule.is_none()),
    );
    let is_selected = |name: &ProcessName| match &web.process {
        Some(ProcessChoice(wanted)) => wanted.as_ref() == Some(name),
        None => daemons.len() == 1 || name.as_str() == "web",
    };
    let selected = daemons.iter().find(|(name, _)| is_selected(name));
    let socket = selected.and_then(|(_, process)| process.socket.as_ref());
    let process = selected
        .filter(|_| socket.is_none())
        .map(|(name, _)| (*name).clone());
    let derived = derived_port(&key);
    let fixed = web
        .port
        .map(|port| port.0)
        .or(socket.and_then(|socket| socket.rsplit(':').next()?.parse().ok()));
    let is_named = matches!(web.process, Some(ProcessChoice(Some(_))));
    let is_outside_run = matches!(web.process, Some(ProcessChoice(None)));
    if is_outside_run && fixed.is_none() {
        return error(
            "`web.process = false` needs `web.port`",
            "set it to the port of the daemon that answers the requests",
        );
    }
    if is_outside_run && application.container_port().is_some() {
        return error(
            "`web.process = false` leaves no process for `image.port`",
            "remove one of the two keys",
        );
    }
    if (process.is_none() && fixed.is_none()) || (selected.is_none() && is_named) {
        return error(
            "`web` finds no process that listens on `$PORT`",
            "name it in `web.process`, or set `web.port`",
        );
    }
    if selected.is_some_and(|(_, process)| process.is_single) {
        return error(
            "the process that serves `web` cannot have `everywhere = false`",
            "remove the key, or place the service on one machine",
        );
    }
    let has_own_port = application.container_port().is_some();
    let uses_healthcheck =
        has_own_port && application.http_check.is_none() && draft.service.check.is_none();
    if process.is_some() && !has_own_port && application.env.contains_key("PORT") {
        return error(
            "`web` sets `PORT`",
            "move the value from `env` to `web.port`",
        );
    }
    let port = fixed.unwrap_or(derived);
    if let Some(path) = &draft.metrics_path {
        let url = ScrapeUrl::new(&format!("http://127.0.0.1:{port}{path}"));
        let invalid = |cause| {
            (
                format!("`metrics`: {cause}"),
                "write a path like \"/metrics\"",
            )
        };
        draft.service.metrics = Some(url.map_err(invalid)?);
    }
    let check = application
        .http_check
        .as_mut()
        .filter(|check| check.url.starts_with('/'));
    if web.overlap && (process.is_none() || (check.is_none() && !uses_healthcheck)) {
        return error(
            "`overlap` needs a process without `socket`, and a check that it can send to either instance",
            "write `check = { http = \"/\" }`, with a path only",
        );
    }
    if let Some(check) = check {
        check.url.insert_str(0, &format!("http://127.0.0.1:{port}"));
        let hosts = route.hosts();
        for (name, value) in [
            ("host", hosts.first().map_or("localhost", String::as_str)),
            ("x-forwarded-proto", route.scheme()),
        ] {
            check
                .headers
                .entry(name.to_owned())
                .or_insert_with(|| value.to_owned());
        }
    }
    if let Some(file) = settings
        .persist
        .iter()
        .find(|path| web.overlap && !path.is_directory)
    {
        return Err((
            format!("with `overlap`, two instances would write the persistent file {file}"),
            "remove `overlap`: requests then wait during a restart",
        ));
    }
    let overlap = web.overlap.then_some(Overlap {
        port: derived + 1,
        hop_port: derived + 2,
        drain_seconds: route.drain_seconds,
    });
    application.web = Some(WebProcess {
        process,
        port,
        overlap,
        pages: pages(web, route)?,
    });
    settings.add_overlap_packages();
    Ok(())
}

fn pages(web: &Web, route: &Route) -> Result<Option<Pages>, (String, &'static str)> {
    if web.pages.len() > MAX_PAGES {
        return Err((
            format!("`web.pages` has more than {MAX_PAGES} pages"),
            "every check requests all of them, so list only the main ones",
        ));
    }
    for path in &web.pages {
        let is_plain = path
            .chars()
            .all(|c| c.is_ascii_graphic() && !"#{}".contains(c));
        if !path.starts_with('/') || !is_plain {
            return Err((
                format!("`web.pages`: invalid path {}", quoted(path)),
                "write a percent-encoded path without the domain, like \"/login\"",
            ));
        }
        if path.len() > MAX_PATH_BYTES {
            return Err((
                format!("`web.pages`: a path exceeds {MAX_PATH_BYTES} bytes"),
                "list a shorter one",
            ));
        }
    }
    Ok((!web.pages.is_empty()).then(|| Pages {
        paths: web.pages.clone(),
        domains: route.hosts(),
        scheme: route.scheme().to_owned(),
    }))
}

/// The first of the three ports of the route `key`.
fn derived_port(key: &str) -> u16 {
    let digest = Digest::of(key.as_bytes()).short();
    let number = u16::from_str_radix(digest.get(..4).unwrap_or_default(), 16);
    FIRST_PORT + 3 * (number.unwrap_or_default() % PORT_SLOTS)
}

/// The ports on which the service's own processes listen. Services may share the fixed port of another daemon.
fn own_ports(draft: &Draft<'_>) -> Vec<u16> {
    let application = &draft.extensions.application;
    let Some(web) = &application.web else {
        return Vec::new();
    };
    let suffix = format!(":{}", web.port);
    let mut sockets = application
        .run
        .values()
        .filter_map(|process| process.socket.as_ref());
    let has_socket = sockets.any(|socket| format!(":{socket}").ends_with(&suffix));
    let is_derived =
        web.process.is_some() && (FIRST_PORT..FIRST_PORT + 3 * PORT_SLOTS).contains(&web.port);
    let overlap = web
        .overlap
        .iter()
        .flat_map(|overlap| [overlap.port, overlap.hop_port]);
    (has_socket || is_derived)
        .then_some(web.port)
        .into_iter()
        .chain(overlap)
        .collect()
}

/// Reports services that have the same port on one machine. Runs after machines are assigned.
pub(crate) fn validate_ports(drafts: &Drafts<'_>, problems: &mut Vec<Problem>) {
    let mut owners = BTreeMap::new();
    for (name, draft) in drafts {
        let mut conflict = None;
        for port in own_ports(draft) {
            for node in &draft.service.nodes {
                if let Some(other) = owners.insert((node, port), name) {
                    conflict
                        .get_or_insert(format!("port {port} on {node} belongs to {other} already"));
                }
            }
        }
        let hint = "set `web.port`, or rename a service if both have `overlap`";
        problems.extend(conflict.map(|message| Problem::new(draft.span, message, hint)));
    }
}

/// Notes where a hop need not listen on the network. Runs after machines are assigned.
pub(crate) fn find_local_hops(drafts: &mut Drafts<'_>) {
    let routes = drafts.values().filter_map(|draft| {
        Some((
            draft.extensions.route.as_ref()?.service.clone(),
            draft.service.nodes.clone(),
        ))
    });
    for (name, balancers) in Vec::from_iter(routes) {
        if let Some(draft) = drafts.get_mut(&name) {
            draft.extensions.has_local_balancer =
                balancers.len() == 1 && balancers == draft.service.nodes;
        }
    }
}

fn route(
    service: &ServiceName,
    web: &Web,
    span: Span,
    is_secret: &impl Fn(&SecretName) -> bool,
    problems: &mut Vec<Problem>,
) -> Route {
    let domains = domains(web, problems);
    let mut require = |is_valid: bool, text: &At<String>, what: &str, hint: &str| {
        problems.extend((!is_valid).then(|| {
            Problem::new(
                text.span,
                format!("invalid {what} {}", quoted(&text.value)),
                hint,
            )
        }));
    };
    let is_plain = |text: &str| {
        text.len() <= 512
            && text
                .chars()
                .all(|c| c.is_ascii_alphanumeric() || "@.:/_+-%[]".contains(c))
    };
    if let Some(email) = &web.email {
        let has_domain = email
            .value
            .split_once('@')
            .is_some_and(|(user, domain)| !user.is_empty() && is_domain(domain));
        require(
            has_domain && is_plain(&email.value),
            email,
            "address",
            "write one e-mail address",
        );
    }
    if let Some(acme) = &web.acme {
        require(
            acme.value.starts_with("https://") && is_plain(&acme.value),
            acme,
            "URL",
            "write the authority's directory URL, starting with https://",
        );
    }
    for line in &web.haproxy {
        let is_directive = line
            .value
            .split_whitespace()
            .next()
            .is_some_and(|word| !SECTIONS.contains(&word) && !word.starts_with('.'));
        require(
            is_directive && !line.value.contains(char::is_control),
            line,
            "directive",
            "write one line of a backend section, other than `server`",
        );
    }
    let tls = match (
        &web.email,
        &web.certificate,
        &web.key,
        web.https.unwrap_or(true),
    ) {
        _ if web.under.is_some() || domains.is_empty() => Tls::None,
        (Some(email), None, None, true) => Tls::Acme {
            directory: web
                .acme
                .as_ref()
                .map_or(LETS_ENCRYPT, |url| &url.value)
                .to_owned(),
            email: email.value.clone(),
        },
        (None, Some(certificate), Some(key), true) => {
            let unknown = [certificate, key]
                .into_iter()
                .filter(|name| !is_secret(name));
            problems.extend(unknown.map(|name| {
                Problem::new(
                    span,
                    format!("unknown secret {name}"),
                    "declare it in `[secrets]`",
                )
            }));
            Tls::Declared {
                certificate: certificate.clone(),
                key: key.clone(),
            }
        }
        (None, None, None, false) => Tls::None,
        _ => {
            let hint = "set either `email`, or `certificate` and `key`, or `https = false`";
            problems.push(Problem::new(
                span,
                "`web` needs one source of certificates",
                hint,
            ));
            Tls::None
        }
    };
    if domains.is_empty() && web.under.is_none() {
        problems.push(Problem::new(
            span,
            "`web` needs a domain",
            "set `domains`, or `under` and `paths`",
        ));
    }
    if domains.len().max(web.proxies.len()).max(web.haproxy.len()) > MAX_ENTRIES {
        problems.push(Problem::bare(
            span,
            format!("the lists of `web` may have at most {MAX_ENTRIES} entries"),
        ));
    }
    Route {
        silence_seconds: web.timeout.as_ref().map(|limit| limit.0.as_secs()),
        drain_seconds: web.drain_timeout.as_ref().map(|limit| limit.0.as_secs()),
        service: service.clone(),
        infers_process: web.process.is_none(),
        domains,
        paths: Vec::new(),
        under: None,
        tls,
        proxies: web
            .proxies
            .iter()
            .filter_map(|entry| {
                network(entry)
                    .map_err(|problem| problems.push(problem))
                    .ok()
            })
            .collect(),
        directives: web.haproxy.iter().map(|line| line.value.clone()).collect(),
    }
}

fn domains(web: &Web, problems: &mut Vec<Problem>) -> Vec<String> {
    let mut domains = Vec::new();
    for At { value, span } in web.domains.iter().flat_map(|list| &list.value) {
        if !is_domain(value.strip_prefix("*.").unwrap_or(value)) {
            let hint = match crate::mesh::corrections::domains(value) {
                Some(names) => format!("write \"{}\"", names.join("\", \"")),
                None => DOMAIN_HINT.to_owned(),
            };
            problems.push(Problem::new(
                *span,
                format!("invalid domain {}", quoted(value)),
                hint,
            ));
        } else if is_wildcard(value) && web.email.is_some() {
            problems.push(Problem::new(
                *span,
                format!("{value} needs your own certificate: an HTTP challenge proves no wildcard"),
                "replace `email` with `certificate` and `key`, or list each name",
            ));
        }
        domains.push(value.to_ascii_lowercase());
    }
    domains
}

pub(crate) fn is_domain(text: &str) -> bool {
    let is_label = |label: &str| {
        (1..=63).contains(&label.len())
            && !label.starts_with('-')
            && label.chars().all(|c| c.is_ascii_alphanumeric() || c == '-')
    };
    text.len() <= 253 && text.split('.').all(is_label)
}
