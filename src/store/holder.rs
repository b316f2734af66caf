//! Identifies the process that holds a lock.

use std::fmt;

use jiff::Timestamp;
use serde::{Deserialize, Serialize};

use super::journal::{Entry, Outcome, clean};

/// The process that holds a lock.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, schemars::JsonSchema)]
pub struct Holder {
    /// The operator as `user@host`; not authenticated.
    pub who: String,
    /// The host name.
    pub host: String,
    /// The process id on that host.
    pub pid: u32,
    /// The command's start time.
    #[schemars(with = "String")]
    pub since: Timestamp,
    /// The operation, such as `push` or `assign`.
    pub what: String,
}

impl Holder {
    /// The value of `what` for a push.
    pub const PUSH: &'static str = "push";

    /// Whether the operation is a push.
    pub fn is_a_push(&self) -> bool {
        self.what == Self::PUSH
    }

    /// This process on this host.
    pub fn here(user: &str, what: &str, since: Timestamp) -> Self {
        let host = host_name();
        Self {
            who: format!("{user}@{host}"),
            host,
            pid: std::process::id(),
            since,
            what: what.to_owned(),
        }
    }

    /// Whether the process is running, or `None` if it is on another host.
    pub fn lives(&self) -> Option<bool> {
        (self.host == host_name()).then(|| process_exists(self.pid))
    }

    pub(super) fn cleaned(mut self) -> Self {
        self.who = clean(&self.who);
        self.host = clean(&self.host);
        self.what = clean(&self.what);
        self
    }
}

impl fmt::Display for Holder {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self {
            who,
            host: _,
            pid,
            since,
            what,
        } = self;
        write!(f, "{who} ({what}, process {pid}, since {since:.0})")
    }
}

fn host_name() -> String {
    rustix::system::uname()
        .nodename()
        .to_string_lossy()
        .into_owned()
}

pub(crate) fn process_exists(pid: u32) -> bool {
    let Some(pid) = i32::try_from(pid)
        .ok()
        .and_then(rustix::process::Pid::from_raw)
    else {
        return false;
    };
    // A permission error means that the process exists and belongs to another user.
    rustix::process::test_kill_process(pid) != Err(rustix::io::Errno::SRCH)
}

/// Describes a holder, which is `None` until it has written its record.
pub(super) fn describe_holder(holder: Option<&Holder>) -> String {
    holder.map_or_else(|| "another process".to_owned(), Holder::to_string)
}

impl Entry {
    /// Whether this is the start entry of the command for which `holder` took the mesh lock.
    pub fn is_begun_by(&self, holder: &Holder) -> bool {
        self.outcome == Outcome::Begun && self.started == holder.since && self.who == holder.who
    }
}
