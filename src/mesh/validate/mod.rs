//! Consistency checks across the parts of a declaration.

mod paths;
pub(super) mod sites;
pub(super) mod source_files;

use std::collections::{BTreeMap, HashMap};

use camino::Utf8Path;

use super::diagnostics::span::{Problem, Span};
use super::model::dependency_graph::Graph;
use super::model::{CourierKind, Node};
use super::parse::input::Input;
use super::parse::machine::Machines;
use super::parse::service::{Draft, Drafts};
use super::parse::source::Sources;
use crate::kinds::SettingError;
use crate::types::{NodeName, ServiceName, nearest};

/// Runs the machine and service checks.
pub(super) fn all(
    drafts: &Drafts<'_>,
    machines: &Machines,
    directory: &Utf8Path,
    has_signals: bool,
    sources: &Sources,
    problems: &mut Vec<Problem>,
) {
    overlapping_roots(machines, sources, problems);
    manifests_machines(drafts, machines, has_signals, problems);
    for draft in drafts.values() {
        several_machines_without_host(draft, problems);
        misspelt_release(draft, problems);
        invalid_provider_settings(draft, problems);
        paths::within_service(draft, machines, sources, problems);
    }
    paths::between_services(drafts, machines, sources, problems);
    source_files::exist(drafts, directory, problems);
    duplicate_brokers(drafts, machines, sources, problems);
    conflicting_metric_scales(drafts, problems);
    cycles(drafts, problems);
}

/// A machine with the `manifests` courier is only a site: it requires `[signals]` and cannot run services.
fn manifests_machines(
    drafts: &Drafts<'_>,
    machines: &Machines,
    has_signals: bool,
    problems: &mut Vec<Problem>,
) {
    for (name, node) in &machines.nodes {
        if node.is_observed() {
            continue;
        }
        if let (false, Some(span)) = (has_signals, machines.declared.get(name)) {
            problems.push(Problem::new(
                *span,
                format!("{name} uses the \"manifests\" courier, which requires `[signals]`"),
                "add a `[signals]` table, or remove the machine",
            ));
        }
        for draft in drafts
            .values()
            .filter(|draft| draft.service.nodes.contains(name) && !is_only_scraped(draft))
        {
            problems.push(Problem::new(
                draft.span,
                format!(
                    "{} is assigned to {name}, which cannot run services: the \"manifests\" courier only writes site \
                     resources to a directory",
                    draft.service.name
                ),
                format!("unassign the service from {name}, or give {name} a different courier"),
            ));
        }
    }
}

/// Whether a service only names a metrics endpoint, so that there is nothing to deliver or run.
fn is_only_scraped(draft: &Draft<'_>) -> bool {
    let service = &draft.service;
    let commands = [
        &service.test,
        &service.apply,
        &service.check,
        &service.remove,
    ];
    service.metrics.is_some()
        && service.provides.is_none()
        && service.consumes.is_empty()
        && service.files.is_empty()
        && draft.policy.is_none()
        && draft.service.application == Default::default()
        && draft.service.setup == Default::default()
        && commands.iter().all(|command| command.is_none())
}

/// If one broker is declared as two providers, a consumer of both would get two accounts with the same name, and the
/// broker would reject the second. `custom` providers are skipped because grid does not know how they name accounts.
fn duplicate_brokers(
    drafts: &Drafts<'_>,
    machines: &Machines,
    sources: &Sources,
    problems: &mut Vec<Problem>,
) {
    let broker = |name: &ServiceName| {
        let service = &drafts.get(name)?.service;
        let provides = service.provides.as_ref()?;
        if !provides.provider.kind().declared_commands().is_empty() {
            return None;
        }
        let kind = provides.provider.name();
        let host = match &provides.host {
            Some(host) => host.as_str(),
            None => machines.nodes.get(service.nodes.first()?)?.host(),
        };
        Some((kind, host, provides.port))
    };
    for (consumer, draft) in drafts {
        let mut seen = HashMap::new();
        for provider in draft.service.consumes.keys() {
            let Some(broker) = broker(provider) else {
                continue;
            };
            let (_, host, port) = broker;
            let Some(first) = seen.insert(broker, provider) else {
                continue;
            };
            let span = drafts.get(first).map(|first| sources.reference(first.span));
            problems.push(Problem::new(
                span_of(drafts, consumer, provider),
                format!(
                    "{first} and {provider} are the same broker ({host} port {port}), so {consumer} would get two \
                     accounts with the same name"
                ),
                format!(
                    "declare the broker once ({first} is at {}) and merge the two entries in {consumer}'s \
                     `consumes`; if they are different brokers, give each its own `host` or `port`",
                    span.unwrap_or_default()
                ),
            ));
        }
    }
}

/// The host and SSH port of a machine. `None` is the controller.
type Host<'a> = Option<(&'a str, Option<u16>)>;

