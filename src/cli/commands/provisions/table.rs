//! Text output of `grid provisions`: one row per generation, followed by its binding with `--show-secrets`.

use crate::cli::output::phrases::list;
use crate::cli::ui::{Line, TextStyle, Ui};
use crate::cli::view::{GenerationView, ProvisionView, ProvisionsView};
use crate::provision::State as Stage;

pub(super) fn table(ui: &Ui, view: &ProvisionsView) -> Vec<Line> {
    let mut rows = Vec::new();
    for provision in &view.provisions {
        let generations = provision.generations.iter().enumerate();
        rows.extend(generations.map(|(index, generation)| row(provision, generation, index == 0)));
    }
    let headers = ["account", "generation", "state", "granted on", "used on"];
    let mut table = ui.table(&headers, rows).into_iter();
    let mut lines: Vec<_> = table.next().into_iter().collect();
    for (row, generation) in table.zip(view.provisions.iter().flat_map(|one| &one.generations)) {
        lines.push(row);
        for (name, value) in binding_entries(generation) {
            if value.contains('\n') {
                lines.push(Line::of(format!("    {name}")));
                // Not indented, so that PEM text can be pasted into a file.
                lines.extend(value.lines().map(|line| Line::of(line).verbatim()));
            } else {
                lines.push(Line::of(format!("    {name:<13} {value}")));
            }
        }
    }
    lines
}

fn row(provision: &ProvisionView, generation: &GenerationView, is_first: bool) -> Vec<Line> {
    let (certain, possible) = (&generation.admitted_on, &generation.perhaps_admitted_on);
    let granted = match (certain.is_empty(), possible.is_empty()) {
        (true, true) => "-".to_owned(),
        (false, true) => list(certain),
        (true, false) => format!("possibly {}", list(possible)),
        (false, false) => format!("{}, possibly {}", list(certain), list(possible)),
    };
    let mut used = if generation.used_on.is_empty() {
        Line::of("-")
    } else {
        Line::of(list(&generation.used_on))
    };
    if !generation.kept_for.is_empty() {
        let held = list(&generation.kept_for);
        used = used.plain(format!(" (still granted: {held} on hold)"));
    }
    if provision.by_hand && is_first {
        used = match &provision.shared_database {
            Some(shared) => used.plain(format!(" (issued manually, {shared})")),
            None => used.plain(" (issued manually)"),
        };
    }
    let style = match generation.state {
        Stage::Live => TextStyle::Plain,
        Stage::Revoked | Stage::Cut => TextStyle::Warn,
    };
    let account = is_first.then(|| format!("{}/{}", provision.provider, provision.consumer));
    vec![
        Line::new().look(TextStyle::Strong, account.unwrap_or_default()),
        Line::of(generation.number),
        Line::new().look(style, state_label(provision, generation)),
        Line::of(granted),
        used,
    ]
}

/// The binding entries to print, most commonly needed first. Empty unless secrets are shown.
fn binding_entries(generation: &GenerationView) -> impl Iterator<Item = (&str, &str)> {
    const FIRST: [&str; 4] = ["host", "port", "username", "password"];
    const LAST: &str = "uri";
    let all = generation.binding.iter().flatten();
    let mut all: Vec<(&str, &str)> = match &generation.secret {
        Some(_) if generation.binding.is_some() => all
            .map(|(name, value)| (name.as_str(), value.as_str()))
            .collect(),
        Some(secret) => vec![
            ("username", generation.username.as_deref().unwrap_or("")),
            ("password", secret.as_str()),
        ],
        None => Vec::new(),
    };
    let rank = |name: &str| match FIRST.iter().position(|first| *first == name) {
        Some(at) => at,
        None if name == LAST => usize::MAX,
        None => FIRST.len(),
    };
    all.sort_by_key(|(name, _)| rank(name));
    all.into_iter()
}

/// A live generation that is not needed, granted or used anywhere is shown as `closed`.
fn state_label(provision: &ProvisionView, generation: &GenerationView) -> &'static str {
    let nowhere = generation.admitted_on.is_empty()
        && generation.perhaps_admitted_on.is_empty()
        && generation.used_on.is_empty();
    match generation.state {
        Stage::Live if nowhere && !provision.declared && !provision.by_hand => "closed",
        Stage::Live => "live",
        Stage::Revoked => "revoked",
        Stage::Cut => "cut",
    }
}
