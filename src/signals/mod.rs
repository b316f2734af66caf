//! Signals: the provider load that a site observes and exchanges with other sites.
//!
//! This module does no I/O and takes the time as an argument. External input (provider metrics, peer responses,
//! queries) is size-limited and parsed in linear time. Invalid input is rejected or skipped, and counted by reason.
//!
//! Data flow: [`exposition`] parses a provider's metrics and [`contract`] filters them into [`Row`]s. A [`query`]
//! selects rows for a [`response`], which the polling peer validates in [`reading`]. [`observation`] turns rows into
//! signals ([`measure`]) and a [`score`], and [`overlay`] publishes them to gateways. [`site`] defines the daemon's
//! configuration files.

pub(crate) mod access;
pub(crate) mod catalog;
pub mod clock;
pub(crate) mod conditions;
pub mod contract;
pub mod counts;
pub(crate) mod derive;
pub mod exposition;
pub(crate) mod faults;
pub mod local;
pub mod measure;
mod number;
pub mod observation;
pub mod overlay;
pub(crate) mod providers;
pub mod query;
pub(crate) mod ranking;
pub(crate) mod readiness;
pub mod reading;
pub mod response;
pub(crate) mod routing_overlay;
pub mod row;
pub mod score;
pub mod site;
pub(crate) mod weights;

#[cfg(test)]
mod sample;

pub use clock::{EpochMs, Moment};
pub use counts::Counts;
pub use row::Row;
