//! Determines which accounts a push must mint.

use std::collections::BTreeSet;

use super::{Provision, ProvisionId, Provisions};
use crate::mesh::{Mesh, Service};
use crate::types::{Era, NodeName, RandomSource};

fn consumptions<'a>(service: &'a Service) -> impl Iterator<Item = ProvisionId> + 'a {
    service.consumes.keys().map(|provider| ProvisionId {
        provider: provider.clone(),
        consumer: service.name.clone(),
    })
}

fn lacks(provisions: &Provisions, id: &ProvisionId) -> bool {
    provisions.get(&id.provider, &id.consumer).is_none()
}

/// The accounts that `services` consume but do not have yet. A machine with a missing account is behind.
pub fn missing<'a>(
    services: impl Iterator<Item = &'a Service>,
    provisions: &Provisions,
) -> Vec<ProvisionId> {
    services
        .flat_map(consumptions)
        .filter(|id| lacks(provisions, id))
        .collect()
}

/// The accounts to mint before composing `nodes`: every missing account whose consumer or provider runs on one of them.
pub fn wanted_by(
    mesh: &Mesh,
    provisions: &Provisions,
    nodes: &BTreeSet<NodeName>,
) -> Vec<ProvisionId> {
    let here = |service: &Service| service.nodes.iter().any(|node| nodes.contains(node));
    mesh.services
        .values()
        .filter(|service| !service.nodes.is_empty())
        .flat_map(|service| consumptions(service).map(move |id| (service, id)))
        .filter(|(consumer, id)| {
            here(consumer) || mesh.services.get(&id.provider).is_some_and(here)
        })
        .map(|(_, id)| id)
        .filter(|id| lacks(provisions, id))
        .collect()
}

/// Mints each of `wanted`.
pub fn mint(
    provisions: &mut Provisions,
    wanted: &[ProvisionId],
    era: Era,
    rng: &mut dyn RandomSource,
) {
    for id in wanted {
        provisions.insert(id.clone(), Provision::draw(false, era, rng));
    }
}
