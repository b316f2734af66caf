//! Where a machine lay before its address or root was changed (DESIGN.md, section 2, "undeclared").

use super::location::Location;
use super::manifest::ServiceManifest;
use super::sent::{Attempt, Sent};
use crate::words::{ServiceName, Token};

/// The state of a machine at a previous address or root.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Former {
    /// The previous location.
    pub at: Location,
    /// The token of the last send accepted there.
    pub token: Option<Token>,
    /// The last release acknowledged there.
    pub sent: Option<Sent>,
    /// An unsettled send to that location.
    pub attempt: Option<Attempt>,
}

impl Former {
    /// The number of previous locations kept per machine. The oldest are dropped first.
    pub const MOST: usize = 8;

    /// A location without a release, which may still have accepted the send identified by `token`.
    #[must_use]
    pub const fn of(at: Location, token: Option<Token>) -> Self {
        Self {
            at,
            token,
            sent: None,
            attempt: None,
        }
    }

    /// Sets the acknowledged release.
    #[must_use]
    pub fn with(mut self, sent: Sent) -> Self {
        self.sent = Some(sent);
        self
    }

    /// Whether a release may remain there.
    #[must_use]
    pub const fn holds_something(&self) -> bool {
        self.sent.is_some() || self.attempt.is_some()
    }

    /// Whether `token` identifies a send to this location.
    #[must_use]
    pub fn took(&self, token: &Token) -> bool {
        let attempted = self.attempt.as_ref().map(|attempt| &attempt.token);
        self.token.as_ref() == Some(token) || attempted == Some(token)
    }

    /// The services of the acknowledged and the attempted release.
    pub(super) fn possible(&self) -> impl Iterator<Item = (&ServiceName, &ServiceManifest)> {
        self.possible_by(|_| true)
    }

    /// Like `possible`, but includes the acknowledged release only if it passes `counts`.
    pub(super) fn possible_by(
        &self,
        counts: fn(&Sent) -> bool,
    ) -> impl Iterator<Item = (&ServiceName, &ServiceManifest)> {
        let sent = self.sent.iter().filter(move |sent| counts(sent));
        let sent = sent.flat_map(|sent| &sent.manifest.services);
        let attempt = self.attempt.iter();
        sent.chain(attempt.flat_map(|attempt| &attempt.manifest.services))
    }
}
