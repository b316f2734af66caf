//! Finds outdated credentials on machines on hold. Rule 1 keeps a rotated secret valid while it is in use, and the push
//! still succeeds, so an operator who rotated a leaked secret needs a warning.

use std::collections::{BTreeMap, BTreeSet};

use jiff::civil::Date;

use crate::compose::World;
use crate::compose::rules::services::has_revoked_account;
use crate::compose::rules::waves::reachable;
use crate::provision::{Provision, ProvisionId};
use crate::types::{Finding, FindingKind, Generation, NodeName, Severity};

/// For each machine on hold, the accounts whose older secret stays valid because the machine uses it.
pub fn still_granted(world: &World<'_>, today: Date) -> BTreeMap<NodeName, BTreeSet<ProvisionId>> {
    held_accounts(world, today, |_, provision, generation| {
        provision.newest().generation != generation && provision.is_live(generation)
    })
}

/// For each machine on hold, the revoked or cut accounts that providers no longer accept, locking its services out.
pub fn locked_out(world: &World<'_>, today: Date) -> BTreeMap<NodeName, BTreeSet<ProvisionId>> {
    held_accounts(world, today, |id, provision, generation| {
        !provision.is_live(generation) && !may_be_granted(world, id, generation)
    })
}

/// For each machine on hold, the revoked or cut accounts that a provider may accept until the next push.
pub fn pending_lockouts(
    world: &World<'_>,
    today: Date,
) -> BTreeMap<NodeName, BTreeSet<ProvisionId>> {
    held_accounts(world, today, |id, provision, generation| {
        !provision.is_live(generation) && may_be_granted(world, id, generation)
    })
}

/// A fault for each consumer that should run, and still has an account that its provider has closed. Machines on
/// hold have their own report.
pub(crate) fn lockout_faults(world: &World<'_>, today: Date) -> Vec<Finding> {
    let mut faults = Vec::new();
    let services = world.mesh.services.values();
    for service in services.filter(|service| !has_revoked_account(world, service)) {
        let name = &service.name;
        for node in reachable(world, service, today).filter(|node| !world.is_uncertain(node)) {
            let held = world.machine(node).holds_composed(name);
            for (provider, bound) in held.into_iter().flat_map(|held| &held.bindings) {
                let provision = world.provisions.get(provider, name);
                if provision.is_none_or(|provision| provision.is_live(bound.generation)) {
                    continue;
                }
                let id = ProvisionId {
                    provider: provider.clone(),
                    consumer: name.clone(),
                };
                if !may_be_granted(world, &id, bound.generation) {
                    let text = format!(
                        "{name} on {node} is locked out: it still has a closed account of {provider}"
                    );
                    faults.push(
                        FindingKind::Access
                            .with(Severity::Fault, text)
                            .of(name)
                            .on(node),
                    );
                }
            }
        }
    }
    faults
}

/// Whether any machine of the provider may have `generation` on its grant list.
fn may_be_granted(world: &World<'_>, id: &ProvisionId, generation: Generation) -> bool {
    let machines = world.uses.holders(&id.provider);
    let lists = machines.flat_map(|node| world.machine(node).possible_lists(&id.provider));
    lists
        .flatten()
        .any(|grant| grant.consumer == id.consumer && grant.generation == generation)
}

/// For each machine on hold, the bound accounts that match `predicate`.
fn held_accounts(
    world: &World<'_>,
    today: Date,
    predicate: impl Fn(&ProvisionId, &Provision, Generation) -> bool,
) -> BTreeMap<NodeName, BTreeSet<ProvisionId>> {
    let declared = world.mesh.nodes.values();
    let on_hold = declared.filter(|node| node.hold_in_force(today).is_some());
    let found = on_hold.map(|node| {
        let services = world.machine(&node.name).possible();
        let bound = services.flat_map(|(consumer, held)| {
            held.bindings.iter().map(move |(provider, bound)| {
                let id = ProvisionId {
                    provider: provider.clone(),
                    consumer: consumer.clone(),
                };
                (id, bound.generation)
            })
        });
        let matching = bound.filter(|(id, generation)| {
            let provision = world.provisions.get(&id.provider, &id.consumer);
            provision.is_some_and(|provision| predicate(id, provision, *generation))
        });
        let ids = matching.map(|(id, _)| id);
        (node.name.clone(), ids.collect::<BTreeSet<_>>())
    });
    found.filter(|(_, ids)| !ids.is_empty()).collect()
}
