//! The steps that inspect and move data.

use std::collections::BTreeSet;
use std::time::Duration;

use crate::data::left_behind::LeftBehind;
use crate::data::moving::{Moves, Relocation};
use crate::delivery::Dispatch;
use crate::push::action::ActionKind;
use crate::push::run::Run;
use crate::push::step::{Description, Step, StepKey, StepResult};
use crate::push::traffic::holds::RequestHold;
use crate::state::data::{Item, Place};
use crate::types::ServiceName;

const RESUME_TRANSFER: ActionKind = ActionKind {
    name: "resume-transfer",
    verb: "finish or undo the transfer of",
};
pub(super) const INSPECT_DATA: ActionKind = ActionKind {
    name: "inspect-data",
    verb: "inspect the data of",
};
const COMPARE_DISKS: ActionKind = ActionKind {
    name: "compare-disks",
    verb: "look at the former address for the data of",
};
const STAMP_MIGRATION: ActionKind = ActionKind {
    name: "stamp-migration",
    verb: "record the migration of a database of",
};
const MOVE_DATA: ActionKind = ActionKind {
    name: "move-data",
    verb: "copy the data of",
};
const AWAIT_DUMPS: ActionKind = ActionKind {
    name: "await-dumps",
    verb: "wait for any running dump of",
};

/// Finishes or undoes the transfer that an earlier command left.
pub(in crate::push) struct ResumeTransfer(pub ServiceName);

impl Step for ResumeTransfer {
    fn key(&self) -> StepKey {
        StepKey::repeatable(&self.0)
    }

    fn describe(&self) -> Description<'_> {
        Description::Actions(vec![RESUME_TRANSFER.of(&self.0, None)])
    }

    fn execute(self: Box<Self>, run: &mut Run<'_>, _: &mut dyn Dispatch) -> StepResult {
        let failures = run.data(&self.0).resume_transfer()?;
        run.fail_all(failures);
        Ok(())
    }
}

/// Finds out whether a machine at a new address is a clone, whose original still has the live copy.
#[derive(PartialEq)]
pub(in crate::push) struct CompareDisks {
    pub service: ServiceName,
    pub old: Place,
    pub new: Place,
}

impl Step for CompareDisks {
    fn key(&self) -> StepKey {
        StepKey::once((&self.service, self.old.to_string()))
    }

    fn describe(&self) -> Description<'_> {
        Description::Actions(vec![COMPARE_DISKS.of(&self.service, Some(&self.old.node))])
    }

    fn execute(self: Box<Self>, run: &mut Run<'_>, _: &mut dyn Dispatch) -> StepResult {
        Ok(run.data(&self.service).compare_disks(&self)?)
    }
}

/// Looks for the live copy of a service's data at a place.
pub(in crate::push) struct InspectData(pub ServiceName, pub Place);

impl Step for InspectData {
    fn key(&self) -> StepKey {
        let Self(name, place) = self;
        StepKey::repeatable((name, &place.node))
    }

    fn describe(&self) -> Description<'_> {
        let Self(name, place) = self;
        Description::Actions(vec![INSPECT_DATA.of(name, Some(&place.node))])
    }

    fn execute(self: Box<Self>, run: &mut Run<'_>, _: &mut dyn Dispatch) -> StepResult {
        let Self(name, place) = *self;
        Ok(run.data(&name).inspect(&place)?)
    }
}

/// Records that the databases at a place have got their first content, and warns of those that have none.
pub(in crate::push) struct RecordContent(pub ServiceName, pub Place);

impl Step for RecordContent {
    fn key(&self) -> StepKey {
        StepKey::once(&self.0)
    }

    fn describe(&self) -> Description<'_> {
        let Self(name, place) = self;
        Description::Actions(vec![INSPECT_DATA.of(name, Some(&place.node))])
    }

    fn execute(self: Box<Self>, run: &mut Run<'_>, _: &mut dyn Dispatch) -> StepResult {
        let Self(name, place) = *self;
        run.data(&name).inspect(&place)?;
        run.warn_of_empty_databases(&name, &place);
        Ok(())
    }
}

/// Records on the machine of a database server that this push has migrated a database.
pub(in crate::push) struct StampMigration(pub ServiceName, pub Place);

impl Step for StampMigration {
    fn key(&self) -> StepKey {
        StepKey::once(&self.0)
    }

    fn describe(&self) -> Description<'_> {
        let Self(name, place) = self;
        Description::Actions(vec![STAMP_MIGRATION.of(name, Some(&place.node))])
    }

    fn execute(self: Box<Self>, run: &mut Run<'_>, _: &mut dyn Dispatch) -> StepResult {
        Ok(run.data(&self.0).stamp_migration(&self.1)?)
    }
}

