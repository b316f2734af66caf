//! `grid unlock`.

use std::collections::BTreeSet;

use clap::Args;

use super::change::finish;
use crate::cli::context::Context;
use crate::cli::view::{ChangeView, Changed};
use crate::store::{MeshStore, Unlocked};

/// Arguments of `grid unlock`.
#[derive(Debug, Args)]
#[command(after_help = "Example:\n  grid unlock\n\n\
    Use this when another host that shares the store directory holds the lock and is permanently gone. On this host, \
    a dead process releases its lock automatically and a running process keeps it. On S3 and etcd, a dead process's \
    lock expires with its lease. Unlocking is recorded in the journal.")]
pub struct Arguments {}

pub(super) fn run(context: &mut Context, _: Arguments) -> crate::cli::Result {
    let directory = context.folder()?;
    let location = context.location(&directory)?;
    // Unlock only if the journal can record it. Neither step needs a valid declaration.
    let journal_identity = context.journal_identity(&location)?;
    let (unlocked, lock) = location.unlock(&context.holder("unlock"))?;
    if let (Some(lock), Some(identity)) = (lock, journal_identity) {
        context
            .journal(&mut MeshStore::under(lock, identity, &[]))
            .map_err(|error| error.context("unlocked, but failed to write the journal"))?;
    }
    let changed = match unlocked {
        Unlocked::WasFree => Changed::LockFree,
        Unlocked::HolderWasDead(holder) => Changed::LockCleared {
            holder: holder.to_string(),
        },
        Unlocked::TakenAway(holder) => Changed::LockTaken {
            holder: holder.map(|holder| holder.to_string()),
        },
    };
    let view = ChangeView {
        changed: vec![changed],
        behind: BTreeSet::new(),
        comes: std::collections::BTreeMap::new(),
    };
    finish(context, view)
}
