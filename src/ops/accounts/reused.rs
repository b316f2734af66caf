//! Finds the outside SQL accounts whose name a service has taken. The service gets the account, so the password that a
//! person holds gets the service's access.

use crate::compose::rules::data::database_of;
use crate::kinds::{DatabaseAccess, Wants};
use crate::mesh::Mesh;
use crate::provision::{Provision, ProvisionId};
use crate::push::versions::Catalog;
use crate::state::sent::Fleet;
use crate::store::{State, Store, StoreError};
use crate::types::{Finding, FindingKind};

#[derive(Debug)]
pub(crate) struct ReusedAccount {
    id: ProvisionId,
    /// The access of the service.
    declared: DatabaseAccess,
    /// The access that `--database` gave, if the next push would be the first to exceed it.
    exceeded: Option<DatabaseAccess>,
    /// Whether a loss may have emptied the records, so that the service may have exceeded that access before.
    may_be_recovering: bool,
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
        });
        let may_be_recovering = exceeded.is_some_and(|issued| {
            lacks_grants(state, &id, [issued.database(), declared.database()])
        });
        Some(ReusedAccount {
            id,
            declared,
            exceeded: exceeded.cloned(),
            may_be_recovering,
        })
    });
    reused.collect()
}

/// The error for the first account that the next push would widen.
pub(crate) fn refusal(
    mesh: &Mesh,
    state: &State,
    store: &mut dyn Store,
) -> Result<Option<Finding>, StoreError> {
    for mut account in find(mesh, state) {
        account.may_be_recovering =
            account.may_be_recovering && has_consumed(store, state, &account.id)?;
        if account.refused_access().is_some() {
            return Ok(Some(account.finding()));
        }
    }
    Ok(None)
}

/// Whether the service was deployed with the account. Its kept versions outlast the loss of any machine.
fn has_consumed(
    store: &mut dyn Store,
    state: &State,
    id: &ProvisionId,
) -> Result<bool, StoreError> {
    let catalog = Catalog::load(store, state)?;
    let kept = Catalog::versions(store, catalog.entries(&id.consumer).last())?;
    let deployment = state.deployments.services.get(&id.consumer);
    let deployed = deployment
        .into_iter()
        .flat_map(|deployment| deployment.versions.values());
    let mut versions = kept.values().chain(deployed.map(|version| &**version));
    Ok(versions.any(|version| version.definition.consumes.contains(&id.provider)))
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

/// Whether the provider grants neither the account nor one of its recorded `databases`. That follows a loss, which
/// empties the records that [`is_widened`] reads, but also the removal of the database's consumer.
fn lacks_grants(state: &State, id: &ProvisionId, databases: [&str; 2]) -> bool {
    let machines = state.fleet.values();
    let grants = machines.flat_map(|machine| machine.possible_lists(&id.provider).flatten());
    let grants: Vec<_> = grants.collect();
    let is_granted = |name| grants.iter().any(|grant| database_of(grant) == Some(name));
    let data = state.deployments.data.services.get(&id.provider);
    let copies = data.into_iter().flat_map(|data| &data.copies);
    let mut recorded = copies.filter_map(|copy| copy.database.as_deref());
    grants.iter().all(|grant| grant.consumer != id.consumer)
        && recorded.any(|name| databases.contains(&name) && !is_granted(name))
}

impl ReusedAccount {
    fn refused_access(&self) -> Option<&DatabaseAccess> {
        self.exceeded.as_ref().filter(|_| !self.may_be_recovering)
    }

    pub fn finding(&self) -> Finding {
        let Self { id, declared, .. } = self;
        let service = &id.consumer;
        let commands = format!("run `grid revoke {id}` and then `grid issue {id}`");
        let (message, remedy) = match self.refused_access() {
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
