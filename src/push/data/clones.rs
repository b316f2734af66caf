//! Looks at the former address of a machine before the push trusts the markers at its new one.

use super::execution::DataSteps;
use super::steps::CompareDisks;
use crate::compose::rules::data::{destination, place_on};
use crate::data::stamps::Disks;
use crate::data::tracking::items;
use crate::data::{DataControl, DataError};
use crate::mesh::Node;
use crate::push::planner::Planner;
use crate::state::data::{Item, Place, ServiceData};
use crate::store::StoreError;
use crate::types::FindingKind;

impl Planner<'_> {
    /// The live copies whose machine is declared with another address or root, and the other machines with a new address.
    pub fn compare_relocated_disks(&self) -> Vec<CompareDisks> {
        let mut steps: Vec<CompareDisks> = Vec::new();
        for (name, data) in &self.state.deployments.data.services {
            let Some(service) = self.mesh.services.get(name) else {
                continue;
            };
            for copy in data.copies.iter().filter(|_| data.transfer.is_none()) {
                let old = &copy.place;
                let new = destination(self.mesh, service, data, copy).filter(|new| {
                    new.node == old.node
                        && (&new.address, &new.root) != (&old.address, &old.root)
                        && !new.is_same_server(old)
                        && !self.is_on_hold(&new.node)
                });
                let step = new.map(|new| CompareDisks {
                    service: name.clone(),
                    old: old.clone(),
                    new,
                });
                steps.extend(step.filter(|step| !steps.contains(step)));
            }
        }
        for node in self.mesh.nodes.values() {
            let is_covered = steps.iter().any(|step| step.old.node == node.name);
            if !is_covered && !self.is_on_hold(&node.name) {
                steps.extend(self.comparison_without_data(node));
            }
        }
        steps
    }

    fn comparison_without_data(&self, node: &Node) -> Option<CompareDisks> {
        let machine = self.state.fleet.get(&node.name)?;
        let at = machine.location_before(node.host())?;
        let mut names = machine.services().map(|(name, _)| name);
        let service = names.find_map(|name| self.mesh.services.get(name))?;
        let new = Place {
            server: None,
            ..place_on(self.mesh, service, &node.name)?
        };
        let old = Place {
            address: at.address.clone(),
            root: at.root.as_ref().unwrap_or(&node.root).clone(),
            ..new.clone()
        };
        Some(CompareDisks {
            service: service.name.clone(),
            old,
            new,
        })
    }
}

impl DataSteps<'_, '_> {
    /// Records the data of a clone as a former copy, for which rule 9 makes its users wait.
    pub fn compare_disks(&mut self, step: &CompareDisks) -> Result<(), StoreError> {
        let (inputs, name) = (self.inputs, self.name);
        if inputs.remote.data.assumption().is_some() {
            return Ok(());
        }
        let disks = self.act(|control, _| control.compare_disks(&step.old, &step.new))?;
        let machine = self.state.fleet.get(&step.old.node);
        let last = machine.and_then(|machine| machine.location_before(&step.new.address));
        if last.is_some_and(|at| at.address == step.old.address) {
            let known = self
                .progress
                .data
                .disks
                .entry(step.old.node.clone())
                .or_default();
            *known = disks.as_ref().ok().copied().or(*known);
        }
        let records = self.state.deployments.data.services.get(name).cloned();
        let records = records.filter(|data| data.copies.iter().any(|copy| copy.place == step.old));
        let Some((service, mut data)) = inputs.mesh.services.get(name).zip(records) else {
            return Ok(());
        };
        let items = items(&self.state.world(inputs.mesh), service);
        if let Err(error) =
            self.act(|control, _| record_clones(control, step, disks?, &items, &mut data))?
        {
            let new = &step.new;
            let text =
                format!("if {new} is a clone, it may lack the last writes to {name}: {error}");
            inputs.note(FindingKind::Data.warning(text).of(name).on(&new.node));
        }
        self.store(data)
    }
}

fn record_clones(
    control: &DataControl<'_>,
    CompareDisks { old, new, .. }: &CompareDisks,
    disks: Disks,
    items: &[Item],
    data: &mut ServiceData,
) -> Result<(), DataError> {
    match disks {
        Disks::Unrelated => {}
        Disks::Same => data.former.retain(|former| former.place != *new),
        Disks::Cloned => {
            for (index, copy) in data.copies.clone().iter().enumerate() {
                let items = copy.select(items);
                if copy.place == *old
                    && !items.is_empty()
                    && control.has_live_content(copy, &items)?
                {
                    data.add_clone(index, new);
                }
            }
        }
    }
    Ok(())
}
