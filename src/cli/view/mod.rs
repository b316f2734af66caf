//! Types printed by `--json`, from which `schemas/` is generated. Field names are stable, and new fields must be
//! optional.

mod access;
pub(super) mod backup;
mod change;
mod check;
mod compose;
pub(super) mod diff;
mod evidence;
pub(crate) mod exec;
pub(crate) mod graph;
mod history;
pub(super) mod plan;
mod problem;
mod provisions;
mod push;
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
pub(crate) use status::StatusView;
pub use status::{AuthorityView, FencedView, LastPushView, MachineView};
pub(crate) use store::StoreView;
pub use summary::PushSummary;
pub use waiting::WaitingView;

/// Builds the serialization schema, in which fields that are omitted when empty are optional.
fn output_schema<T: schemars::JsonSchema>() -> schemars::Schema {
    let settings = schemars::generate::SchemaSettings::draft2020_12().for_serialize();
    settings.into_generator().into_root_schema_for::<T>()
}

/// The schemas under `schemas/`, each with its file name without `.schema.json`. The declaration's schema comes from
/// `crate::mesh::schema`.
pub fn schemas() -> Vec<(&'static str, schemars::Schema)> {
    vec![
        ("backup", output_schema::<backup::BackupView>()),
        ("change", output_schema::<ChangeView>()),
        ("check", output_schema::<CheckView>()),
        ("compose", output_schema::<ComposeView>()),
        ("diff", output_schema::<diff::DiffView>()),
        ("evidence", output_schema::<EvidenceView>()),
        ("evidence-clear", output_schema::<ClearedView>()),
        ("evidence-network", output_schema::<NetworkEvidenceView>()),
        (
            "evidence-network-clear",
            output_schema::<NetworkClearedView>(),
        ),
        ("evidence-report", output_schema::<ReportView>()),
        (
            "evidence-reporter",
            output_schema::<crate::evidence::reporter::Reporter>(),
        ),
        ("evidence-sites", output_schema::<SitesEvidenceView>()),
        (
            "evidence-status",
            output_schema::<crate::evidence::Document>(),
        ),
        ("exec", output_schema::<exec::ExecView>()),
        ("graph", output_schema::<graph::GraphView>()),
        ("history", output_schema::<HistoryView>()),
        ("plan", output_schema::<plan::PlanView>()),
        ("provisions", output_schema::<ProvisionsView>()),
        ("push", output_schema::<PushOutput>()),
        ("restore", output_schema::<backup::RestoreView>()),
        ("set-aside", output_schema::<set_aside::SetAsideView>()),
        ("signals", output_schema::<SignalsView>()),
        ("signals-diff", output_schema::<SitesDiffView>()),
        (
            "signals-top",
            output_schema::<crate::ops::ranking::TopView>(),
        ),
        (
            "site-status",
            output_schema::<crate::site::StatusFile<'_>>(),
        ),
        ("status", output_schema::<StatusView>()),
        ("transfer", output_schema::<crate::data::event::DataEvent>()),
        ("store", output_schema::<StoreView>()),
    ]
}
