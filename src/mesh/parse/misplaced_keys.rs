//! Hints for unknown keys that belong in another table, or that other tools use for one of grid's keys.

use std::collections::{BTreeMap, HashMap};

use toml::de::DeValue;

use super::input::{Input, Table};
use super::raw;
use super::raw::schema::{is_consumer_option, keys_of, kind_has, kind_with};
use crate::mesh::diagnostics::span::{Problem, Span};

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum TableKind {
    /// `[mesh]`.
    Mesh,
    /// `[nodes.NAME]`, and `[defaults]`.
    Machine,
    /// `[services.NAME]`.
    Service,
    /// `provides` of a service.
    Provides,
    /// One of the `files` of a service.
    File,
    /// `limits` of a service.
    Limits,
    /// An entry of `consumes`.
    Consumption,
}

/// The tables of a service, in search order.
const SERVICE_TABLES: [TableKind; 5] = [
    TableKind::Service,
    TableKind::Provides,
    TableKind::File,
    TableKind::Limits,
    TableKind::Consumption,
];
/// The tables to search when no related table accepts the key.
const UNRELATED_TABLES: [TableKind; 5] = [
    TableKind::Mesh,
    TableKind::Machine,
    TableKind::Service,
    TableKind::Provides,
    TableKind::File,
];

impl TableKind {
    /// Whether this table accepts `key`. For `provides`, the answer depends on the provider kind of `service`.
    fn has(self, key: &str, service: Option<Table<'_>>) -> bool {
        let is_in = |keys: Vec<String>| keys.iter().any(|known| known == key);
        match self {
            Self::Mesh => is_in(keys_of::<raw::Mesh>()),
            Self::Machine => is_in(keys_of::<raw::Node>()),
            Self::Service => is_in(keys_of::<raw::Service>()),
            Self::File => is_in(keys_of::<raw::File>()),
            Self::Limits => is_in(keys_of::<raw::Limits>()),
            Self::Consumption => raw::CONSUMPTION.contains(&key) || is_consumer_option(key),
            Self::Provides => {
                let of_kind = match service.and_then(kind_of) {
                    Some(kind) => kind_has(kind, key),
                    None => kind_with(key).is_some(),
                };
                raw::PROVIDES.contains(&key) || of_kind
            }
        }
    }

    /// The key of this table within a service.
    fn key(self) -> Option<&'static str> {
        match self {
            Self::Provides => Some("provides"),
            Self::File => Some("files"),
            Self::Limits => Some("limits"),
            Self::Consumption => Some("consumes"),
            Self::Mesh | Self::Machine | Self::Service => None,
        }
    }

    /// The table's header, as shown in hints.
    fn header(self, service: &str) -> String {
        match self {
            Self::Mesh => "`[mesh]`".to_owned(),
            Self::Machine => "`[nodes.NAME]` or `[defaults]`".to_owned(),
            Self::Service => format!("`[services.{service}]`"),
            Self::Provides => format!("`[services.{service}.provides]`"),
            Self::File => format!("`[[services.{service}.files]]`"),
            Self::Limits => format!("`[services.{service}.limits]`"),
            Self::Consumption => format!("`[services.{service}.consumes]`"),
        }
    }
}

/// The provider kind that a service declares.
fn kind_of(service: Table<'_>) -> Option<&str> {
    let provides = service.get("provides")?.table("").ok()?;
    match provides.get("kind")?.value.get_ref() {
        DeValue::String(kind) => Some(kind),
        _ => None,
    }
}

/// Maximum number of keys that get a hint. Each lookup scans the keys of every table.
pub(super) const MAX_LOOKUPS: usize = 50;

