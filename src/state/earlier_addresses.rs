//! The earlier addresses of a host that stays the same, as when it joins a private network.
//!
//! Its connections may still come from such an address, so servers admit that until `grid forget --left-behind`.
//! The record is a former location without a token or a release.

use super::location::Location;
use super::sent::{FormerLocation, Machine};

impl FormerLocation {
    pub(super) fn is_earlier_address(&self) -> bool {
        self.token.is_none() && !self.holds_something()
    }
}

impl Machine {
    pub(crate) fn earlier_addresses(&self) -> impl Iterator<Item = &str> {
        let earlier = self.former.iter().filter(|one| one.is_earlier_address());
        earlier.map(|one| one.at.address.as_str())
    }

    pub(crate) fn has_earlier_address(&self) -> bool {
        self.earlier_addresses().next().is_some()
    }

    /// The location of the acknowledged release, if the machine has yet to answer at the declared `address`.
    pub(crate) fn location_before(&self, address: &str) -> Option<&Location> {
        let at = &self.sent.as_ref()?.at;
        (at.address != address).then_some(at)
    }

    pub(crate) fn add_former(&mut self, location: FormerLocation) {
        self.former.push(location);
        let excess = self.former.len().saturating_sub(FormerLocation::MAX_COUNT);
        self.former.drain(..excess);
    }
}
