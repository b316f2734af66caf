//! Gives every machine of a service the assets of every version that one of them runs or is about to run.
//!
//! A machine may build its assets, so they are copied from the first machine that has them. A failed copy is a note:
//! one unreachable machine must not block a fix.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, PoisonError};

use crate::delivery::traffic::{AssetArchive, AssetDirectories, Results, TrafficControl};
use crate::delivery::{SendRequest, Target};
use crate::push::batch::tasks::AssetTask;
use crate::types::{NodeName, ServiceName};

/// Identifies the assets of a version by their names.
type SetId = String;

/// The copies of each service's assets in one push. Clones share the data.
#[derive(Debug, Clone, Default)]
pub(in crate::push) struct AssetExchanges(Arc<Mutex<BTreeMap<ServiceName, Inventory>>>);

#[derive(Debug, Default)]
struct Inventory {
    /// The set of each machine's running version at the start. `None` until the machines are asked.
    running: Option<BTreeMap<NodeName, Option<SetId>>>,
    /// The set that each machine has prepared last, and so may run by now.
    prepared: BTreeMap<NodeName, Option<SetId>>,
    archives: BTreeMap<SetId, AssetArchive>,
    /// The prepared sets that were offered to the running versions.
    published: BTreeSet<SetId>,
}

/// The copies for one prepared machine.
struct Transfer<'a> {
    shared: &'a AssetTask,
    exchanges: &'a AssetExchanges,
    control: &'a TrafficControl,
    machine: &'a Target,
    running: AssetDirectories<'a>,
    prepared: AssetDirectories<'a>,
    notes: &'a mut Vec<String>,
}

impl AssetExchanges {
    /// Whether the machines of `service` were asked for their assets.
    pub(super) fn is_surveyed(&self, service: &ServiceName) -> bool {
        self.0
            .lock()
            .is_ok_and(|inventories| inventories.contains_key(service))
    }

    /// Exchanges assets between the release that `request` has prepared and all running versions.
    pub(super) fn share(
        &self,
        shared: &AssetTask,
        control: &TrafficControl,
        service: &ServiceName,
        request: &SendRequest,
        report: Option<String>,
        notes: &mut Vec<String>,
    ) {
        let running = AssetDirectories {
            service,
            paths: &shared.paths,
            release: None,
        };
        let mut transfer = Transfer {
            shared,
            exchanges: self,
            control,
            machine: &request.target,
            running,
            prepared: AssetDirectories {
                release: Some(request.bundle.digest),
                ..running
            },
            notes,
        };
        if let Err(cause) = transfer.run(report) {
            transfer.note_failure(&request.target.node.name, &cause);
        }
    }
}

impl Transfer<'_> {
    fn run(&mut self, report: Option<String>) -> Result<(), String> {
        let (control, machine) = (self.control, self.machine);
        let Some(prepared) = control.prepare_assets(self.prepared, machine, report)? else {
            return Ok(());
        };
        if let Some(cause) = prepared.copy_error {
            self.note_failure(&machine.node.name, &cause);
        }
        let (machines, own) = (std::slice::from_ref(machine), prepared.set);
        if own.is_none() {
            let service = self.prepared.service;
            let note = format!("the `assets` directories of {service} have no files");
            self.notes.push(note);
        }
        let missing = {
            // No machine activates its version before the others have its assets.
            let exchanges = self.exchanges;
            let mut inventories = exchanges.0.lock().unwrap_or_else(PoisonError::into_inner);
            let inventory = inventories
                .entry(self.prepared.service.clone())
                .or_default();
            let running = match inventory.running.clone() {
                Some(running) => running,
                None => self.survey(inventory),
            };
            if let Some(own) = &own {
                self.publish(own, &running, inventory)?;
            }
            let earlier = inventory
                .prepared
                .insert(machine.node.name.clone(), own.clone());
            let inherited = running
                .get(&machine.node.name)
                .and_then(Option::as_ref)
                .filter(|_| earlier.is_none());
            let mut missing = inventory.archives.clone();
            missing.retain(|set, _| Some(set) != own.as_ref() && Some(set) != inherited);
            missing
        };
        for archive in missing.values() {
            self.successes(control.add_assets(self.prepared, machines, archive));
        }
        Ok(())
    }

    /// Asks the machines for their running sets, and fetches those that a machine cannot inherit.
    fn survey(&mut self, inventory: &mut Inventory) -> BTreeMap<NodeName, Option<SetId>> {
        let (control, shared) = (self.control, self.shared);
        let running = self.successes(control.identify_assets(self.running, &shared.holders));
        let source = |holder| {
            let holder: &Target = holder;
            Some((running.get(&holder.node.name)?.clone()?, holder))
        };
        let sources: BTreeMap<SetId, &Target> = shared.holders.iter().filter_map(source).collect();
        let is_mixed =
            running.values().collect::<BTreeSet<_>>().len() > 1 || shared.has_new_machines;
        for (set, holder) in sources.into_iter().filter(|_| is_mixed) {
            match control.fetch_assets(self.running, holder) {
                Ok(archive) => drop(inventory.archives.insert(set, archive)),
                Err(cause) => self.note_failure(&holder.node.name, &cause),
            }
        }
        inventory.running = Some(running.clone());
        running
    }

    /// Adds the prepared set `own` to the running versions that lack it.
    fn publish(
        &mut self,
        own: &SetId,
        running: &BTreeMap<NodeName, Option<SetId>>,
        inventory: &mut Inventory,
    ) -> Result<(), String> {
        let mut lacking = self.shared.holders.to_vec();
        lacking.retain(|holder| {
            let mut sets = [running, &inventory.prepared]
                .into_iter()
                .filter_map(|sets| sets.get(&holder.node.name));
            sets.any(|set| set.as_ref() != Some(own))
        });
        if lacking.is_empty() || inventory.published.contains(own) {
            return Ok(());
        }
        let archive = match inventory.archives.get(own) {
            Some(archive) => archive.clone(),
            None => self.control.fetch_assets(self.prepared, self.machine)?,
        };
        self.successes(self.control.add_assets(self.running, &lacking, &archive));
        inventory.archives.insert(own.clone(), archive);
        inventory.published.insert(own.clone());
        Ok(())
    }

    /// Notes the failures among `results`, and returns the rest.
    fn successes<T>(&mut self, results: Results<T>) -> BTreeMap<NodeName, T> {
        let mut successes = BTreeMap::new();
        for (node, result) in results {
            match result {
                Ok(value) => drop(successes.insert(node, value)),
                Err(error) => self.note_failure(&node, &error.cause),
            }
        }
        successes
    }

    fn note_failure(&mut self, node: &NodeName, cause: &str) {
        let service = self.prepared.service;
        let note = format!("failed to share the assets of {service} on {node}: {cause}");
        self.notes.push(note);
    }
}
