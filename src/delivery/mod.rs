//! Sends releases to machines and queries their state.
//!
//! [`Couriers`] handles machines in parallel. The `ssh`, `openssh` and `local` couriers run the script in `receive/` on the
//! machine, which verifies, activates and rolls back releases. The `manifests` courier writes files for GitOps instead.

mod activation;
pub(crate) mod compression;
pub(crate) mod container_data;
mod courier;
mod dispatch;
mod early_builds;
mod early_sessions;
mod error;
pub(crate) mod exec;
mod gate;
pub(crate) mod host_key_prompt;
pub(crate) mod inspect;
pub(crate) mod invocation;
mod link;
mod local;
mod manifests;
mod openssh;
mod pauses;
mod pool;
mod protocol;
mod receipt;
mod redact;
mod relay;
pub(crate) mod released_scripts;
mod remote;
mod script;
mod settings;
pub(crate) mod site_daemon;
mod ssh;
mod ssh_files;
pub(crate) mod sudo;
pub(crate) mod traffic;
mod unknown_hosts;
mod worker;

pub use activation::SendHook;
pub use courier::{
    DeliveryEvent, Dispatch, Progress, QueryMode, QueryRequest, SendRequest, Target,
};
pub use dispatch::Couriers;
pub(crate) use error::HoldAdvice;
pub use error::fingerprint_command;
pub use gate::Gate;
pub use manifests::NOT_OBSERVED;
pub(crate) use openssh::askpass_reply;
pub(crate) use protocol::message::{sanitize, sanitize_finding};
pub use protocol::plan::{SkippedServices, skipped_services};
pub(crate) use protocol::plan::{applied_services, conditional_builds, skippable_steps};
pub use protocol::prepared::transfer_size;
pub use protocol::reader::MAX_OUTPUT_LINES;
pub(crate) use receipt::failure;
pub use receipt::{
    Answer, Applied, FailedStep, Failure, Outcome, ProbeResult, RemoteState, StepKind,
};
pub(crate) use redact::FormCache;
pub use redact::Secrets;
pub use remote::{CommandOutput, RemoteCommand};
pub use settings::{AskPassphrase, CourierSettings};
pub(crate) use ssh::HostIdentity;
pub use ssh::{HostKey, host_keys};
pub use traffic::assets::{AssetReports, AssetScript};
