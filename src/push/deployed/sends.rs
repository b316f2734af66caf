//! Stores the entries and versions of a push, and the notes of its releases, before they are sent.

use super::entries::propose;
use super::notes::{CurrentSecrets, NoteCache};
use crate::push::batch::Send;
use crate::push::run::Run;
use crate::state::deployed::Uncommitted;
use crate::state::deployment::Deployment;
use crate::state::notes::ReleaseNotes;
use crate::state::sent::Machine;
use crate::types::ServiceName;

impl Run<'_> {
    /// Follows the settling, so that no proposal of an interrupted push is replaced before its result is known.
    pub fn propose_entries(&mut self) {
        let (inputs, push) = (self.inputs, self.state.push);
        if inputs.deploy.scope.restarted().is_none() && !inputs.remote.machines.is_dry_run() {
            let names = inputs.mesh.services.keys();
            let uncommitted =
                names.filter_map(|name| Some((name.clone(), self.uncommitted(name)?)));
            let uncommitted = uncommitted.collect();
            let (deployed, sources) = (&mut self.state.record.deployed, inputs.sources.as_ref());
            propose(deployed, (inputs.mesh, sources), uncommitted, push);
            self.discard_hotfixes_of_removed();
        }
    }

    /// A removed service gets no new entry, and its hotfix would still stop the `grid move` that follows `--older`.
    fn discard_hotfixes_of_removed(&mut self) {
        let (mesh, deploy) = (self.inputs.mesh, &self.inputs.deploy);
        for (name, slot) in &mut self.state.record.deployed.services {
            if let Some(entry) = &mut slot.deployed
                && !deploy.works_from_record()
                && !deploy.working_copy.current.contains_key(name)
                && !mesh.services.contains_key(name)
            {
                entry.uncommitted = None;
            }
        }
    }

    /// The uncommitted changes in the version that this push gives the service.
    fn uncommitted(&self, name: &ServiceName) -> Option<Uncommitted> {
        let stored = self.state.deployments.services.get(name);
        let lasts = stored.is_some_and(Deployment::has_lasting_rollback);
        if lasts && self.inputs.stays_rolled_back(&self.state, name) {
            None
        } else if self.inputs.keeping.keeps(name) {
            self.state.record.entry(name)?.uncommitted.clone()
        } else {
            self.inputs.deploy.working_copy.uncommitted(name)
        }
    }

    /// The notes of each of `sends`. The next commit includes the entries and versions that they name.
    pub fn note_releases(&mut self, sends: &[Send]) -> Vec<ReleaseNotes> {
        let inputs = self.inputs;
        let mut cache = NoteCache::new(CurrentSecrets {
            mesh: inputs.mesh,
            state: &self.state,
            sources: inputs.sources.as_ref(),
        });
        let all = sends.iter().map(|send| {
            let (node, release) = (send.node(), &send.bundle.manifest);
            let mut notes = match self.state.fleet.get(node) {
                Some(machine) => self.inherited_notes(machine, send),
                None => ReleaseNotes::default(),
            };
            notes.push = self.state.push;
            let failed = self.state.schedule().restrictions.get(node);
            for (name, version) in &release.versions {
                if let Some(service) = inputs.mesh.services.get(name) {
                    let note = cache.get(service, version).clone();
                    notes.services.insert(name.clone(), note);
                }
                // The entry of a change that has failed must not count as deployed.
                if failed.is_none_or(|failed| !failed.contains_key(name)) {
                    notes.rendered.insert(name.clone());
                }
            }
            notes
        });
        let all: Vec<_> = all.collect();
        if !inputs.remote.machines.is_dry_run() {
            let releases = sends.iter().map(|send| &send.bundle.manifest);
            let versions = releases.flat_map(|release| release.versions.values());
            let known = self.state.record.deployed.versions.len();
            if inputs.deploy.keeps_all_versions {
                versions.for_each(|version| self.state.record.add_version(version));
            }
            if self.progress.sent.is_empty() || self.state.record.deployed.versions.len() > known {
                self.state.save_record();
            }
        }
        all
    }

    /// The notes of the acknowledged release, for the services that `send` copies or removes.
    fn inherited_notes(&self, machine: &Machine, send: &Send) -> ReleaseNotes {
        let (node, release) = (send.node(), &send.bundle.manifest);
        let mut notes = machine.release_notes().cloned().unwrap_or_default();
        if notes.push != self.state.push {
            notes.rendered.clear();
            notes.removed.clear();
        }
        let is_assigned = |name| {
            let service = self.inputs.mesh.services.get(name);
            service.is_some_and(|service| service.nodes.contains(node))
        };
        for (name, _) in machine.services() {
            if !release.services.contains_key(name) && !is_assigned(name) {
                notes.removed.insert(name.clone());
            }
        }
        (notes.services).retain(|name, _| release.services.contains_key(name));
        notes
    }
}
