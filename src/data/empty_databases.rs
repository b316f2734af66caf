//! Mentions a database without a table whose consumer runs. Such an application may ignore its binding.
//! Also mentions a Redis server that has lost its keys, since its accounts still work.

use super::control::{DataControl, Observations};
use super::inventory::Inventory;
use crate::state::data::{LiveCopy, Place};
use crate::state::manifest::Step;
use crate::store::State;
use crate::types::{ServiceName, Severity};

impl DataControl<'_> {
    /// `found` is the result of inspecting `place`.
    pub fn note_empty_databases(
        &self,
        inventory: &Inventory<'_>,
        place: &Place,
        found: &Observations,
    ) {
        let provider = &self.service.name;
        let copies = inventory.records.copies.iter();
        for copy in copies.filter(|copy| copy.place == *place) {
            let observation = found.get(&copy.database);
            if copy.traits().may_be_empty {
                if observation.is_some_and(|found| !found.is_of(copy)) {
                    self.report(Severity::Warning, place, format!(
                        "{place} has lost the data of {provider}; `grid restore {provider} FILE` restores a backup"
                    ));
                }
                continue;
            }
            if !observation.is_some_and(|found| found.is_of(copy) && !found.has_content) {
                continue;
            }
            let datasets = inventory.datasets_of(copy);
            let consumers = datasets.iter().flat_map(|dataset| &dataset.consumers);
            for consumer in consumers {
                if let Some(text) = empty_database_note(inventory.state, provider, copy, consumer) {
                    self.report(Severity::Warning, place, text);
                }
            }
        }
    }
}

/// The note about `copy`, which has no table. `None` unless `consumer` runs.
pub(crate) fn empty_database_note(
    state: &State,
    provider: &ServiceName,
    copy: &LiveCopy,
    consumer: &ServiceName,
) -> Option<String> {
    let mut held = state
        .fleet
        .values()
        .filter_map(|machine| machine.holds(consumer));
    let is_running = held.any(|held| {
        held.bindings.contains_key(provider) && held.command(consumer, Step::Apply.name()).is_some()
    });
    is_running.then(|| {
        format!(
            "{} has no table, although {consumer} runs: {consumer} may keep its data elsewhere",
            copy.describe(provider)
        )
    })
}
