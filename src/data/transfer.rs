//! The phases of a transfer: shut the writers out, copy, then finish or undo. Each is stored before it starts.

use std::io::Write;

use super::action::{Action, Call, CopyRole, new_tag};
use super::control::DataControl;
use super::event::Phase;
use super::left_behind::LeftBehind;
use super::{DataError, Result};
use crate::state::data::{DataRecords, Part, Place, ServiceData, Transfer};
use crate::state::deployment::DeploymentUpdate;
use crate::store::{Change, Store};
use crate::types::ServiceName;

/// The records, with the locked store that has them.
pub(crate) struct Ledger<'a> {
    pub store: &'a mut dyn Store,
    pub records: DataRecords,
    /// The places where the service or its accounts failed to come back after a transfer.
    pub unfinished: Vec<(ServiceName, Place)>,
    /// The shared servers that a move has left out.
    pub left_behind: Vec<LeftBehind>,
}

impl<'a> Ledger<'a> {
    pub fn new(store: &'a mut dyn Store, records: DataRecords) -> Self {
        Self {
            store,
            records,
            unfinished: Vec::new(),
            left_behind: Vec::new(),
        }
    }

    pub fn record(&mut self, change: impl FnOnce(&mut DataRecords)) -> Result<()> {
        let mut records = self.records.clone();
        change(&mut records);
        let update = DeploymentUpdate {
            data: Some(Box::new(records.clone())),
            ..DeploymentUpdate::default()
        };
        self.store.commit(&[Change::Deployments(update)])?;
        self.store.idle();
        self.records = records;
        Ok(())
    }
}

