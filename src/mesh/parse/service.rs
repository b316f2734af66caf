//! Parses `[services.*]`, except for `consumes`, which depends on other services.

use std::collections::BTreeMap;

use camino::{Utf8Path, Utf8PathBuf};
use toml::de::DeValue;

use super::file::{FileSpans, files};
use super::headers::{Section, explain_dotted_names};
use super::input::{Input, Table, parse_name};
use super::machine::Machines;
use super::misplaced_keys::MAX_LOOKUPS;
use super::raw::application::OrTable;
use super::raw::schema::{kind_with, required_keys};
use super::read_error::{listed, missing_key, nearest_of_many, quoted};
use super::reader::{read, read_table_with};
use super::strings::MetricsSource;
use super::strings::{Limit, Machines as Named, MachinesRef};
use super::{application, image, provider_tls, raw, service_settings, service_signals, setup};
use crate::kinds;
use crate::kinds::{Custom, ExecOptions, Provider};
use crate::mesh::diagnostics::span::{At, Problem, Span};
use crate::mesh::model::{FileDeclaration, Limits, Move, Owner, Provides, Service};
use crate::mesh::tree::{EmptySubmodule, PrivateFiles, SourceDirectory};
use crate::mesh::{DeployPolicy, WaveSize};
use crate::types::{NodeName, ReleasePath, ServiceName, Tag, nearest};

/// All services being parsed.
pub(crate) type Drafts<'a> = BTreeMap<ServiceName, Draft<'a>>;

/// A partly parsed service, with the spans needed for later validation.
pub(crate) struct Draft<'a> {
    pub service: Service,
    /// `None` without `rollout` and `migrate`.
    pub policy: Option<DeployPolicy>,
    /// Expanded once all services are read.
    pub web: Option<At<raw::web::Web>>,
    /// The value of `metrics` if that is a path, which the expansion of `web` completes.
    pub metrics_path: Option<String>,
    /// `None` if the value is not a table, which has been reported.
    pub table: Option<Table<'a>>,
    /// The span of the service name.
    pub span: Span,
    /// The machine selectors, each with its key (`node` or `nodes`).
    pub named: Vec<(&'static str, At<Named>)>,
    /// The span of the `provides` key, if present.
    pub provides: Option<Span>,
    /// The source files that the provider kind needs.
    pub kind_sources: Vec<At<ReleasePath>>,
    /// The spans of each file, in the order of `service.files`.
    pub files: Vec<FileSpans>,
    /// The `path` of each source that is missing or empty. The service's own directory is the empty path.
    pub missing_destinations: Vec<Utf8PathBuf>,
    pub source_directories: Vec<SourceDirectory>,
    pub empty_submodules: Vec<EmptySubmodule>,
    /// The span of each provider name in `consumes`.
    pub consumes: BTreeMap<ServiceName, Span>,
}

impl<'a> Draft<'a> {
    pub fn new(name: ServiceName, span: Span, table: Option<Table<'a>>) -> Self {
        Self {
            service: Service::new(name),
            table,
            span,
            policy: None,
            web: None,
            metrics_path: None,
            named: Vec::new(),
            provides: None,
            kind_sources: Vec::new(),
            files: Vec::new(),
            missing_destinations: Vec::new(),
            source_directories: Vec::new(),
            empty_submodules: Vec::new(),
            consumes: BTreeMap::new(),
        }
    }

    /// The files, apart from those whose missing source may be a directory.
    pub fn known_files(&self) -> impl Iterator<Item = (&FileDeclaration, &FileSpans)> {
        let files = self.service.files.iter().zip(&self.files);
        files.filter(|(_, spans)| !spans.is_missing)
    }

    /// The empty submodules, each with the directories inside it that other sources fill.
    pub fn resolved_submodules(&self) -> Vec<EmptySubmodule> {
        let mut submodules = self.empty_submodules.clone();
        for submodule in &mut submodules {
            // A source for the submodule's whole directory says nothing about a file's origin.
            let destinations = self
                .source_directories
                .iter()
                .map(|directory| &directory.destination);
            let inside = destinations.filter(|other| {
                other.starts_with(&submodule.destination) && **other != submodule.destination
            });
            submodule.other_destinations = inside.cloned().collect();
        }
        submodules
    }