/// Looks at a place that a service leaves for files that its remaining machines lack.
pub(in crate::push) struct CompareFiles(pub ServiceName, pub Place);

impl Step for CompareFiles {
    fn key(&self) -> StepKey {
        let Self(name, place) = self;
        StepKey::repeatable((name, place.to_string()))
    }

    fn describe(&self) -> Description<'_> {
        let Self(name, place) = self;
        Description::Actions(vec![INSPECT_DATA.of(name, Some(&place.node))])
    }

    fn execute(self: Box<Self>, run: &mut Run<'_>, _: &mut dyn Dispatch) -> StepResult {
        let Self(name, place) = *self;
        Ok(run.data(&name).compare_files(&place)?)
    }
}

/// Looks for files of the services that this one replaces without `renamed_from`.
pub(in crate::push) struct InspectPredecessors(pub ServiceName);

impl Step for InspectPredecessors {
    fn key(&self) -> StepKey {
        StepKey::once(&self.0)
    }

    fn describe(&self) -> Description<'_> {
        Description::Actions(vec![INSPECT_DATA.of(&self.0, None)])
    }

    fn execute(self: Box<Self>, run: &mut Run<'_>, _: &mut dyn Dispatch) -> StepResult {
        Ok(run.data(&self.0).inspect_predecessors()?)
    }
}

/// Counts the keys or messages on a server that its provider leaves.
pub(in crate::push) struct CountLeftBehind {
    pub left: LeftBehind,
    pub is_first: bool,
}

impl Step for CountLeftBehind {
    fn key(&self) -> StepKey {
        StepKey::once((
            &self.left.service,
            self.left.place.to_string(),
            self.is_first,
        ))
    }

    fn describe(&self) -> Description<'_> {
        let LeftBehind { service, place, .. } = &self.left;
        Description::Actions(vec![INSPECT_DATA.of(service, Some(&place.node))])
    }

    fn execute(self: Box<Self>, run: &mut Run<'_>, _: &mut dyn Dispatch) -> StepResult {
        let mut steps = run.data(&self.left.service);
        if self.is_first {
            Ok(steps.count_first(&self.left)?)
        } else {
            Ok(steps.count_again(&self.left)?)
        }
    }
}

pub(in crate::push) struct MoveData {
    pub moves: Moves,
    /// The services whose files have writers that the operator must stop.
    pub unstoppable: Vec<ServiceName>,
    pub holds: Vec<RequestHold>,
}

impl MoveData {
    fn relocations(&self) -> impl Iterator<Item = (&ServiceName, &Relocation)> {
        let services = self.moves.iter();
        services.flat_map(|(name, all)| all.iter().map(move |one| (name, one)))
    }
}

impl Step for MoveData {
    fn key(&self) -> StepKey {
        let sources = self
            .relocations()
            .map(|(name, one)| (name, one.from.to_string()));
        StepKey::once(sources.collect::<BTreeSet<_>>())
    }

    fn describe(&self) -> Description<'_> {
        let actions = self
            .relocations()
            .map(|(name, one)| MOVE_DATA.of(name, Some(&one.to.node)));
        Description::Actions(actions.collect())
    }

    fn execute(self: Box<Self>, run: &mut Run<'_>, _: &mut dyn Dispatch) -> StepResult {
        if let Some(name) = self.moves.keys().next() {
            run.drains().store_holds(&self.holds)?;
            let (has_moved, failures) = run.data(name).move_copies(&self)?;
            run.drains().end_holds(&self.holds, has_moved)?;
            run.fail_all(failures);
        }
        Ok(())
    }
}

/// The wait of a migration for the dumps that run on its database.
pub(in crate::push) struct AwaitDumps {
    pub service: ServiceName,
    pub provider: ServiceName,
    pub place: Place,
    pub items: Vec<Item>,
    pub timeout: Duration,
}

impl Step for AwaitDumps {
    fn key(&self) -> StepKey {
        StepKey::repeatable((&self.service, &self.provider))
    }

    fn describe(&self) -> Description<'_> {
        Description::Actions(vec![AWAIT_DUMPS.of(&self.provider, Some(&self.place.node))])
    }

    fn execute(self: Box<Self>, run: &mut Run<'_>, _: &mut dyn Dispatch) -> StepResult {
        Ok(run.data(&self.provider).await_dumps(&self)?)
    }
}
