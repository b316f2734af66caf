//! Requests from a push to the couriers, and the events that they report.

use std::sync::Arc;

use super::receipt::{Answer, Outcome};
use super::redact::Secrets;
use crate::mesh::{Mesh, Node};
use crate::state::Release;
use crate::state::bundle::Bundle;
use crate::types::{MeshName, NodeName, ServiceName, Token};

/// A machine to connect to.
#[derive(Debug, Clone)]
pub struct Target {
    /// The machine's mesh.
    pub mesh: MeshName,
    /// The machine's declaration, or its last known settings if it is no longer declared.
    pub node: Arc<Node>,
}

impl Target {
    pub(crate) fn new(mesh: &Mesh, node: &Node) -> Self {
        Self {
            mesh: mesh.name.clone(),
            node: Arc::new(node.clone()),
        }
    }
}

/// A request to send a bundle to one machine.
#[derive(Debug, Clone)]
pub struct SendRequest {
    /// The destination.
    pub target: Target,
    /// The release to send.
    pub bundle: Arc<Bundle>,
    /// The token of this send.
    pub token: Token,
    /// Fence tokens that the machine may hold besides `token`: those of the last send and of an uncertain attempt. If
    /// empty, the machine must hold no other token.
    pub replaces: Vec<Token>,
    /// `--take-over`: ignore the fence.
    pub take_over: bool,
    /// The release expected on the machine. Files with the same path, hash, mode and owner are not sent again.
    pub base: Option<Arc<Release>>,
    /// Identifies the sender in the machine's log: one line, without secrets or control characters.
    pub sender: String,
    /// A consumer waits for a provider on this machine, so the send is exempt from the failure limit.
    pub awaited: bool,
    /// The push names this machine, so an unhealthy service may be restarted.
    pub may_repair: bool,
    /// Secrets to redact from the machine's output.
    pub secrets: Secrets,
}

impl SendRequest {
    /// A clone to dispatch. The index of its secrets takes over 64 KiB, and is freed when the send ends.
    pub(crate) fn for_dispatch(&self) -> Self {
        Self {
            secrets: self.secrets.with_own_index(),
            ..self.clone()
        }
    }
}

/// The kind of query.
#[derive(Debug, Clone)]
pub enum QueryMode {
    /// Takes the machine's lock, recovers from an interrupted send, and returns [`Answer::Holds`].
    Settle,
    /// Compares the machine's files with this release, if any, without locking or writing. Returns [`Answer::Seen`],
    /// which a concurrent send may already have outdated.
    Look(Option<Arc<Release>>),
}

/// A query for a machine's state.
#[derive(Debug, Clone)]
pub struct QueryRequest {
    /// The machine to query.
    pub target: Target,
    /// The kind of query.
    pub manner: QueryMode,
    /// Secrets to redact from the machine's output.
    pub secrets: Secrets,
}

/// The progress of a send or query.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Progress {
    /// The connection is retried after a transient failure.
    Retrying {
        /// Counted from 1.
        attempt: u32,
        /// The cause of the previous failure.
        why: String,
    },
    /// Part of the archive was written.
    Sent {
        /// Bytes written so far.
        bytes: u64,
        /// Total bytes.
        of: u64,
    },
    /// The machine began a step (`verify`, `test`, `switch`, `load`, `apply`, `check`, `remove`, …).
    Step {
        /// The name of the step.
        step: String,
        /// The service that the step belongs to, if any.
        service: Option<ServiceName>,
    },
    /// A line that a service's command printed; cleaned of control characters and bounded.
    Output {
        /// The service that runs the command.
        service: ServiceName,
        /// The line.
        line: String,
    },
}

/// An event from the delivery to one machine.
#[derive(Debug)]
pub enum DeliveryEvent {
    /// The request is in progress.
    Progress(Progress),
    /// The result of a send.
    Settled(Outcome),
    /// The result of a query.
    Answered(Answer),
    /// The batching interval after this machine's result has ended: the caller should commit buffered results.
    Lull,
}

/// Sends to several machines at a time.
///
/// A call returns when every machine has finished or timed out. `on_event` runs on the caller's thread, so it can
/// record one result before it sees the next. Each machine produces exactly one `Settled` or `Answered`, and after that
/// at most a `Lull`. A `Settled` is soon followed by a `Lull` or by the end of the call.
pub trait Dispatch {
    /// The couriers that reach real machines. If the declaration has `drain` or `assets`, a push sends through these
    /// directly. With the default, a machine that needs either fails, except in a dry run.
    fn couriers(&self) -> Option<&super::Couriers> {
        None
    }

    /// Whether sends only pretend to succeed.
    fn is_dry_run(&self) -> bool {
        false
    }

    /// Sends each bundle.
    fn send(
        &mut self,
        requests: Vec<SendRequest>,
        on_event: &mut dyn FnMut(&NodeName, DeliveryEvent),
    );

    /// Queries each machine. With [`QueryMode::Settle`], an interrupted release is first completed or rolled back.
    fn ask(
        &mut self,
        questions: Vec<QueryRequest>,
        on_event: &mut dyn FnMut(&NodeName, DeliveryEvent),
    );
}
