//! `grid evidence`: shows gateways' reports of completed ingests.

mod clear;
mod network;
mod remote;
mod report;
mod sites;

use std::io;
use std::path::{Path, PathBuf};

use clap::{Args, Subcommand};
use jiff::Timestamp;

use self::network::{Connection, Network};
use self::remote::RemoteSite;
use crate::cli::context::Context;
use crate::cli::exit::{CommandError, Exit};
use crate::cli::ui::{Line, TextStyle, Ui};
use crate::cli::view::{EvidenceStateView, EvidenceView, ProcessView};
use crate::evidence::storage::{FileStatusStore, StorageError};
use crate::evidence::{Document, DocumentError, MAX_DOCUMENT_BYTES, Status};
use crate::types::file::read_up_to;
use crate::types::{ObjectName, SignalMode};

/// The argument that selects standard input.
const STDIN: &str = "-";

/// Arguments of `grid evidence`.
#[derive(Debug, Args)]
#[command(
    args_conflicts_with_subcommands = true,
    disable_help_subcommand = true,
    after_help = "Examples:\n  \
        grid evidence                                                  one row for each site\n  \
        grid evidence atlas @eu --exit-code                            exit with 6 unless all of these are clean\n  \
        grid evidence atlas                                            query the site atlas\n  \
        grid evidence --file /var/lib/grid-site/prod/evidence.json     on a site's machine\n  \
        ssh atlas cat /var/lib/grid-site/prod/evidence.json | grid evidence -\n  \
        grid evidence --context prod                                   from a Kubernetes cluster\n  \
        kubectl get gridnetwork -o json | grid evidence -\n  \
        grid evidence --file evidence.json --exit-code                 exit with 6 unless clean\n\n\
        An ingest is a gateway's reading of its site's signals. Gateways report each ingest to the site, which accepts \
        reports only in poll mode (signalTransport.mode: poll).\n\n\
        For one site, shows its condition and, for each run of a gateway process, its last report and any active \
        evidence of rejected ingests. A newer clean report with the same count resolves a process's evidence. \
        Evidence from a process that has ended stays until you run `grid evidence clear`."
)]
pub struct Arguments {
    #[command(subcommand)]
    command: Option<EvidenceCommand>,
    /// Machine names or @TAG, or `-` to read standard input. Default: every site
    #[arg(value_name = "SITE", conflicts_with = "file")]
    site: Vec<String>,
    /// Read this status document (evidence.json in a site's state directory) or GridNetwork JSON, or `-` for standard input
    #[arg(long, value_name = "FILE", value_hint = clap::ValueHint::FilePath)]
    file: Option<PathBuf>,
    /// Read the GridNetwork in this kubeconfig context
    #[arg(long, value_name = "NAME", conflicts_with_all = ["site", "file"])]
    context: Option<String>,
    /// The API group of the GridNetwork. Default: the one installed in the cluster
    #[arg(long, requires = "context", conflicts_with_all = ["site", "file"], value_parser = |text: &str| ObjectName::new(text))]
    group: Option<ObjectName>,
    /// Exit with 6 if ingests were rejected, there is no recent report, or one of several sites cannot be read
    #[arg(long)]
    exit_code: bool,
}

#[derive(Debug, Subcommand)]
enum EvidenceCommand {
    /// Clear a process's evidence of rejected ingests
    Clear(clear::Arguments),
    /// Report a gateway's rejected ingests to the local site
    Report(Box<report::Arguments>),
}

