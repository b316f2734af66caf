//! `grid store`. Only `readmit` needs a valid declaration.

mod import;
mod readmit;

use std::path::{Path, PathBuf};
use std::time::Duration;

use camino::Utf8Path;
use clap::{Args, Subcommand};

use crate::cli::backup_path;
use crate::cli::context::Context;
use crate::cli::exit::{CommandError, Exit};
use crate::cli::output::phrases::{bytes, count};
use crate::cli::ui::Line;
use crate::cli::view::StoreView;
use crate::ops::store::ownership;
use crate::ops::store::transfer::{self, TransferError};
use crate::store::{MeshStore, StoreDir, StoreLocation, StoreSummary};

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
        /// The file to write. An earlier export of this store is replaced
        file: PathBuf,
    },
    /// Restore the store from an export
    #[command(after_help = "Example:\n  grid store import backup.grid\n\n\
        If there were pushes after the export, continue with `grid push --all --take-over`.")]
    Import {
        /// The file that `grid store export` wrote, or s3://BUCKET/PATH
        file: PathBuf,
        /// Replace the current store even if it is newer, different or damaged
        #[arg(long)]
        force: bool,
        /// Import even if the export or the current store belongs to another mesh or environment
        #[arg(long)]
        adopt: bool,
    },
    /// Assign the store to this mesh and environment, after a rename
    #[command(after_help = "Example:\n  grid --env production store adopt\n\n\
        The store keeps its secrets and machines. Never adopt a copy of a store that is still in use.")]
    Adopt,
    /// Let a removed recipient decrypt the store again
    #[command(after_help = "Example:\n  grid store readmit carol\n\n\
        A removed key does not return just because `recipients` lists it, since older commits do.")]
    Readmit {
        /// The name or key of an entry in `recipients`
        name: String,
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
            backup_path::require_local(&context.ui, file)?;
            let mut store = open_own(context, &folder, "store export")?;
            if !store.supersedes_export(require_path(file)?)? {
                let statement = format!(
                    "{} is the export of another or a newer store, or is unreadable",
                    file.display()
                );
                super::data::confirm(context, &statement, "Replace it?")?;
            }
            let summary = store.export(file)?;
            print(
                context,
                &format!("exported to {}", file.display()),
                &location,
                summary,
            )
        }
        Action::Import { file, force, adopt } => {
            let file = require_path(file)?;
            import::run(context, (&folder, &location), file, *force, *adopt)
        }
        Action::Adopt => adopt(context, &folder, &location),
        Action::Readmit { name } => readmit::run(context, &location, name),
        Action::Check => {
            let summary = open_own(context, &folder, "store check")?.check()?;
            print(
                context,
                &format!("{location} is intact"),
                &location,
                summary,
            )
        }
        Action::Compact => compact(context, &folder, &location),
        Action::Migrate { url } => migrate(context, &folder, &location, url),
    }
}

fn require_path(file: &Path) -> Result<&Path, CommandError> {
    if file == Path::new("-") {
        Err(CommandError::usage("`-` is not supported: name a file"))
    } else {
        Ok(file)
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

/// Opens the store read-only, if it belongs to the selected mesh and environment.
fn open_own(context: &Context, folder: &Utf8Path, what: &str) -> Result<MeshStore, CommandError> {
    let mut store = context.open_reading(folder, what)?;
    let profile = store.profile()?;
    let expected = ownership::selected(folder, context.environment());
    ownership::check_store(store.path(), &profile, &expected)?;
    Ok(store)
}

/// Ignores a store that is damaged or cannot be decrypted: the command either reports that itself, or needs no identity.
fn check_owner(
    context: &Context,
    folder: &Utf8Path,
    location: &StoreLocation,
) -> Result<(), CommandError> {
    let checked = location.require_store().and_then(|()| {
        let Ok(identity) = context.identity() else {
            return Ok(());
        };
        let mut store = MeshStore::reading(location.clone(), identity, context.holder("read"));
        let expected = ownership::selected(folder, context.environment());
        ownership::check_store(location.path(), &store.profile()?, &expected)
    });
    match checked {
        // Another owner, or a failed request, after which the command itself might succeed.
        Err(error) if error.backend().is_some() => Err(error.into()),
        _ => Ok(()),
    }
}

fn adopt(context: &mut Context, folder: &Utf8Path, location: &StoreLocation) -> crate::cli::Result {
    location.require_store()?;
    let owner = ownership::selected(folder, context.environment());
    let mut store = open(context, location, "store adopt")?;
    store.set_owner(&owner)?;
    context.journal(&mut store)?;
    let text = format!("{location} now belongs to {owner}");
    finish(context, &StoreView::of(location), text)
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
    check_owner(context, folder, from)?;
    let holder = context.holder("store migrate");
    let open = |location: &StoreLocation| open(context, location, "store migrate");
    let (mut destination, summary) =
        transfer::migrate(from, &to, &holder, open).map_err(|error| match error {
            TransferError::Open(error) => error,
            TransferError::Occupied(error) => {
                CommandError::from(error).hint("choose an unused prefix or directory")
            }
            TransferError::SameLocation => {
                CommandError::usage(format!("the store is already at {to}"))
            }
            TransferError::Store(error) => error.into(),
        })?;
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

fn compact(
    context: &mut Context,
    folder: &Utf8Path,
    location: &StoreLocation,
) -> crate::cli::Result {
    check_owner(context, folder, location)?;
    let sizes = match location.compact_unlocked()? {
        Some(sizes) => sizes,
        None => {
            location.require_store()?;
            open(context, location, "store compact")?.compact()?
        }
    };
    let view = StoreView {
        bytes_before: Some(sizes.before),
        bytes_after: Some(sizes.after),
        ..StoreView::of(location)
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
        contents: Some(summary),
        ..StoreView::of(location)
    };
    finish(context, &view, text)
}

fn finish(context: &mut Context, view: &StoreView, text: String) -> crate::cli::Result {
    if context.ui.json {
        context.ui.json(view, false)?
    } else {
        context.ui.result(&Line::of(text))?
    }
    Ok(Exit::Done)
}
