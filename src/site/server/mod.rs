//! Incoming requests: the signals listener, the ingest endpoint and the metrics endpoint.

mod accept;
pub(super) mod agent;
pub(super) mod handler;
pub(super) mod listener;
pub(super) mod metrics_server;
pub(super) mod report_writer;
mod write_timeout;
