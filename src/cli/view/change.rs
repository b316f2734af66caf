//! Text and JSON results of commands that change the mesh, such as `assign`, `issue` and `hold`.

mod text;

use std::collections::{BTreeMap, BTreeSet};

use crate::state::deployed::Deployed;
use crate::state::sent::{Fleet, Machine};
use crate::types::{NodeName, SecretName, ServiceName};

/// The result of a command that changes the mesh.
#[derive(Debug, Clone, serde::Serialize, schemars::JsonSchema)]
pub struct ChangeView {
    /// The changes, in order.
    pub changed: Vec<Changed>,
    /// The machines that are behind now: `grid push --behind` sends to them. If a source is missing, all that are not on hold.
    pub behind: BTreeSet<NodeName>,
    /// Newly assigned services, by machine, that the next push delivers once their providers acknowledge the grants.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub comes: BTreeMap<NodeName, BTreeSet<ServiceName>>,
}

/// A consumer's relation to the mesh.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum ConsumerRelation {
    /// A service declared to consume the provider. It does not start without the account.
    #[default]
    Declared,
    /// A service of the mesh that is not declared to consume the provider.
    Other,
    /// A client outside the mesh.
    Outside,
}

/// One change.
#[derive(Debug, Clone, serde::Serialize, schemars::JsonSchema)]
#[serde(rename_all = "kebab-case", tag = "what")]
pub enum Changed {
    /// A service was assigned to exactly these machines in the declaration.
    Assigned {
        /// The service.
        service: ServiceName,
        /// The assigned machines.
        nodes: BTreeSet<NodeName>,
        /// The machines from which the service was unassigned.
        #[serde(skip_serializing_if = "BTreeSet::is_empty")]
        taken_from: BTreeSet<NodeName>,
    },
    /// No change: the service was already assigned to exactly these machines.
    AlreadyAssigned {
        /// The service.
        service: ServiceName,
        /// The assigned machines.
        nodes: BTreeSet<NodeName>,
    },
    /// A service was unassigned from all machines in the declaration.
    Unassigned {
        /// The service.
        service: ServiceName,
        /// The previously assigned machines.
        nodes: BTreeSet<NodeName>,
    },
    /// An account was minted.
    Minted {
        /// The provider.
        provider: ServiceName,
        /// The consumer.
        consumer: ServiceName,
        /// The generation number.
        generation: u32,
        /// Whether an operator must hand over the credentials because grid delivers them to no service. Text only.
        #[serde(skip)]
        by_hand: bool,
    },
    /// An existing account was marked as manually issued.
    ByHand {
        /// The provider.
        provider: ServiceName,
        /// The consumer.
        consumer: ServiceName,
        /// The newest generation.
        generation: u32,
    },
    /// No change: the declared account already exists.
    AlreadyIssued {
        /// The provider.
        provider: ServiceName,
        /// The consumer.
        consumer: ServiceName,
        /// The newest generation.
        generation: u32,
    },
    /// Every generation of an account was revoked.
    Revoked {
        /// The provider.
        provider: ServiceName,
        /// The consumer.
        consumer: ServiceName,
        /// Selects the advice for reissuing the account. Text only.
        #[serde(skip)]
        consumer_is: ConsumerRelation,
    },
    /// No change: the account was already revoked.
    AlreadyRevoked {
        /// The provider.
        provider: ServiceName,
        /// The consumer.
        consumer: ServiceName,
        /// The command that reissues the account. Text only.
        #[serde(skip)]
        again: String,
    },
    /// A generated secret was replaced.
    RotatedSecret {
        /// The name of the secret.
        secret: SecretName,
    },
    /// A stored secret was given a value.
    SetSecret {
        /// The name of the secret.
        secret: SecretName,
    },
    /// A site's next identity was minted.
    RotatedSite {
        /// The site.
        site: NodeName,
        /// The sequence number, starting at 1 for each site.
        number: u32,
    },
    /// The mesh's next certificate authority was minted.
    RotatedAuthority {
        /// The sequence number, starting at 1.
        number: u32,
    },
    /// The mesh's next SWIM key was minted, or its rotation was continued.
    RotatedSwimKey {
        /// The sequence number, starting at 1.
        number: u32,
        /// Whether the command confirmed that manifests were applied, instead of minting the key.
        applied: bool,
    },
    /// A new generation of an account was minted.
    Rotated {
        /// The provider.
        provider: ServiceName,
        /// The consumer.
        consumer: ServiceName,
        /// The new generation.
        generation: u32,
        /// Whether older generations were revoked immediately.
        cut: bool,
        /// Whether the account was issued manually and no machine uses it. If so, the next push closes older
        /// generations without waiting.
        #[serde(skip_serializing_if = "std::ops::Not::not")]
        unused: bool,
    },
    /// A machine was put on hold.
    Held {
        /// The machine.
        node: NodeName,
        /// The hold's reason and end date.
        hold: String,
    },
    /// A machine's hold was released.
    Unheld {
        /// The machine.
        node: NodeName,
    },
    /// No change: the machine was not on hold.
    NotHeld {
        /// The machine.
        node: NodeName,
    },
    /// No change: the mesh was not locked.
    LockFree,
    /// The stale lock record of a dead process was removed.
    LockCleared {
        /// The previous holder.
        holder: String,
    },
    /// The lock was forcibly released.
    LockTaken {
        /// The previous holder, if recorded.
        #[serde(skip_serializing_if = "Option::is_none")]
        holder: Option<String>,
    },
    /// A machine's host key is now trusted.
    Trusted {
        /// The machine.
        node: NodeName,
        /// The key type.
        kind: String,
        /// The fingerprint.
        fingerprint: String,
    },
    /// A machine, or one of its services, was forgotten.
    Forgotten {
        /// The machine.
        node: NodeName,
        /// The service. Omitted if the whole machine was forgotten.
        #[serde(skip_serializing_if = "Option::is_none")]
        service: Option<ServiceName>,
        /// The services that were, or may have been, deployed on the forgotten machine.
        #[serde(skip_serializing_if = "BTreeSet::is_empty")]
        held: BTreeSet<ServiceName>,
    },
    /// A machine's deployments at previous addresses or roots were forgotten.
    ForgottenLeftBehind {
        /// The machine.
        node: NodeName,
    },
}