    /// Whether a missing source may have a file at or below `path`.
    pub fn may_lack(&self, path: &Utf8Path) -> bool {
        self.missing_destinations.iter().any(|missing| {
            missing.is_absolute() == path.is_absolute()
                && (path.starts_with(missing) || missing.starts_with(path))
        })
    }
}

pub(crate) fn read_all<'a>(
    items: &BTreeMap<&'a str, Input<'a>>,
    directory: &Utf8Path,
    private: &PrivateFiles,
    problems: &mut Vec<Problem>,
) -> Drafts<'a> {
    let mut drafts = Vec::with_capacity(items.len());
    let (before, all) = (problems.len(), Section::services());
    for (name, input) in items {
        let name = parse_name(name, *input, ServiceName::new, problems);
        let table = match all.table(*input) {
            Ok(table) => Some(table),
            Err(problem) => {
                problems.push(problem);
                None
            }
        };
        let Some(name) = name else {
            if let Some(table) = table {
                // Parse under a placeholder name to report the remaining errors.
                if let Ok(any) = ServiceName::new("service") {
                    draft(any, input.key, Some(table), directory, private, problems);
                }
            }
            continue;
        };
        let draft = draft(name.clone(), input.key, table, directory, private, problems);
        drafts.push((name, draft));
    }
    let found = problems.get_mut(before..).unwrap_or_default();
    explain_dotted_names::<raw::Service>(items, found, "a service", |_, full_name| {
        format!("write `[services.{}]`", full_name.replace('.', "-"))
    });
    drafts.into_iter().collect() // Already sorted, so the map is built in bulk.
}

fn draft<'a>(
    name: ServiceName,
    span: Span,
    table: Option<Table<'a>>,
    directory: &Utf8Path,
    private: &PrivateFiles,
    problems: &mut Vec<Problem>,
) -> Draft<'a> {
    let mut draft = Draft::new(name, span, table);
    let Some(table) = table else { return draft };
    let mut listen = None;
    if let Some(raw) = read::<raw::Service>(table, problems) {
        draft.policy = policy(&raw, problems);
        service_settings::read(&raw, &mut draft.service, problems);
        image::read(&raw, &mut draft.service, (directory, private), problems);
        draft.service.apply = application::apply(&raw);
        if let (Some(_), Some(nodes)) = (&raw.node, &raw.nodes) {
            problems.push(Problem::new(
                nodes.span,
                "`node` and `nodes` cannot both be set",
                "list all machines in `nodes`",
            ));
        }
        let nodes = raw.nodes.into_iter().flat_map(|nodes| nodes.value);
        draft.named.extend(raw.node.map(|node| ("node", node)));
        draft.named.extend(nodes.map(|node| ("nodes", node)));
        let service = &mut draft.service;
        let user = raw.user.and_then(|user| Owner::parse(user.0.as_str()));
        service.owner = raw.owner.map(|owner| owner.0).or(user);
        listen = raw.listen;
        draft.web = raw.web;
        service.test = raw.test;

        service.is_never_restarted =
            matches!(&raw.check, Some(OrTable::Table(check)) if check.restart == Some(false));
        service.check = match raw.check {
            Some(OrTable::Short(command)) => Some(command),
            _ => None,
        };
        service.remove = raw.remove;
        match raw.metrics.map(|metrics| metrics.0) {
            Some(MetricsSource::Url(url)) => service.metrics = Some(url),
            Some(MetricsSource::Path(_)) if draft.web.is_none() => problems.push(Problem::new(
                table.get("metrics").map_or(draft.span, Input::span),
                "`metrics` may be a path only with `web`",
                "write the whole URL, like \"http://127.0.0.1:8000/metrics\"",
            )),
            Some(MetricsSource::Path(path)) => draft.metrics_path = Some(path),
            None => {}
        }
        service.signals = raw
            .signals
            .map(|signals| service_signals::read(signals, table, directory, problems));
        service.moves = raw.moves.unwrap_or(match draft.web {
            Some(_) => Move::StartFirst,
            None => Move::StopFirst,
        });
        service.limits = limits(raw.limits);
    }
    if let Some(input) = table.get("provides") {
        draft.provides = Some(input.key);
        match input.table("`provides`") {
            Ok(table) => provides(&mut draft, table, directory, problems),
            Err(problem) => problems.push(Problem {
                help: Some("write `provides = { kind = \"…\" }`".into()),
                ..problem
            }),
        }
    }
    if let Some(input) = table.get("files") {
        let files = files(&mut draft, input, directory, private, problems);
        (draft.service.files, draft.files) = files.into_iter().unzip();
    }
    setup::describe_server(&mut draft, listen.is_some());
    draft.service.setup.listener = setup::listener(&draft, listen.as_ref(), problems);
    draft
}

