//! Chooses the restriction of a failed service, and finds the services that must wait with it.

use std::collections::{BTreeMap, BTreeSet};

use super::changes::{Comparison, ServiceChange};
use super::{Cause, Restrictions, ServiceFailure};
use crate::compose::firewall::Rules;
use crate::compose::replacements::domains::{backend_of, route_files};
use crate::compose::rules::closed_accounts::has_closed_account;
use crate::compose::schedule::Restriction;
use crate::compose::{World, secrets_read_by};
use crate::delivery::StepKind;
use crate::mesh::SITE_SERVICE;
use crate::mesh::firewall::FIREWALL_SERVICE;
use crate::push::inputs::Inputs;
use crate::push::versions::Versions;
use crate::state::health::FailedChange;
use crate::types::{NodeName, SecretName, ServiceName};

/// The services of one machine.
pub(super) struct Neighbours<'a> {
    pub world: &'a World<'a>,
    pub node: &'a NodeName,
    pub changes: BTreeMap<ServiceName, ServiceChange>,
    pub failed_changes: BTreeMap<ServiceName, FailedChange>,
    pub restrictions: Restrictions,
}

impl<'a> Neighbours<'a> {
    /// Starts with the recorded failures of `node`, and without restrictions.
    pub fn new(
        inputs: &'a Inputs<'_>,
        world: &'a World<'a>,
        node: &'a NodeName,
        kept: &Versions,
    ) -> Self {
        let comparison = Comparison {
            composer: &inputs.composer,
            world,
            node,
        };
        let failed_changes = world.deployments.health.failed_changes.get(node);
        Self {
            world,
            node,
            changes: comparison.changes(kept),
            failed_changes: failed_changes.cloned().unwrap_or_default(),
            restrictions: Restrictions::new(),
        }
    }

    /// `is_down` says that the service's running version has failed too.
    pub fn isolate(&mut self, failure: &ServiceFailure, is_down: bool) {
        let name = &failure.service;
        self.failed_changes.retain(|name, failed| {
            let change = self.changes.get(name);
            change.is_some_and(|change| change.is_edit() && change.version() == failed.version)
        });
        let is_first = !self.restrictions.contains_key(name);
        if let Some(mut failed) = self.failed_change(name).filter(|_| is_first) {
            if failure.protects_files {
                failed.companions.clear();
            }
            self.failed_changes.entry(name.clone()).or_insert(failed);
        }
        // Only a new account can help a version that the rollback failed to start.
        let may_run = is_first && (!is_down || self.is_locked_out(name));
        let change = self.changes.get(name).filter(|_| may_run);
        let restriction = change.map_or(Restriction::Frozen, ServiceChange::restriction);
        let mut pending = Vec::new();
        if restriction == Restriction::Frozen && failure.step != StepKind::Source && !is_down {
            pending = self.readers_of_same_secret(name);
        }
        pending.push((name.clone(), restriction, Cause::Failed));
        while let Some((name, restriction, cause)) = pending.pop() {
            let earlier = self.restrictions.get(&name);
            if earlier.is_none_or(|(present, _)| {
                restriction == Restriction::Frozen && *present != restriction
            }) {
                pending.extend(self.dependents(&name));
                self.restrictions.insert(name, (restriction, cause));
            }
        }
    }

    /// The record for a first failure of the edit of `name`.
    fn failed_change(&self, name: &ServiceName) -> Option<FailedChange> {
        let own = self.changes.get(name).filter(|change| change.is_edit())?;
        let companions = self.changes.iter().filter(|(other, change)| {
            let earlier = self.failed_changes.get(*other);
            *other != name
                && change.is_edit()
                && self.backend(other).is_none()
                && earlier.is_none_or(|failed| failed.companions.contains(name))
        });
        Some(FailedChange {
            version: own.version(),
            companions: companions.map(|(other, _)| other.clone()).collect(),
            rollback_to: None,
        })
    }

