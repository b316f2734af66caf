//! Keeps the vhost or key prefix that a renamed consumer has inherited with that consumer.

use super::refusals::{Effect, Refusal};
use crate::compose::World;
use crate::compose::replacements::wants_of;
use crate::kinds::Wants;
use crate::mesh::Mesh;
use crate::push::stored_state::StoredState;
use crate::types::FindingKind;

/// A service that ran under its new name without a stored origin had its own default, as earlier releases let it. Once
/// it is revoked or lost, no release shows that.
pub(super) fn record_absent(mesh: &Mesh, state: &mut StoredState<'_>) {
    let mut absent = Vec::new();
    for (name, service) in &mesh.services {
        if !service.renamed_from.is_empty()
            && state.record.deployed.instances(name).next().is_some()
            && (state.fleet.values()).all(|machine| machine.holds(name).is_none())
            && !state.deployments.data.handovers.origins.contains_key(name)
        {
            let providers = service.consumes.keys();
            let origins = providers.map(|provider| (provider.clone(), name.clone()));
            absent.push((name.clone(), origins.collect()));
        }
    }
    if !absent.is_empty() {
        state.edit_data(|records| records.handovers.origins.extend(absent));
    }
}

/// Holds a new consumer that has the former name of another, and so would get its messages or keys.
pub(super) fn refusals(world: &World<'_>) -> Vec<Refusal> {
    let (services, mut refusals) = (&world.mesh.services, Vec::new());
    for (heir, origins) in &world.deployments.data.handovers.origins {
        for (provider, name) in origins.iter().filter(|(_, origin)| *origin != heir) {
            let has_default = |name| {
                let service = services
                    .get(name)
                    .filter(|service| !service.nodes.is_empty());
                service.is_some_and(|service| service.default_databases.contains(provider))
            };
            let Some(service) = services
                .get(name)
                .filter(|_| has_default(name) && has_default(heir))
            else {
                continue;
            };
            let declared = service.consumes.get(provider);
            let (key, contents) =
                match declared.map(|one| wants_of(world, service, provider, &one.wants)) {
                    Some(wants @ Wants::Redis(_)) if wants.has_default_namespace() => {
                        ("prefix", "keys")
                    }
                    Some(wants @ Wants::Rabbitmq(_)) if wants.has_default_namespace() => {
                        ("vhost", "messages")
                    }
                    _ => continue,
                };
            refusals.push(Refusal {
                service: name.clone(),
                effect: Effect::KeepsVersion,
                kind: FindingKind::Access,
                message: format!(
                    "{name} waits, because it would share its {contents} on {provider} with {heir}, which once had that name"
                ),
                remedy: format!("set `{key}` in `consumes.{provider}` of {name}, or give {name} another name"),
            });
        }
    }
    refusals
}
