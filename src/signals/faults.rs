//! The part of `status.json` in which a daemon reports its faults to the controller.

use serde::{Deserialize, Serialize};

/// With [`MAX_CAUSE_BYTES`], this keeps the file within the 64 KiB that `grid site check` reads.
const MAX_FAULTS_PER_KIND: usize = 32;
const MAX_CAUSE_BYTES: usize = 256;

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, schemars::JsonSchema)]
pub(crate) struct Diagnostics {
    /// The number of peers that the site reaches. Daemons before 0.1.5 omit this field and `faults`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub reached_peers: Option<usize>,
    /// Whether a provider has not been scraped since the configuration was loaded.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub awaits_scrape: bool,
    /// Up to 32 faults of each kind.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub faults: Vec<Fault>,
}

impl Diagnostics {
    /// Adds the faults of one kind. If there are too many, the lasting ones are kept.
    pub fn add(&mut self, mut faults: Vec<Fault>) {
        faults.sort_by_key(|fault| !fault.lasting);
        for mut fault in faults.into_iter().take(MAX_FAULTS_PER_KIND) {
            let mut boundaries = fault.cause.char_indices().map(|(index, _)| index);
            if let Some(end) = boundaries.find(|index| *index >= MAX_CAUSE_BYTES) {
                fault.cause.truncate(end);
            }
            self.faults.push(fault);
        }
    }
}

/// An obstacle to collecting or exchanging signals.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, schemars::JsonSchema)]
pub(crate) struct Fault {
    /// The part that fails.
    pub kind: FaultKind,
    /// The name of the peer, the provider or the site itself.
    pub subject: String,
    /// The last error.
    pub cause: String,
    /// Whether the failure has repeated too often to be a restart or a lost packet.
    pub lasting: bool,
}

/// The part of a site that fails.
#[derive(
    Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, schemars::JsonSchema,
)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum FaultKind {
    /// The exchange with a peer.
    Peer,
    /// The scrape of a provider.
    Scrape,
    /// Any other part of the daemon.
    #[serde(other)]
    Daemon,
}
