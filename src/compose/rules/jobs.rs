//! An account is in use while a scheduled run that started with it lasts.

use crate::compose::World;
use crate::state::health::{BindingId, JobBinding};
use crate::state::manifest::{Bound, ServiceManifest};

/// Whether `service` has the same account on the same machines as `bound`.
pub(crate) fn keeps_account(service: &ServiceManifest, id: &BindingId, bound: &Bound) -> bool {
    let now = service.bindings.get(&id.provider);
    now.is_some_and(|now| now.generation == bound.generation && now.nodes == bound.nodes)
}

pub(crate) fn is_open(world: &World<'_>, id: &BindingId, bound: &Bound) -> bool {
    let provision = world.provisions.get(&id.provider, &id.consumer);
    provision.is_some_and(|provision| provision.is_live(bound.generation))
}

/// Whether only a run may still use the account. The removal of a service stops its runs.
pub(crate) fn outlives_release(
    world: &World<'_>,
    JobBinding { id, bound, .. }: &JobBinding,
) -> bool {
    let held = world.machine(&id.node).holds(&id.consumer);
    is_open(world, id, bound) && held.is_some_and(|held| !keeps_account(held, id, bound))
}
