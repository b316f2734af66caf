//! Selects the reporter's protocol and checks that it can express the pending reports.

use super::Reporter;
use crate::evidence::{HeaderError, Protocol, ReportError};
use crate::types::Replica;

impl Reporter {
    pub(crate) fn protocol(&self) -> Protocol {
        self.protocol
    }

    /// Sets the protocol for pending and later reports.
    pub(crate) fn set_protocol(&mut self, protocol: Protocol) {
        self.protocol = protocol;
    }

    /// The replica name, if the protocol forbids changing it for the rest of the epoch.
    pub(crate) fn fixed_replica(&self) -> Option<&Replica> {
        let is_fixed = self.protocol == Protocol::Standard && self.current.sequence > 0;
        is_fixed.then_some(&self.current.replica)
    }

    /// Checks every pending report against the protocol. An invalid one would block its epoch for good.
    pub(crate) fn validate(&self) -> Result<(), HeaderError> {
        if self.protocol.is_legacy() && Replica::new(self.current.replica.as_str()).is_err() {
            return Err(ReportError::Replica.into());
        }
        let mut pending = self.clone();
        while let Some(report) = pending.next(&[]) {
            self.protocol.validate(&report)?;
            pending.acknowledged(&report);
        }
        Ok(())
    }
}
