//! The actions on a service's data, and the trait through which they reach machines.
//!
//! No other module contacts a machine about data, so `grid plan` and the simulation see every action.

use std::io::{self, Write};
use std::sync::mpsc;
use std::time::Duration;

use super::decision::Assumption;
use super::{DataError, Result};
use crate::compose::sources::Sources;
use crate::delivery::exec::InputEvent;
use crate::delivery::invocation::ScriptExit;
use crate::mesh::{Mesh, Service};
use crate::state::data::{Item, Place};
use crate::types::{ServiceName, StoreId};

const INSPECTION_TIMEOUT: Duration = Duration::from_secs(300);
const SCHEMA_TIMEOUT: Duration = Duration::from_secs(60 * 60);
/// For an action whose time grows with the data.
const TRANSFER_TIMEOUT: Duration = Duration::from_secs(24 * 60 * 60);

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Action {
    /// Tests the connection and the fence.
    Reach,
    /// Writes the tag at the machine's root, from where [`Self::Reach`] prints it.
    Stamp,
    /// Like [`Self::Stamp`], for the number of a push that has migrated a database of the service.
    StampMigration,
    Inspect,
    /// Prints a persistent file that is neither delivered nor within [`Call::excluded`].
    FindOwnFile,
    /// Counts the dumps that are running on each database.
    CountDumps,
    /// Prints the server's time in milliseconds.
    ReadClock,
    /// Ends the sessions of an item's account that a migration has left. It began at the time in [`Call::number`].
    EndSessions,
    /// Counts the keys of Redis, or the messages in the vhosts that the items name.
    Count,
    /// Lists the copies that restores and moves have replaced, and those of [`Self::LoadBeside`].
    ListReplaced,
    /// Lists the databases with tables that have the mark of no mesh.
    ListUnmarked,
    /// Writes the number of a copy on its server.
    Mark,
    /// Creates an empty database that no account can reach yet.
    Create,
    /// Fails unless a Redis server can load the dump that the input describes, or an SQL server the schema in the input.
    Preflight,
    /// Stops the processes of [`Call::consumer`].
    StopConsumer,
    /// Stops only its workers and schedules.
    StopWorkers,
    /// Starts them again, if this transfer has stopped them.
    StartConsumer,
    /// Makes health tests ignore the failures of those processes so far.
    ResetFailures,
    /// Reports the files that the service has written outside `persist`.
    ReviewFiles,
    /// Names those that the declared `caches` do not match either.
    FindUnsaved,
    /// Tells whether the service's directory has [`Call::subpath`].
    FindPath,
    /// Keeps writers out.
    Shut,
    /// Prints the properties that a dump lacks.
    Describe,
    Dump,
    /// Dumps an SQL database without its rows.
    DumpSchema,
    /// Prints lines that are equal for equal contents.
    Summarize,
    /// Prints each persistent file with its checksum.
    List,
    Load,
    /// Adds the files of a dump to the new copy.
    Merge,
    /// Loads a dump into a scratch place, and removes it again.
    Rehearse,
    /// Loads a dump into a database that only the admin can reach, and prints its name.
    LoadBeside,
    /// Drops what an interrupted [`Self::LoadBeside`] has left.
    Abandon,
    /// Discards the new copy, and reopens the old one. With [`CopyRole::Old`], the service and its accounts stay off.
    Undo,
    /// Switches to the new copy.
    Finish,
    /// Leaves the source of a move closed.
    Retire,
    /// Deletes the record of the volumes that the files were on, and prints those.
    ForgetVolumes,
}

impl Action {
    /// The value of `$action` in the scripts.
    pub(super) fn name(self) -> &'static str {
        match self {
            Self::Reach => "reach",
            Self::Stamp => "stamp",
            Self::StampMigration => "stamp-migration",
            Self::Inspect => "inspect",
            Self::FindOwnFile => "find-own-file",
            Self::CountDumps => "dumps",
            Self::ReadClock => "clock",
            Self::EndSessions => "end_sessions",
            Self::ListReplaced => "replaced",
            Self::ListUnmarked => "unmarked",
            Self::Mark => "mark",
            Self::Create => "create",
            Self::Count => "count",
            Self::Preflight => "preflight",
            Self::StopConsumer => "stop-consumer",
            Self::StopWorkers => "stop-workers",
            Self::StartConsumer => "start-consumer",
            Self::ResetFailures => "reset-failures",
            Self::ReviewFiles => "review-files",
            Self::FindUnsaved => "find-unsaved",
            Self::FindPath => "find-path",
            Self::Shut => "shut",
            Self::Describe => "describe",
            Self::Dump => "dump",
            Self::DumpSchema => "dump_schema",
            Self::Summarize => "summarize",
            Self::List => "list",
            Self::Load => "load",
            Self::Merge => "merge",
            Self::Rehearse => "rehearse",
            Self::LoadBeside => "beside",
            Self::Abandon => "abandon",
            Self::Undo => "undo",
            Self::Finish => "finish",
            Self::Retire => "retire",
            Self::ForgetVolumes => "forget-volumes",
        }
    }

    /// Completes "failed to … the data".
    pub(super) fn verb(self) -> &'static str {
        match self {
            Self::FindOwnFile | Self::FindPath => "inspect",
            Self::CountDumps => "look for dumps of",
            Self::ReadClock | Self::EndSessions => "release the locks on",
            Self::ListReplaced => "list the replaced copies of",
            Self::ListUnmarked => "search for databases outside",
            Self::Rehearse => "rehearse a restore of",
            Self::LoadBeside => "load a copy beside",
            Self::Abandon => "drop the unfinished copy of",
            Self::Shut => "shut the writers out of",
            Self::DumpSchema => "dump the schema for",
            Self::Summarize => "verify",
            Self::Preflight => "prepare for",
            Self::StopConsumer | Self::StopWorkers => "stop a consumer of",
            Self::StartConsumer => "start a consumer of",
            Self::ResetFailures => "reset the failure count of a consumer of",
            Self::ReviewFiles | Self::FindUnsaved => "search for files outside",
            Self::Undo => "reopen",
            Self::Finish => "switch to",
            Self::StampMigration => "record the migration of",
            Self::ForgetVolumes => "forget the volumes of",
            other => other.name(),
        }
    }

    /// Whether a later command, or a boot, relies on the action's writes.
    pub(super) fn is_durable(self) -> bool {
        matches!(
            self,
            Self::StampMigration
                | Self::StartConsumer
                | Self::Undo
                | Self::Finish
                | Self::Retire
                | Self::ForgetVolumes
        )
    }

    pub(super) fn timeout(self) -> Duration {
        match self {
            Self::Reach
            | Self::Stamp
            | Self::StampMigration
            | Self::ForgetVolumes
            | Self::Inspect
            | Self::FindOwnFile
            | Self::CountDumps
            | Self::ReadClock
            | Self::EndSessions
            | Self::ListReplaced
            | Self::ListUnmarked
            | Self::Mark
            | Self::Count
            | Self::ResetFailures
            | Self::ReviewFiles
            | Self::FindUnsaved
            | Self::FindPath
            | Self::Create => INSPECTION_TIMEOUT,
            Self::DumpSchema | Self::Preflight => SCHEMA_TIMEOUT,
            _ => TRANSFER_TIMEOUT,
        }
    }
}