impl DataControl<'_> {
    pub(super) fn data<'l>(&self, ledger: &'l Ledger<'_>) -> Option<&'l ServiceData> {
        ledger.records.services.get(&self.service.name)
    }

    pub(super) fn record(
        &self,
        ledger: &mut Ledger<'_>,
        change: impl FnOnce(&mut ServiceData),
    ) -> Result<()> {
        ledger.record(|records| {
            change(
                records
                    .services
                    .entry(self.service.name.clone())
                    .or_default(),
            )
        })
    }

    /// Shuts the writers out of `parts` and runs `work` with the tag. Unless that commits, everything is undone.
    pub(super) fn transfer(
        &self,
        ledger: &mut Ledger<'_>,
        command: &str,
        parts: &[Part],
        work: impl FnOnce(&mut Ledger<'_>, &str) -> Result<()>,
    ) -> Result<()> {
        self.settle(ledger)?;
        self.reach(parts)?;
        self.check_gate()?;
        let tag = new_tag();
        let worked = self
            .shut(ledger, command, parts, &tag)
            .and_then(|()| work(ledger, &tag));
        let settled = self.settle(ledger);
        self.outcome(ledger, worked, settled)
    }

    /// A phase that is stored for a machine which refuses it could never be undone.
    pub(super) fn reach(&self, parts: &[Part]) -> Result<()> {
        parts.iter().try_for_each(|part| {
            self.ask(Call::new(Action::Reach, &part.place, &part.items))
                .map(drop)
        })
    }

    /// Stores a new transfer, and shuts the writers out of its parts.
    pub(super) fn shut(
        &self,
        ledger: &mut Ledger<'_>,
        command: &str,
        parts: &[Part],
        tag: &str,
    ) -> Result<()> {
        let transfer = Transfer {
            command: command.to_owned(),
            tag: tag.to_owned(),
            committed: None,
            parts: parts.to_vec(),
        };
        self.record(ledger, |data| data.transfer = Some(transfer))?;
        let shut = |part: &Part| {
            self.announce(Phase::Pause, &part.place, &part.items);
            self.stop_consumers(command, part, tag)?;
            self.ask(Call {
                tag,
                ..Call::new(Action::Shut, &part.place, &part.items)
            })
            .map(drop)
        };
        parts.iter().try_for_each(shut)
    }

    pub(super) fn outcome(
        &self,
        ledger: &Ledger<'_>,
        worked: Result<()>,
        settled: Result<()>,
    ) -> Result<()> {
        match (worked.map_err(Box::new), settled) {
            (Err(source), Ok(())) => Err(match ledger.unfinished.first() {
                // This includes a forced load that has deleted the old data.
                Some((service, _)) => DataError::NotResumed {
                    source,
                    service: service.clone(),
                },
                None => DataError::Undone(source),
            }),
            (Err(source), Err(settling)) => Err(DataError::Unsettled {
                source,
                settling: Box::new(settling),
            }),
            (Ok(()), settled) => settled,
        }
    }

    /// Loads what `produce` writes as the new copy of `item`. `description` comes from the same source.
    pub(super) fn load(
        &self,
        call: Call<'_>,
        description: &str,
        produce: impl FnOnce(&mut dyn Write) -> Result<()>,
    ) -> Result<String> {
        self.announce(Phase::Copy, call.place, call.items);
        self.feed_dump(call, description, produce)
    }

    /// Decides for the new copies. `relocate` records them under their new number.
    pub(super) fn commit(
        &self,
        ledger: &mut Ledger<'_>,
        highest_seen: u64,
        relocate: impl FnOnce(&mut ServiceData, u64),
    ) -> Result<()> {
        self.check_gate()?;
        self.record(ledger, |data| {
            let number = self.mark_committed(data, highest_seen);
            relocate(data, number);
        })
    }

    /// Returns the number of the new copies.
    pub(super) fn mark_committed(&self, data: &mut ServiceData, highest_seen: u64) -> u64 {
        let numbers = data.copies.iter().map(|copy| copy.highest_number());
        let number = numbers.fold(highest_seen, u64::max).saturating_add(1);
        if let Some(transfer) = &mut data.transfer {
            transfer.committed = Some(number);
        }
        // Only servers store a number.
        if crate::compose::rules::data::is_data_server(self.service) {
            number
        } else {
            0
        }
    }

    /// Whether the machine of a database server answers, and has lost its release.
    fn is_reinstalled(&self, part: &Part) -> bool {
        let reach = Call::new(Action::Reach, &part.place, &part.items);
        part.place.server.is_some()
            && self
                .ask(reach)
                .is_ok_and(|answer| answer.lines().any(|line| line == "bare"))
    }

    /// Finishes or undoes the stored transfer, if there is one. A place that fails stays stored.
    pub fn settle(&self, ledger: &mut Ledger<'_>) -> Result<()> {
        let Some(mut transfer) = self.data(ledger).and_then(|data| data.transfer.clone()) else {
            return Ok(());
        };
        let (name, mut result) = (&self.service.name, Ok(()));
        // The place that gets the writers comes first.
        transfer
            .parts
            .sort_by_key(|part| part.is_target != transfer.committed.is_some());
        for part in &transfer.parts {
            let (action, phase) = match transfer.committed {
                None => (Action::Undo, Phase::Reopen),
                Some(_) if part.is_target => (Action::Finish, Phase::Switch),
                Some(_) => (Action::Retire, Phase::Retire),
            };
            self.announce(phase, &part.place, &part.items);
            let stays_closed = action == Action::Undo
                && self.data(ledger).is_some_and(|data| is_retired(data, part));
            let call = Call {
                copy: if stays_closed {
                    CopyRole::Old
                } else {
                    CopyRole::Live
                },
                tag: &transfer.tag,
                number: transfer.committed.unwrap_or(0),
                ..Call::new(action, &part.place, &part.items)
            };
            match self.ask(call) {
                Ok(answer) => ledger.unfinished.extend(
                    answer
                        .contains("unfinished")
                        .then(|| (name.clone(), part.place.clone())),
                ),
                // The machine is gone for good.
                Err(_) if !self.mesh.nodes.contains_key(&part.place.node) => {}
                // Only a push can install the server again, and then finds the data missing.
                Err(_) if self.is_reinstalled(part) => {
                    ledger.unfinished.push((name.clone(), part.place.clone()))
                }
                Err(error) => {
                    result = result.and(Err(error));
                    continue;
                }
            }
            // The consumers of a closed copy start with their new binding.
            if action != Action::Retire && !stays_closed {
                self.start_consumers(ledger, &transfer.command, part, &transfer.tag);
            }
            self.record(ledger, |data| data.end_parts(|other| other == part))?;
        }
        result
    }
}

/// Whether `part` has a copy that an earlier move closed. Its machine may still have the release from before that move.
fn is_retired(data: &ServiceData, part: &Part) -> bool {
    let mut former = part
        .items
        .iter()
        .filter_map(|item| data.former_at(item.database(), &part.place));
    former.any(|former| former.shut_by.is_some())
}