/// Machines that share a root on one host would overwrite each other's releases. A root nested in another could be
/// deleted when the outer one is cleaned up.
fn overlapping_roots(machines: &Machines, sources: &Sources, problems: &mut Vec<Problem>) {
    let mut seen: HashMap<(Host<'_>, &Utf8Path), &NodeName> = HashMap::new();
    for (name, node) in &machines.nodes {
        let root = Utf8Path::new(node.root.as_str());
        let Some(first) = seen.insert((host_of(node), root), name) else {
            continue;
        };
        let (Some(span), Some(other)) = (machines.declared.get(name), machines.declared.get(first))
        else {
            continue;
        };
        problems.push(Problem::new(
            *span,
            match node.courier {
                CourierKind::Ssh | CourierKind::Openssh => format!(
                    "{name} and {first} have the same address and the same root, {}",
                    node.root
                ),
                CourierKind::Local | CourierKind::Manifests => format!(
                    "{name} and {first} use the same directory on the controller, {}",
                    node.root
                ),
            },
            format!(
                "change the `{}` of one machine, or remove one; {first} is declared at {}",
                match node.courier {
                    CourierKind::Manifests => "folder",
                    _ => "root",
                },
                sources.reference(*other)
            ),
        ));
    }
    // A `manifests` directory has no releases to clean up, and must not hide a root above it from this check.
    let with_releases = || machines.nodes.iter().filter(|(_, node)| node.is_observed());
    let roots: HashMap<(Host<'_>, &Utf8Path), &Node> = with_releases()
        .map(|(_, node)| ((host_of(node), Utf8Path::new(node.root.as_str())), node))
        .collect();
    for (name, node) in with_releases() {
        let root = Utf8Path::new(node.root.as_str());
        let host = host_of(node);
        let mut above = root.ancestors().skip(1);
        let Some(enclosing) = above.find_map(|directory| roots.get(&(host, directory))) else {
            continue;
        };
        let outer = &enclosing.name;
        let (Some(span), Some(other)) = (machines.declared.get(name), machines.declared.get(outer))
        else {
            continue;
        };
        problems.push(Problem::new(
            *span,
            format!(
                "the root of {name} ({}) is inside the root of {outer} ({}) {}, so a push to {outer} could delete it",
                node.root,
                enclosing.root,
                match host {
                    Some(_) => "at the same address",
                    None => "on the controller",
                }
            ),
            format!(
                "choose `root` directories that do not overlap; {outer} is declared at {}",
                sources.reference(*other)
            ),
        ));
    }
}

fn host_of(node: &Node) -> Host<'_> {
    match node.courier {
        CourierKind::Ssh | CourierKind::Openssh => Some((node.host(), node.port)),
        CourierKind::Local | CourierKind::Manifests => None,
    }
}

fn several_machines_without_host(draft: &Draft<'_>, problems: &mut Vec<Problem>) {
    let (Some(provides), Some(span)) = (&draft.service.provides, draft.provides) else {
        return;
    };
    let nodes = &draft.service.nodes;
    if provides.host.is_none() && nodes.len() > 1 {
        problems.push(Problem::new(
            span,
            format!(
                "provider {} runs on {} machines but has no `host` for consumers to connect to",
                draft.service.name,
                nodes.len()
            ),
            "add `host = \"…\"` with a name or address that covers all of them, such as a load balancer",
        ));
    }
}

/// Reports likely misspellings of `{release}`, the only placeholder in commands. Other text in braces is passed
/// through. [`crate::types::Command`] cannot enforce this, because it must also accept commands that are already
/// deployed.
fn misspelt_release(draft: &Draft<'_>, problems: &mut Vec<Problem>) {
    let service = &draft.service;
    let own = [
        ("test", service.test.as_ref()),
        (
            "migrate",
            draft
                .policy
                .as_ref()
                .and_then(|policy| policy.migrate.as_ref()),
        ),
        ("apply", service.apply.as_ref()),
        ("check", service.check.as_ref()),
        ("remove", service.remove.as_ref()),
    ];
    let more = draft.service.commands();
    let own = (own
        .into_iter()
        .chain(more.map(|(key, command)| (key, Some(command)))))
    .map(|(key, command)| (key, command, draft.table, draft.span));
    let provides = service.provides.as_ref().map(|provides| &provides.provider);
    let of_kind = match (provides, draft.provides) {
        (Some(provider), Some(span)) => {
            let table = draft.table.and_then(|table| table.get("provides"));
            let table = table.and_then(|provides| provides.table("").ok());
            let commands = provider.kind().declared_commands().into_iter();
            commands
                .map(|(key, command)| (key, Some(command), table, span))
                .collect()
        }
        _ => Vec::new(),
    };
    for (key, command, table, fallback) in own.chain(of_kind) {
        let span = table.and_then(|table| table.get(key));
        let span = span.map_or(fallback, |command| command.key);
        let words = command
            .map(crate::types::Command::words)
            .unwrap_or_default();
        let braced = words
            .iter()
            .flat_map(|word| word.split('{').skip(1))
            .filter_map(|rest| Some(rest.split_once('}')?.0));
        for name in braced {
            if name != "release" && nearest(name, ["release"].into_iter()).is_some() {
                let problem = Problem::new(
                    span,
                    format!(
                        "unknown placeholder {{{name}}} in `{key}` of {}",
                        service.name
                    ),
                    "did you mean `{release}`?",
                );
                problems.push(problem.recoverable());
            }
        }
    }
}

/// Reports the settings that the provider's kind rejects.
fn invalid_provider_settings(draft: &Draft<'_>, problems: &mut Vec<Problem>) {
    let provides = draft.service.provides.as_ref();
    let (Some(provider), Some(span)) =
        (provides.map(|provides| &provides.provider), draft.provides)
    else {
        return;
    };
    let provides = draft.table.and_then(|table| table.get("provides"));
    for SettingError { key, message, hint } in provider.kind().validate() {
        let span = provides
            .and_then(|provides| span_of_key(provides, &key))
            .unwrap_or(span);
        let message = format!("{message} in `{key}` of {}", draft.service.name);
        problems.push(Problem::new(span, message, hint).recoverable());
    }
}

/// Reports admin logins whose secret is not declared.
pub(super) fn admin_secrets(
    drafts: &Drafts<'_>,
    secrets: &BTreeMap<&str, Input<'_>>,
    problems: &mut Vec<Problem>,
) {
    problems.extend(drafts.values().filter_map(|draft| {
        let provider = &draft.service.provides.as_ref()?.provider;
        let name = provider.kind().admin_secret()?;
        if secrets.contains_key(name.as_str()) {
            return None;
        }
        let span = span_of_key(draft.table?.get("provides")?, "admin.secret")?;
        let mut problem = Problem::new(
            span,
            format!(
                "`admin.secret` of {} is not declared in `[secrets]`",
                draft.service.name
            ),
            "declare the password as `[secrets.NAME]` and write `secret = \"NAME\"`",
        );
        // The value may be the password itself.
        problem.hidden = true;
        Some(problem)
    }));
}

/// The span of a key in a table. `outer.inner` refers to a key in a subtable.
fn span_of_key(table: Input<'_>, key: &str) -> Option<Span> {
    let table = table.table("").ok()?;
    let found = match key.split_once('.') {
        None => table.get(key)?,
        Some((outer, inner)) => table.get(outer)?.table("").ok()?.get(inner)?,
    };
    Some(found.key)
}

/// Services that wait for each other would never start.
fn cycles(drafts: &Drafts<'_>, problems: &mut Vec<Problem>) {
    let waiting = Graph::new(drafts.iter().map(|(name, draft)| {
        let consumes = draft.service.consumes.iter();
        let waits = consumes.filter(|(_, consumption)| consumption.wait);
        (name, waits.map(|(provider, _)| provider))
    }));
    for cycle in waiting.cycles() {
        let names = cycle.iter().chain(cycle.first());
        let names: Vec<&str> = names.map(|name| name.as_str()).collect();
        let (Some(first), Some(second)) = (cycle.first(), cycle.get(1)) else {
            continue;
        };
        problems.push(Problem::new(
            span_of(drafts, first, second),
            format!("dependency cycle between services: {}", names.join(" -> ")),
            format!(
                "if {first} retries its connection, let it start without waiting: `consumes = {{ {second} = {{ wait \
                 = false }} }}`"
            ),
        ));
    }
}

fn span_of(drafts: &Drafts<'_>, consumer: &ServiceName, provider: &ServiceName) -> Span {
    let draft = drafts.get(consumer);
    draft
        .and_then(|draft| draft.consumes.get(provider).copied())
        .or(draft.map(|draft| draft.span))
        .unwrap_or(Span::new(0, 0..0))
}

/// A metric must have the same scale throughout the mesh, because sites identify their peers' metrics by name alone.
fn conflicting_metric_scales(drafts: &Drafts<'_>, problems: &mut Vec<Problem>) {
    let mut known = HashMap::new();
    for (name, draft) in drafts {
        let maps = draft
            .service
            .signals
            .iter()
            .flat_map(|signals| &signals.maps);
        for (signal, metric) in maps {
            let is_part = signal.is_part();
            let (first, was_part) = *known.entry(metric).or_insert((name, is_part));
            if was_part == is_part {
                continue;
            }
            let span = draft.table.and_then(|table| table.get("signals"));
            problems.push(Problem::new(
                span.map_or(draft.span, |input| input.key),
                format!(
                    "{metric} is mapped to a queue depth (unbounded) and also to a fraction (0 to 1){}",
                    if first == name {
                        String::new()
                    } else {
                        format!(", by {first} and {name}")
                    }
                ),
                "remove one of the mappings",
            ));
        }
    }
}
