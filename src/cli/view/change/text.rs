//! The sentence for each change.

use std::collections::BTreeSet;
use std::fmt;

use super::{Changed, ConsumerRelation};
use crate::cli::output::phrases::{list, short_list};
use crate::types::{NodeName, ServiceName};

impl fmt::Display for Changed {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&sentence(self))
    }
}

fn sentence(change: &Changed) -> String {
    let account = |provider, consumer| Account { provider, consumer };
    match change {
        Changed::Assigned {
            service,
            nodes,
            taken_from,
        } => assigned(service, nodes, taken_from),
        Changed::AlreadyAssigned { service, nodes } => {
            format!("{service} is already assigned to {}", list(nodes))
        }
        Changed::Unassigned { service, nodes } => unassigned(service, nodes),

        Changed::Minted {
            provider,
            consumer,
            generation,
            by_hand,
        } => account(provider, consumer).minted(*generation, *by_hand),
        Changed::ByHand {
            provider,
            consumer,
            generation,
        } => account(provider, consumer).kept(*generation),
        Changed::AlreadyIssued {
            provider,
            consumer,
            generation,
        } => account(provider, consumer).already_issued(*generation),
        Changed::Revoked {
            provider,
            consumer,
            consumer_is,
        } => account(provider, consumer).revoked(*consumer_is),
        Changed::AlreadyRevoked {
            provider,
            consumer,
            again,
        } => account(provider, consumer).already_revoked(again),
        Changed::Rotated {
            provider,
            consumer,
            generation,
            cut,
            unused,
        } => account(provider, consumer).rotated(*generation, *cut, *unused),

        Changed::RotatedSecret { secret } => format!("minted a new value for secret {secret}"),
        Changed::SetSecret { secret } => format!("stored the value of secret {secret}"),
        Changed::RotatedSite { site, number } => format!(
            "minted identity {number} for site {site}; the site switches to it once all peers accept it"
        ),
        Changed::RotatedAuthority { number } => format!(
            "minted certificate authority {number}; once all sites trust it, their identities are reissued and the \
             old CA is removed"
        ),
        Changed::RotatedSwimKey { number, applied } => rotated_swim_key(*number, *applied),

        Changed::Held { node, hold } => format!("{node} is on hold: {hold}"),
        Changed::Unheld { node } => format!("{node} is no longer on hold"),
        Changed::NotHeld { node } => format!("{node} was not on hold"),
        Changed::Trusted {
            node,
            kind,
            fingerprint,
        } => format!("trusted host key of {node}: {kind} {fingerprint}"),
        Changed::Forgotten {
            node,
            service,
            held,
        } => forgotten(node, service.as_ref(), held),
        Changed::ForgottenLeftBehind { node } => {
            format!("forgot the deployments that {node} left behind")
        }

        Changed::LockFree => "the mesh was not locked".to_owned(),
        Changed::LockCleared { holder } => format!("removed the stale lock of {holder}"),
        Changed::LockTaken {
            holder: Some(holder),
        } => format!("forcibly released the lock of {holder}"),
        Changed::LockTaken { holder: None } => "forcibly released the lock".to_owned(),
    }
}

fn assigned(
    service: &ServiceName,
    nodes: &BTreeSet<NodeName>,
    taken_from: &BTreeSet<NodeName>,
) -> String {
    let assigned = format!("assigned {service} to {}", list(nodes));
    if taken_from.is_empty() {
        assigned
    } else {
        format!("{assigned}; unassigned from {}", list(taken_from))
    }
}

fn unassigned(service: &ServiceName, nodes: &BTreeSet<NodeName>) -> String {
    if nodes.is_empty() {
        format!("{service} is already unassigned")
    } else {
        format!("unassigned {service} from {}", list(nodes))
    }
}

fn rotated_swim_key(number: u32, is_applied: bool) -> String {
    if is_applied {
        format!("the rotation to SWIM key {number} can continue")
    } else {
        format!("minted SWIM key {number}; sites switch to it once all of them accept it")
    }
}

fn forgotten(
    node: &NodeName,
    service: Option<&ServiceName>,
    held: &BTreeSet<ServiceName>,
) -> String {
    match service {
        Some(service) => format!("forgot {service} on {node}: it is no longer tracked there"),
        None if held.is_empty() => format!("forgot {node}: its deployment is no longer tracked"),
        None => format!(
            "forgot {node}: no longer tracking {}, which may still be running there",
            short_list(held)
        ),
    }
}

struct Account<'a> {
    provider: &'a ServiceName,
    consumer: &'a ServiceName,
}

impl fmt::Display for Account<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}/{}", self.provider, self.consumer)
    }
}

impl Account<'_> {
    fn minted(&self, generation: u32, needs_handover: bool) -> String {
        let minted = format!("minted {self}, generation {generation}");
        if needs_handover {
            format!(
                "{minted}; the next push grants access, and `grid provisions {self} --show-secrets` prints the \
                 credentials"
            )
        } else {
            minted
        }
    }

    fn kept(&self, generation: u32) -> String {
        format!(
            "{self} already exists, generation {generation}; it is now kept until `grid revoke {self}`, even if no \
             service uses it"
        )
    }

    fn already_issued(&self, generation: u32) -> String {
        format!(
            "{self} already exists, generation {generation}; `grid rotate {self}` mints a new generation"
        )
    }

    fn revoked(&self, relation: ConsumerRelation) -> String {
        let consumer = self.consumer;
        let revoked =
            format!("revoked {self}, but the account still works: the next push closes it");
        match relation {
            ConsumerRelation::Declared => format!(
                "{revoked} and removes {consumer} from its machine, until `grid issue {self}` gives it a new one"
            ),
            ConsumerRelation::Other => {
                format!("{revoked}; `grid issue {self}` gives {consumer} a new one")
            }
            ConsumerRelation::Outside => {
                format!("{revoked}; `grid issue {self} --outside` gives {consumer} a new one")
            }
        }
    }

    fn already_revoked(&self, command: &str) -> String {
        let consumer = self.consumer;
        format!("{self} is already revoked; `{command}` gives {consumer} a new account")
    }

    fn rotated(&self, generation: u32, is_cut: bool, is_unused: bool) -> String {
        let minted = self.minted(generation, false);
        if is_cut {
            format!("{minted}; the next push closes older generations immediately")
        } else if is_unused {
            format!(
                "{minted}; no machine uses this account, so the next push closes the old generation: hand over the \
                 new secret first (`grid provisions {self} --show-secrets`)"
            )
        } else {
            format!("{minted}; the old generation is closed once it is unused")
        }
    }
}
