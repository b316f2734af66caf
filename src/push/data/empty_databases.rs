//! Warns of a database that has no table after the push has started its writer.

use crate::data::empty_databases::empty_database_note;
use crate::push::run::Run;
use crate::state::data::Place;
use crate::types::{FindingKind, ServiceName};

impl Run<'_> {
    /// Must follow an inspection of `place`.
    pub(super) fn warn_of_empty_databases(&self, provider: &ServiceName, place: &Place) {
        if self.inputs.remote.data.assumption().is_some()
            || self.progress.data.errors.contains_key(provider)
        {
            return;
        }
        let planner = self.planner();
        for consumer in &self.progress.changed {
            for (name, copy) in planner.databases_of(consumer) {
                if name == provider
                    && copy.place == *place
                    && !copy.has_content
                    && let Some(text) = empty_database_note(&self.state, provider, copy, consumer)
                {
                    self.inputs
                        .note(FindingKind::Data.warning(text).of(name).on(&place.node));
                }
            }
        }
    }
}
