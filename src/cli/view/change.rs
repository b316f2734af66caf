//! Text and JSON results of commands that change the mesh, such as `assign`, `issue` and `hold`.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use crate::cli::output::phrases::short_list;
use crate::types::{NodeName, SecretName, ServiceName};

/// The result of a command that changes the mesh.
#[derive(Debug, Clone, serde::Serialize, schemars::JsonSchema)]
pub struct ChangeView {
    /// The changes, in order.
    pub changed: Vec<Changed>,
    /// The machines that are behind now: `grid push --behind` sends to them.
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
    /// Whether the command changed nothing.
    #[must_use]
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

impl fmt::Display for Changed {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let names = |nodes: &BTreeSet<NodeName>| crate::cli::output::phrases::list(nodes);
        match self {
            Self::Assigned {
                service,
                nodes,
                taken_from,
            } => {
                write!(f, "assigned {service} to {}", names(nodes))?;
                match taken_from.is_empty() {
                    true => Ok(()),
                    false => write!(f, "; unassigned from {}", names(taken_from)),
                }
            }
            Self::AlreadyAssigned { service, nodes } => {
                write!(f, "{service} is already assigned to {}", names(nodes))
            }
            Self::Unassigned { service, nodes } if nodes.is_empty() => {
                write!(f, "{service} is already unassigned")
            }
            Self::Unassigned { service, nodes } => {
                write!(f, "unassigned {service} from {}", names(nodes))
            }
            Self::RotatedSecret { secret } => write!(f, "minted a new value for secret {secret}"),
            Self::RotatedSite { site, number } => write!(
                f,
                "minted identity {number} for site {site}; the old identity is removed once it is unused"
            ),
            Self::RotatedSwimKey {
                number,
                applied: false,
            } => write!(
                f,
                "minted SWIM key {number}; sites switch to it once all of them accept it"
            ),
            Self::RotatedSwimKey {
                number,
                applied: true,
            } => write!(f, "the rotation to SWIM key {number} can continue"),
            Self::RotatedAuthority { number } => write!(
                f,
                "minted certificate authority {number}; once all sites trust it, their identities are reissued and \
                 the old CA is removed"
            ),
            Self::Minted {
                provider,
                consumer,
                generation,
                by_hand: false,
            } => write!(f, "minted {provider}/{consumer}, generation {generation}"),
            Self::Minted {
                provider,
                consumer,
                generation,
                by_hand: true,
            } => write!(
                f,
                "minted {provider}/{consumer}, generation {generation}; the next push grants access, and \
                 `grid provisions {provider}/{consumer} --show-secrets` prints the credentials"
            ),
            Self::ByHand {
                provider,
                consumer,
                generation,
            } => write!(
                f,
                "{provider}/{consumer} already exists, generation {generation}; it is now kept until \
                 `grid revoke {provider}/{consumer}`, even if no service uses it"
            ),
            Self::AlreadyIssued {
                provider,
                consumer,
                generation,
            } => write!(
                f,
                "{provider}/{consumer} already exists, generation {generation}; `grid rotate {provider}/{consumer}` \
                 mints a new generation"
            ),
            Self::Revoked {
                provider,
                consumer,
                consumer_is,
            } => {
                write!(
                    f,
                    "revoked {provider}/{consumer}, but the account still works: the next push closes it"
                )?;
                match consumer_is {
                    ConsumerRelation::Declared => write!(
                        f,
                        " and removes {consumer} from its machine, until `grid issue {provider}/{consumer}` gives it a new one"
                    ),
                    ConsumerRelation::Other => {
                        write!(
                            f,
                            "; `grid issue {provider}/{consumer}` gives {consumer} a new one"
                        )
                    }
                    ConsumerRelation::Outside => write!(
                        f,
                        "; `grid issue {provider}/{consumer} --outside` gives {consumer} a new one"
                    ),
                }
            }
            Self::AlreadyRevoked {
                provider,
                consumer,
                again,
            } => write!(
                f,
                "{provider}/{consumer} is already revoked; `{again}` gives {consumer} a new account"
            ),
            Self::Rotated {
                provider,
                consumer,
                generation,
                cut: false,
                unused: true,
            } => write!(
                f,
                "minted {provider}/{consumer}, generation {generation}; no machine uses this account, so the next push \
                 closes the old generation: hand over the new secret first \
                 (`grid provisions {provider}/{consumer} --show-secrets`)"
            ),
            Self::Rotated {
                provider,
                consumer,
                generation,
                cut: false,
                unused: false,
            } => write!(
                f,
                "minted {provider}/{consumer}, generation {generation}; the old generation is closed once it is unused"
            ),
            Self::Rotated {
                provider,
                consumer,
                generation,
                cut: true,
                ..
            } => write!(
                f,
                "minted {provider}/{consumer}, generation {generation}; the next push closes older generations immediately"
            ),
            Self::Held { node, hold } => write!(f, "{node} is on hold: {hold}"),
            Self::Trusted {
                node,
                kind,
                fingerprint,
            } => write!(f, "trusted host key of {node}: {kind} {fingerprint}"),
            Self::Unheld { node } => write!(f, "{node} is no longer on hold"),
            Self::LockFree => f.write_str("the mesh was not locked"),
            Self::LockCleared { holder } => write!(f, "removed the stale lock of {holder}"),
            Self::LockTaken {
                holder: Some(holder),
            } => write!(f, "forcibly released the lock of {holder}"),
            Self::LockTaken { holder: None } => f.write_str("forcibly released the lock"),
            Self::NotHeld { node } => write!(f, "{node} was not on hold"),
            Self::Forgotten {
                node,
                service: None,
                held,
            } if held.is_empty() => write!(f, "forgot {node}: its deployment is no longer tracked"),
            Self::Forgotten {
                node,
                service: None,
                held,
            } => write!(
                f,
                "forgot {node}: no longer tracking {}, which may still be running there",
                short_list(held)
            ),
            Self::Forgotten {
                node,
                service: Some(service),
                ..
            } => write!(
                f,
                "forgot {service} on {node}: it is no longer tracked there"
            ),
            Self::ForgottenLeftBehind { node } => {
                write!(f, "forgot the deployments that {node} left behind")
            }
        }
    }
}
