//! Finds the outside SQL accounts whose name a service has taken. The service gets the account, so the password that a
//! person holds gets the service's access.

use crate::compose::rules::data::database_of;
use crate::kinds::{DatabaseAccess, Wants};
use crate::mesh::Mesh;
use crate::provision::{Provision, ProvisionId};
use crate::state::data::{CopyState, LiveCopy};
use crate::state::sent::Fleet;
use crate::store::State;
use crate::types::{Finding, FindingKind, ServiceName};

#[derive(Debug)]
pub(crate) struct ReusedAccount {
    id: ProvisionId,
    /// The access of the service.
    declared: DatabaseAccess,
    /// The access that `--database` gave, if the next push would be the first to exceed it.
    exceeded: Option<DatabaseAccess>,
}

pub(crate) fn find(mesh: &Mesh, state: &State) -> Vec<ReusedAccount> {
    let outside = state
        .provisions
        .iter()
        .filter(|(_, provision)| provision.by_hand && !provision.is_revoked());
    let reused = outside.filter_map(|(id, provision)| {
        let wants = &mesh.consumption(&id.provider, &id.consumer)?.wants;
        let declared = DatabaseAccess::of(wants, &id.consumer)?;
        let issued = provision.shared_database.as_ref();
        if issued.is_none() && declared.database() == id.consumer.as_str() {
            return None;
        }
        let exceeded = issued.filter(|issued| {
            !issued.covers(wants, &id.consumer)
                && !is_widened(&state.fleet, (&id, provision), issued, wants)
                && !is_recovering(state, &id, [issued.database(), declared.database()])
        });
        Some(ReusedAccount {
            id,
            declared,
            exceeded: exceeded.cloned(),
        })
    });
    reused.collect()
}

/// Whether the provider may grant `wants` already, or the service runs with more than the `issued` access.
fn is_widened(
    fleet: &Fleet,
    (id, provision): (&ProvisionId, &Provision),
    issued: &DatabaseAccess,
    wants: &Wants,
) -> bool {
    let ProvisionId { provider, consumer } = id;
    fleet.iter().any(|(_, machine)| {
        let grants = machine.possible_lists(provider).flatten();
        let mut granted = grants
            .filter(|grant| grant.consumer == *consumer && provision.is_live(grant.generation))
            .filter_map(|grant| DatabaseAccess::of(&grant.wants, consumer));
        let mut bindings = machine
            .possible_composed()
            .filter(|(name, _)| *name == consumer)
            .filter_map(|(_, held)| held.bindings.get(provider));
        granted.any(|access| access.covers(wants, consumer))
            // A cut generation counts too, or `rotate --cut` would block every push.
            || bindings.any(|bound| !issued.covers(&bound.wants, consumer))
    })
}

/// Whether the provider has lost one of the account's `databases`, and has yet to grant it again. The loss has emptied
/// the records that [`is_widened`] reads.
fn is_recovering(state: &State, id: &ProvisionId, databases: [&str; 2]) -> bool {
    let machines = state.fleet.values();
    let grants = machines.flat_map(|machine| machine.possible_lists(&id.provider).flatten());
    let grants = Vec::from_iter(grants);
    let is_granted = |name| grants.iter().any(|grant| database_of(grant) == Some(name));
    let data = state.deployments.data.services.get(&id.provider);
    let copies = data.into_iter().flat_map(|data| &data.copies);
    let lost = copies.filter(|copy| is_known_lost(state, &id.provider, copy));
    let mut lost = lost.filter_map(|copy| copy.database.as_deref());
    grants.iter().all(|grant| grant.consumer != id.consumer)
        && lost.any(|name| databases.contains(&name) && !is_granted(name))
}

/// Missing grants prove no loss: the database of a consumer that has left lacks them too, but is never inspected.
fn is_known_lost(state: &State, provider: &ServiceName, copy: &LiveCopy) -> bool {
    let records = &state.deployments.data;
    let is_installed = (state.fleet.values()).any(|machine| machine.holds(provider).is_some());
    let is_restored =
        (records.services.get(provider)).is_some_and(|data| data.restored_backup.is_some());
    let is_observed = match copy.destination {
        Some((_, finding)) => finding != CopyState::Unknown,
        None => is_restored,
    };
    records.is_recovering || !is_installed || is_observed
}

impl ReusedAccount {
    pub fn is_refused(&self) -> bool {
        self.exceeded.is_some()
    }

    pub fn finding(&self) -> Finding {
        let Self { id, declared, .. } = self;
        let service = &id.consumer;
        let commands = format!("run `grid revoke {id}` and then `grid issue {id}`");
        let (message, remedy) = match &self.exceeded {
            Some(issued) => (
                format!(
                    "cannot push: {id} is an outside account with {issued}, and the service {service} would give its \
                     password {declared}"
                ),
                format!("rename the service, or {commands}, which ends the outside access"),
            ),
            None => (
                format!(
                    "the service {service} shares the outside account {id}, whose password therefore gets {declared}"
                ),
                format!("to end the outside access, {commands}"),
            ),
        };
        FindingKind::Access.warning(message).with_remedy(remedy)
    }
}
