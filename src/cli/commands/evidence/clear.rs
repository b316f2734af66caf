//! `grid evidence clear`. A cleared record keeps its epoch, sequence and count to validate the next report.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use clap::{ArgGroup, Args};
use jiff::Timestamp;

use super::network::Connection;
use super::remote::{RemoteSite, Selection};
use super::{missing, unreadable};
use crate::cli::context::Context;
use crate::cli::exit::{CommandError, Exit};
use crate::cli::output::phrases::list;
use crate::cli::ui::Line;
use crate::cli::view::{ClearedView, NetworkClearedView};
use crate::evidence::storage::{FileStatusStore, StatusStore, StorageError};
use crate::evidence::{ClearOutcome, Epoch, Failure, OPERATION_TIMEOUT, Writer};
use crate::store::{Change, Outcome, Store as _, Touch, Touched};
use crate::types::ObjectName;

/// Arguments of `grid evidence clear`.
#[derive(Debug, Args)]
#[command(
    group = ArgGroup::new("whose").args(["site", "file", "context"]).required(true),
    group = ArgGroup::new("which").args(["epoch", "stale"]).required(true),
    after_help = "Examples:\n  \
        grid evidence clear atlas --epoch 0123456789abcdef0123456789abcdef\n  \
        grid evidence clear atlas --stale       all processes with no report for over 300 s\n  \
        grid evidence clear --file /var/lib/grid-site/prod/evidence.json --stale       on the site's own machine\n\n\
        Evidence of rejected ingests stays active until its process reports clean or you clear it. The epoch, \
        sequence and count are kept to validate later reports, so repeating a cleared report does not restore the \
        evidence. Clearing a SITE is recorded in the mesh's journal."
)]
pub(super) struct Arguments {
    /// The site's machine
    #[arg(value_name = "SITE")]
    site: Option<String>,
    /// A local status document; safe to use while the daemon is running
    #[arg(long, value_name = "FILE", value_hint = clap::ValueHint::FilePath)]
    file: Option<PathBuf>,
    /// Clear evidence in the GridNetwork in this kubeconfig context
    #[arg(long, value_name = "NAME", conflicts_with_all = ["site", "file"])]
    context: Option<String>,
    /// The API group of the GridNetwork. Default: the one installed in the cluster
    #[arg(long, requires = "context", conflicts_with_all = ["site", "file"], value_parser = |text: &str| ObjectName::new(text))]
    group: Option<ObjectName>,
    /// Clear the process with this epoch, as shown by `grid evidence`
    #[arg(long)]
    epoch: Option<Epoch>,
    /// Clear every process that has not reported for over 300 s
    #[arg(long)]
    stale: bool,
}

pub(super) fn run(context: &mut Context, arguments: &Arguments) -> crate::cli::Result {
    let selection = arguments.epoch.map_or(Selection::Stale, Selection::Epoch);
    if let Some(name) = &arguments.context {
        let connection = Connection::open(name, arguments.group.as_ref())?;
        let failed = |error| CommandError::new(Exit::Failed, error);
        let view = NetworkClearedView {
            cleared: in_storage(
                connection.store(),
                &format!("--context {name}"),
                selection,
                failed,
            )?,
            network: connection.network.name,
        };
        return print(
            context,
            &view,
            Some(&view.network),
            &view.cleared,
            selection,
        );
    }
    let view = match (&arguments.site, &arguments.file) {
        (Some(site), None) => on_machine(context, site, selection)?,
        (None, Some(file)) => ClearedView {
            site: None,
            file: file.clone(),
            cleared: in_file(file, selection)?,
        },
        _ => return Err(CommandError::usage("pass either a SITE or --file")),
    };
    let site = view.site.as_ref().map(|site| site.as_str());
    print(context, &view, site, &view.cleared, selection)
}

fn print(
    context: &mut Context,
    view: &impl serde::Serialize,
    site: Option<&str>,
    cleared: &[Epoch],
    selection: Selection,
) -> crate::cli::Result {
    if context.ui.json {
        context.ui.json(view, false)?;
        return Ok(Exit::Done);
    }
    let of = match site {
        Some(site) => format!(" of {site}"),
        None => String::new(),
    };
    let lines: Vec<Line> = cleared
        .iter()
        .map(|epoch| Line::of(format!("cleared the evidence{of} from epoch {epoch}")))
        .collect();
    if lines.is_empty() {
        context.ui.chat(&Line::of(match selection {
            Selection::Epoch(epoch) => {
                format!("no active evidence{of} from epoch {epoch}: nothing was changed")
            }
            Selection::Stale => {
                format!("no active evidence{of} from stale processes: nothing was changed")
            }
        }));
    }
    context.ui.results(&lines)?;
    Ok(Exit::Done)
}

