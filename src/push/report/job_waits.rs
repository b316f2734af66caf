//! Names the scheduled runs that keep an old account open.

use crate::compose::World;
use crate::compose::rules::jobs::outlives_release;
use crate::state::health::{BindingId, JobBinding};
use crate::types::text::list;
use crate::types::{Finding, FindingKind};

/// The reason that the old account of `job` is still open.
fn wait_of(world: &World<'_>, job: &JobBinding) -> Option<Finding> {
    let BindingId {
        node,
        consumer,
        provider,
    } = &job.id;
    let names = job
        .runs
        .values()
        .map(|process| format!("{consumer}.{process}"));
    let user = if job.runs.is_empty() {
        format!("a scheduled run of {consumer} on {node} may still use it")
    } else {
        format!("the run of {} on {node} still uses it", list(names))
    };
    let found =
        FindingKind::Process.warning(format!("the old account on {provider} stays open: {user}"));
    let remedy = "`grid push --behind` closes it after the run".to_owned();
    outlives_release(world, job).then(|| found.on(node).of(consumer).with_remedy(remedy))
}

pub(crate) fn job_waits(world: &World<'_>) -> Vec<Finding> {
    let records = world.deployments.health.job_bindings.iter();
    records.filter_map(|job| wait_of(world, job)).collect()
}
