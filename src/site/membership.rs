//! The peers to poll, and their addresses.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::sync::Mutex;

use crate::signals::site::Peer;
use crate::types::sync::MutexExt as _;
use crate::types::{NodeName, PeerHost};

/// A live peer.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Member {
    pub name: NodeName,
    pub host: PeerHost,
}

/// Lists every declared peer, because UDP may be blocked where TCP is not. A SWIM member is listed at its advertised
/// address until a poll fails there, and then at its declared address until a poll fails there too.
#[derive(Debug, Default)]
pub struct PeerDirectory(Mutex<Hosts>);

#[derive(Debug, Default)]
struct Hosts {
    declared: BTreeMap<NodeName, PeerHost>,
    advertised: BTreeMap<NodeName, IpAddr>,
    /// The peers whose advertised address failed last.
    fallen_back: BTreeSet<NodeName>,
}

impl PeerDirectory {
    /// Replaces the declared peers.
    pub fn replace(&self, site: &NodeName, peers: &[Peer]) {
        let others = peers.iter().filter(|peer| peer.name != *site);
        let hosts = &mut *self.0.locked();
        hosts.declared = others
            .map(|peer| (peer.name.clone(), peer.host.clone()))
            .collect();
        hosts
            .fallen_back
            .retain(|name| hosts.declared.contains_key(name));
    }

    /// Replaces the addresses of the live SWIM members.
    pub fn set_advertised(&self, members: impl Iterator<Item = (NodeName, IpAddr)>) {
        self.0.locked().advertised = members.collect();
    }

    /// The live peers, excluding this site.
    pub fn alive(&self) -> Vec<Member> {
        let hosts = self.0.locked();
        let members = hosts.declared.iter().map(|(name, declared)| Member {
            name: name.clone(),
            host: match hosts.advertised.get(name) {
                Some(address) if !hosts.fallen_back.contains(name) => PeerHost::Address(*address),
                _ => declared.clone(),
            },
        });
        members.collect()
    }

    /// Reports that a peer could not be polled at this host.
    pub fn poll_failed(&self, member: &Member) {
        let mut hosts = self.0.locked();
        if hosts.declared.get(&member.name) == Some(&member.host) {
            hosts.fallen_back.remove(&member.name);
        } else {
            hosts.fallen_back.insert(member.name.clone());
        }
    }
}