    fn dependents(&self, name: &ServiceName) -> Vec<(ServiceName, Restriction, Cause)> {
        let own = match self.changes.get(name) {
            Some(own) if own.is_edit() || own.has_new_steps => own,
            None if name.as_str() == SITE_SERVICE => return self.dependents_of_daemon(name),
            None if name.as_str() == FIREWALL_SERVICE => return self.dependents_of_firewall(name),
            _ => return Vec::new(),
        };
        let (sources, failed) = (own.changed_sources(), self.failed_changes.get(name));
        let dependent = |(other, change): (&ServiceName, &ServiceChange)| {
            let is_bound =
                change.rebound.contains(name) || self.backend(other).as_ref() == Some(name);
            if is_bound && own.is_edit() {
                return Some((
                    other.clone(),
                    Restriction::Frozen,
                    Cause::DependsOn(name.clone()),
                ));
            }
            // A rollback ends an outage, so it waits only for another rollback.
            let cause: fn(_) -> _ = if !change.is_edit() || (change.is_rollback && !own.is_rollback)
            {
                return None;
            } else if self.world.mesh.leaders(other).any(|leader| leader == name) {
                Cause::DependsOn
            } else if !sources.is_disjoint(&change.changed_sources()) {
                Cause::SharesSource
            } else if failed.is_some_and(|failed| failed.companions.contains(other)) {
                Cause::ChangedWith
            } else {
                return None;
            };
            Some((other.clone(), change.restriction(), cause(name.clone())))
        };
        let others = self.changes.iter().filter(|(other, _)| *other != name);
        others.filter_map(dependent).collect()
    }

    /// The changes that would open a port. A rollback returns to ports that the machine has had.
    fn dependents_of_firewall(
        &self,
        firewall: &ServiceName,
    ) -> Vec<(ServiceName, Restriction, Cause)> {
        let rules = Rules::of(self.world, self.node);
        let dependent = |name: &ServiceName| {
            let change = self.changes.get(name)?;
            let cause = Cause::DependsOn(firewall.clone());
            ((change.is_edit() || change.has_new_steps) && !change.is_rollback)
                .then(|| (name.clone(), change.restriction(), cause))
        };
        rules
            .iter()
            .flat_map(Rules::dependents)
            .filter_map(dependent)
            .collect()
    }

    /// The routes that change with the site daemon, and the versions that their old form could not reach.
    fn dependents_of_daemon(&self, daemon: &ServiceName) -> Vec<(ServiceName, Restriction, Cause)> {
        let mut found = Vec::new();
        for (route, _) in self
            .changes
            .iter()
            .filter(|(_, change)| change.has_new_backend)
        {
            let Some(backend) = self.backend(route) else {
                continue;
            };
            if let Some(change) = self
                .changes
                .get(&backend)
                .filter(|change| change.changes_web())
            {
                found.push((
                    backend,
                    change.restriction(),
                    Cause::DependsOn(route.clone()),
                ));
            }
            found.push((
                route.clone(),
                Restriction::Frozen,
                Cause::DependsOn(daemon.clone()),
            ));
        }
        found
    }

    /// The services that may get a new value of a secret, while `name` keeps running with the old one.
    fn readers_of_same_secret(&self, name: &ServiceName) -> Vec<(ServiceName, Restriction, Cause)> {
        let secrets = self.possibly_changed_secrets(name);
        let readers = self.changes.keys().filter(|other| {
            !self.is_locked_out(other)
                && !secrets.is_disjoint(&self.possibly_changed_secrets(other))
        });
        let freeze = |other: &ServiceName| {
            (
                other.clone(),
                Restriction::Frozen,
                Cause::SharesSecret(name.clone()),
            )
        };
        readers.map(freeze).collect()
    }

    /// The store has no earlier values, so these are all that the templates may read, if their output changes.
    fn possibly_changed_secrets(&self, name: &ServiceName) -> BTreeSet<&SecretName> {
        let change = self
            .changes
            .get(name)
            .filter(|change| change.has_new_inputs);
        let running = change.into_iter().flat_map(|change| &change.running);
        running
            .flat_map(|version| secrets_read_by(self.world.mesh, version))
            .collect()
    }

    fn is_locked_out(&self, name: &ServiceName) -> bool {
        let held = self.world.machine(self.node).holds(name);
        held.is_some_and(|held| has_closed_account(self.world, name, held))
    }

    /// The web service of the route `name`. A route is no companion of other services.
    fn backend(&self, name: &ServiceName) -> Option<ServiceName> {
        let held = self.world.machine(self.node).holds(name);
        let is_route = self.world.mesh.route(name).is_some()
            || held.is_some_and(|held| route_files(name, held).is_some());
        backend_of(name).filter(|_| is_route)
    }
}

pub(super) fn is_halted(world: &World<'_>, name: &ServiceName) -> bool {
    let stored = world.deployments.services.get(name);
    stored.is_some_and(|stored| stored.halt.is_some())
}
