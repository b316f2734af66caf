//! The plaintext of a datagram, encoded with postcard. Older daemons drop a new kind of [`Body`], which must come
//! last. Any other change needs a new version byte in the datagram.

use std::net::SocketAddr;

use serde::{Deserialize, Serialize};

use super::replica::{DigestPage, FlagRecord, Record};
use crate::types::{Digest, NodeName};

/// The space in a datagram that encryption and the [`Message`] header leave free.
pub(super) const MAX_BODY_BYTES: usize = 1100;

/// The first 56 bits of the SHA-256 of a site's name.
pub(super) type SiteId = u64;

pub(super) fn site_id(name: &NodeName) -> SiteId {
    let digest = Digest::of(name.as_str().as_bytes());
    let bytes = digest.as_bytes().iter().take(7);
    bytes.fold(0, |id, byte| id << 8 | u64::from(*byte))
}

/// One run of a site's daemon. A later run has a higher epoch.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(super) struct Instance {
    pub site: SiteId,
    pub epoch: u64,
}

/// A SWIM identity. Of two identities of a site, the greater one wins.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(super) struct MemberId {
    pub instance: Instance,
    /// Incremented to rejoin, because an identity that was declared down stays down.
    pub renewal: u32,
    pub advertised: Option<SocketAddr>,
}

impl foca::Identity for MemberId {
    type Addr = SiteId;

    fn renew(&self) -> Option<Self> {
        Some(Self {
            renewal: self.renewal.checked_add(1)?,
            ..*self
        })
    }

    fn addr(&self) -> SiteId {
        self.instance.site
    }

    fn win_addr_conflict(&self, other: &Self) -> bool {
        self > other
    }
}

#[derive(Debug, Serialize, Deserialize)]
pub(super) struct Message<'a> {
    pub from: Instance,
    /// Prevents a replay to another site, or to a restarted one. `None` only for [`Body::Hello`].
    pub to: Option<Instance>,
    /// Counts the sender's messages to this recipient.
    pub sequence: u64,
    #[serde(borrow)]
    pub body: Body<'a>,
}

#[derive(Debug, Serialize, Deserialize)]
pub(super) enum Body<'a> {
    /// Requests a [`Body::Welcome`]. It may be a replay, so it never changes the membership.
    Hello,
    /// The sender's identity, and the highest epoch that it has seen for the recipient.
    Welcome {
        identity: MemberId,
        known_epoch: u64,
    },
    /// A foca packet.
    Swim(&'a [u8]),
    /// Requests the records that the sender lacks.
    Digest(#[serde(borrow)] DigestPage<'a>),
    /// Records, each with the milliseconds since its publication.
    Records(Vec<(Record, u64)>),
    /// The flags of the records just sent, each with its age. Daemons before 0.1.5 drop this message.
    Flags(Vec<(FlagRecord, u64)>),
}

/// Why a datagram or a record was dropped.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum DropReason {
    /// Shorter than an empty datagram.
    Truncated,
    /// Over a size limit.
    TooLarge,
    /// Another protocol or version.
    Protocol,
    /// Encrypted with an unknown key, or damaged.
    Authentication,
    /// Authentic, but not a valid message.
    Malformed,
    /// From or about a site that is not declared.
    UnknownSite,
    /// Received before, or addressed to another site.
    Replayed,
    /// From or to an earlier run of a daemon.
    StaleEpoch,
    /// A repeated request to join.
    RateLimited,
    /// The recipient has no known address.
    NoAddress,
}

impl DropReason {
    pub(crate) const ALL: [Self; 10] = [
        Self::Truncated,
        Self::TooLarge,
        Self::Protocol,
        Self::Authentication,
        Self::Malformed,
        Self::UnknownSite,
        Self::Replayed,
        Self::StaleEpoch,
        Self::RateLimited,
        Self::NoAddress,
    ];

    /// The `reason` label of `grid_swim_dropped_total`.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Truncated => "truncated",
            Self::TooLarge => "too_large",
            Self::Protocol => "protocol",
            Self::Authentication => "authentication",
            Self::Malformed => "malformed",
            Self::UnknownSite => "unknown_site",
            Self::Replayed => "replayed",
            Self::StaleEpoch => "stale_epoch",
            Self::RateLimited => "rate_limited",
            Self::NoAddress => "no_address",
        }
    }
}

impl<A, B> From<postcard::DeserializerError<A, B>> for DropReason {
    fn from(_: postcard::DeserializerError<A, B>) -> Self {
        Self::Malformed
    }
}

impl<A, B> From<postcard::SerializerError<A, B>> for DropReason {
    fn from(_: postcard::SerializerError<A, B>) -> Self {
        Self::Malformed
    }
}