/// Adds the correct table or key name, if one is known, to each unknown-key problem.
pub(crate) fn add_hints<'a>(
    mesh: Option<Input<'a>>,
    machines: impl Iterator<Item = &'a Input<'a>>,
    services: &BTreeMap<&str, Input<'a>>,
    problems: &mut [Problem],
) {
    if problems.is_empty() {
        return;
    }
    let mut by_span: HashMap<Span, &mut Problem> = problems
        .iter_mut()
        .map(|problem| (problem.span, problem))
        .collect();
    let mut lookups = 0_usize;
    let mut inspect = |input: Input<'_>, current: TableKind, service: Option<(&str, Table<'_>)>| {
        let Ok(table) = input.table("") else { return };
        for (key, value) in table.entries() {
            let Some(problem) = by_span
                .get_mut(&value.key)
                .filter(|_| lookups < MAX_LOOKUPS)
            else {
                continue;
            };
            lookups = lookups.saturating_add(1);
            if !current.has(key, service.map(|(_, table)| table))
                && let Some(table) = hint_for(value, current, service)
            {
                problem.help = Some(table);
            }
        }
    };
    if let Some(input) = mesh {
        inspect(input, TableKind::Mesh, None);
    }
    for input in machines {
        inspect(*input, TableKind::Machine, None);
    }
    for (name, input) in services {
        let Ok(table) = input.table("") else { continue };
        let service = Some((*name, table));
        inspect(*input, TableKind::Service, service);
        for kind in SERVICE_TABLES {
            let child = kind.key().and_then(|key| table.get(key));
            for input in child.into_iter().flat_map(|child| tables_at(child, kind)) {
                inspect(input, kind, service);
            }
        }
    }
}

