//! Types printed by `--json`, from which `schemas/` is generated. Field names are stable, and new fields must be
//! optional.

mod access;
pub(crate) mod backup;
mod change;
mod check;
mod compose;
pub(crate) mod diff;
mod evidence;
pub(crate) mod exec;
pub(crate) mod graph;
mod history;
pub(crate) mod plan;
mod problem;
mod provisions;
mod push;
pub(crate) mod secrets;
pub(crate) mod set_aside;
mod signals;
mod status;
mod store;
mod summary;
mod waiting;

pub(crate) use access::AccessView;
pub use change::{ChangeView, Changed, ConsumerRelation};
pub use check::{CheckView, Checked};
pub use compose::ComposeView;
pub(crate) use evidence::network::{NetworkClearedView, NetworkEvidenceView};
pub use evidence::{
    ClearedView, EvidenceStateView, EvidenceView, ProcessView, ReportStatus, ReportView,
    ReportedView,
};
pub(crate) use evidence::{SiteEvidenceView, SitesEvidenceView};
pub(crate) use history::HistoryView;
pub use history::{HistoryEntry, UnfinishedPush};
pub(crate) use provisions::{GenerationView, ProvisionView, ProvisionsView};
pub use push::PushEvent;
pub(crate) use push::PushOutput;
pub use signals::{SignalView, SignalsView, SitesDiffView};
pub use status::{AuthorityView, FencedView, LastPushView, MachineView};
pub(crate) use status::{MaintenanceView, StatusView};
pub(crate) use store::StoreView;
pub use summary::PushSummary;
pub use waiting::WaitingView;
