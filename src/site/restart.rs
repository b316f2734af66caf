//! Decides which configuration changes make the daemon exit with status 75 so that its supervisor restarts it.
//!
//! The signal mode is read only at startup. In poll mode, changing `trust` also requires a restart, as does a new
//! certificate with `pin` trust. Gossip mode has no listener, so neither does there. Peers, pins, scrapes, mappings
//! and certificates renewed with `spiffe` trust are reloaded live.

use std::fmt;

use crate::signals::site::Site;
use crate::types::{Digest, PeerTrust, SignalMode};

/// Why the daemon restarts.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Restart {
    /// The signal mode changed.
    Mode(SignalMode),
    /// The trust mode changed, in poll mode.
    Trust(PeerTrust),
    /// The certificate changed, in poll mode with `pin` trust.
    Identity,
    /// The named key changed, and is read only at startup.
    Place(&'static str),
}

impl Restart {
    /// The address of the agent listener changed.
    pub(crate) const AGENT: Self = Self::Place("routing.agent");
    /// The daemon received SIGUSR1.
    pub(super) const REQUESTED: Self = Self::Place("SIGUSR1");
}

impl fmt::Display for Restart {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Mode(mode) => write!(f, "mode = \"{mode}\" is declared"),
            Self::Trust(trust) => write!(f, "trust = \"{trust}\" is declared"),
            Self::Identity => f.write_str("the site has a new identity"),
            &Self::REQUESTED => f.write_str("a restart was requested"),
            Self::Place(key) => write!(f, "{key} changed"),
        }
    }
}

/// Every reason why going from `running` to `declared` needs a restart. Empty if all changes can be reloaded live.
pub fn restarts(
    running: &Site,
    running_cert: Option<Digest>,
    declared: &Site,
    declared_cert: Option<Digest>,
) -> Vec<Restart> {
    let mut why = Vec::new();
    if declared.mode != running.mode {
        why.push(Restart::Mode(declared.mode));
    }
    if running.mode == SignalMode::Poll {
        if declared.trust != running.trust {
            why.push(Restart::Trust(declared.trust));
        }
        if running.trust == PeerTrust::Pin && running_cert != declared_cert {
            why.push(Restart::Identity);
        }
    }
    let startup_keys = [
        ("network", running.network != declared.network),
        ("site", running.site != declared.site),
        ("port", running.port != declared.port),
        ("state", running.state != declared.state),
        ("metrics", running.metrics != declared.metrics),
        ("settings", running.settings != declared.settings),
    ];
    let changed = startup_keys.into_iter().filter(|(_, changed)| *changed);
    why.extend(changed.map(|(key, _)| Restart::Place(key)));
    why
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::types::{AbsolutePath, MeshName, NodeName};

    fn site(mode: SignalMode, trust: PeerTrust) -> Site {
        let mut site = Site::new(
            MeshName::new("prod").unwrap(),
            NodeName::new("atlas").unwrap(),
            AbsolutePath::new("/s").unwrap(),
        );
        (site.mode, site.trust) = (mode, trust);
        site
    }

    fn why(running: &Site, declared: &Site) -> Option<String> {
        restarts(running, None, declared, None)
            .first()
            .map(ToString::to_string)
    }

    #[test]
    fn mode_change_restarts_and_trust_change_restarts_only_under_poll() {
        use PeerTrust::{Pin, Spiffe};
        use SignalMode::{Gossip, Poll};
        assert_eq!(why(&site(Gossip, Pin), &site(Gossip, Pin)), None);
        let text = Some("mode = \"poll\" is declared".to_owned());
        assert_eq!(why(&site(Gossip, Pin), &site(Poll, Pin)), text);
        assert!(why(&site(Poll, Pin), &site(Gossip, Pin)).is_some());
        for (one, other) in [(Pin, Spiffe), (Spiffe, Pin)] {
            assert_eq!(why(&site(Gossip, one), &site(Gossip, other)), None);
            let text = Some(format!("trust = \"{other}\" is declared"));
            assert_eq!(why(&site(Poll, one), &site(Poll, other)), text);
        }
    }

    #[test]
    fn a_new_identity_restarts_under_poll_and_pin_only() {
        let (old, new) = (Some(Digest::of(b"old")), Some(Digest::of(b"new")));
        for (mode, trust, expected) in [
            (SignalMode::Poll, PeerTrust::Pin, true),
            (SignalMode::Poll, PeerTrust::Spiffe, false),
            (SignalMode::Gossip, PeerTrust::Pin, false),
            (SignalMode::Gossip, PeerTrust::Spiffe, false),
        ] {
            let site = site(mode, trust);
            assert_eq!(!restarts(&site, old, &site, new).is_empty(), expected);
            assert_eq!(restarts(&site, old, &site, old), []);
        }
    }

    #[test]
    fn port_change_restarts_and_scrape_change_does_not() {
        let running = site(SignalMode::Poll, PeerTrust::Pin);
        let mut declared = running.clone();
        declared.scrapes.push(crate::signals::site::Scrape {
            provider: crate::types::ProviderName::new("broker").unwrap(),
            url: crate::types::ScrapeUrl::new("http://h/").unwrap(),
        });
        assert_eq!(why(&running, &declared), None);
        declared.port += 1;
        assert_eq!(why(&running, &declared), Some("port changed".to_owned()));
    }
}
