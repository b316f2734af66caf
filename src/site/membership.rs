//! The source of the peer list, behind a trait so that a membership protocol can replace the static list.

use std::sync::{PoisonError, RwLock};

use crate::signals::site::Peer;
use crate::types::{NodeName, PeerHost};

/// A live peer.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Member {
    pub name: NodeName,
    pub host: PeerHost,
}

/// Tracks which peers are alive.
pub trait Membership: Send + Sync {
    /// The live peers, excluding this site.
    fn alive(&self) -> Vec<Member>;
}

/// Treats every peer in `peers.toml` as alive.
#[derive(Debug, Default)]
pub struct StaticMembership(RwLock<Vec<Member>>);

impl StaticMembership {
    /// Replaces the peer list.
    pub fn replace(&self, site: &NodeName, peers: &[Peer]) {
        let others = peers.iter().filter(|peer| peer.name != *site);
        let members = others.map(|peer| Member {
            name: peer.name.clone(),
            host: peer.host.clone(),
        });
        *self.0.write().unwrap_or_else(PoisonError::into_inner) = members.collect();
    }
}

impl Membership for StaticMembership {
    fn alive(&self) -> Vec<Member> {
        self.0
            .read()
            .unwrap_or_else(PoisonError::into_inner)
            .clone()
    }
}
