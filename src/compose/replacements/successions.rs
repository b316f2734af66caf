//! Pairs each new service with the ones that it replaces, and finds the data that it would leave behind.

use std::collections::{BTreeMap, BTreeSet};

use super::Layout;
use super::domains::{Claim, backend_of};
use crate::mesh::Service;
use crate::state::edits::Edit;
use crate::state::handovers::{AbandonedDatabase, Handovers, Succession};
use crate::state::manifest::ServiceManifest;
use crate::state::persist;
use crate::types::ServiceName;

impl Layout<'_> {
    pub(super) fn add_successions(&self, claims: &[Claim<'_>], handovers: &mut Handovers) {
        handovers.former_names = self.former_names();
        let mut predecessors = BTreeMap::<ServiceName, BTreeSet<ServiceName>>::new();
        for (name, former) in &handovers.former_names {
            predecessors.insert(name.clone(), former.iter().cloned().collect());
        }
        // A reverted rename has no key.
        for (name, data) in &self.records.services {
            for old in data.former_names() {
                predecessors
                    .entry(name.clone())
                    .or_default()
                    .insert(old.clone());
            }
        }
        for record in self.records.edits.iter().filter(|record| record.waits()) {
            if let Edit::Replacement { predecessor, .. } = &record.edit {
                let old = predecessors.entry(record.service.clone()).or_default();
                old.insert(predecessor.clone());
            }
        }
        for claim in claims {
            let others = claim
                .holders
                .iter()
                .filter(|held| *held.name != claim.owner.name);
            for (new, old) in
                others.filter_map(|held| backend_of(&claim.owner.name).zip(backend_of(held.name)))
            {
                predecessors.entry(new).or_default().insert(old);
            }
        }
        for (name, mut old) in predecessors {
            old.retain(|old| self.assigned(old).is_none() && self.instances(old).next().is_some());
            let Some(service) = self.assigned(&name) else {
                continue;
            };
            let succession = self.succession(service, old);
            if !succession.predecessors.is_empty() || !succession.abandoned_databases.is_empty() {
                handovers.successions.insert(name, succession);
            }
        }
    }

    fn former_names(&self) -> BTreeMap<ServiceName, Vec<ServiceName>> {
        let mut names = self.records.handovers.former_names.clone();
        names.retain(|name, _| self.mesh.services.contains_key(name));
        for (name, service) in &self.mesh.services {
            if !service.renamed_from.is_empty() {
                names.insert(name.clone(), service.renamed_from.clone());
            }
        }
        names
    }

    fn assigned(&self, name: &ServiceName) -> Option<&Service> {
        self.mesh
            .services
            .get(name)
            .filter(|service| !service.nodes.is_empty())
    }

    pub(super) fn instances<'s>(
        &'s self,
        name: &'s ServiceName,
    ) -> impl Iterator<Item = &'s ServiceManifest> {
        let services = self.fleet.values().flat_map(|machine| machine.possible());
        services.filter_map(move |(other, held)| (other == name).then_some(held))
    }

    fn succession(&self, service: &Service, predecessors: BTreeSet<ServiceName>) -> Succession {
        let stored = self.records.handovers.successions.get(&service.name);
        let mut succession = Succession {
            has_fixed_port: service.has_fixed_port,
            is_accepted: stored.is_some_and(|stored| stored.is_accepted),
            without_files: stored
                .map(|stored| stored.without_files.clone())
                .unwrap_or_default(),
            abandoned_databases: self.dropped_databases(service),
            ..Succession::default()
        };
        let is_new = self.instances(&service.name).next().is_none();
        let without_heir = predecessors
            .iter()
            .filter(|old| is_new && !self.has_other_heir(old, &service.name));
        for old in without_heir {
            succession
                .abandoned_databases
                .extend(self.unused_databases(old, service));
            let data = self.records.services.get(&service.name);
            let carries_files =
                data.is_some_and(|data| data.former_names().any(|name| name == old));
            if !carries_files
                && self
                    .instances(old)
                    .any(|held| held.command(old, persist::FILE).is_some())
            {
                succession.abandoned_files.insert(old.clone());
            }
        }
        Succession {
            predecessors,
            ..succession
        }
    }

    /// Whether a rename gives the data of `old` to another service than `successor`, which only takes a domain.
    fn has_other_heir(&self, old: &ServiceName, successor: &ServiceName) -> bool {
        let mut services = self.mesh.services.iter();
        services.any(|(name, service)| name != successor && service.renamed_from.contains(old))
    }

    /// The databases that `consumer` writes to on its machines, and that `successor` does not name.
    fn unused_databases(
        &self,
        consumer: &ServiceName,
        successor: &Service,
    ) -> BTreeSet<AbandonedDatabase> {
        let bindings = self.instances(consumer).flat_map(|held| &held.bindings);
        let written = bindings.filter_map(|(provider, bound)| {
            let name = bound
                .wants
                .sql()
                .filter(|wants| wants.writes())?
                .database_of(consumer);
            Some(AbandonedDatabase {
                consumer: consumer.clone(),
                provider: provider.clone(),
                name: name.to_owned(),
            })
        });
        let wanted = successor
            .consumes
            .values()
            .filter_map(|consumption| consumption.wants.sql());
        let named: BTreeSet<_> = wanted
            .map(|wants| wants.database_of(&successor.name))
            .collect();
        written
            .filter(|database| !named.contains(database.name.as_str()))
            .collect()
    }

    /// The databases that a renamed service would lose because `renamed_from` was deleted or shortened.
    fn dropped_databases(&self, service: &Service) -> BTreeSet<AbandonedDatabase> {
        if !self
            .records
            .handovers
            .former_names
            .contains_key(&service.name)
        {
            return BTreeSet::new();
        }
        let implicit = &service.default_databases;
        let mut databases = self.unused_databases(&service.name, service);
        databases.retain(|database| {
            implicit.contains(&database.provider) && database.name != service.name.as_str()
        });
        databases
    }
}
