//! Evidence: the persisted record of gateways' reports on their completed ingests.
//!
//! Only [`storage`] does I/O or reads the clock. A report is handled in these steps:
//!
//! 1. The request headers, in the standard or the legacy form ([`headers`]), are parsed into a [`Report`].
//! 2. [`Writer::submit`] applies a batch of reports to the stored [`Ledger`], publishes the [`Document`] (the ledger and
//!    its [`Condition`]) in one write, and returns an [`Answer`] for each report.
//! 3. [`Writer::refresh`], called every few seconds, marks the condition stale when reports stop.
//!
//! [`reporter`] implements the client side.

mod condition;
mod decimal;
mod document;
mod epoch;
pub mod headers;
mod ledger;
pub(crate) mod network;
mod protocol;
mod replica;
mod report;
pub mod reporter;
pub mod storage;
mod versioned;
mod writer;

pub use condition::{Condition, MAX_MESSAGE_BYTES, Reason, Status};
pub use document::{Document, DocumentError, MAX_DOCUMENT_BYTES};
pub use epoch::Epoch;
pub use headers::ReportError;
pub use ledger::{ClearOutcome, ConflictReason, EvidenceState, Ledger, Record, Verdict};
pub(crate) use protocol::{HeaderError, to_signed};
pub use protocol::{Protocol, Submission};
pub(crate) use replica::AnyReplica;
pub use report::Report;
pub use writer::{Answer, Event, Failure, OPERATION_TIMEOUT, Outcome, Writer};
