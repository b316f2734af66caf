//! `grid signals top`: a live table of providers, as one site ranks them.

use std::io::Write as _;
use std::time::Duration;

use clap::Args;

use super::remote_overlay::RemoteOverlay;
use crate::cli::context::{Context, Reading};
use crate::cli::duration::parse_limit;
use crate::cli::exit::{CommandError, Exit};
use crate::cli::ui::{Line, TextStyle, Ui};
use crate::mesh::Node;
use crate::ops::ranking::{Ranker, TopView};
use crate::ops::sites::{self, SiteEffect};
use crate::signals::ranking::{Availability, RankedProvider, UnknownReason};

/// Moves the cursor to the top left and erases the screen.
const CLEAR_SCREEN: &[u8] = b"\x1b[H\x1b[J";

/// Arguments of `grid signals top`.
#[derive(Debug, Args)]
#[command(after_help = "Examples:\n  \
        grid signals top\n  \
        grid signals top atlas --interval 10s\n  \
        grid signals top atlas --json\n\n\
        Reads the site's overlay through the machine's courier, in either mode, and ranks it with the declared \
        settings. Refreshes until Ctrl-C on a terminal; prints once otherwise, or with --json.")]
pub struct TopArguments {
    /// The site whose view to show. Default: the first that is not on hold
    #[arg(value_name = "NODE")]
    node: Option<String>,
    /// The time between refreshes
    #[arg(long, value_name = "TIME", default_value = "5s", value_parser = parse_limit)]
    interval: Duration,
    /// Print the table once, even on a terminal
    #[arg(long)]
    once: bool,
}

pub(super) fn top(context: &mut Context, arguments: &TopArguments) -> crate::cli::Result {
    let reading = context.reading()?;
    let mesh = &reading.loaded.mesh;
    let Some(signals) = &mesh.signals else {
        return Err(CommandError::failed(
            "no sites: the declaration has no `[signals]` table",
        ));
    };
    let node = choose_site(context, &reading, arguments)?;
    let remote = RemoteOverlay::new(context, &reading, node, signals)?;
    let ranker = Ranker::new(mesh);
    let read = || remote.read().map(|overlay| ranker.rank(overlay));
    let view = read()?;
    note_pending_changes(context, &reading, node)?;
    let ui = &mut context.ui;
    if ui.json {
        ui.json(&view, false)?;
    } else if arguments.once || !can_redraw(ui) {
        ui.results(&table(ui, &view))?;
    } else {
        let mut frame = Ok(view);
        loop {
            redraw(ui, &frame)?;
            std::thread::sleep(arguments.interval);
            frame = read();
        }
    }
    Ok(Exit::Done)
}

fn choose_site<'a>(
    context: &mut Context,
    reading: &'a Reading,
    arguments: &TopArguments,
) -> Result<&'a Node, CommandError> {
    let mesh = &reading.loaded.mesh;
    let mut sites = mesh
        .nodes
        .values()
        .filter(|node| node.is_observed() && node.is_sent_a_site());
    let Some(name) = &arguments.node else {
        let first = sites.find(|node| node.hold_in_force(context.today).is_none());
        return first.ok_or_else(|| {
            CommandError::failed("no site to query: every machine is on hold or managed externally")
        });
    };
    let chosen = context.choose(&reading.folder, mesh, std::slice::from_ref(name))?;
    if chosen.len() != 1 {
        return Err(CommandError::usage("specify exactly one machine"));
    }
    sites
        .find(|node| chosen.contains(&node.name))
        .ok_or_else(|| {
            CommandError::failed(format!(
                "cannot read the overlay of {name}: its site is managed externally"
            ))
        })
}