pub(super) fn run(context: &mut Context, arguments: Arguments) -> crate::cli::Result {
    match &arguments.command {
        Some(EvidenceCommand::Clear(arguments)) => return clear::run(context, arguments),
        Some(EvidenceCommand::Report(arguments)) => return report::run(context, arguments),
        None => {}
    }
    let is_clean = match (
        &arguments.context,
        arguments.site.as_slice(),
        arguments.file,
    ) {
        (Some(name), ..) => Connection::open(name, arguments.group.as_ref())?
            .network
            .show(context, Some(name))?,
        (_, [site], _) if site == STDIN => show_input(context, &from_stdin()?, None)?,
        (_, _, Some(path)) if path == Path::new(STDIN) => {
            show_input(context, &from_stdin()?, None)?
        }
        (_, _, Some(path)) => show_input(context, &from_file(&path)?, Some(path))?,
        (None, [], None) if !context.names_a_mesh() && context.folder().is_err() => {
            return Err(CommandError::usage(
                "no evidence source given: run `grid evidence` in a mesh, or pass `--context NAME`, `--file FILE` or `-` for standard input",
            ));
        }
        (None, names, None) => {
            let (directory, loaded) = context.load()?;
            let chosen = context.choose(&directory, &loaded.mesh, names)?;
            if let Some(signals) = &loaded.mesh.signals
                && signals.mode.unwrap_or_default() == SignalMode::Gossip
            {
                note_gossip(&mut context.ui, "`mode` in `[signals]`");
            }
            let ([site], 1) = (names, chosen.len()) else {
                return sites::run(context, (&directory, &loaded), &chosen, arguments.exit_code);
            };
            let machine = RemoteSite::find(context, &directory, &loaded, site)?;
            let view = machine.read();
            machine.note_fallback(&mut context.ui);
            show(context, &view?)?
        }
    };
    Ok(if arguments.exit_code && !is_clean {
        Exit::Behind
    } else {
        Exit::Done
    })
}

/// The evidence is still read, since a site keeps the reports from its time in poll mode.
fn note_gossip(ui: &mut Ui, setting: &str) {
    ui.note(&Line::note(format!(
        "reports need poll mode, but {setting} is gossip, the default"
    )));
}

fn from_stdin() -> Result<Vec<u8>, CommandError> {
    read_up_to(io::stdin(), MAX_DOCUMENT_BYTES + 1)
        .map_err(|e| CommandError::failed(format!("failed to read standard input: {e}")))
}

/// Parses a status document. `origin` names its source in errors.
fn document(bytes: &[u8], origin: &str) -> Result<Document, CommandError> {
    Document::from_json(bytes).map_err(|source| unreadable(source, origin))
}

fn unreadable(source: DocumentError, origin: &str) -> CommandError {
    let hint = match &source {
        DocumentError::Newer { .. } => None,
        DocumentError::Damaged { .. } | DocumentError::TooLarge => Some(
            "check that the input is evidence.json from a site's state directory; if that file is corrupt, move it \
             aside, which discards earlier reports",
        ),
    };
    let text = format!("invalid status document in {origin}");
    let error = CommandError::new(Exit::Failed, source).context(text);
    hint.into_iter().fold(error, CommandError::hint)
}

fn from_file(path: &Path) -> Result<Vec<u8>, CommandError> {
    let bytes = FileStatusStore::new(path)
        .bytes()
        .map_err(|error| match error {
            error @ StorageError::NotAFile { .. } => CommandError::new(Exit::Failed, error)
                .hint("use `grid evidence -` to read from a pipe"),
            error => CommandError::new(Exit::Failed, error),
        })?;
    bytes.ok_or_else(|| missing(path))
}

/// The error for a missing file. Controllers of other versions match this exact text, so it must not change.
fn no_file(path: &Path) -> String {
    format!("there is no file {}", path.display())
}

/// Whether the stderr of a remote grid reports that `path` is missing.
fn is_missing(path: &Path, stderr: &[String]) -> bool {
    let no_file = no_file(path);
    let errors = stderr
        .iter()
        .filter_map(|line| line.strip_prefix("error: "));
    errors.into_iter().any(|error| error == no_file)
}

fn missing(path: &Path) -> CommandError {
    CommandError::failed(no_file(path)).hint(
        "in poll mode, the site daemon creates evidence.json in its state directory at startup; in gossip mode it \
         accepts no reports",
    )
}

