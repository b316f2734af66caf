//! Words the wait of an edit: the data, and the way to keep it.

use super::Suspect;
use super::detection::deployed_name;
use super::paths::{DeployedPaths, merged, parse_path};
use crate::mesh::{Mesh, Service};
use crate::state::edits::Edit;
use crate::state::sent::Fleet;
use crate::types::text::short_list;

/// `evidence` is the finding of the inspection, or the cause of its failure.
pub(crate) fn wait(
    (mesh, fleet): (&Mesh, &Fleet),
    paths: &DeployedPaths,
    suspect: &Suspect,
    evidence: &str,
) -> String {
    let name = &suspect.service;
    let service = mesh.services.get(name);
    match &suspect.edit {
        Edit::Path { path, .. } => {
            let line = service.map(|service| persist_line(service, fleet, paths, path));
            format!(
                "{name} keeps its deployed version, because it would lose the files in {path} ({evidence}); `{}` keeps them, and lets you move them",
                line.unwrap_or_default()
            )
        }
        Edit::Database { from, to } => {
            let (provider, database) = (&from.provider, &from.name);
            let key = format!("`consumes.{provider}.database = \"{database}\"`");
            let edit = match mesh.services.get(provider) {
                None => format!("declare {provider} again and set {key}"),
                Some(_) if *provider == to.provider => format!("set {key}"),
                Some(_) => format!("set {key} in place of `consumes.{}`", to.provider),
            };
            let copy = super::copying::advice((mesh, fleet), from, to);
            format!(
                "{name} keeps its deployed version, because it would switch from {from} to {to} ({evidence}); to keep the data, {edit}{copy}"
            )
        }
        Edit::Machine { node } => {
            let items = suspect.sources.iter().flat_map(|(_, items)| items);
            let root = suspect.target.iter().map(|place| place.root.as_str());
            format!(
                "{name} does not start on {node}, because each machine would have only a part of the files in {} ({evidence}); keep {name} on one machine, or mount one shared directory at {}/data/{name} on all",
                short_list(items.map(|item| item.name())),
                root.collect::<String>()
            )
        }
        Edit::Broker { node } => format!(
            "{name} and its consumers stay on the broker on {node}, because the new one would lack its messages ({evidence}); stop the publishers, let the consumers drain the queues, and push again"
        ),
        Edit::Departure { holder, node } => {
            format!("{holder} stays on {node} as it is deployed, because {evidence}")
        }
        Edit::MissingSlash { path } => format!(
            "the change of {name} waits, because `persist` takes \"{path}\" as a file, so nothing could be stored below it ({evidence}); for the directory, write \"{path}/\""
        ),
        // The succession has the message for the operator.
        Edit::Replacement { .. } => evidence.to_owned(),
    }
}

/// The evidence for a departure.
pub(crate) fn unsaved(names: &str, remedies: Option<&str>) -> String {
    let remedies = remedies.unwrap_or(
        "its new `persist` must arrive there first, so repeat the command after this push",
    );
    format!("it would leave behind the files that it has written, such as {names}; {remedies}")
}

/// For a plan, which cannot inspect the data. Most departures lose nothing, and so get no warning.
pub(crate) fn condition(suspect: &Suspect) -> Option<String> {
    let name = &suspect.service;
    let condition = match &suspect.edit {
        Edit::Path { path, .. } => format!("files in {path} would leave `persist`"),
        Edit::Database { from, to } => format!("{from} has tables, and {to} has none"),
        Edit::Replacement { predecessor, .. } => format!("the removed {predecessor} has data"),
        Edit::Machine { node } => format!("{node} lacks some of its persistent files"),
        Edit::Broker { node } => format!("its queues on {node} have messages"),
        Edit::MissingSlash { path } => {
            format!("its machines lack {path}, which `persist` takes as a file")
        }
        Edit::Departure { .. } => return None,
    };
    Some(format!(
        "the change of {name} will wait if {condition}; a push inspects that"
    ))
}

/// The declared paths together with the deployed ones.
fn persist_line(service: &Service, fleet: &Fleet, paths: &DeployedPaths, dropped: &str) -> String {
    let deployed = deployed_name(fleet, service).map(|holder| paths.all_of(holder));
    let deployed = deployed.unwrap_or_else(|| parse_path(dropped).into_iter().collect());
    let all = merged(deployed.iter().chain(&service.persist));
    let start = if service.application.image.is_some() {
        "/"
    } else {
        ""
    };
    let quoted = all
        .iter()
        .map(|path| serde_json::Value::from(format!("{start}{path}")).to_string());
    format!("persist = [{}]", quoted.collect::<Vec<_>>().join(", "))
}
