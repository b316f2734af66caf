//! Decides whether a service may use the data at a place. No I/O.
//!
//! A place is used only if it has the live copy, a copy that the operator made, or no less than an empty live copy.
//! Anything else needs `--accept-data`.

use crate::state::data::{CopyState, LiveCopy, Place, ServiceData};

/// The state of a database, or of all persistent paths, at one place.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct Observation {
    /// The number that is written on a server, or 0 for a machine that has a data directory.
    pub number: Option<u64>,
    /// The mark of the mesh that the database belongs to, or `none`. `None` if the database does not exist.
    /// A shared Redis server has the mark of another provider.
    pub owner: Option<String>,
    pub has_content: bool,
}

impl Observation {
    /// Whether the place of `copy` still has that copy.
    pub fn is_of(&self, copy: &LiveCopy) -> bool {
        let exists = match copy.database {
            Some(_) => self.owner.is_some(),
            None => self.number.is_some(),
        };
        let is_flagged = matches!(
            copy.finding_at(&copy.place),
            CopyState::Empty | CopyState::Outdated
        );
        exists
            && !is_flagged
            && self.number.unwrap_or(0) >= copy.number
            && (self.has_content || !copy.has_content)
    }
}

/// The substitute for an inspection.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Assumption {
    /// The data exists where the records say, and nowhere else.
    AsRecorded,
    /// The data is wherever a service needs it, unless an inspection has shown otherwise.
    Available,
}

#[derive(Debug, Clone, Copy)]
pub(crate) enum Inspection<'a> {
    Found(&'a Observation),
    Failed,
    Assumed(Assumption),
}

/// The extent to which the machine of a place has acknowledged the service.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Usage {
    Absent,
    /// The server runs, without an account for the database.
    Installed,
    InUse,
}

/// The operator's order for a service's data.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Intent {
    Deploy,
    Move,
    Accept,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Decision {
    Use,
    /// The place is empty, which loses nothing if an inspection finds the live copy empty too.
    UseIfSourceIsEmpty,
    /// The data at the place replaces the live copy, on the operator's order.
    Accept,
    Wait(CopyState),
}

/// A place at which the declaration wants `copy`, with everything that is known about both.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Candidate<'a> {
    pub records: &'a ServiceData,
    pub copy: &'a LiveCopy,
    pub place: &'a Place,
    pub inspection: Inspection<'a>,
    pub usage: Usage,
    pub intent: Intent,
}

