//! `grid store`. None of its commands needs a valid declaration.

use std::path::{Path, PathBuf};
use std::time::Duration;

use camino::Utf8Path;
use clap::{Args, Subcommand};

use crate::cli::context::Context;
use crate::cli::exit::{CommandError, Exit};
use crate::cli::output::phrases::{bytes, count};
use crate::cli::ui::Line;
use crate::cli::view::StoreView;
use crate::ops::store::transfer::{self, TransferError};
use crate::store::{Export, MeshStore, StoreDir, StoreLocation, StoreSummary};

/// Arguments of `grid store`.
#[derive(Debug, Args)]
#[command(
    after_help = "Examples:\n  grid store export backup.grid\n  grid store migrate s3://my-bucket/grid/prod"
)]
pub struct Arguments {
    #[command(subcommand)]
    action: Action,
}

#[derive(Debug, Subcommand)]
enum Action {
    /// Write the store to one encrypted file
    #[command(after_help = "Example:\n  grid store export backup.grid\n\n\
        The file is a consistent snapshot, even during a push. Only the store's recipients can decrypt it.")]
    Export {
        /// The file to write. An earlier export is replaced
        file: PathBuf,
    },
    /// Restore the store from an export
    #[command(after_help = "Example:\n  grid store import backup.grid\n\n\
        If there were pushes after the export, continue with `grid push --all --take-over`.")]
    Import {
        /// The file that `grid store export` wrote
        file: PathBuf,
        /// Replace the current store even if it is newer, different or damaged
        #[arg(long)]
        force: bool,
    },
    /// Verify every record and the journal
    #[command(after_help = "Example:\n  grid store check")]
    Check,
    /// Reclaim unused space
    #[command(after_help = "Example:\n  grid store compact\n\n\
        On S3, this deletes all unreferenced packs at once. On etcd, it discards the old revisions of the whole cluster, defragments each member in the URL and clears \
        the out-of-space alarm.")]
    Compact,
    /// Move the store to S3, to etcd or to a directory
    #[command(
        after_help = "Examples:\n  grid store migrate s3://my-bucket/grid/prod\n  grid store migrate etcds://etcd1,etcd2,etcd3/grid/prod\n  grid store migrate sled\n\n\
        The old store stays readable and refuses writes. Afterwards, update `store` in mesh.toml or $GRID_STORE."
    )]
    Migrate {
        /// An s3://, etcd:// or etcds:// URL, a directory, or `sled` for .grid next to mesh.toml
        url: PathBuf,
    },
}

pub(super) fn run(context: &mut Context, arguments: &Arguments) -> crate::cli::Result {
    let folder = context.folder()?;
    let location = context.location(&folder)?;
    match &arguments.action {
        Action::Export { file } => {
            let summary = context
                .open_reading(&folder, "store export")?
                .export(require_path(file)?)?;
            print(
                context,
                &format!("exported to {}", file.display()),
                &location,
                summary,
            )
        }
        Action::Import { file, force } => import(context, &location, require_path(file)?, *force),
        Action::Check => {
            let summary = context.open_reading(&folder, "store check")?.check()?;
            print(
                context,
                &format!("{location} is intact"),
                &location,
                summary,
            )
        }
        Action::Compact => compact(context, &location),
        Action::Migrate { url } => migrate(context, &folder, &location, url),
    }
}

fn require_path(file: &Path) -> Result<&Path, CommandError> {
    match file == Path::new("-") {
        true => Err(CommandError::usage("`-` is not supported: name a file")),
        false => Ok(file),
    }
}

fn open(
    context: &mut Context,
    location: &StoreLocation,
    what: &str,
) -> Result<MeshStore, CommandError> {
    let identity = context.identity()?;
    Ok(MeshStore::under(
        context.lock(location, what, Duration::ZERO)?,
        identity,
        &[],
    ))
}

