//! The machines and the commands of `grid run`.

use std::collections::BTreeSet;

use crate::mesh::application::{ProcessName, Schedule, unit_prefix};
use crate::mesh::backup::BACKUP_SERVICE;
use crate::mesh::{Mesh, Service};
use crate::store::State;
use crate::types::NodeName;
use crate::types::shell::ShellScript;

/// Runs after the service's environment is loaded, which may set the path. `$1` is the output of `dependencies`.
const ADD_PROGRAMS: &str = r#"for directory in "$GRID_RELEASE/$1/bin" "$GRID_RELEASE/$1/.bin"; do
[ ! -d "$directory" ] || export PATH="$directory:$PATH"; done; shift; exec "$@""#;

/// `words`, with the programs of the service's `dependencies` on the path.
pub(crate) fn command(service: &Service, words: Vec<String>) -> Vec<String> {
    let Some(dependencies) = &service.application.dependencies else {
        return words;
    };
    let start = ["sh", "-c", ADD_PROGRAMS, "sh", dependencies.output.as_str()];
    start.map(str::to_owned).into_iter().chain(words).collect()
}

/// The command that starts or joins a run of `job`.
pub(crate) fn job_command(mesh: &Mesh, service: &Service, job: &ProcessName) -> Vec<String> {
    let script = ShellScript::default()
        .include(include_str!("job.sh"))
        .with_prelude();
    let unit = format!("{}{job}.service", unit_prefix(&mesh.name, &service.name));
    ["sh", "-c", &script, "grid", &unit]
        .map(str::to_owned)
        .into()
}

/// The machines that have the job's timer, since a scheduled run may be in progress there. A stopped job has none, and
/// runs where it would get one.
pub(crate) fn job_machines(
    mesh: &Mesh,
    state: &State,
    service: &Service,
    (job, schedule): (&ProcessName, &Schedule),
) -> BTreeSet<NodeName> {
    if service.name.as_str() == BACKUP_SERVICE {
        return service
            .nodes
            .get(job.as_str())
            .cloned()
            .into_iter()
            .collect();
    }
    let timer = format!("/{}{job}.timer", unit_prefix(&mesh.name, &service.name));
    let has_timer = |node: &&NodeName| {
        let held = state
            .fleet
            .get(*node)
            .and_then(|machine| machine.holds(&service.name));
        let files = held.into_iter().flat_map(|held| &held.files);
        let mut paths = files.filter_map(|file| file.install.as_ref());
        paths.any(|path| path.as_str().ends_with(&timer))
    };
    let mut nodes: Vec<_> = service.nodes.iter().filter(has_timer).collect();
    if nodes.is_empty() {
        nodes.extend(&service.nodes);
    }
    if !schedule.is_everywhere {
        nodes.truncate(1);
    }
    nodes.into_iter().cloned().collect()
}
