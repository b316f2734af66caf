//! The table of `grid provisions`: a line a generation, and below it what its consumer is given, where that is shown.

use std::collections::BTreeSet;

use crate::cli::phrases::list;
use crate::cli::ui::{Line, Look};
use crate::cli::view::{GenerationView, ProvisionView, ProvisionsView};
use crate::provision::State as Stage;
use crate::words::NodeName;

pub(super) fn table(view: &ProvisionsView) -> Vec<Line> {
    let name = |p: &ProvisionView| format!("{}/{}", p.provider, p.consumer);
    let where_ = |how: &str, nodes: &BTreeSet<NodeName>| match nodes.is_empty() {
        true => format!("not {how}"),
        false => format!("{how} on {}", list(nodes)),
    };
    let admitted = |generation: &GenerationView| {
        let (certain, perhaps) = (&generation.admitted_on, &generation.perhaps_admitted_on);
        match (certain.is_empty(), perhaps.is_empty()) {
            (_, true) => where_("admitted", certain),
            (true, false) => where_("perhaps admitted", perhaps),
            (false, false) => format!(
                "{}, perhaps on {}",
                where_("admitted", certain),
                list(perhaps)
            ),
        }
    };
    let cells = |provision: &ProvisionView, generation: &GenerationView| {
        [
            format!("generation {}", generation.number),
            word(provision, generation).to_owned(),
            admitted(generation),
            match generation.kept_for.is_empty() {
                true => where_("used", &generation.used_on),
                false => format!(
                    "{}, and so kept admitted: {} is on hold",
                    where_("used", &generation.used_on),
                    list(&generation.kept_for)
                ),
            },
        ]
    };
    let generations = || {
        let all = view.provisions.iter();
        all.flat_map(|p| p.generations.iter().map(move |g| (p, g)))
    };
    let widest = |texts: &mut dyn Iterator<Item = String>| {
        let width = texts.map(|text| text.chars().count()).max();
        width.unwrap_or(0).saturating_add(2)
    };
    let width = widest(&mut view.provisions.iter().map(name));
    let [number, state, admits, _] = [0, 1, 2, 3].map(|cell| {
        widest(&mut generations().filter_map(|(p, g)| cells(p, g).into_iter().nth(cell)))
    });
    let mut lines = Vec::new();
    for provision in &view.provisions {
        let mut label = name(provision);
        for generation in &provision.generations {
            let look = match generation.state {
                Stage::Live => Look::Plain,
                Stage::Revoked | Stage::Cut => Look::Warn,
            };
            let [number_, state_, admitted_, used] = cells(provision, generation);
            let mut line = Line::new()
                .column(Look::Strong, &label, width)
                .column(Look::Plain, number_, number)
                .column(look, state_, state)
                .column(Look::Plain, admitted_, admits)
                .plain(used);
            if provision.by_hand && !label.is_empty() {
                line = line.plain(", by hand");
            }
            lines.push(line);
            let indent = " ".repeat(width);
            for (name, value) in given(generation) {
                if value.contains('\n') {
                    // Not indented, so that PEM text can be pasted into a file.
                    lines.push(Line::of(format!("{indent}{name}")));
                    lines.extend(value.lines().map(|line| Line::of(line).verbatim()));
                } else {
                    lines.push(Line::of(format!("{indent}{name:<14}{value}")));
                }
            }
            label = String::new();
        }
    }
    lines
}

/// What is shown of a generation whose secret is shown: what its consumer is given, what most need first.
fn given(generation: &GenerationView) -> impl Iterator<Item = (&str, &str)> {
    const FIRST: [&str; 4] = ["host", "port", "username", "password"];
    const LAST: &str = "uri";
    let all = generation.binding.iter().flatten();
    let all: Vec<(&str, &str)> = match &generation.secret {
        Some(_) if generation.binding.is_some() => all
            .map(|(name, value)| (name.as_str(), value.as_str()))
            .collect(),
        Some(secret) => vec![
            ("username", generation.username.as_deref().unwrap_or("")),
            ("password", secret.as_str()),
        ],
        None => Vec::new(),
    };
    let place = |name: &str| match FIRST.iter().position(|first| *first == name) {
        Some(at) => at,
        None if name == LAST => usize::MAX,
        None => FIRST.len(),
    };
    let mut all = all;
    all.sort_by_key(|(name, _)| place(name));
    all.into_iter()
}

/// A live one that nobody is declared to need, and that is on no list and in no binding, is closed until somebody needs it.
fn word(provision: &ProvisionView, generation: &GenerationView) -> &'static str {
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
