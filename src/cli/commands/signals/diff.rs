//! `grid signals diff`: predicts which sites a push would restart or reload, and which peers must acknowledge a renewal
//! first. No machine is contacted. Identities that a push would mint are generated in memory and discarded.

use clap::Args;

use crate::cli::context::Context;
use crate::cli::exit::{CommandError, Exit};
use crate::cli::output::phrases;
use crate::cli::output::phrases::short_list;
use crate::cli::ui::{Line, TextStyle, Ui};
use crate::cli::view::SitesDiffView;
use crate::ops::sites::{self, DiffError, SiteEffect};
use crate::store::Store;

/// Arguments of `grid signals diff`.
#[derive(Debug, Args)]
#[command(after_help = "Examples:\n  \
        grid signals diff\n  \
        grid signals diff atlas @eu --json\n  \
        grid signals diff --exit-code || echo 'a push would touch sites'\n\n\
        Compares each site's next configuration with the last one sent. A site restarts when its mode, port, state \
        directory or settings change. In poll mode it also restarts when `trust` changes or, with pin trust, when \
        its identity changes. Peers, pins, scrape targets and, with spiffe trust, renewed certificates are reloaded \
        without a restart.")]
pub struct DiffArguments {
    /// Machines or @TAG. Default: all
    #[arg(value_name = "NODE")]
    nodes: Vec<String>,
    /// Exit with 6 if a push would change any site
    #[arg(long)]
    exit_code: bool,
}

impl From<DiffError> for CommandError {
    fn from(error: DiffError) -> Self {
        match error {
            DiffError::Store(error) => error.into(),
            DiffError::Certificate(error) => error.into(),
            DiffError::Compose(..) => Self::new(Exit::Declaration, error),
        }
    }
}

pub(super) fn diff(context: &mut Context, arguments: &DiffArguments) -> crate::cli::Result {
    let reading = context.reading()?;
    let mesh = &reading.loaded.mesh;
    let has_sites = mesh.signals.is_some();
    let nodes = if arguments.nodes.is_empty() {
        mesh.nodes.keys().cloned().collect()
    } else {
        context.choose(&reading.folder, mesh, &arguments.nodes)?
    };
    let mut store = if reading.has_store {
        Some(context.open_reading(&reading.folder, "signals diff")?)
    } else {
        None
    };
    let store = store.as_mut().map(|store| store as &mut dyn Store);
    let mut sites = sites::diff(&reading, store, &nodes, context.today)?;
    for site in &mut sites {
        let hold = mesh
            .nodes
            .get(&site.node)
            .and_then(|node| node.hold_in_force(context.today));
        site.hold = hold.map(phrases::hold);
    }
    let view = SitesDiffView { sites };
    if context.ui.json {
        context.ui.json(&view, false)?;
    } else if view.sites.is_empty() {
        context.ui.chat(&Line::of(if has_sites {
            "a push would not change these sites"
        } else {
            "no sites: the declaration has no `[signals]` table, and no earlier push deployed a site"
        }));
    } else {
        context.ui.results(&table(&context.ui, &view))?;
    }
    Ok(if arguments.exit_code && !view.sites.is_empty() {
        Exit::Behind
    } else {
        Exit::Done
    })
}

fn table(ui: &Ui, view: &SitesDiffView) -> Vec<Line> {
    let mut rows = Vec::new();
    for site in &view.sites {
        let (look, effect) = match site.effect {
            SiteEffect::Restarts => (TextStyle::Warn, "restarts"),
            SiteEffect::Live => (TextStyle::Good, "live"),
            SiteEffect::Comes => (TextStyle::Good, "comes"),
            SiteEffect::Leaves => (TextStyle::Warn, "leaves"),
            SiteEffect::Unknown => (TextStyle::Warn, "unknown"),
        };
        let mut details = site.why.clone();
        if !site.live.is_empty() {
            details.push(format!("reloads: {}", site.live.join(", ")));
        }
        if site.uncertain {
            details.push("the outcome of the last send is unknown".to_owned());
        }
        if let Some(hold) = &site.hold {
            details.push(format!("on hold: {hold}, so a push skips it"));
        }
        rows.push(vec![
            Line::new().look(TextStyle::Strong, &site.node),
            Line::new().look(look, effect),
            Line::of(details.join("; ")),
        ]);
        if !site.first.is_empty() {
            let text = format!("must first be acknowledged by {}", short_list(&site.first));
            rows.push(vec![Line::new(), Line::new(), Line::of(text)]);
        }
    }
    ui.table(&["site", "effect", "details"], rows)
}