/// Clears evidence in a local file, under the file's lock.
fn in_file(path: &Path, selection: Selection) -> Result<Vec<Epoch>, CommandError> {
    let failed = |error: StorageError| match error {
        StorageError::Document { source, .. } => unreadable(source, &path.display().to_string()),
        error @ StorageError::Locked { .. } => {
            CommandError::new(Exit::Failed, error).hint("try again after the lock is released")
        }
        error => CommandError::new(Exit::Failed, error),
    };
    let storage = FileStatusStore::new(path);
    if storage.bytes().map_err(failed)?.is_none() {
        return Err(missing(path));
    }
    in_storage(
        storage,
        &format!("--file {}", path.display()),
        selection,
        failed,
    )
}

/// `source` has the arguments with which `grid evidence` reads `storage`.
fn in_storage(
    mut storage: impl StatusStore,
    source: &str,
    selection: Selection,
    failed: impl Fn(StorageError) -> CommandError,
) -> Result<Vec<Epoch>, CommandError> {
    let snapshot = storage.read(OPERATION_TIMEOUT).map_err(&failed)?;
    let known: Vec<Epoch> = snapshot
        .document
        .iter()
        .flat_map(|document| document.ledger().records())
        .map(|record| record.report().epoch())
        .collect();
    let until = Instant::now() + OPERATION_TIMEOUT;
    let left = || until.saturating_duration_since(Instant::now());
    let mut writer = Writer::new(storage);
    loop {
        let cleared = match selection {
            Selection::Epoch(epoch) => {
                writer
                    .clear(epoch, Timestamp::now(), &left)
                    .map(|clearing| match clearing {
                        ClearOutcome::Cleared => Ok(vec![epoch]),
                        ClearOutcome::NothingInForce => Ok(Vec::new()),
                        ClearOutcome::Unknown => Err(unknown(epoch, &known, source)),
                    })
            }
            Selection::Stale => writer.clear_stale(Timestamp::now(), &left).map(Ok),
        };
        return match cleared {
            Ok(cleared) => cleared,
            // A busy daemon may write between our read and our write.
            Err(Failure::Overtaken) if !left().is_zero() => continue,
            Err(Failure::Home(error)) => Err(failed(error)),
            Err(failure) => Err(CommandError::new(Exit::Failed, failure)),
        };
    }
}

fn unknown(epoch: Epoch, known: &[Epoch], source: &str) -> CommandError {
    let texts: Vec<String> = known.iter().map(ToString::to_string).collect();
    let nearest = crate::types::nearest(&epoch.to_string(), texts.iter().map(String::as_str));
    let suggestion = nearest.map(|name| format!("; did you mean {name}?"));
    CommandError::usage(format!(
        "no process with epoch {epoch} has reported{}",
        suggestion.unwrap_or_default()
    ))
    .hint(format!("`grid evidence {source}` lists the known epochs"))
}

/// Clears evidence remotely, under the mesh lock. The attempt is journaled before the remote command runs.
fn on_machine(
    context: &mut Context,
    site: &str,
    selection: Selection,
) -> Result<ClearedView, CommandError> {
    let (directory, loaded) = context.load()?;
    let read = loaded.digest;
    let mut machine = RemoteSite::find(context, &directory, &loaded, site)?;
    // Connect before locking, so that a passphrase prompt does not block pushes. The passphrase is then cached.
    if context.ui.interactive {
        machine.check_connection()?;
    }
    let mut writing = context.writing_to(directory, loaded, "evidence clear", Duration::ZERO)?;
    if writing.loaded.digest != read {
        machine = RemoteSite::find(context, &writing.folder, &writing.loaded, site)?;
    }
    let mut begun = context.entry(&writing, Exit::Done);
    (begun.ended, begun.outcome) = (None, Outcome::Begun);
    writing.store.commit(&[Change::Journal(begun)])?;
    let cleared = machine.clear(selection);
    machine.note_fallback(&mut context.ui);
    let (exit, how, why) = match &cleared {
        Ok(view) if view.cleared.is_empty() => (Exit::Done, None, None),
        Ok(view) => (
            Exit::Done,
            Some(Touch::Cleared),
            Some(format!("epoch {}", list(&view.cleared))),
        ),
        Err((how, error)) => (error.exit, Some(*how), Some(error.cause.to_string())),
    };
    let mut ended = context.entry(&writing, exit);
    ended.machines = how
        .map(|how| {
            let touched = Touched {
                why,
                ..Touched::new(how)
            };
            (machine.name().clone(), touched)
        })
        .into_iter()
        .collect::<BTreeMap<_, _>>();
    let journaled = writing.store.commit(&[Change::Journal(ended)]);
    let cleared = cleared.map_err(|(_, error)| error)?;
    journaled?;
    Ok(cleared)
}
