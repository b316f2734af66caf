//! Predicts which configuration changes a daemon reloads and which restart it, using the daemon's own [`restarts`].

use std::collections::{BTreeMap, BTreeSet};

use super::restart::{Restart, restarts};
use crate::signals::site::{Peer, Peers, Site};
use crate::types::{Digest, NodeName, PeerTrust, SignalMode};

/// The configuration and certificate delivered to a site.
#[derive(Debug, Clone, PartialEq)]
pub struct SiteDeployment {
    /// The contents of `site.toml`.
    pub site: Site,
    /// The SHA-256 of the site's certificate, if it has one.
    pub certificate: Option<Digest>,
}

/// A change that the daemon applies without restarting.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub enum LiveChange {
    /// A renewed certificate, in `spiffe` mode.
    Certificate,
    /// The trust mode, in gossip mode.
    Trust(PeerTrust),
    /// The providers to scrape.
    Scrapes,
    /// Signal mappings or scoring.
    Watches,
    /// The mesh's CAs.
    Authorities,
    /// Added peers.
    PeersCome(BTreeSet<NodeName>),
    /// Removed peers.
    PeersLeave(BTreeSet<NodeName>),
    /// The pins of these sites.
    Pins(BTreeSet<NodeName>),
    /// The hosts of these sites.
    Hosts(BTreeSet<NodeName>),
}

/// Returns the reasons to restart and the live changes needed to go from `held` to `wanted`.
pub fn difference(
    held: &SiteDeployment,
    wanted: &SiteDeployment,
) -> (Vec<Restart>, Vec<LiveChange>) {
    let (running, declared) = (&held.site, &wanted.site);
    let why = restarts(running, held.certificate, declared, wanted.certificate);
    let mut live = Vec::new();
    let is_renewed = held.certificate != wanted.certificate && !why.contains(&Restart::Identity);
    if is_renewed && declared.trust == PeerTrust::Spiffe {
        live.push(LiveChange::Certificate);
    }
    if running.mode == SignalMode::Gossip && running.trust != declared.trust {
        live.push(LiveChange::Trust(declared.trust));
    }
    if running.scrapes != declared.scrapes {
        live.push(LiveChange::Scrapes);
    }
    if running.watches != declared.watches {
        live.push(LiveChange::Watches);
    }
    (why, live)
}

/// Returns the changes to the peer list, which all sites share.
pub fn peers(held: &Peers, wanted: &Peers) -> Vec<LiveChange> {
    fn by_name(list: &Peers) -> BTreeMap<&NodeName, &Peer> {
        list.peers.iter().map(|peer| (&peer.name, peer)).collect()
    }
    let (before, after) = (by_name(held), by_name(wanted));
    let [mut added, mut pins, mut hosts] = [const { BTreeSet::new() }; 3];
    for (&name, new) in &after {
        let Some(old) = before.get(name) else {
            added.insert(name.clone());
            continue;
        };
        if old.pins != new.pins {
            pins.insert(name.clone());
        }
        if old.host != new.host {
            hosts.insert(name.clone());
        }
    }
    let removed = before.into_keys().filter(|name| !after.contains_key(name));
    let removed: BTreeSet<NodeName> = removed.cloned().collect();
    let all = [
        (!added.is_empty()).then_some(LiveChange::PeersCome(added)),
        (!removed.is_empty()).then_some(LiveChange::PeersLeave(removed)),
        (!pins.is_empty()).then_some(LiveChange::Pins(pins)),
        (!hosts.is_empty()).then_some(LiveChange::Hosts(hosts)),
    ];
    all.into_iter().flatten().collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::signals::site::Pins;
    use crate::types::{AbsolutePath, MeshName, PeerHost};

    fn node(name: &str) -> NodeName {
        NodeName::new(name).unwrap()
    }

    fn given(mode: SignalMode, trust: PeerTrust, certificate: &str) -> SiteDeployment {
        let mut site = Site::new(
            MeshName::new("prod").unwrap(),
            node("atlas"),
            AbsolutePath::new("/s").unwrap(),
        );
        (site.mode, site.trust) = (mode, trust);
        let certificate = Some(Digest::of(certificate.as_bytes()));
        SiteDeployment { site, certificate }
    }

    #[test]
    fn new_identity_restarts_under_poll_and_pin_and_reloads_under_spiffe() {
        use {PeerTrust::*, SignalMode::*};
        for (mode, trust, restarts, live) in [
            (Poll, Pin, vec![Restart::Identity], vec![]),
            (Poll, Spiffe, vec![], vec![LiveChange::Certificate]),
            (Gossip, Spiffe, vec![], vec![LiveChange::Certificate]),
            (Gossip, Pin, vec![], vec![]),
        ] {
            let told = difference(&given(mode, trust, "old"), &given(mode, trust, "new"));
            assert_eq!(told, (restarts, live), "{mode} {trust}");
        }
    }

    #[test]
    fn trust_change_restarts_only_under_poll_and_all_reasons_are_listed() {
        use {PeerTrust::*, SignalMode::*};
        let gossip = difference(&given(Gossip, Pin, "a"), &given(Gossip, Spiffe, "a"));
        assert_eq!(gossip, (vec![], vec![LiveChange::Trust(Spiffe)]));
        let mut wanted = given(Poll, Spiffe, "b");
        wanted.site.port = 1;
        let (why, live) = difference(&given(Poll, Pin, "a"), &wanted);
        let told: Vec<String> = why.iter().map(ToString::to_string).collect();
        assert_eq!(
            told,
            [
                "trust = \"spiffe\" is declared",
                "the site has a new identity",
                "port changed"
            ]
        );
        assert!(live.is_empty());
    }

    #[test]
    fn added_removed_moved_and_repinned_peers_are_distinguished() {
        let peer = |name: &str, host: &str, pin: &str| Peer {
            name: node(name),
            host: PeerHost::new(host).unwrap(),
            pins: Pins::new([Digest::of(pin.as_bytes())]).unwrap(),
        };
        let held = Peers::new(vec![
            peer("a", "h1", "1"),
            peer("b", "h1", "1"),
            peer("c", "h1", "1"),
            peer("d", "h1", "1"),
        ]);
        let wanted = Peers::new(vec![
            peer("a", "h1", "1"),
            peer("b", "h2", "1"),
            peer("c", "h1", "2"),
            peer("e", "h1", "1"),
        ]);
        let one = |name: &str| BTreeSet::from([node(name)]);
        assert_eq!(
            peers(&held, &wanted),
            [
                LiveChange::PeersCome(one("e")),
                LiveChange::PeersLeave(one("d")),
                LiveChange::Pins(one("c")),
                LiveChange::Hosts(one("b")),
            ]
        );
        assert!(peers(&held, &held).is_empty());
    }
}
