//! The dry run behind `grid plan` and `--dry-run`. A wait that rests on an assumption does not change its verdict.

use std::sync::Arc;

use super::DryRunStore;
use crate::compose::rules::data::unmerged;
use crate::data::decision::Assumption;
use crate::data::tracking::track;
use crate::delivery::Gate;
use crate::mesh::Mesh;
use crate::push::problems::OpenProblem;
use crate::push::{
    DeployOptions, DryRunDispatch, Hooks, Ports, PushError, PushOptions, PushResult, Remote,
    push_with_hooks,
};
use crate::state::data::ServiceData;
use crate::types::ServiceName;

/// Like [`push_with_hooks`], without contacting a machine. The store of `ports` must be a copy.
pub(crate) fn preview(
    mesh: &Mesh,
    options: &PushOptions,
    deploy: DeployOptions,
    mut ports: Ports<'_>,
    mut hooks: Hooks<'_>,
) -> Result<PushResult, PushError> {
    // The records of a store that takes machines over are outdated.
    if options.take_over {
        hooks.remote = Some(Remote::dry_run(Assumption::Available));
        return push_with_hooks(mesh, options, deploy, ports, hooks);
    }
    let certain = certain_problems(mesh, options, deploy.clone(), &mut ports)?;
    hooks.remote = Some(Remote::dry_run(Assumption::AsRecorded));
    let mut result = push_with_hooks(mesh, options, deploy, ports, hooks)?;
    if let Some(certain) = certain {
        result.assume_all_but(certain);
    }
    Ok(result)
}

/// The problems that remain if every inspection succeeds. `None` if no service depends on one.
fn certain_problems(
    mesh: &Mesh,
    options: &PushOptions,
    deploy: DeployOptions,
    ports: &mut Ports<'_>,
) -> Result<Option<Vec<OpenProblem>>, PushError> {
    let state = ports.store.load()?;
    let records = track(mesh, &state);
    let needs_inspection = |(name, data): (&ServiceName, &ServiceData)| {
        data.is_flagged()
            || mesh
                .services
                .get(name)
                .is_some_and(|service| unmerged(mesh, service, data).next().is_some())
    };
    if !records.services.iter().any(needs_inspection) && records.handovers.successions.is_empty() {
        return Ok(None);
    }
    let ports = Ports {
        store: &mut DryRunStore::new(state, Some(&mut *ports.store)),
        couriers: &mut DryRunDispatch,
        sources: Arc::clone(&ports.sources),
        chance: ports.chance,
        gate: Gate::default(),
        hear: &mut drop,
    };
    let hooks = Hooks {
        remote: Some(Remote::dry_run(Assumption::Available)),
        ..Hooks::default()
    };
    Ok(Some(
        push_with_hooks(mesh, options, deploy, ports, hooks)?.problems,
    ))
}
