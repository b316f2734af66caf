//! Collects the daemon's faults for `status.json`.

use super::config::LoadedConfig;
use super::shared::Shared;
use super::swim::SwimHandle;
use crate::signals::faults::{Diagnostics, Fault, FaultKind};
use crate::types::{NodeName, SignalMode};

/// The consecutive failures that make a fault lasting. A poll includes its retries.
const LASTING_POLL_FAILURES: u32 = 2;
const LASTING_SCRAPE_FAILURES: u32 = 3;

/// `causes` and `warning` are the faults of the daemon itself that the caller knows. Only the causes are lasting.
pub(super) fn collect(
    shared: &Shared,
    swim: &SwimHandle,
    mut causes: Vec<String>,
    warning: Option<String>,
) -> Diagnostics {
    let loaded = shared.config();
    let peers = match loaded.site.mode {
        SignalMode::Poll => Ok(polled_peers(shared, &loaded)),
        SignalMode::Gossip => gossip_peers(shared, &loaded, swim),
    };
    let peers = peers.unwrap_or_else(|cause| {
        // A site without peers needs no transport.
        causes.extend((!loaded.peers.peers.is_empty()).then_some(cause));
        Peers::default()
    });
    if swim.health().has_duplicate {
        causes.push("another daemon is running under this site's name".to_owned());
    }
    let own_fault = |cause, lasting| Fault {
        kind: FaultKind::Daemon,
        subject: loaded.site.site.to_string(),
        cause,
        lasting,
    };
    let mut diagnostics = Diagnostics {
        reached_peers: Some(peers.reached),
        ..Diagnostics::default()
    };
    let faults = causes.into_iter().map(|cause| own_fault(cause, true));
    let warning = warning.map(|cause| own_fault(cause, false));
    diagnostics.add(faults.chain(warning).collect());
    diagnostics.add(peers.faults);
    add_scrapes(&mut diagnostics, shared, &loaded);
    diagnostics
}

#[derive(Default)]
struct Peers {
    reached: usize,
    faults: Vec<Fault>,
}

impl Peers {
    fn add_fault(&mut self, peer: &NodeName, cause: String, lasting: bool) {
        self.faults.push(Fault {
            kind: FaultKind::Peer,
            subject: peer.to_string(),
            cause,
            lasting,
        });
    }
}

fn polled_peers(shared: &Shared, loaded: &LoadedConfig) -> Peers {
    let mut peers = Peers::default();
    for peer in &loaded.peers.peers {
        let Some(last) = shared.polls.last(&peer.name) else {
            continue;
        };
        match last.problem {
            None => peers.reached += 1,
            Some(error) => {
                let cause = format!("the poll of TCP port {} failed: {error}", loaded.site.port);
                peers.add_fault(&peer.name, cause, last.failures >= LASTING_POLL_FAILURES);
            }
        }
    }
    peers
}

/// Fails if SWIM is not running.
fn gossip_peers(
    shared: &Shared,
    loaded: &LoadedConfig,
    swim: &SwimHandle,
) -> Result<Peers, String> {
    let config = loaded.swim.as_ref().ok_or("the site has no SWIM key")?;
    if let Some(error) = swim.bind_error() {
        return Err(error);
    }
    let (health, port) = (swim.health(), config.file.settings.port);
    let mut peers = Peers::default();
    for name in loaded.peers.peers.iter().map(|peer| &peer.name) {
        if health.members.contains(name) {
            peers.reached += 1;
            continue;
        }
        let cause = if shared.cache.has_departed(name) {
            "the daemon there was stopped".to_owned()
        } else {
            format!("no response on UDP port {port}, which must be open between the sites")
        };
        peers.add_fault(name, cause, health.unreached.contains(name));
    }
    Ok(peers)
}

fn add_scrapes(diagnostics: &mut Diagnostics, shared: &Shared, loaded: &LoadedConfig) {
    let mut faults = Vec::new();
    for (provider, target) in &loaded.providers.targets {
        let Some(last) = shared.scrapes.last(provider, target) else {
            diagnostics.awaits_scrape = true;
            continue;
        };
        faults.extend(last.problem.map(|cause| Fault {
            kind: FaultKind::Scrape,
            subject: provider.to_string(),
            cause,
            lasting: last.failures >= LASTING_SCRAPE_FAILURES,
        }));
    }
    diagnostics.add(faults);
}
