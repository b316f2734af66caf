//! Parses `[signals]`.

use std::fs::File;
use std::io::Read as _;
use std::net::Ipv4Addr;

use camino::Utf8Path;

use super::input::{Input, Table};
use super::items::Items;
use super::machine::{Machines, PathContext};
use super::raw;
use super::reader::read as read_into;
use super::service::limits;
use super::strings::LocalPath;
use crate::mesh::diagnostics::span::{At, Problem, Span};
use crate::mesh::model::{
    FileContent, FileDeclaration, FileMode, FilePath, Location, MAX_SEEDS, Resources, SITE_SERVICE,
    Signals,
};
use crate::mesh::supervisor::{BINARY, start_command};
use crate::types::shell::quote;
use crate::types::{
    AbsolutePath, ApiGeneration, Command, METRICS_PORT, MeshName, PeerTrust, SIGNALS_PORT, Seed,
};

/// Maximum size of the CA file in bytes, matching the largest content that the store keeps.
const MAX_CA_BYTES: u64 = 64 * 1024;

/// The arguments of the daemon's default health check.
const CHECK: [&str; 4] = ["site", "check", "--config", "{release}/site.toml"];

/// `None` if `[signals]` is absent or invalid. Errors are added to `problems`.
pub(crate) fn read(
    items: &Items<'_>,
    context: PathContext<'_>,
    machines: &Machines,
    problems: &mut Vec<Problem>,
) -> Option<Signals> {
    let input = items.signals?;
    if let Some(service) = items.services.get(SITE_SERVICE) {
        problems.push(Problem::new(
            service.key,
            "the service name `site` is reserved for the site daemon when `[signals]` is set",
            "rename this service",
        ));
    }
    let table = input
        .table("`signals`")
        .map_err(|problem| problems.push(problem));
    let table = table.ok()?;
    let mut raw = read_into::<raw::Signals>(table, problems)?;
    if raw.managed {
        manage(&mut raw, table, context, problems);
    }
    let settings = raw.settings.unwrap_or_default();
    for error in settings.undeclarable() {
        let span = span_of(table, "settings", error.keys());
        problems.push(Problem::bare(span, error.to_string()));
    }
    let swim = raw.swim.unwrap_or_default();
    if let Err(error) = swim.check() {
        let span = span_of(table, "swim", error.keys());
        problems.push(Problem::bare(span, error.to_string()));
    }
    let port = raw.port.map_or(SIGNALS_PORT, |port| port.0);
    let metrics_port = metrics_port(table, raw.metrics_port, port, problems);
    let state = match &raw.state {
        Some(path) => state(path, problems)?,
        None => {
            let mesh = context.mesh.map_or("mesh", MeshName::as_str);
            AbsolutePath::new(&format!("/var/lib/grid-site/{mesh}")).ok()?
        }
    };
    let program = if raw.managed { BINARY } else { "grid" };
    let default_check = || {
        Command::new(
            [program]
                .into_iter()
                .chain(CHECK)
                .map(str::to_owned)
                .collect(),
        )
        .ok()
    };
    let declared_trust = raw.trust.map(|trust| trust.0);
    if declared_trust.unwrap_or_default() == PeerTrust::Pin {
        sites_have_pins(machines, problems);
    }
    let authorities = raw.authorities.map(|path| {
        let read = read_ca_certificates(&context.directory.join(&path.value.0));
        read.unwrap_or_else(|cause| {
            let message = format!("{}: {cause}", path.value.0);
            problems.push(Problem::bare(path.span, message));
            String::new()
        })
    });
    Some(Signals {
        authorities: authorities.unwrap_or_default(),
        mode: raw.mode.map(|mode| mode.0),
        declared_trust,
        port,
        metrics_port,
        state,
        owner: raw.owner.map(|owner| owner.0),
        files: raw.binary.and_then(binary).into_iter().collect(),
        apply: raw.apply,
        check: raw.check.or_else(default_check),
        remove: raw.remove,
        limits: limits(raw.limits),
        settings,
        routing: super::provider_options::routing(
            raw.routing,
            table,
            [port, metrics_port],
            problems,
        ),
        grid_id: raw.grid_id,
        location: Location {
            region: raw.region,
            zone: raw.zone,
        },
        seeds: seeds(raw.seeds, problems),
        swim,
        layout: raw
            .resources
            .as_ref()
            .and_then(|raw| raw.layout)
            .unwrap_or_default(),
        resources: resources(raw.resources),
    })
}

pub(crate) fn is_managed(items: &Items<'_>) -> bool {
    let input = items
        .signals
        .and_then(|input| input.table("`signals`").ok()?.get("managed"));
    input.and_then(|input| input.value.get_ref().as_bool()) == Some(true)
}

/// Checks the keys beside `managed = true`, and fills in those that it implies.
fn manage(
    raw: &mut raw::Signals,
    table: Table<'_>,
    context: PathContext<'_>,
    problems: &mut Vec<Problem>,
) {
    for key in ["apply", "remove", "owner"] {
        problems.extend(table.get(key).map(|input| {
            Problem::new(
                input.key,
                format!("`{key}` belongs to your own supervisor, which `managed` replaces"),
                "remove one of the two keys",
            )
        }));
    }
    let path = context
        .directory
        .join(raw.binary.as_ref().map_or("grid", |path| &path.value.0));
    let program = std::env::current_exe().unwrap_or_else(|_| BINARY.into());
    let copy = format!(
        "run `install -D {} {}`",
        quote(&program.to_string_lossy()),
        quote(path.as_str())
    );
    match &raw.binary {
        None => problems.push(Problem::new(
            table.get("managed").map_or(table.key, |input| input.key),
            "`managed` requires `binary`, so that all operators deliver the same program",
            format!("add `binary = \"grid\"`, and {copy}"),
        )),
        Some(binary) if !path.exists() => {
            problems.push(
                Problem::new(binary.span, "the file in `binary` does not exist", copy)
                    .missing_source(),
            );
        }
        Some(_) => {}
    }
    raw.apply = context.mesh.and_then(start_command);
    let metrics_port = raw
        .metrics_port
        .as_ref()
        .map_or(METRICS_PORT, |port| port.value.0);
    let agent = (Ipv4Addr::LOCALHOST, metrics_port.saturating_add(1));
    raw.routing
        .get_or_insert_default()
        .agent
        .get_or_insert(agent.into());
}