fn import(
    context: &mut Context,
    location: &StoreLocation,
    file: &Path,
    force: bool,
) -> crate::cli::Result {
    let (export, summary) = Export::open(file, &context.identity()?, context.started)?;
    let open = |location: &StoreLocation| open(context, location, "store import");
    let mut store = transfer::import(&export, location, force, open).map_err(|error| {
        let hint =
            "the export may lack some of that store's data; to replace it anyway, add `--force`";
        transfer_error(error, location, hint)
    })?;
    context
        .journal(&mut store)
        .map_err(|error| error.context("imported, but failed to write the journal"))?;
    let push = summary.push;
    print(
        context,
        &format!("imported into {location}"),
        location,
        summary,
    )?;
    context.ui.hint(&format!(
        "if there were pushes after push {push}, run `grid push --all --take-over`"
    ));
    Ok(Exit::Done)
}

fn migrate(
    context: &mut Context,
    folder: &Utf8Path,
    from: &StoreLocation,
    given: &Path,
) -> crate::cli::Result {
    let default = StoreDir::beside(folder.as_std_path());
    let is_default = given == Path::new("sled");
    let to = context.parse_location(
        if is_default { default.path() } else { given },
        "destination",
    )?;
    let text = given.to_string_lossy();
    if !to.is_shared()
        && text
            .split('/')
            .next()
            .is_some_and(|first| first.contains([':', ',']))
    {
        return Err(
            CommandError::usage("the destination looks like a URL without a scheme")
                .hint("start a URL with s3://, etcd:// or etcds://, and a directory with ./"),
        );
    }
    let holder = context.holder("store migrate");
    let open = |location: &StoreLocation| open(context, location, "store migrate");
    let (mut destination, summary) = transfer::migrate(from, &to, &holder, open)
        .map_err(|error| transfer_error(error, &to, "choose an unused prefix or directory"))?;
    context
        .journal(&mut destination)
        .map_err(|error| error.context("migrated, but failed to write the journal"))?;
    print(context, &format!("migrated to {to}"), &to, summary)?;
    context
        .ui
        .hint(&match (is_default, to.is_shared(), given.display()) {
            (true, ..) => "remove `store` from `[mesh]` and unset $GRID_STORE".to_owned(),
            (_, true, url) => {
                format!("set `store = \"{url}\"` in `[mesh]`, or set $GRID_STORE to that URL")
            }
            (_, false, directory) => format!("set $GRID_STORE to {directory}"),
        });
    Ok(Exit::Done)
}

fn transfer_error(
    error: TransferError<CommandError>,
    destination: &StoreLocation,
    hint_if_occupied: &str,
) -> CommandError {
    match error {
        TransferError::Open(error) => error,
        TransferError::Occupied(error) => CommandError::from(error).hint(hint_if_occupied),
        TransferError::SameLocation => {
            CommandError::usage(format!("the store is already at {destination}"))
        }
        TransferError::Store(error) => error.into(),
    }
}

fn compact(context: &mut Context, location: &StoreLocation) -> crate::cli::Result {
    let sizes = match location.compact_unlocked()? {
        Some(sizes) => sizes,
        None => {
            location.require_store()?;
            open(context, location, "store compact")?.compact()?
        }
    };
    let view = StoreView {
        store: location.to_string(),
        contents: None,
        bytes_before: Some(sizes.before),
        bytes_after: Some(sizes.after),
    };
    finish(
        context,
        &view,
        format!(
            "compacted {location} from {} to {}",
            bytes(sizes.before),
            bytes(sizes.after)
        ),
    )
}

fn print(
    context: &mut Context,
    result: &str,
    location: &StoreLocation,
    summary: StoreSummary,
) -> crate::cli::Result {
    let counted = |number, noun| count(usize::try_from(number).unwrap_or(usize::MAX), noun);
    let text = format!(
        "{result}: push {}, {}, {}, {} ({})",
        summary.push,
        counted(summary.machines, "machine"),
        counted(summary.accounts, "account"),
        counted(summary.records, "record"),
        bytes(summary.bytes)
    );
    let view = StoreView {
        store: location.to_string(),
        contents: Some(summary),
        bytes_before: None,
        bytes_after: None,
    };
    finish(context, &view, text)
}

fn finish(context: &mut Context, view: &StoreView, text: String) -> crate::cli::Result {
    match context.ui.json {
        true => context.ui.json(view, false)?,
        false => context.ui.result(&Line::of(text))?,
    }
    Ok(Exit::Done)
}
