//! The accounts that one machine grants and uses.

use std::collections::BTreeSet;

use crate::mesh::Mesh;
use crate::ops::accounts::inspect::{AccountIndex, Machines};
use crate::state::sent::Fleet;
use crate::types::{NodeName, ServiceName};

/// The accounts of a machine. During a rotation, an account has an entry for each generation.
#[derive(Debug, serde::Serialize, schemars::JsonSchema)]
pub(crate) struct MachineAccounts {
    /// The accounts that its providers grant.
    pub grants: Vec<MachineAccount>,
    /// The accounts that its providers may grant, because the outcome of the last send is unknown.
    pub may_grant: Vec<MachineAccount>,
    /// The accounts that its services use.
    pub uses: Vec<MachineAccount>,
}

/// One generation of an account.
#[derive(Debug, serde::Serialize, schemars::JsonSchema)]
pub(crate) struct MachineAccount {
    /// The provider.
    pub provider: ServiceName,
    /// The consumer.
    pub consumer: ServiceName,
    /// The number of the generation.
    pub generation: u32,
    /// The machines that are known to grant it.
    pub granted_on: BTreeSet<NodeName>,
    /// The machines that use it.
    pub used_on: BTreeSet<NodeName>,
}

impl MachineAccounts {
    pub fn of(mesh: &Mesh, fleet: &Fleet, node: &NodeName) -> Self {
        let index = AccountIndex::of(fleet);
        let on_node = |machines: &Machines<'_>| {
            let found = machines.iter().filter(|((provider, ..), nodes)| {
                nodes.contains(node) && !mesh.is_callee(provider)
            });
            found
                .map(
                    |(key @ &(provider, consumer, generation), _)| MachineAccount {
                        provider: provider.clone(),
                        consumer: consumer.clone(),
                        generation: generation.number,
                        granted_on: index.granted.get(key).cloned().unwrap_or_default(),
                        used_on: index.used.get(key).cloned().unwrap_or_default(),
                    },
                )
                .collect()
        };
        Self {
            grants: on_node(&index.granted),
            may_grant: on_node(&index.possibly_granted),
            uses: on_node(&index.used),
        }
    }
}
