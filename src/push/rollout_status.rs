//! Describes unfinished rollouts and the rollbacks in force.

use std::collections::{BTreeMap, BTreeSet};

use jiff::civil::Date;

use crate::compose::rules::rollouts::{Goal, updated};
use crate::compose::rules::services::has_revoked_account;
use crate::compose::rules::waves::reachable;
use crate::compose::{Composer, World};
use crate::state::deployment::Halt;
use crate::types::{Digest, NodeName, ServiceName};

/// A service whose rollout is unfinished or which is rolled back.
#[derive(Debug, Clone, PartialEq, Eq, serde::Serialize, schemars::JsonSchema)]
#[non_exhaustive]
pub struct RolloutStatus {
    /// The id of the version being delivered.
    pub version: Digest,
    /// The push that started the rollout or rollback.
    pub since: u64,
    /// The machines that have the version.
    pub updated: BTreeSet<NodeName>,
    /// The machines that the rollout has yet to reach, except those on hold.
    pub remaining: BTreeSet<NodeName>,
    /// The failure that halted the rollout.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub halted: Option<Halt>,
    /// If a rollback is in force: the push that first delivered the version.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub rolled_back_to: Option<u64>,
}

pub(crate) fn rollout_statuses(
    composer: &Composer,
    world: &World<'_>,
    today: Date,
) -> BTreeMap<ServiceName, RolloutStatus> {
    let status = |(name, goal): (&ServiceName, &Goal)| {
        let service = world.mesh.services.get(name)?;
        let stored = world.deployments.services.get(name)?;
        if stored.declared() != goal.declared.id
            || service.nodes.is_empty()
            || has_revoked_account(world, service)
        {
            return None;
        }
        let updated = updated(world, service, stored.target);
        let remaining = reachable(world, service, today)
            .filter(|node| goal.policy.is_some() && !updated.contains(*node));
        let status = RolloutStatus {
            version: stored.target,
            since: stored.since,
            remaining: remaining.cloned().collect(),
            updated,
            halted: stored.halt.clone().filter(|_| goal.is_halted),
            rolled_back_to: stored.rollback.map(|rollback| rollback.to),
        };
        let is_notable =
            goal.is_halted || stored.rollback.is_some() || !status.remaining.is_empty();
        is_notable.then(|| (name.clone(), status))
    };
    composer.goals(world).iter().filter_map(status).collect()
}
