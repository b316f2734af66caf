//! Mentions a database without a table whose consumer runs. Such an application may ignore its binding.
//! Also mentions a Redis server that has lost its keys, since its accounts still work.

use super::control::{DataControl, Observations};
use super::inventory::Inventory;
use crate::state::data::Place;
use crate::state::manifest::Step;
use crate::types::ServiceName;

impl DataControl<'_> {
    /// `found` is the result of inspecting `place`.
    pub fn note_empty_databases(
        &self,
        inventory: &Inventory<'_>,
        place: &Place,
        found: &Observations,
    ) {
        let provider = &self.service.name;
        let is_running = |name: &&ServiceName| {
            let mut held = inventory
                .state
                .fleet
                .values()
                .filter_map(|machine| machine.holds(name));
            held.any(|held| {
                held.bindings.contains_key(provider)
                    && held.command(name, Step::Apply.name()).is_some()
            })
        };
        let copies = inventory.records.copies.iter();
        for copy in copies.filter(|copy| copy.place == *place) {
            let observation = found.get(&copy.database);
            if copy.is_keyspace() {
                if observation.is_some_and(|found| !found.is_of(copy)) {
                    (self.note)(format!(
                        "warning: {place} has lost the data of {provider}; `grid restore {provider} FILE` restores a backup"
                    ));
                }
                continue;
            }
            if !observation.is_some_and(|found| found.is_of(copy) && !found.has_content) {
                continue;
            }
            let datasets = inventory.datasets_of(copy);
            let consumers = datasets.iter().flat_map(|dataset| &dataset.consumers);
            for consumer in consumers.filter(is_running) {
                (self.note)(format!(
                    "{} has no table, although {consumer} runs: {consumer} may keep its data elsewhere",
                    copy.describe(provider)
                ));
            }
        }
    }
}