fn policy(raw: &raw::Service, problems: &mut Vec<Problem>) -> Option<DeployPolicy> {
    let mut policy = DeployPolicy {
        migrate: application::migrate(raw, problems),
        ..DeployPolicy::default()
    };
    if let Some(rollout) = &raw.rollout {
        policy.soak = rollout.soak.as_ref().map(|limit| limit.0);
        policy.waves = waves(rollout, problems);
    }
    if let Some(limit) = raw
        .limits
        .as_ref()
        .and_then(|limits| limits.migrate.as_ref())
    {
        policy.migrate_timeout = limit.0;
    }
    (raw.rollout.is_some() || raw.migrate.is_some()).then_some(policy)
}

fn waves(rollout: &raw::rollout::Rollout, problems: &mut Vec<Problem>) -> Vec<WaveSize> {
    let Some(At { span, value: waves }) = &rollout.waves else {
        return vec![WaveSize::Machines(std::num::NonZeroUsize::MIN)];
    };
    // An invalid size has been reported and dropped.
    let is_inside = |problem: &Problem| {
        problem.span.file == span.file && (span.start..span.end).contains(&problem.span.start)
    };
    if waves.is_empty() && !problems.iter().any(is_inside) {
        problems.push(Problem::new(
            *span,
            "`waves` needs at least one size",
            "write `waves = [1, \"50%\"]`",
        ));
    }
    waves.iter().map(|wave| wave.0).collect()
}

pub(crate) fn limits(raw: Option<raw::Limits>) -> Limits {
    let default = Limits::default();
    let Some(raw) = raw else { return default };
    let or = |limit: Option<Limit>, default| limit.map_or(default, |limit| limit.0);
    Limits {
        test: or(raw.test, default.test),
        load: or(raw.load, default.load),
        apply: or(raw.apply, default.apply),
        check: or(raw.check, default.check),
        remove: or(raw.remove, default.remove),
    }
}

fn provides(
    draft: &mut Draft<'_>,
    table: Table<'_>,
    directory: &Utf8Path,
    problems: &mut Vec<Problem>,
) {
    let before = problems.len();
    let Some(common) = read::<raw::ProvidesCommon>(table.only(raw::PROVIDES), problems) else {
        return;
    };
    let Some(kind) = common.kind else {
        if problems.len() == before {
            problems.push(Problem::new(
                table.key,
                "missing key `kind`",
                format!("add `kind`: {}", kind_choices()),
            ));
        }
        return;
    };
    let rest = table.without(if kinds::is_built_in(&kind.value) {
        raw::PROVIDES_WITH_TLS
    } else {
        raw::PROVIDES
    });
    let provider = if kinds::NAMES.contains(&kind.value.as_str()) {
        let read = problems.len();
        let is_callee = !kinds::is_built_in(&kind.value)
            && Custom::ACCOUNT_KEYS
                .iter()
                .all(|key| table.get(key).is_none());
        let provider = read_table_with(rest, problems, |reader| {
            if is_callee {
                return Custom::read_callee(reader).map(Provider::Custom);
            }
            Provider::read(&kind.value, reader)
                .unwrap_or_else(|| Err(serde::de::Error::custom("unknown provider kind")))
        });
        let found = problems.iter_mut().take(MAX_LOOKUPS).skip(read);
        add_kind_hints(rest, &kind.value, found);
        if provider.is_none() && !is_callee {
            // serde stops at the first missing key; report them all.
            let keys = required_keys(&kind.value);
            let missing = keys.iter().filter(|key| table.get(key).is_none());
            problems.extend(missing.map(|key| missing_key(table.key, key)));
        }
        provider
    } else {
        problems.push(Problem::new(
            kind.span,
            format!("unknown provider kind {}", quoted(&kind.value)),
            match nearest(&kind.value, kinds::NAMES.iter().copied()) {
                Some(near) => format!("did you mean \"{near}\"?"),
                None => format!("expected {}", kind_choices()),
            },
        ));
        None
    };
    let Some(provider) = provider else { return };
    let (tls, ca) = provider_tls::read_tls(&provider, table, directory, problems);
    draft.kind_sources = provider
        .kind()
        .sources()
        .into_iter()
        .map(|path| At {
            span: span_of_text(rest, path.as_str()).unwrap_or(table.key),
            value: path.clone(),
        })
        .collect();
    let declared = table.get("port").is_some();
    let port = match common.port.map(|port| port.0) {
        None if declared => return,
        port => port.or_else(|| provider.kind().default_port(tls)),
    };
    let Some(port) = port else {
        problems.push(Problem::new(
            table.key,
            format!("provider kind \"{}\" has no default port", provider.name()),
            "add `port = …`",
        ));
        return;
    };
    draft.service.is_public = common.public;
    draft.service.states_tls = table.get("tls").is_some();
    draft.service.provides = Some(Provides {
        provider,
        host: common.host.map(|host| host.0),
        port,
        tls,
        ca,
        runs: ExecOptions {
            user: common.user.map(|user| user.0),
            via: common.via,
        },
    });
}