impl ChangeView {
    /// Whether `grid push --keep-versions` delivers all changes.
    pub(crate) fn changes_only_credentials(&self, deployed: &Deployed, fleet: &Fleet) -> bool {
        let is_credential = |changed: &Changed| {
            // A consumer that has never run needs a version too.
            if let Changed::Minted {
                provider,
                consumer,
                by_hand,
                ..
            } = changed
            {
                let has_run = |name| deployed.instances(name).next().is_some();
                let entry = deployed.entry(consumer).map(|entry| &entry.service);
                let consumes = entry.is_some_and(|one| one.consumes.contains_key(provider));
                return has_run(provider) && (*by_hand || (consumes && has_run(consumer)));
            }
            if let Changed::SetSecret { secret } = changed {
                // The store of 0.2.0 does not tell who reads it.
                let has_services = |machine: &Machine| machine.services().next().is_some();
                let is_unrecorded =
                    deployed.instances.is_empty() && fleet.values().any(has_services);
                return is_unrecorded || deployed.digests_of(secret).next().is_some();
            }
            matches!(
                changed,
                Changed::Rotated { .. }
                    | Changed::RotatedSecret { .. }
                    | Changed::Revoked { .. }
                    | Changed::AlreadyRevoked { .. }
            )
        };
        !self.changed.is_empty() && self.changed.iter().all(is_credential)
    }

    /// Whether the command changed nothing.
    pub fn is_no_change(&self) -> bool {
        let unchanged = |changed: &Changed| match changed {
            Changed::AlreadyAssigned { .. }
            | Changed::AlreadyIssued { .. }
            | Changed::AlreadyRevoked { .. }
            | Changed::NotHeld { .. }
            | Changed::LockFree => true,
            Changed::Unassigned { nodes, .. } => nodes.is_empty(),
            _ => false,
        };
        self.changed.iter().all(unchanged)
    }
}
