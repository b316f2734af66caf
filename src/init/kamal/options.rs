//! Translates the roles' options. Limits belong to a process, and the primary role's other options to the service.

use std::collections::BTreeSet;

use super::report_all;
use crate::init::draft::{Command, Draft, label};
use crate::init::formats::document::Document as _;
use crate::init::formats::kamal::{Container, Kamal, is_literal};
use crate::init::pattern::Search as _;
use crate::mesh::corrections::{list, string};
use crate::mesh::engine_option::EngineOption;

/// The limit of `image.options` and `image.devices`.
const MAX_OPTIONS: usize = 64;

type Entry<'a> = (&'a str, Option<String>);

pub(super) fn declare(kamal: &Kamal, volumes: Vec<String>, draft: &mut Draft) {
    let mut shared = declare_limits(kamal, &kamal.web, "web", draft);
    if draft.directives.contains_key("web") {
        draft.web.get_or_insert(Command::new(["{image}"]));
    }
    for role in &kamal.other_roles {
        let own = declare_limits(kamal, role, &label(&role.name), draft);
        let differences =
            &own.iter().collect::<BTreeSet<_>>() ^ &shared.iter().collect::<BTreeSet<_>>();
        let text = format!(
            "all processes share `image.options`, but Kamal's roles {} and {} differ in",
            kamal.web.name, role.name
        );
        report_all(draft, &text, differences.into_iter().map(describe));
    }
    shared.extend(volumes.into_iter().map(|volume| ("volume", Some(volume))));
    let room = if draft.image.is_empty() {
        0
    } else {
        MAX_OPTIONS
    };
    report_all(
        draft,
        "these options of Kamal are not declared",
        shared.iter().skip(room).map(describe),
    );
    shared.truncate(room);
    declare_shared(&shared, draft);
}

/// Other values than a mount's may be secrets.
fn describe(entry: &Entry<'_>) -> String {
    match entry {
        (name @ ("volume" | "mount"), Some(value)) if !value.contains("volume-opt") => {
            format!("--{name}={value}")
        }
        (name, _) => format!("--{name}"),
    }
}

/// Returns the role's other options.
fn declare_limits<'a>(
    kamal: &Kamal,
    role: &'a Container,
    process: &str,
    draft: &mut Draft,
) -> Vec<Entry<'a>> {
    let mut options = role.options();
    let timeout = role
        .table
        .text("/stop_timeout")
        .or(kamal.document.text("/stop_timeout"));
    options.extend(timeout.map(|seconds| ("stop-timeout", Some(seconds))));
    // An engine refuses a limit on the swap space without its own on the memory.
    let limits_swap = options.iter().any(|(name, _)| *name == "memory-swap");
    options.retain(|(name, value)| {
        let directive = value.as_deref().and_then(|value| directive(name, value));
        let Some((key, value)) = directive.filter(|_| !(limits_swap && *name == "memory")) else {
            return true;
        };
        draft
            .directives
            .entry(process.to_owned())
            .or_default()
            .insert(key, value);
        false
    });
    options
}

fn directive(name: &str, value: &str) -> Option<(&'static str, String)> {
    Some(match name {
        "memory" => (
            "MemoryMax",
            value
                .capture(r"(?i)\A(\d+(?:\.\d+)?[kmg]?)i?b?\z")?
                .to_uppercase(),
        ),
        "cpus" => {
            let cpus = value
                .parse::<f64>()
                .ok()
                .filter(|cpus| (0.01..1e4).contains(cpus))?;
            ("CPUQuota", format!("{:.0}%", cpus * 100.0))
        }
        "stop-timeout" => ("TimeoutStopSec", value.capture(r"\A[1-9]\d*\z")?.to_owned()),
        _ => return None,
    })
}

fn declare_shared(entries: &[Entry<'_>], draft: &mut Draft) {
    let (mut options, mut devices) = (Vec::new(), Vec::new());
    for entry in entries {
        match (entry.0, entry.1.as_deref()) {
            // grid does both by default.
            ("init", None) | ("restart", Some("always" | "unless-stopped")) => {}
            ("device", Some(path)) if path.has_match(r"\A/dev/[\w/.:-]{1,250}\z") => {
                devices.push(path)
            }
            ("shm-size", Some(size)) if size.has_match(r"(?i)\A[1-9]\d{0,8}[kmg]b?\z") => {
                draft.image.retain(|(key, _)| *key != "shm_size");
                draft.image.push(("shm_size", string(size)));
            }
            _ => match engine_option(entry, draft) {
                Ok(option) => options.push(option),
                Err(hint) => draft.task(format!(
                    "Kamal's option {} is not declared: {hint}",
                    describe(entry)
                )),
            },
        }
    }
    let mounts = options
        .iter()
        .filter_map(EngineOption::mount)
        .map(|mount| mount.source);
    report_all(
        draft,
        "the machine must have these mounts of `image.options`, which grid does not back up or move",
        mounts.filter(|source| !source.is_empty()),
    );
    if !devices.is_empty() {
        draft.image.push(("devices", list(devices)));
    }
    if !options.is_empty() {
        draft
            .image
            .push(("options", list(options.iter().map(EngineOption::as_str))));
    }
}

fn engine_option((name, value): &Entry<'_>, draft: &Draft) -> Result<EngineOption, &'static str> {
    if !value.as_deref().is_none_or(is_literal) {
        return Err("its value is computed, so write the result in `image.options`");
    }
    let option = EngineOption::new(name, value.as_deref(), true).map_err(|error| error.hint)?;
    if option
        .mount()
        .is_some_and(|mount| draft.persist.iter().any(|path| mount.is_at(path)))
    {
        Err("`persist` has its target, so copy the files there")
    } else {
        Ok(option)
    }
}
