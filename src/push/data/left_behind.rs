//! Gives the number of keys or messages that a relocated provider leaves: before the first send, and after the last.

use super::execution::DataSteps;
use super::steps::CountLeftBehind;
use crate::data::left_behind::{self, LeftBehind, declared_servers};
use crate::data::problems::stranded;
use crate::data::stamps::Disks;
use crate::push::planner::Planner;
use crate::store::StoreError;
use crate::types::FindingKind;

impl Planner<'_> {
    pub fn count_data_left_behind(&self) -> Vec<CountLeftBehind> {
        let find = |service| left_behind::find(self.mesh, &self.state.fleet, service);
        let found = self.mesh.services.values().flat_map(find);
        found
            .filter(|left| !self.is_on_hold(&left.place.node))
            .map(|left| CountLeftBehind {
                left,
                is_first: true,
            })
            .collect()
    }

    /// The consumers kept writing until they switched.
    pub fn recount_data_left_behind(&self) -> Vec<CountLeftBehind> {
        let counted = self
            .progress
            .data
            .left_behind
            .iter()
            .filter(|_| !self.gate.is_shut());
        counted
            .map(|(left, _)| CountLeftBehind {
                left: left.clone(),
                is_first: false,
            })
            .collect()
    }
}

impl DataSteps<'_, '_> {
    pub fn count_first(&mut self, left: &LeftBehind) -> Result<(), StoreError> {
        if self.stays_on_its_host(left) {
            return Ok(());
        }
        let mut known = None;
        if self.inputs.remote.data.assumption().is_none() {
            let count = self.act(|control, _| control.count(&left.place, &left.items))?;
            known = count.as_ref().ok().copied();
            self.inputs.note_once(left.warning(count));
            self.note_stale_data(left)?;
        }
        self.progress.data.left_behind.push((left.clone(), known));
        Ok(())
    }

    /// Whether the server only has a new address.
    fn stays_on_its_host(&self, left: &LeftBehind) -> bool {
        let node = &left.place.node;
        let service = self.inputs.mesh.services.get(self.name);
        service.is_some_and(|service| service.nodes.contains(node))
            && matches!(
                self.progress.data.disks.get(node),
                Some(Some(Disks::Same) | None)
            )
    }

    /// The provider's removal may have stopped the server, in which case the first count stands.
    pub fn count_again(&mut self, left: &LeftBehind) -> Result<(), StoreError> {
        if self.inputs.remote.data.assumption().is_some() {
            return Ok(());
        }
        let count = self.act(|control, _| control.count(&left.place, &left.items))?;
        let mut counted = self.progress.data.left_behind.iter();
        let first = counted
            .find(|(other, _)| other.place == left.place)
            .and_then(|(_, count)| *count);
        let is_accepted = self.inputs.deploy.data.accepted.contains(self.name)
            || self.state.deployments.data.has_accepted_edit(self.name);
        match count.or_else(|error| first.ok_or(error)) {
            Ok(count @ 1..) if left.has_messages() && !is_accepted => {
                self.progress.data.stranded.push(stranded(left, count));
            }
            count => self.inputs.note_once(left.warning(count)),
        }
        Ok(())
    }

    /// A server that the provider returns to still has the jobs of that time. A new machine has no server to ask.
    fn note_stale_data(&mut self, left: &LeftBehind) -> Result<(), StoreError> {
        let (inputs, name) = (self.inputs, self.name);
        let service = inputs.mesh.services.get(name).into_iter();
        for place in service.flat_map(|service| declared_servers(inputs.mesh, service)) {
            let node = &place.node;
            let is_arriving = {
                let world = self.state.world(inputs.mesh);
                world.machine(node).holds(name).is_none() || world.is_elsewhere(node)
            };
            if is_arriving
                && !inputs.is_on_hold(node)
                && let Ok(count @ 1..) =
                    self.act(|control, _| control.count(&place, &left.items))?
            {
                let amount = left.amount(count);
                let text =
                    format!("{name} finds {amount} from earlier on {place}, so stale jobs may run");
                inputs.note_once(FindingKind::Data.warning(text).of(name).on(&place.node));
            }
        }
        Ok(())
    }
}