impl Candidate<'_> {
    pub fn decide(&self) -> Decision {
        // A move replaces the data at its target, whatever that is.
        if self.intent == Intent::Move && self.copy.place != *self.place {
            return Decision::Wait(CopyState::Unknown);
        }
        match self.finding() {
            CopyState::Usable => Decision::Use,
            _ if self.is_accepted() => Decision::Accept,
            CopyState::Empty if self.may_have_empty_source() => Decision::UseIfSourceIsEmpty,
            finding => Decision::Wait(finding),
        }
    }

    fn finding(&self) -> CopyState {
        let previous = self.copy.finding_at(self.place);
        match (self.inspection, previous) {
            (Inspection::Found(found), _) => self.compare(found),
            // A failed inspection must not stop consumers that already use this copy.
            (Inspection::Failed, CopyState::Usable) if self.usage != Usage::InUse => {
                CopyState::Unknown
            }
            (Inspection::Assumed(Assumption::Available), CopyState::Unknown) => CopyState::Usable,
            (Inspection::Assumed(Assumption::AsRecorded), CopyState::Unknown) => {
                self.recorded_finding()
            }
            _ => previous,
        }
    }

    fn compare(&self, found: &Observation) -> CopyState {
        let is_former = self.is_former();
        // A live copy whose number could not be written is still newer than its predecessors.
        let expected = if is_former {
            self.copy.highest_number()
        } else {
            self.copy.number
        };
        if found.number.is_some_and(|number| number < expected) {
            return CopyState::Outdated;
        }
        if self.has_vanished() {
            return CopyState::Empty;
        }

        match (self.is_live_copy(found), found.has_content) {
            (true, false) if self.copy.has_content => CopyState::Empty,
            (true, _) => CopyState::Usable,
            (false, false) => CopyState::Empty,
            (false, true) if is_former || !self.may_be_manual_copy() => CopyState::Outdated,
            // The operator has copied the data.
            (false, true) => CopyState::Usable,
        }
    }

    /// Whether content without a number may be the operator's copy. A copy of Redis's files would have the number.
    fn may_be_manual_copy(&self) -> bool {
        let copy = self.copy;
        if copy.traits().may_be_empty {
            copy.number == 0 && copy.place.is_same_local_port(self.place)
        } else {
            copy.place.former_name.is_none()
        }
    }

    fn is_live_copy(&self, found: &Observation) -> bool {
        let is_same_disk = self.copy.place.is_same_disk(self.place);
        match found.number {
            Some(0) => is_same_disk,
            // The number travels with the server's data.
            Some(_) => true,
            None if self.copy.may_be_absent => is_same_disk,
            // A new copy has no number until its first inspection.
            None => is_same_disk && self.copy.number == 0 && self.copy.destination.is_none(),
        }
    }

    /// The finding of an inspection if the records are right.
    fn recorded_finding(&self) -> CopyState {
        let live = &self.copy.place;
        if live.is_same_disk(self.place)
            || live.is_same_server(self.place)
            || live.is_same_local_port(self.place)
        {
            CopyState::Usable
        } else if self.is_former() {
            CopyState::Outdated
        } else {
            CopyState::Empty
        }
    }

    fn is_former(&self) -> bool {
        self.records
            .former_at(self.copy.database.as_deref(), self.place)
            .is_some()
    }

    /// Whether a database that is in use was dropped.
    fn has_vanished(&self) -> bool {
        self.usage == Usage::InUse && self.copy.place == *self.place && self.lacks_database()
    }

    pub fn lacks_database(&self) -> bool {
        self.copy.database.is_some()
            && self
                .observation()
                .is_some_and(|found| found.owner.is_none())
    }

    /// The database of a move whose target has a lower number, and so shares no accounts with the live server.
    pub fn database_on_separate_target(&self) -> Option<&str> {
        let is_separate = self.intent == Intent::Move
            && self.copy.place != *self.place
            && self.observation().is_some()
            && self.number() < self.copy.number;
        self.copy.database.as_deref().filter(|_| is_separate)
    }

    /// An inspection fails until the server is installed, so the order applies to the next one.
    fn is_accepted(&self) -> bool {
        let is_premature =
            matches!(self.inspection, Inspection::Failed) && self.usage == Usage::Absent;
        self.intent == Intent::Accept && !is_premature
    }

    /// An empty queue may get a job at any time.
    fn may_have_empty_source(&self) -> bool {
        self.observation().is_some()
            && !self.copy.has_content
            && !self.copy.traits().may_be_empty
            && !self.copy.place.is_same_disk(self.place)
    }

    fn observation(&self) -> Option<&Observation> {
        match self.inspection {
            Inspection::Found(found) => Some(found),
            Inspection::Failed | Inspection::Assumed(_) => None,
        }
    }

    /// The number of the data at the place.
    pub fn number(&self) -> u64 {
        match self.observation() {
            Some(found) => found.number.unwrap_or(0),
            None if self.copy.place == *self.place => self.copy.number,
            None => 0,
        }
    }

    fn becomes_live(&self, decision: Decision) -> bool {
        decision == Decision::Accept || (decision == Decision::Use && self.usage == Usage::InUse)
    }

    /// Whether the server needs a higher number, so that every other copy shows as outdated.
    pub fn needs_number(&self, decision: Decision) -> bool {
        let is_numbered =
            decision == Decision::Use && self.copy.place == *self.place && self.number() != 0;
        self.becomes_live(decision)
            && self.copy.database.is_some()
            && self.observation().is_some()
            && !is_numbered
    }

    /// Writes `decision` to `records`, in which the copy is at `index`.
    pub fn record(&self, decision: Decision, records: &mut ServiceData, index: usize) {
        let is_live = self.becomes_live(decision);
        if is_live {
            records.relocate(index, self.place, self.number(), None);
        }
        let finding = match decision {
            Decision::Use | Decision::Accept => CopyState::Usable,
            Decision::UseIfSourceIsEmpty => CopyState::Empty,
            Decision::Wait(finding) => finding,
        };
        if let Some(copy) = records.copies.get_mut(index) {
            let is_settled = is_live && self.usage == Usage::InUse;
            copy.destination = (!is_settled).then(|| (self.place.clone(), finding));
            copy.has_content = self.has_content_after(decision);
            let is_empty = self.observation().is_none_or(|found| !found.has_content);
            copy.may_be_absent |= decision == Decision::Accept && is_empty && !is_settled;
        }
    }

    fn has_content_after(&self, decision: Decision) -> bool {
        // An application may delete all of its files or keys.
        if self.copy.database.is_none() || self.copy.traits().may_be_empty {
            return false;
        }
        if !self.becomes_live(decision) {
            // The contents of a lost database are unknown, so an empty one must not pass for it.
            let is_lost =
                decision == Decision::Wait(CopyState::Empty) && self.copy.place == *self.place;
            return self.copy.has_content || is_lost;
        }
        match self.observation() {
            Some(found) => found.has_content,
            None => self.copy.has_content && decision != Decision::Accept,
        }
    }
}

#[cfg(test)]
mod tests;