/// The copy that an action reads.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum CopyRole {
    Live,
    /// The copy that a transfer has closed.
    Old,
    /// The copy that a transfer has loaded.
    New,
}

impl CopyRole {
    /// The value of `$copy` in the scripts.
    pub(super) fn name(self) -> &'static str {
        match self {
            Self::Live => "live",
            Self::Old => "old",
            Self::New => "new",
        }
    }
}

/// Names the copies of a transfer. It also names a set-aside directory, so it has only digits and hyphens.
pub(super) fn new_tag() -> String {
    tag_at(jiff::Timestamp::now())
}

pub(super) fn tag_at(time: jiff::Timestamp) -> String {
    let time = time.strftime("%Y%m%d-%H%M%S");
    format!("{time}-{:04}", rand::random::<u16>() % 10_000)
}

/// The start of the transfer with this tag.
pub(crate) fn tag_time(tag: &str) -> Option<jiff::Timestamp> {
    let time = jiff::civil::DateTime::strptime("%Y%m%d-%H%M%S", tag.rsplit_once('-')?.0);
    jiff::tz::Offset::UTC.to_timestamp(time.ok()?).ok()
}

/// An action with its arguments.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Call<'a> {
    pub action: Action,
    pub place: &'a Place,
    pub items: &'a [Item],
    pub copy: CopyRole,
    /// Identifies the transfer.
    pub tag: &'a str,
    pub number: u64,
    /// Whether a dump comes from the same mesh, provider and database.
    pub is_same: bool,
    /// Whether an inspection may add the descriptions of databases.
    pub describes: bool,
    /// The persistent directory that contains the path to load, if that path is not persistent itself.
    pub parent: Option<&'a str>,
    /// The place of the path to load in the input, if the input is a directory above that path. Or a path to find.
    pub subpath: Option<&'a str>,
    /// The paths that a search passes over, without a trailing slash.
    pub excluded: &'a [String],
    /// The service to stop or start.
    pub consumer: Option<&'a ServiceName>,
}

impl<'a> Call<'a> {
    pub fn new(action: Action, place: &'a Place, items: &'a [Item]) -> Self {
        Self {
            action,
            place,
            items,
            copy: CopyRole::Live,
            tag: "",
            number: 0,
            is_same: true,
            describes: false,
            parent: None,
            subpath: None,
            excluded: &[],
            consumer: None,
        }
    }

    pub fn in_transfer(self, tag: &'a str) -> Self {
        Self { tag, ..self }
    }

    pub fn reading(self, copy: CopyRole) -> Self {
        Self { copy, ..self }
    }
}

/// A call for one service.
#[derive(Clone, Copy)]
pub(crate) struct Request<'a> {
    pub call: Call<'a>,
    pub mesh: &'a Mesh,
    pub service: &'a Service,
    pub sources: &'a dyn Sources,
    pub store: StoreId,
    /// Whether a restore proceeds although it cannot be rehearsed, or cannot keep the old data.
    pub is_forced: bool,
}

/// The input of an action. It is incomplete unless it ends with [`InputEvent::End`].
pub(crate) type InputQueue = mpsc::Receiver<InputEvent>;

/// Takes the outputs of several actions in turn.
pub(crate) trait Outputs: Write {
    /// Ends the output of one action. An error stops the later ones.
    fn end(&mut self, exit: ScriptExit) -> io::Result<()>;
}

pub(crate) trait DataMachines: Send + Sync {
    /// Runs an action. An error means that its outcome is unknown.
    fn run_action(
        &self,
        request: Request<'_>,
        input: Option<InputQueue>,
        output: &mut dyn Write,
    ) -> Result<ScriptExit>;

    /// Runs actions that only read and take no input, in order. An error concerns the first one that has not ended.
    fn run_actions(&self, requests: &[Request<'_>], outputs: &mut dyn Outputs) -> Result<()> {
        for request in requests {
            let exit = self.run_action(*request, None, outputs)?;
            outputs.end(exit).map_err(DataError::Io)?;
        }
        Ok(())
    }

    /// The substitute for inspections, if no machine is contacted.
    fn assumption(&self) -> Option<Assumption> {
        None
    }
}
