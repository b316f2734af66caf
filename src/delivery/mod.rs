//! Sends releases to machines and queries their state.
//!
//! [`Couriers`] handles machines in parallel. The `ssh`, `openssh` and `local` couriers run the script in `receive/` on the
//! machine, which verifies, activates and rolls back releases. The `manifests` courier writes files for GitOps instead.

pub(crate) mod activation;
pub(crate) mod compression;
pub(crate) mod courier;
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
pub(crate) mod protocol;
mod receipt;
pub(crate) mod redact;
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

pub(crate) use crate::compose::container_data;
pub(crate) use activation::SendHook;
pub(crate) use courier::QueryMode;
pub use courier::{DeliveryEvent, Dispatch, Progress, QueryRequest, SendRequest, Target};
pub use dispatch::Couriers;
pub(crate) use error::{HoldAdvice, fingerprint_command};
pub use gate::Gate;
pub(crate) use manifests::NOT_OBSERVED;
pub(crate) use openssh::askpass_reply;
pub(crate) use protocol::message::{sanitize, sanitize_finding};
pub(crate) use protocol::plan::{
    SkippedServices, applied_services, conditional_builds, skippable_steps, skipped_services,
};
pub(crate) use protocol::prepared::transfer_size;
pub(crate) use protocol::reader::MAX_OUTPUT_LINES;
pub use receipt::{Answer, Applied, FailedStep, Failure, Outcome, RemoteState, StepKind};
pub(crate) use receipt::{ProbeResult, failure};
pub(crate) use redact::{FormCache, Secrets};
pub(crate) use remote::{CommandOutput, RemoteCommand};
pub(crate) use settings::AskPassphrase;
pub use settings::CourierSettings;
pub(crate) use ssh::{HostIdentity, HostKey, host_keys};
