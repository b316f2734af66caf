//! Outgoing requests: polling peers, reading a site and sending gateway reports.

pub(super) mod connect;
pub(super) mod dial;
pub(super) mod http;
pub(super) mod poller;
pub(super) mod read;
pub(super) mod report;
mod scheduler;
pub(super) mod scrape;
