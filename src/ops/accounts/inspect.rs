//! Looks up an account's connection details and the machines that grant or use it.

use std::collections::{BTreeMap, BTreeSet};

use crate::compose::World;
use crate::compose::replacements::wants_of;
use crate::compose::rules::grants::wanted;
use crate::kinds;
use crate::mesh::Mesh;
use crate::provision::{Credential, Provision, ProvisionId};
use crate::state::manifest::Grant;
use crate::state::sent::{AcknowledgedGrants, Fleet};
use crate::types::{Generation, NodeName, ServiceName};

fn account<'a>(
    mesh: &'a Mesh,
    id: &'a ProvisionId,
    credential: &'a Credential,
    wants: &'a kinds::Wants,
) -> kinds::Account<'a> {
    kinds::Account {
        owner: kinds::Owner {
            mesh: &mesh.name,
            provider: &id.provider,
        },
        consumer: &id.consumer,
        generation: credential.generation,
        secret: &credential.secret,
        salt: credential.salt,
        wants,
    }
}

/// The account's grant settings. If it is on no grant list, the settings it gets once its consumer is assigned.
fn wants(
    mesh: &Mesh,
    id: &ProvisionId,
    provision: &Provision,
    provider: &kinds::Provider,
) -> kinds::Wants {
    if let Some(shared) = &provision.shared_database
        && mesh.consumption(&id.provider, &id.consumer).is_none()
        && let Some(wants) = shared.wants(&provider.default_wants())
    {
        return wants;
    }
    wanted(mesh, &id.provider, &id.consumer, provision.by_hand).unwrap_or_else(|| {
        let consumer = mesh.services.get(&id.consumer);
        let declared = consumer.and_then(|consumer| consumer.consumes.get(&id.provider));
        let declared = declared.map(|consumption| consumption.wants.clone());
        declared.unwrap_or_else(|| provider.default_wants())
    })
}

pub(crate) fn username(
    mesh: &Mesh,
    id: &ProvisionId,
    provision: &Provision,
    credential: &Credential,
) -> Option<String> {
    let provides = mesh.services.get(&id.provider)?.provides.as_ref()?;
    let wants = wants(mesh, id, provision, &provides.provider);
    let account = account(mesh, id, credential, &wants);
    Some(provides.provider.kind().username(&account))
}

/// The consumer's binding, including secrets. `None` if the provider is undeclared or unassigned, or rendering fails.
pub(crate) fn binding(
    world: &World<'_>,
    id: &ProvisionId,
    provision: &Provision,
    credential: &Credential,
) -> Option<BTreeMap<String, String>> {
    let mesh = world.mesh;
    let provides = mesh.services.get(&id.provider)?.provides.as_ref()?;
    let endpoint = mesh.endpoint(&id.provider)?;
    let mut wants = wants(mesh, id, provision, &provides.provider);
    if let Some(consumer) = mesh.services.get(&id.consumer) {
        wants = wants_of(world, consumer, &id.provider, &wants);
    }
    let account = account(mesh, id, credential, &wants);
    let kind = provides.provider.kind();
    let binding = kind
        .binding(&provides.connection(endpoint), &account)
        .ok()?;
    let entries = binding.entries.into_iter();
    let entries = entries.map(|entry| (entry.name, entry.value.expose().to_owned()));
    Some(entries.collect())
}

/// Provider, consumer and generation.
type Account<'a> = (&'a ServiceName, &'a ServiceName, Generation);
pub(crate) type Machines<'a> = BTreeMap<Account<'a>, BTreeSet<NodeName>>;

/// The machines for each account generation, built in one pass because both can be numerous.
pub(crate) struct AccountIndex<'a> {
    /// Machines with the generation in an acknowledged or attempted binding.
    pub used: Machines<'a>,
    /// Machines known to grant it.
    pub granted: Machines<'a>,
    /// Machines that may grant it, because the outcome of their last send is unknown.
    pub possibly_granted: Machines<'a>,
}

impl<'a> AccountIndex<'a> {
    pub fn of(fleet: &'a Fleet) -> Self {
        let (mut used, mut granted) = (Machines::new(), Machines::new());
        let mut possibly_granted = Machines::new();
        let insert = |map: &mut Machines<'a>, account: Account<'a>, node: &NodeName| {
            map.entry(account).or_default().insert(node.clone());
        };
        for (node, machine) in fleet {
            for (service, held) in machine.possible() {
                for (provider, bound) in &held.bindings {
                    insert(&mut used, (provider, service, bound.generation), node);
                }
                let account = |grant: &'a Grant| (service, &grant.consumer, grant.generation);
                let certain = machine
                    .admits(service)
                    .unwrap_or(AcknowledgedGrants::Nothing);
                for grant in certain.iter() {
                    insert(&mut granted, account(grant), node);
                }
                if machine.attempt.is_none() {
                    continue;
                }
                let possible = machine.possible_lists(service).flatten();
                for grant in possible.filter(|grant| !certain.contains(grant)) {
                    insert(&mut possibly_granted, account(grant), node);
                }
            }
        }
        Self {
            used,
            granted,
            possibly_granted,
        }
    }
}
