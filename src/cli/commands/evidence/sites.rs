//! `grid evidence` for several sites, with one row for each.

use std::collections::BTreeSet;

use camino::Utf8Path;

use super::remote::{RemoteSite, couriers};
use super::{ago, style};
use crate::cli::context::Context;
use crate::cli::exit::{CommandError, Exit};
use crate::cli::output::phrases::short_list;
use crate::cli::ui::{Line, TextStyle};
use crate::cli::view::{EvidenceStateView, SiteEvidenceView, SitesEvidenceView};
use crate::evidence::Status;
use crate::mesh::{Loaded, Node};
use crate::types::{NodeName, parallel};

const MAX_CONNECTIONS: usize = 16;

/// Shows the `chosen` sites, or every site if none is chosen.
pub(super) fn run(
    context: &mut Context,
    (directory, loaded): (&Utf8Path, &Loaded),
    chosen: &BTreeSet<NodeName>,
    wants_exit_code: bool,
) -> crate::cli::Result {
    let (mesh, today) = (&loaded.mesh, context.today);
    if mesh.signals.is_none() || mesh.nodes.is_empty() {
        return Err(CommandError::usage(
            "no sites: the declaration needs a `[signals]` table and a machine",
        )
        .hint("`grid evidence --file FILE` reads a status document directly"));
    }
    let couriers = couriers(context, directory, loaded);
    let read = |node: &Node| match node.hold_in_force(today) {
        Some(_) if chosen.is_empty() => {
            Err(CommandError::usage("on hold").hint("name a site to read it despite its hold"))
        }
        _ => RemoteSite::new(mesh, node, couriers.clone())?.read(),
    };
    let nodes = mesh
        .nodes
        .values()
        .filter(|node| chosen.is_empty() || chosen.contains(&node.name));
    let mut results = parallel::map(nodes.collect(), MAX_CONNECTIONS, |node: &Node| {
        (node.name.clone(), read(node))
    });
    results.sort_by(|(a, _), (b, _)| a.cmp(b));
    for note in couriers.fallback_notes() {
        context.ui.chat(&Line::note(note));
    }

    let errors = || {
        results
            .iter()
            .filter_map(|(_, result)| result.as_ref().err())
    };
    let has_failed = errors().any(|error| error.exit == Exit::Incomplete);
    let hints: BTreeSet<_> = errors().flat_map(|error| error.hints.clone()).collect();
    let sites: Vec<_> = results
        .into_iter()
        .map(|(site, result)| SiteEvidenceView {
            clean: result
                .as_ref()
                .is_ok_and(|view| view.condition.status() == Status::True),
            error: result.as_ref().err().map(|error| cause(&site, error)),
            evidence: result.ok(),
            site,
        })
        .collect();
    let view = SitesEvidenceView {
        clean: sites.iter().all(|site| site.clean),
        sites,
    };
    if context.ui.json {
        context.ui.json(&view, false)?;
    } else {
        let rows = view.sites.iter().map(row).collect();
        context.ui.results(
            &context
                .ui
                .table(&["site", "ingest", "last report", "details"], rows),
        )?;
        hints.iter().for_each(|hint| context.ui.hint(hint));
    }
    Ok(if wants_exit_code && !view.clean {
        Exit::Behind
    } else if has_failed {
        Exit::Incomplete
    } else {
        Exit::Done
    })
}

/// The error without the site's name, which its row has already.
fn cause(site: &NodeName, error: &CommandError) -> String {
    let text = format!("{:#}", error.cause);
    text.strip_prefix(&format!("{site}: "))
        .unwrap_or(&text)
        .to_owned()
}

fn row(site: &SiteEvidenceView) -> Vec<Line> {
    let name = Line::new().look(TextStyle::Strong, &site.site);
    let Some(evidence) = &site.evidence else {
        let error = site.error.as_deref().unwrap_or_default();
        return vec![
            name,
            Line::new().look(TextStyle::Bad, "not read"),
            Line::of("-"),
            Line::of(error),
        ];
    };
    let (condition, processes) = (&evidence.condition, evidence.processes.iter());
    let age = processes.clone().map(|process| process.age_seconds).min();
    let rejecting = processes.filter(|process| process.standing == EvidenceStateView::Rejected);
    let replicas: BTreeSet<_> = rejecting
        .map(|process| process.replica.to_string())
        .collect();
    vec![
        name,
        Line::new().look(style(condition.status()), condition.reason().label()),
        Line::of(age.map_or("-".to_owned(), |age| format!("{} ago", ago(age)))),
        if replicas.is_empty() {
            Line::new()
        } else {
            Line::of(format!("rejections from {}", short_list(replicas)))
        },
    ]
}
