//! Completes the deployed record at the end of a push.

use std::cell::LazyCell;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use super::notes::{CurrentSecrets, NoteCache};
use crate::compose::is_equivalent;
use crate::compose::rules::services::{Placed, outline};
use crate::mesh::{Mesh, Service};
use crate::push::run::Run;
use crate::push::versions::Catalog;
use crate::state::deployed::Deployed;
use crate::state::version::Version;
use crate::store::{State, StoreError};
use crate::types::{Digest, NodeName, ServiceName};

impl Run<'_> {
    /// The next commit includes the result.
    pub fn complete_record(&mut self) -> Result<(), StoreError> {
        let (mesh, deploy) = (self.inputs.mesh, &self.inputs.deploy);
        if self.inputs.remote.machines.is_dry_run() {
            return Ok(());
        }
        if deploy.scope.restarted().is_none() {
            self.accept_current_machines()?;
        }
        self.state.with_record(|record, state, _| {
            record.deployed.acknowledge(&state.fleet);
            if deploy.scope.is_everything() {
                drop_former_instances(&mut record.deployed, mesh, state);
            }
            if !deploy.works_from_record() {
                drop_removed(&mut record.deployed, mesh, state);
            }
            record.deployed.prune(&state.fleet);
        });
        self.state.save_record();
        Ok(())
    }

    /// A machine that is current confirms this push's entries and versions, whichever push sent its release.
    fn accept_current_machines(&mut self) -> Result<(), StoreError> {
        let (inputs, push) = (self.inputs, self.state.push);
        let survey = self.state.survey(inputs.mesh, &inputs.composer);
        let current = survey.iter().filter(|(_, summary)| !summary.is_behind());
        let current: Vec<_> = current.map(|(node, _)| node).collect();
        let kept = self.kept_equivalents()?;

        let world = self.state.scheduled_world(inputs.mesh);
        let mut cache = NoteCache::new(CurrentSecrets {
            mesh: inputs.mesh,
            state: &self.state,
            sources: inputs.sources.as_ref(),
        });
        let mut found = Vec::new();
        for &node in &current {
            let failed = self.state.schedule().restrictions.get(node);
            let outline = LazyCell::new(|| outline(&world, inputs.composer.goals(&world), node));
            for service in world.services_on(node) {
                let name = &service.name;
                let Some(version) = inputs.composer.version_on(&world, service, node) else {
                    continue;
                };
                let mut note = cache.get(service, &version).clone();
                note.version = Some(*kept.get(&(name, version.id)).unwrap_or(&version.id));
                let slot = self.state.record.deployed.services.get(name);
                let is_proposed = slot.is_some_and(|slot| slot.proposed.is_some());
                let is_noted = world.machine(node).note(name) == Some(&note);
                if (is_proposed || !is_noted)
                    && failed.is_none_or(|failed| !failed.contains_key(name))
                    && matches!(outline.services.get(name), Some(Placed::Declared { .. }))
                {
                    let change = (!is_noted).then_some((note, version));
                    found.push((node, name.clone(), change));
                }
            }
        }
        drop(cache);

        for (node, name, change) in found {
            if let Some(slot) = self.state.record.deployed.services.get_mut(&name) {
                slot.accept(push);
            }
            if let Some((note, version)) = change {
                if inputs.deploy.keeps_all_versions && note.version == Some(version.id) {
                    self.state.record.add_version(&version);
                }
                self.state.machine(node).set_note(&name, note);
            }
        }
        let deployed = &mut self.state.record.deployed;
        for node in current {
            deployed.settings.accept(push);
            if let Some(slot) = deployed.nodes.get_mut(node) {
                slot.accept(push);
            }
        }
        Ok(())
    }
}

impl<'a> Run<'a> {
    /// The ID under which the catalog has each declared version. The two differ once the service's machines have changed.
    fn kept_equivalents(
        &mut self,
    ) -> Result<BTreeMap<(&'a ServiceName, Digest), Digest>, StoreError> {
        let (inputs, catalog) = (self.inputs, self.state.catalog()?);
        let mut differing: Vec<(&Service, Arc<Version>, _)> = Vec::new();
        for (name, service) in &inputs.mesh.services {
            let declaration = (inputs.mesh, &self.state.deployments.images);
            if !self.state.deployments.services.contains_key(name)
                && let Some(entry) = catalog.current(name)
                && let Ok(declared) = inputs.composer.versions.get(declaration, service, None)
            {
                self.state.record.add_kept_version(entry);
                if entry.id != declared.id {
                    differing.push((service, declared, entry));
                }
            }
        }
        let entries = differing.iter().map(|(.., entry)| *entry);
        let kept = Catalog::versions(self.state.store, entries)?;
        let equivalents = differing
            .into_iter()
            .filter_map(|(service, declared, entry)| {
                is_equivalent(inputs.mesh, service, kept.get(&entry.id)?, &declared)
                    .then_some(((&service.name, declared.id), entry.id))
            });
        Ok(equivalents.collect())
    }
}

/// A service that runs on all its machines no longer belongs on those that it has lost.
fn drop_former_instances(deployed: &mut Deployed, mesh: &Mesh, state: &State) {
    for (name, instances) in &mut deployed.instances {
        let holds = |node: &NodeName| {
            let machine = state.fleet.get(node);
            machine.is_some_and(|machine| machine.holds(name).is_some())
        };
        let service = mesh.services.get(name);
        if service.is_some_and(|service| service.nodes.iter().all(holds)) {
            instances.retain(|node, _| holds(node));
        }
    }
}

/// Ends the entries of the undeclared services that no machine has, and of the secrets that nothing reads.
fn drop_removed(deployed: &mut Deployed, mesh: &Mesh, state: &State) {
    let held = state.fleet.values().flat_map(|machine| machine.possible());
    let mut needed: BTreeSet<_> = held.map(|(name, _)| name).collect();
    // A successor that waits may yet take the data of its predecessor.
    let services = mesh.services.values();
    let waiting = services.filter(|service| !needed.contains(&service.name));
    let renamed: Vec<_> = waiting.flat_map(|service| &service.renamed_from).collect();
    needed.extend(renamed.into_iter().chain(mesh.services.keys()));
    // Without a machine, a successor has no verdict.
    deployed.predecessors.retain(|name, _| {
        let successor = mesh.services.get(name);
        successor.is_some_and(|successor| successor.nodes.is_empty())
    });
    for record in state
        .deployments
        .data
        .edits
        .iter()
        .filter(|one| one.waits())
    {
        if let Some(old) = record.edit.predecessor() {
            let known = deployed.predecessors.entry(record.service.clone());
            known.or_default().insert(old.clone());
        }
    }
    needed.extend(deployed.predecessors.values().flatten());
    deployed.services.retain(|name, _| needed.contains(name));
    deployed.instances.retain(|name, _| needed.contains(name));

    let notes = deployed.instances.values().flat_map(BTreeMap::values);
    let read: BTreeSet<_> = notes.flat_map(|note| note.secrets.keys()).collect();
    (deployed.secrets).retain(|name, _| mesh.secrets.contains_key(name) || read.contains(name));
}
