//! Records the versions that a restriction leaves in a release, since most releases do not name their versions.
//!
//! A record belongs to the digest of its release and precedes the send, so it stays true whatever the outcome is.

use std::collections::BTreeMap;

use super::changes::ServiceChange;
use crate::compose::schedule::Restriction;
use crate::push::batch::Send;
use crate::push::run::Run;
use crate::state::health::{HealthRecords, HeldVersions};
use crate::state::sent::Machine;
use crate::types::ServiceName;

/// Records the known versions in the acknowledged release.
pub(super) fn record_running_versions(
    records: &mut HealthRecords,
    machine: &Machine,
    changes: &BTreeMap<ServiceName, ServiceChange>,
) {
    let Some(release) = machine.sent.as_ref().map(|sent| &sent.manifest) else {
        return;
    };
    for (name, change) in changes
        .iter()
        .filter(|(_, change)| change.running_id.is_some())
    {
        let releases = records
            .held_versions
            .entry(release.node.clone())
            .or_default();
        let held = releases.entry(release.digest()).or_default();
        held.insert(name.clone(), change.running_id);
    }
}

impl Run<'_> {
    /// Passes the versions of the restricted services on to the releases of `sends`.
    pub fn record_held_versions(&mut self, sends: &[Send]) {
        let schedule = self.state.schedule();
        let mut records = self.state.deployments.health.clone();
        for send in sends {
            let (node, release) = (send.node(), &send.bundle.manifest);
            let machine = self.state.fleet.get(node);
            let earlier = machine.and_then(|machine| records.held_on(machine));
            let failed = schedule.restrictions.get(node);
            let version = |name: &ServiceName| {
                let recorded = earlier.and_then(|earlier| earlier.get(name)).copied();
                if failed.is_some_and(|failed| failed.contains_key(name)) {
                    return Some(recorded.flatten());
                }
                match schedule.restriction(name, node) {
                    Some(Restriction::HeldVersion(version)) => Some(Some(version.id)),
                    Some(Restriction::Frozen) => recorded,
                    None => recorded.filter(|_| schedule.restarted.is_some()),
                }
            };
            let names = release.services.keys();
            let names = names.chain(failed.into_iter().flat_map(BTreeMap::keys));
            let held: HeldVersions = names
                .filter_map(|name| Some((name.clone(), version(name)?)))
                .collect();
            if !held.is_empty() {
                let releases = records.held_versions.entry(node.clone()).or_default();
                releases.insert(release.digest(), held);
            }
        }
        self.state.edit_health(|health| *health = records);
    }

    /// Drops the records of the releases that no machine has any longer.
    pub(super) fn forget_held_versions(&mut self) {
        let mut records = self.state.deployments.health.held_versions.clone();
        records.retain(|node, releases| {
            let machine = self.state.fleet.get(node);
            releases.retain(|digest, _| {
                machine.is_some_and(|machine| {
                    machine
                        .releases()
                        .any(|release| release.digest() == *digest)
                })
            });
            !releases.is_empty()
        });
        self.state
            .edit_health(|health| health.held_versions = records);
    }
}
