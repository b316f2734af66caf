//! Sends releases to machines and queries their state.
//!
//! [`Couriers`] handles machines in parallel. The `ssh`, `openssh` and `local` couriers run the script in `receive/` on the
//! machine, which verifies, activates and rolls back releases. The `manifests` courier writes files for GitOps instead.
//!
//! That script is the receiver. Every other script runs through [`invocation`], which limits its time and output.
//!
//! # A send
//!
//! | Phase | Work | After a failure |
//! |---|---|---|
//! | Prepare | Everything that can happen while the old release serves | The new release is deleted. Revoked accounts, which close first, stay closed |
//! | Pause | The controller acts ([`activation`]), for example to drain the machine | The same |
//! | Activate | Stores the token, switches `current`, and restarts the changed services | The machine rolls back |
//! | Clean up | Saves the files that applications wrote into old directories, then deletes old directories and secrets | The next run repeats it |
//!
//! Providers load their accounts before any service restarts, so that a failing service cannot keep a revoked account
//! open. If a sync fails, a power cut could undo the release, so the machine stays `uncertain` until another push.
//!
//! # The transfer
//!
//! A send omits the files that the machine's current release has, unless that release is damaged or is not the recorded
//! one. Of a large file, only the changed chunks travel. Renamed files, files under `persist` and templates with secrets
//! travel whole. A file that may contain a secret is never compressed: its size would reveal whether other text in it
//! matches the secret.
//!
//! Both sides hash every file, with these exceptions:
//!
//! | Side | Not hashed | Unless |
//! |---|---|---|
//! | Controller | A source of at least 4 MiB whose device, inode, size and times are unchanged | The command has `--all` or `--probe` |
//! | Machine | The directory of an unchanged service with over 64 files or at least 1 MiB | The machine is named, or a take-over runs, or a verification or rollback has failed |
//! | Machine | Up to 500 files of at least 4 MiB whose inode, size and modification time are unchanged | The machine is named, or a take-over runs, or a send or verification has failed |
//!
//! # The fence
//!
//! Another store, an outdated copy of the store, or a push that has lost its lock could overwrite a newer release. So
//! each send leaves a new token on the machine, and names the token that it expects to replace. A machine with any other
//! token refuses the send, unless it is a take-over. After one, the machine's consumers stay as they are until they get
//! new accounts. grid opens none of the accounts that the machine reports, since a compromised machine could lie.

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