/// Adds a hint to unknown keys that another provider kind accepts, since the mistake may be in `kind`.
fn add_kind_hints<'p>(
    rest: Table<'_>,
    kind: &str,
    problems: impl Iterator<Item = &'p mut Problem>,
) {
    for problem in problems {
        let key = rest.entries().find(|(_, input)| input.key == problem.span);
        let other = key.and_then(|(key, _)| kind_with(key));
        if let Some(other) = other.filter(|other| *other != kind) {
            problem.help = Some(format!("this key belongs to provider kind \"{other}\""));
        }
    }
}

fn kind_choices() -> String {
    let names = kinds::NAMES.iter().map(|name| format!("\"{name}\""));
    format!(
        "{}; a server without accounts needs only {}",
        listed(names.collect(), "or"),
        Custom::CALLEE_EXAMPLE
    )
}

/// The span of the first string value equal to `text`.
fn span_of_text(table: Table<'_>, text: &str) -> Option<Span> {
    table.entries().find_map(|(_, input)| {
        let found = matches!(input.value.get_ref(), DeValue::String(value) if value == text);
        found.then(|| input.span())
    })
}

/// Resolves each service's machine names and tags.
pub(crate) fn assign(drafts: &mut Drafts<'_>, machines: &Machines, problems: &mut Vec<Problem>) {
    for draft in drafts.values_mut() {
        let route = draft.service.route.as_ref();
        let service = route
            .map_or(&draft.service.name, |route| &route.service)
            .clone();
        for (key, named) in &draft.named {
            match &named.value.0 {
                MachinesRef::Node(name) => {
                    if machines.declared.contains_key(name) {
                        draft.service.nodes.insert(name.clone());
                    } else {
                        problems.push(Problem::new(
                            named.span,
                            format!("unknown machine {name}"),
                            match nearest_of_many(
                                name.as_str(),
                                machines.declared.keys().map(NodeName::as_str),
                                problems.len(),
                            ) {
                                // With numbered names, a removed web3 looks like a typo for web2.
                                Some(near) => format!(
                                    "did you mean \"{near}\"? If {name} was removed, also remove it from `{key}` of \
                                     {service}"
                                ),
                                None => format!(
                                    "declare `[nodes.{name}]`, or remove it from `{key}` of {service}"
                                ),
                            },
                        ));
                    }
                }
                MachinesRef::Tag(tag) => match machines.tagged.get(tag) {
                    Some(members) => draft.service.nodes.extend(members.iter().cloned()),
                    None => problems.push(Problem::new(
                        named.span,
                        format!("no machine has the tag @{tag}"),
                        match nearest_of_many(
                            tag.as_str(),
                            machines.tagged.keys().map(Tag::as_str),
                            problems.len(),
                        ) {
                            Some(near) => format!("did you mean \"@{near}\"?"),
                            None => format!(
                                "add `tags = [\"{tag}\"]` to a machine, or remove the tag from `{key}` of {service}"
                            ),
                        },
                    )),
                },
            }
        }
    }
}
