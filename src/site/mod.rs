//! The site daemon (`grid site run`) and its clients.
//!
//! The daemon scrapes its providers and writes the routing overlay for gateways. In poll mode it also serves its
//! signals over mutual TLS, polls its peers and accepts gateway reports. SWIM membership runs in both modes, and
//! in gossip mode it carries the signals. The mode is read once, at startup.

mod admission;
mod attempts;
mod cache;
mod check;
mod client;
mod clock;
mod config;
mod diagnostics;
mod difference;
mod generated;
mod isolation;
pub(crate) mod kubernetes;
mod membership;
mod metrics;
mod notify;
mod outcomes;
mod overlay_writer;
mod poll_mode;
mod previous_run;
mod provider_config;
mod readiness;
mod reload;
mod restart;
mod routing;
mod run;
mod scraper;
mod self_check;
mod server;
mod shared;
mod state;
mod swim;
mod tls;

pub use check::checked_status;
pub use client::dial::PollError;
pub use client::read::{ReadError, ReadRequest, read};
pub use client::report::{Endpoint, ReportResponse, SendError};
pub use config::ConfigError;
pub use difference::{LiveChange, SiteDeployment, difference, peers as peers_differ};
pub use metrics::families;
pub use restart::Restart;
pub use run::{ExitReason, RunError, run};
pub(crate) use state::StatusFile;
pub use state::{StateDir, evidence_in};

const SIGNALS_PATH: &str = "/v1/site/signals";
const INGEST_PATH: &str = "/v1/site/signals/ingest";