/// The tables in `input`: several for `files` and `consumes`, otherwise one.
fn tables_at(input: Input<'_>, kind: TableKind) -> Vec<Input<'_>> {
    match (kind, input.value.get_ref()) {
        (TableKind::File, DeValue::Array(items)) => {
            let items = items.iter();
            items.map(|item| Input::element(input.file, item)).collect()
        }
        (TableKind::Consumption, DeValue::Table(_)) => {
            let table = input.table("").ok();
            let providers = table.into_iter().flat_map(Table::entries);
            providers.map(|(_, input)| input).collect()
        }
        _ => vec![input],
    }
}

/// The hint for an unknown top-level key. `problems` is the number of problems found so far.
pub(crate) fn top_level_hint(input: Input<'_>, problems: usize) -> Option<String> {
    if ["signalTransport", "signal_transport"].contains(&input.name) {
        return Some(
            "set `mode` in `[signals]`, from which grid renders `signalTransport`".to_owned(),
        );
    }
    (problems < MAX_LOOKUPS)
        .then(|| unrelated_table_hint(input, None))
        .flatten()
}

/// The hint for a key that its own table does not accept.
fn hint_for(
    input: Input<'_>,
    current: TableKind,
    service: Option<(&str, Table<'_>)>,
) -> Option<String> {
    let key = input.name;
    let Some((name, table)) = service else {
        return synonym_hint(current, key).or_else(|| unrelated_table_hint(input, Some(current)));
    };
    // In these tables, the service's own `user` is not the likely meaning.
    if key == "user" && matches!(current, TableKind::Provides | TableKind::File) {
        return synonym_hint(current, key);
    }
    let has = |kind: &TableKind| *kind != current && kind.has(key, Some(table));
    if current == TableKind::Provides && !has(&TableKind::Service) && kind_with(key).is_some() {
        return None; // Already reported as a key of another provider kind.
    }
    let is_declared = |kind: &TableKind| match kind.key() {
        None => true,
        Some(of) => table.get(of).is_some_and(|of| {
            let child = of.table("").ok();
            child.is_none_or(|child| child.get(key).is_none())
        }),
    };
    let all = || SERVICE_TABLES.iter().filter(|kind| has(kind));
    if let Some(kind) = all().find(|kind| is_declared(kind)) {
        return Some(move_hint(
            key,
            *kind,
            name,
            kind.key().and_then(|of| table.get(of)),
        ));
    }
    synonym_hint(current, key)
        .or_else(|| all().next().map(|kind| move_hint(key, *kind, name, None)))
        .or_else(|| unrelated_table_hint(input, Some(current)))
}

/// Searches unrelated tables for the key. Skips table values, whose names are more likely misspelled.
fn unrelated_table_hint(input: Input<'_>, current: Option<TableKind>) -> Option<String> {
    if matches!(input.value.get_ref(), DeValue::Table(_)) {
        return None;
    }
    let mut others = UNRELATED_TABLES
        .iter()
        .filter(|kind| Some(**kind) != current);
    let kind = others.find(|kind| kind.has(input.name, None))?;
    Some(move_hint(input.name, *kind, "NAME", None))
}

fn move_hint(key: &str, kind: TableKind, service: &str, target: Option<Input<'_>>) -> String {
    if kind == TableKind::Consumption {
        return format!(
            "move `{key}` into an entry of `consumes`: `consumes = {{ PROVIDER = {{ {key} = … }} }}`"
        );
    }
    // The span of a table with a header starts before its key; that of an inline table starts after it.
    let in_braces = target.filter(|target| target.span().start >= target.key.end);
    match in_braces {
        Some(target) => format!("move `{key}` inside the braces of `{}`", target.name),
        None => format!("move `{key}` directly below {}", kind.header(service)),
    }
}

/// Key names from other tools: the table, the names, and a hint that gives grid's equivalent.
const SYNONYMS: [(TableKind, &[&str], &str); 22] = [
    (
        TableKind::Machine,
        &["addr", "host", "hostname", "host_name", "ip"],
        "use `address` for the host name or IP address",
    ),
    (
        TableKind::Machine,
        &[
            "identity_file",
            "key",
            "key_file",
            "keyfile",
            "private_key",
            "ssh_key",
            "ssh-key",
        ],
        "use `identity` for a private key file; by default your usual SSH keys are tried",
    ),
    (
        TableKind::Machine,
        &["pass", "passwd", "password", "ssh_pass", "ssh_password"],
        "password authentication is not supported; use your usual SSH keys or set `identity`",
    ),
    (
        TableKind::Machine,
        &["login", "username"],
        "use `user` for the SSH user",
    ),
    (
        TableKind::Machine,
        &["name"],
        "the machine name goes in the header: `[nodes.NAME]`",
    ),
    (
        TableKind::Service,
        &["name"],
        "the service name goes in the header: `[services.NAME]`",
    ),
    (
        TableKind::Service,
        &["timeout", "timeouts"],
        "use `limits` for timeouts, like `limits = { check = \"2m\" }`",
    ),
    (
        TableKind::Service,
        &["environment"],
        "use `env = { NAME = \"value\" }` for environment variables",
    ),
    (
        TableKind::Service,
        &["after", "depends", "depends_on", "needs", "requires"],
        "use `consumes = [\"broker\"]` to depend on a provider",
    ),
    (
        TableKind::Service,
        &["cmd", "command", "entrypoint", "processes", "start"],
        "use `run` for processes, like `run.web = [\"npm\", \"start\"]`",
    ),
    (
        TableKind::Service,
        &["volume", "volumes"],
        "use `persist` for data, like `persist = [\"uploads/\"]`",
    ),
    (
        TableKind::Service,
        &["domain", "domains", "expose", "ports"],
        "use `web` to publish a service, like `web = { domains = [\"shop.example\"], email = \"ops@shop.example\" }`",
    ),
    (
        TableKind::Service,
        &["env_file"],
        "use `env = { NAME = \"value\" }`, and `[secrets]` for the secret values",
    ),
    (
        TableKind::Service,
        &["health_check", "healthcheck"],
        "use `check`, like `check = { http = \"/health\" }`",
    ),
    (
        TableKind::Service,
        &["release", "release_command"],
        "use `migrate` for a command that runs once for each version",
    ),
    (
        TableKind::Service,
        &["cron", "schedule"],
        "write `run.NAME = { command = […], schedule = \"daily\" }`",
    ),
    (
        TableKind::Service,
        &["group"],
        "use `owner = \"user:group\"` to set file ownership",
    ),
    (
        TableKind::Provides,
        &["login", "user", "username"],
        "use `as` for the user that loads the grant list",
    ),
    (
        TableKind::File,
        &["dest", "destination", "name", "target"],
        "use `path` for the destination",
    ),
    (
        TableKind::File,
        &["body", "data", "text"],
        "use `content` for inline text, or `source` to copy a file",
    ),
    (
        TableKind::File,
        &["copy", "from", "local", "src"],
        "use `source` to copy a file, or `template` to render one",
    ),
    (
        TableKind::File,
        &["group", "user"],
        "use `owner = \"user:group\"` to set file ownership",
    ),
];

/// The hint for a key name that comes from another tool.
fn synonym_hint(table: TableKind, key: &str) -> Option<String> {
    let mut names = SYNONYMS.iter();
    let (_, _, hint) = names.find(|(of, names, _)| *of == table && names.contains(&key))?;
    Some((*hint).to_owned())
}