/// Validates the state directory.
fn state(written: &At<LocalPath>, problems: &mut Vec<Problem>) -> Option<AbsolutePath> {
    let path = &written.value.0;
    if path.contains(['{', '}']) {
        problems.push(Problem::new(
            written.span,
            "`state` does not support placeholders in braces",
            "use a literal path, or omit `state` to use `/var/lib/grid-site/<mesh>`",
        ));
        return None;
    }
    AbsolutePath::new(path)
        .map_err(|error| problems.push(Problem::bare(written.span, format!("`state`: {error}"))))
        .ok()
}

/// The daemons' metrics port, which must differ from `port`.
fn metrics_port(
    table: Table<'_>,
    written: Option<At<raw::Port>>,
    port: u16,
    problems: &mut Vec<Problem>,
) -> u16 {
    let keys = ["metrics_port", "port"];
    let span = keys.iter().find_map(|key| table.get(key)).map(Input::span);
    let metrics_port = written.map_or(METRICS_PORT, |written| written.value.0);
    if metrics_port == port {
        problems.push(Problem::new(
            span.unwrap_or(table.key),
            format!("`port` and `metrics_port` are both {port}"),
            format!("change one of them; the defaults are {SIGNALS_PORT} and {METRICS_PORT}"),
        ));
    }
    metrics_port
}

/// The span of the first of `keys` that is set in the subtable, falling back to the enclosing table.
fn span_of(table: Table<'_>, subtable: &str, keys: [&str; 2]) -> Span {
    let Some(input) = table.get(subtable) else {
        return table.key;
    };
    let inner = input.table(subtable).ok();
    let mut written = keys.iter().filter_map(|key| inner?.get(key));
    written.next().map_or(input.key, Input::span)
}

/// With pin trust, peers can only authenticate an externally issued identity if its pins are declared.
fn sites_have_pins(machines: &Machines, problems: &mut Vec<Problem>) {
    for node in machines.nodes.values() {
        let span = machines.declared.get(&node.name);
        if let (Some(_), true, Some(span)) = (&node.site, node.pins.is_empty(), span) {
            problems.push(Problem::new(
                *span,
                "this machine has an externally issued site identity but no `pins`, so its peers cannot authenticate \
                 it",
                "add `pins = [\"…\"]` with the SHA-256 of its certificate, or set `trust = \"spiffe\"`",
            ));
        }
    }
}

/// Reads CA certificates and normalizes their PEM encoding.
pub(super) fn read_ca_certificates(path: &Utf8Path) -> Result<String, String> {
    // Opening a FIFO would block.
    if path.exists() && !path.is_file() {
        return Err("not a regular file".to_owned());
    }
    let mut text = String::new();
    File::open(path)
        .and_then(|file| {
            file.take(MAX_CA_BYTES.saturating_add(1))
                .read_to_string(&mut text)
        })
        .map_err(|error| error.to_string())?;
    if u64::try_from(text.len()).is_ok_and(|found| found > MAX_CA_BYTES) {
        return Err(format!(
            "file is larger than {MAX_CA_BYTES} bytes; remove unused CA certificates"
        ));
    }
    let found = pem::parse_many(&text).map_err(|error| format!("invalid PEM: {error}"))?;
    if found.is_empty() || found.iter().any(|one| one.tag() != "CERTIFICATE") {
        return Err("file must contain one or more certificates and nothing else".to_owned());
    }
    let lines = pem::EncodeConfig::new().set_line_ending(pem::LineEnding::LF);
    Ok(pem::encode_many_config(&found, lines))
}

fn seeds(raw: Option<At<Vec<Seed>>>, problems: &mut Vec<Problem>) -> Vec<Seed> {
    let Some(raw) = raw else {
        return Vec::new();
    };
    if raw.value.len() > MAX_SEEDS {
        problems.push(Problem::new(
            raw.span,
            format!("too many seeds: {} (maximum {MAX_SEEDS})", raw.value.len()),
            "list only a few reliable sites; the rest are discovered through them",
        ));
    }
    raw.value
}

fn resources(raw: Option<raw::Resources>) -> Resources {
    let default = Resources::default();
    let Some(raw) = raw else {
        return default;
    };
    Resources {
        generation: ApiGeneration {
            group: raw.group.unwrap_or(default.generation.group),
            version: raw.version.unwrap_or(default.generation.version),
            field_names: raw.field_names.unwrap_or(default.generation.field_names),
        },
        namespace: raw.namespace.unwrap_or(default.namespace),
    }
}

fn binary(path: At<LocalPath>) -> Option<FileDeclaration> {
    Some(FileDeclaration {
        path: FilePath::Absolute(AbsolutePath::new(BINARY).ok()?),
        content: FileContent::Source(path.value.0.into()),
        mode: FileMode::new(0o755),
        owner: None,
    })
}