fn note_pending_changes(
    context: &mut Context,
    reading: &Reading,
    node: &Node,
) -> Result<(), CommandError> {
    if !reading.has_store {
        return Ok(());
    }
    let mut store = context.open_reading(&reading.folder, "signals top")?;
    let name = &node.name;
    let changes = sites::diff(
        reading,
        Some(&mut store),
        &[name.clone()].into(),
        context.today,
    );
    if changes.is_ok_and(|sites| sites.iter().any(|site| site.effect != SiteEffect::Unknown)) {
        context.ui.note(&Line::note(format!(
            "{name} is behind the declaration, so its own ranks may differ from these"
        )));
    }
    Ok(())
}

fn can_redraw(ui: &Ui) -> bool {
    ui.result_is_on_a_terminal() && std::env::var_os("TERM").is_none_or(|term| term != "dumb")
}

/// An error replaces the table, so that old readings never look current.
fn redraw(ui: &mut Ui, frame: &Result<TopView, CommandError>) -> Result<(), CommandError> {
    // Bypasses `ui`, which strips escape sequences when colour is off.
    let mut out = std::io::stdout();
    out.write_all(CLEAR_SCREEN)
        .and_then(|()| out.flush())
        .map_err(|error| {
            CommandError::new(Exit::Failed, error).context("cannot write to stdout")
        })?;
    let view = match frame {
        Ok(view) => view,
        Err(error) => {
            ui.error(error);
            return Ok(());
        }
    };
    let mut lines = vec![Line::of(format!(
        "{} ({} mode); Ctrl-C quits",
        view.site, view.mode
    ))];
    lines.extend(table(ui, view));
    let height = terminal_size::terminal_size().map_or(usize::MAX, |(_, height)| height.0.into());
    if lines.len() >= height {
        let hidden = lines.drain(height.saturating_sub(2)..).count();
        lines.push(Line::of(format!("{hidden} more; --once prints all")));
    }
    ui.results(&lines)
}

fn table(ui: &Ui, view: &TopView) -> Vec<Line> {
    if view.providers.is_empty() {
        return vec![Line::of("no service has a `metrics` URL")];
    }
    let headers = [
        "rank", "site", "provider", "queue", "kv cache", "spare", "age", "state",
    ];
    ui.table(&headers, view.providers.iter().map(row).collect())
}

fn row(ranked: &RankedProvider) -> Vec<Line> {
    let optional = |text: Option<String>| Line::of(text.as_deref().unwrap_or("-"));
    let (style, state) = match ranked.state {
        Availability::Available => (TextStyle::Good, "available"),
        Availability::Unknown => (TextStyle::Faint, "unknown"),
        Availability::Saturated => (TextStyle::Warn, "saturated"),
        Availability::NotReady => (TextStyle::Bad, "not-ready"),
    };
    vec![
        Line::of(ranked.rank),
        Line::of(&ranked.site),
        Line::of(&ranked.provider),
        optional(
            ranked
                .queue_depth
                .map(|depth| ((depth * 10.0).round() / 10.0).to_string()),
        ),
        optional(
            ranked
                .kv_cache_pressure
                .map(|used| format!("{:.0}%", used * 100.0)),
        ),
        Line::of(format!("{}%", ranked.weight)),
        optional(ranked.age_ms.map(|ms| format!("{} s", ms / 1000))),
        Line::new().look(style, state).plain(remarks(ranked)),
    ]
}

fn remarks(ranked: &RankedProvider) -> String {
    let reason = ranked
        .reason
        .map(|reason| match (reason, &ranked.scrape_error) {
            (UnknownReason::SiteDeparted, _) => "the site has left",
            (UnknownReason::SiteFailed, _) => "the site is down",
            (UnknownReason::ConnectionRefused, _) => "connection refused",
            (_, Some(error)) => error,
            (UnknownReason::ScrapeFailed, None) => "the scrape fails",
            (UnknownReason::Stale, None) => "the readings are stale",
            (UnknownReason::NoSignal, None) => "the site has no load metric",
            (UnknownReason::NoReport, None) => "no readings from the site",
        });
    let remarks = reason
        .into_iter()
        .chain(ranked.draining.then_some("draining"));
    remarks
        .map(|remark| format!(" ({remark})"))
        .collect::<Vec<_>>()
        .concat()
}