/// Prints a status document or a `GridNetwork`, and returns whether its evidence is clean.
fn show_input(
    context: &mut Context,
    bytes: &[u8],
    file: Option<PathBuf>,
) -> Result<bool, CommandError> {
    let origin = file.as_ref().map_or("standard input".to_owned(), |path| {
        path.display().to_string()
    });
    if bytes.starts_with(b"apiVersion:") || bytes.starts_with(b"NAME ") {
        return Err(
            CommandError::failed(format!("{origin} is not JSON")).hint("pass `-o json` to kubectl")
        );
    }
    if let Some(network) = Network::from_json(bytes, &origin)? {
        return network.show(context, None);
    }
    let mut view = EvidenceView::new(&document(bytes, &origin)?, Timestamp::now());
    view.file = file;
    show(context, &view)
}

/// Prints the evidence and returns whether it is clean.
fn show(context: &mut Context, view: &EvidenceView) -> Result<bool, CommandError> {
    let is_clean = view.condition.status() == Status::True;
    if context.ui.json {
        context.ui.json(view, false)?;
        return Ok(is_clean);
    }
    context.ui.results(&table(&context.ui, view))?;
    if let Some(written) = &view.written {
        context.ui.note(&Line::note(format!(
            "the stored condition {:?} is out of date: no site daemon has updated the document since it was written",
            written.reason()
        )));
    }
    let target = match (&view.site, &view.file) {
        (Some(site), _) => site.to_string(),
        (None, Some(file)) => format!("--file {}", file.display()),
        (None, None) => "SITE".to_owned(),
    };
    hint_stale(&mut context.ui, &view.processes, &target);
    Ok(is_clean)
}

/// Suggests clearing the rejections of processes that stopped reporting.
fn hint_stale(ui: &mut Ui, processes: &[ProcessView], target: &str) {
    let is_stale =
        |process: &&ProcessView| process.standing == EvidenceStateView::Rejected && !process.fresh;
    let stale = processes.iter().filter(is_stale).count();
    if stale > 0 && !ui.quiet {
        let subject = match stale {
            1 => "one process with active evidence has",
            _ => "processes with active evidence have",
        };
        ui.hint(&format!(
            "{subject} not reported for over 300 s: after investigating, run `grid evidence clear {target} --stale`"
        ));
    }
}

fn style(status: Status) -> TextStyle {
    match status {
        Status::True => TextStyle::Good,
        Status::False => TextStyle::Bad,
        Status::Unknown => TextStyle::Warn,
    }
}

/// The condition, followed by a table of processes.
fn table(ui: &Ui, view: &EvidenceView) -> Vec<Line> {
    let condition = &view.condition;
    let look = style(condition.status());
    let mut heading = Line::new();
    if let Some(site) = &view.site {
        heading = heading.look(TextStyle::Strong, format!("{site}  "));
    }
    let mut lines = vec![
        heading
            .look(TextStyle::Strong, "GatewayIngest")
            .plain("  ")
            .look(look, format!("{:?}", condition.status()))
            .plain(format!(
                "  {:?}  since {}",
                condition.reason(),
                condition.last_transition_time()
            )),
        Line::of(condition.message()),
    ];
    lines.extend(process_table(ui, &view.processes));
    lines
}

fn process_table(ui: &Ui, processes: &[ProcessView]) -> Vec<Line> {
    let headers = ["replica", "evidence", "rejected", "last report", "epoch"];
    ui.table(&headers, processes.iter().map(row).collect())
}

fn row(process: &ProcessView) -> Vec<Line> {
    let look = match process.standing {
        EvidenceStateView::Rejected => TextStyle::Bad,
        EvidenceStateView::Cleared => TextStyle::Warn,
        EvidenceStateView::Clean => TextStyle::Good,
    };
    let standing = match process.cleared {
        Some(at) => format!("{} {at:.0}", process.standing.word()),
        None => process.standing.word().to_owned(),
    };
    let clean = if process.clean { "clean" } else { "not clean" };
    let stale = if process.fresh { "" } else { ", stale" };
    let report = format!(
        "#{}: {clean}, {} ago{stale}",
        process.sequence,
        ago(process.age_seconds)
    );
    vec![
        Line::new().look(TextStyle::Strong, &process.replica),
        Line::new().look(look, standing),
        Line::of(&process.rejected),
        Line::of(report),
        Line::of(process.epoch),
    ]
}

