//! Takes the edits that would open a refused connection out of the declaration.
//!
//! They are no part of a version. Left in, they would freeze their service, and so stop its rollbacks and new accounts.

use super::absent::Absent;
use super::refusals::{Effect, Refusal};
use super::{clear_text, deployed_mesh, shared_redis};
use crate::compose::World;
use crate::mesh::Mesh;
use crate::push::DeployOptions;
use crate::store::{State, Store, StoreError};

/// `declared` without those edits, and the refusals that the rules no longer find in it. `None` if nothing is refused.
pub(in crate::push) fn withhold(
    declared: &Mesh,
    (state, store): (&State, &mut dyn Store),
    deploy: &DeployOptions,
) -> Result<Option<(Mesh, Vec<Refusal>)>, StoreError> {
    // After a loss, the former addresses may be gone.
    if deploy.recovers || deploy.scope.restarted().is_some() {
        return Ok(None);
    }
    let world = state.world(declared);
    let mut refusals = find(&world);
    if refusals.is_empty() {
        return Ok(None);
    }
    let mut mesh = declared.clone();
    mesh.kept_hosts = clear_text::former_hosts(&world, store)?;
    shared_redis::keep_queues(&world, &mut mesh);
    for refusal in &refusals {
        // Keeping the version does not apply to a rollback, which would follow the declared machines.
        let stored = state.deployments.services.get(&refusal.service);
        let is_rolled_back = deploy.scope.rolls_back(&refusal.service)
            || stored.is_some_and(|stored| stored.rollback.is_some());
        if is_rolled_back && refusal.effect == Effect::KeepsVersion {
            deployed_mesh::keep_machines(&mut mesh, &refusal.service, state);
        }
    }
    let remaining = find(&state.world(&mesh));
    refusals.retain(|refusal| {
        let mut others = remaining.iter();
        !others.any(|other| other.service == refusal.service && other.kind == refusal.kind)
    });
    Ok(Some((mesh, refusals.into_iter().flat_map(split).collect())))
}

fn find(world: &World<'_>) -> Vec<Refusal> {
    // An absent service has no deployed value to keep.
    let absent = Absent::default();
    let mut refusals = clear_text::find(world, &absent);
    refusals.extend(shared_redis::shared_queues(world, false, &absent));
    refusals.retain(|refusal| refusal.effect != Effect::Delivers);
    refusals
}

/// The declared version may rely on the edit. The fault is reported even while that version is rolled back.
fn split(refusal: Refusal) -> [Refusal; 2] {
    let version = Refusal {
        effect: Effect::KeepsVersion,
        message: String::new(),
        ..refusal.clone()
    };
    let fault = Refusal {
        effect: Effect::Delivers,
        ..refusal
    };
    [version, fault]
}
