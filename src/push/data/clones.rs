//! Looks at the former address of a machine before the push trusts the markers at its new one.

use super::execution::DataSteps;
use super::steps::CompareDisks;
use crate::compose::rules::data::destination;
use crate::data::stamps::Disks;
use crate::data::tracking::items;
use crate::data::{DataControl, DataError};
use crate::push::planner::Planner;
use crate::state::data::{Item, ServiceData};
use crate::store::StoreError;

impl Planner<'_> {
    /// The live copies whose machine is declared with another address or root.
    pub fn relocated_machines(&self) -> Vec<CompareDisks> {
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
        steps
    }
}

impl DataSteps<'_, '_> {
    /// Records the data of a clone as a former copy, for which rule 9 makes its users wait.
    pub fn compare_disks(&mut self, step: &CompareDisks) -> Result<(), StoreError> {
        let (inputs, name) = (self.inputs, self.name);
        let records = self.state.deployments.data.services.get(name).cloned();
        let (Some(service), Some(mut data), None) = (
            inputs.mesh.services.get(name),
            records,
            inputs.remote.data.assumption(),
        ) else {
            return Ok(());
        };
        let items = items(&self.state.world(inputs.mesh), &inputs.extensions, service);
        if let Err(error) =
            self.act(|control, _| record_clones(control, step, &items, &mut data))?
        {
            inputs.note(format!(
                "warning: if {} is a clone, it may lack the last writes to {name}: {error}",
                step.new
            ));
        }
        self.store(data)
    }
}

fn record_clones(
    control: &DataControl<'_>,
    CompareDisks { old, new, .. }: &CompareDisks,
    items: &[Item],
    data: &mut ServiceData,
) -> Result<(), DataError> {
    match control.compare_disks(old, new)? {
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