/// Formats an age in the largest unit that gives a value of at least 2.
pub(super) fn age_of(time: jiff::Timestamp, now: jiff::Timestamp) -> String {
    ago((now.as_second() - time.as_second()).try_into().unwrap_or(0))
}

pub(super) fn ago(seconds: u64) -> String {
    for (unit, name) in [(86_400, "d"), (3_600, "h"), (60, "min")] {
        if seconds >= 2 * unit {
            return format!("{} {name}", seconds / unit);
        }
    }
    format!("{seconds} s")
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::evidence::{Epoch, Ledger, Report};
    use crate::types::Replica;

    fn at(second: i64) -> Timestamp {
        Timestamp::from_second(1_800_000_000 + second).unwrap()
    }

    /// Three processes: one stale with rejections, one cleared, and one clean with the latest report.
    fn three() -> Document {
        let mut ledger = Ledger::new();
        for (number, sequence, rejected, clean, second) in [
            (1, 2, 4, true, 10),
            (2, u64::MAX, u64::MAX, false, 20),
            (3, 7, 0, true, 390),
        ] {
            let replica = Replica::new(&format!("gw-{number}")).unwrap();
            let epoch = Epoch::from_bytes([number; 16]);
            let report = Report::new(epoch, sequence, rejected, clean, replica).unwrap();
            ledger.report(&report, at(second));
        }
        ledger.clear(Epoch::from_bytes([2; 16]), at(30));
        Document::new(ledger, None, at(390))
    }

    fn rendered(view: &EvidenceView) -> String {
        let lines = table(&Ui::new(crate::cli::ui::Color::Never), view);
        let text: String = lines.iter().map(|line| line.styled(None)).collect();
        anstream::adapter::strip_str(&text).to_string()
    }

    #[test]
    fn table_shows_the_condition_and_each_report() {
        let view = EvidenceView::new(&three(), at(400));
        assert_eq!(view.written, None);
        insta::assert_snapshot!(rendered(&view), @"
        GatewayIngest  False  Rejected  since 2027-01-15T08:06:30Z
        active rejections from gw-1 (epoch 01010101010101010101010101010101, 4 rejected in total), of 3 gateway processes
        REPLICA  EVIDENCE                      REJECTED              LAST REPORT                                         EPOCH
        gw-1     rejected                      4                     #2: clean, 6 min ago, stale                         01010101010101010101010101010101
        gw-2     cleared 2027-01-15T08:00:30Z  18446744073709551615  #18446744073709551615: not clean, 6 min ago, stale  02020202020202020202020202020202
        gw-3     clean                         0                     #7: clean, 10 s ago                                 03030303030303030303030303030303
        ");
    }

    #[test]
    fn an_outdated_condition_is_recomputed() {
        let mut ledger = Ledger::new();
        let replica = Replica::new("gw-0").unwrap();
        let epoch = Epoch::from_bytes([1; 16]);
        ledger.report(&Report::new(epoch, 1, 0, true, replica).unwrap(), at(0));
        let view = EvidenceView::new(&Document::new(ledger, None, at(0)), at(100_000));
        assert!(view.written.is_some());
        insta::assert_snapshot!(rendered(&view), @"
        GatewayIngest  Unknown  Stale  since 2027-01-16T11:46:40Z
        no gateway process reported within 300 s; the last one was gw-0, at 2027-01-15T08:00:00Z
        REPLICA  EVIDENCE  REJECTED  LAST REPORT                 EPOCH
        gw-0     clean     0         #1: clean, 27 h ago, stale  01010101010101010101010101010101
        ");
    }

    #[test]
    fn age_is_formatted_in_largest_unit() {
        let formatted = [0, 59, 119, 120, 7_199, 7_200, 172_799, 172_800].map(ago);
        assert_eq!(
            formatted,
            [
                "0 s", "59 s", "119 s", "2 min", "119 min", "2 h", "47 h", "2 d"
            ]
        );
    }
}
