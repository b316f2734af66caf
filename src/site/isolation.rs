//! Decides which peers a site cannot reach, for its status and metrics.

use std::collections::BTreeMap;

use super::attempts::Polls;
use super::config::LoadedConfig;
use super::swim::SwimHandle;
use crate::types::{NodeName, SignalMode};

const MAX_LISTED_NAMES: usize = 10;

#[derive(Debug, Default)]
pub struct Isolation {
    /// For each declared peer, whether the transport of the signal mode fails to reach it.
    pub unreachable: BTreeMap<NodeName, bool>,
    pub has_duplicate: bool,
    /// Whether the site exchanges signals with a peer, or could if it had one.
    pub crosses: bool,
    /// Entries for `waits_for`.
    pub problems: Vec<String>,
}

impl Isolation {
    pub fn assess(loaded: &LoadedConfig, swim: &SwimHandle, polls: &Polls) -> Self {
        let gossips = loaded.site.mode == SignalMode::Gossip;
        let health = swim.health();
        let swim_error = match loaded.swim {
            Some(_) => swim
                .bind_error()
                .map(|error| format!("the SWIM port: {error}")),
            None => {
                gossips.then(|| "a SWIM key, without which sites exchange no signals".to_owned())
            }
        };
        let has_no_transport = gossips && swim_error.is_some();
        let peers = loaded.peers.peers.iter().map(|peer| {
            let is_unreachable = if gossips {
                has_no_transport || health.unreached.contains(&peer.name)
            } else {
                polls.last(&peer.name).is_some_and(|last| last.failures > 0)
            };
            (peer.name.clone(), is_unreachable)
        });
        let unreachable: BTreeMap<NodeName, bool> = peers.collect();
        let is_alone = !unreachable.is_empty() && unreachable.values().all(|failed| *failed);

        let mut problems: Vec<_> = swim_error.into_iter().collect();
        if let Some((config, names)) = loaded.swim.as_ref().zip(name_list(health.unreached.iter()))
        {
            let port = config.file.settings.port;
            let note = if gossips {
                ""
            } else {
                ", which poll mode does not need"
            };
            problems.push(format!(
                "a SWIM response from {names} on UDP port {port}{note}"
            ));
        }
        let failed_polls = unreachable
            .iter()
            .filter(|(_, failed)| !gossips && **failed);
        if let Some(names) = name_list(failed_polls.map(|(name, _)| name)) {
            problems.push(format!("a successful poll of {names}"));
        }
        if health.has_duplicate {
            let site = &loaded.site.site;
            problems.push(format!(
                "a unique name: another daemon is running as {site}"
            ));
        }
        Self {
            unreachable,
            has_duplicate: health.has_duplicate,
            crosses: !has_no_transport && !is_alone,
            problems,
        }
    }
}

/// The first few names and the number of others, or `None` without names.
pub fn name_list<'a>(mut names: impl Iterator<Item = &'a NodeName>) -> Option<String> {
    let first = names.by_ref().take(MAX_LISTED_NAMES);
    let listed: Vec<&str> = first.map(NodeName::as_str).collect();
    match (listed.len(), names.count()) {
        (0, _) => None,
        (_, 0) => Some(listed.join(", ")),
        (_, more) => Some(format!("{} and {more} more", listed.join(", "))),
    }
}
