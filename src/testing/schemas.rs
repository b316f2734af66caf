//! Generates the files in `schemas/`.

use crate::cli::view::*;

/// Builds the serialization schema, in which fields that are omitted when empty are optional.
fn output_schema<T: schemars::JsonSchema>() -> schemars::Schema {
    let settings = schemars::generate::SchemaSettings::draft2020_12().for_serialize();
    settings.into_generator().into_root_schema_for::<T>()
}

/// The schemas under `schemas/`, each with its file name without `.schema.json`. The declaration's schema comes from
/// `crate::mesh::schema`.
pub fn outputs() -> Vec<(&'static str, schemars::Schema)> {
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
        (
            "ps",
            output_schema::<crate::ops::processes::listing::ProcessListing>(),
        ),
        ("push", output_schema::<PushOutput>()),
        ("restore", output_schema::<backup::RestoreView>()),
        (
            "secret-list",
            output_schema::<crate::cli::view::secrets::SecretsView>(),
        ),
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

pub fn overlay() -> schemars::Schema {
    output_schema::<crate::signals::overlay::OverlayFile>()
}
