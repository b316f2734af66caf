//! Plans the health tests of a push: of earlier waves before a later one, the last soak, and the final test.

use std::cell::LazyCell;
use std::collections::BTreeSet;
use std::time::Duration;

use super::scope::Scope;
use super::selection::{health_test, visits};
use super::steps::{FinalTest, VisitWebServices, Watch};
use crate::compose::rules::rollouts::updated;
use crate::delivery::traffic::health::HealthTest;
use crate::mesh::backup::BACKUP_SERVICE;
use crate::mesh::notify::WATCH_SERVICE;
use crate::push::Named;
use crate::push::batch::Send;
use crate::push::planner::Planner;
use crate::push::subjects::Subjects;
use crate::types::{NodeName, ServiceName};

impl Planner<'_> {
    pub fn health_test(&self, subjects: &Subjects) -> HealthTest {
        let is_reachable = |node: &NodeName| self.is_reachable(node);
        health_test(self.world(), subjects, is_reachable)
    }

    /// The machines that have the version of a rollout in progress, which a failed test would revert.
    fn on_trial(&self, name: &ServiceName) -> BTreeSet<NodeName> {
        let stored = self
            .state
            .deployments
            .services
            .get(name)
            .filter(|stored| stored.is_on_trial() && stored.halt.is_none());
        let declared = stored.zip(self.mesh.services.get(name));
        declared.map_or_else(BTreeSet::new, |(stored, service)| {
            updated(self.world(), service, stored.target)
        })
    }

    fn soak(&self, name: &ServiceName) -> Option<Duration> {
        self.composer.policies.get(name)?.soak
    }

    /// The test of the earlier waves of `name`, unless they have passed it.
    fn watch(&self, name: &ServiceName, on_trial: BTreeSet<NodeName>) -> Option<Watch> {
        let (progress, stored) = (
            &self.progress.rollout,
            self.state.deployments.services.get(name)?,
        );
        let waved = progress.waved(name);
        let mut earlier = on_trial.clone();
        if !progress.has_failed_restart(name) {
            earlier.extend(waved.iter().cloned());
        }
        earlier.retain(|node| !self.is_on_hold(node));
        let has_passed = |node: &NodeName| {
            progress.is_tested(name, node)
                || (!waved.contains(node) && stored.soaked.contains(node))
        };
        if !self.tests_health || self.gate.is_shut() || earlier.iter().all(has_passed) {
            return None;
        }
        let subjects = earlier
            .iter()
            .map(|node| (node.clone(), name.clone()))
            .collect();
        let mut test = self.health_test(&subjects);
        // A revert would take the data from the application. The final test reports it.
        test.containers.clear();
        // A new balancer may still wait for its own send.
        test.backends
            .iter_mut()
            .for_each(|backend| backend.requires_listing = false);
        Some(Watch {
            service: name.clone(),
            nodes: earlier,
            on_trial,
            soak: self.soak(name),
            test,
        })
    }

    /// The services whose next wave is open, but must wait for the test of the earlier ones.
    pub fn gates(&self) -> Vec<Watch> {
        let schedule = self.state.schedule();
        let names: BTreeSet<_> = schedule
            .waves
            .keys()
            .chain(schedule.restarts.keys())
            .collect();
        let gate = |name: &ServiceName| {
            let on_trial = self.on_trial(name);
            let done = if schedule.waves.contains_key(name) {
                on_trial.len()
            } else {
                self.progress.rollout.waved(name).len()
            };
            let starts_wave = self.wave_size(name, done.checked_sub(1)?) == 1;
            starts_wave.then(|| self.watch(name, on_trial))?
        };
        let names = names
            .into_iter()
            .filter(|name| self.composer.has_rollout(name));
        names.filter_map(gate).collect()
    }

    /// The soak of a wave that no other follows.
    pub fn soak_last_wave(&self) -> Option<Watch> {
        let mut names = self
            .composer
            .policies
            .keys()
            .filter(|name| self.soak(name).is_some());
        names.find_map(|name| self.watch(name, self.on_trial(name)))
    }

    /// The soaks that follow `send`, in seconds.
    pub fn soaks_after(&self, send: &Send) -> Vec<(ServiceName, u64)> {
        let names = send.bundle.manifest.services.keys().filter(|name| {
            let stored = self.state.deployments.services.get(*name);
            let is_tried = stored.is_some_and(|stored| {
                !stored.is_reverted
                    && (stored.is_on_trial() || !self.state.schedule().waves.contains_key(*name))
            });
            is_tried && self.state.schedule().has_wave(name, send.node())
        });
        names
            .filter_map(|name| Some((name.clone(), self.soak(name)?.as_secs())))
            .collect()
    }

    /// Whether the push has changed or verified the service on `node`, or has changed its balancer.
    fn is_affected(&self, node: &NodeName, name: &ServiceName) -> bool {
        let (progress, mesh, scope) = (self.progress, self.mesh, &self.inputs.deploy.scope);
        let balancer = mesh.drain(name).map(|drain| &drain.via);
        let backend = mesh.route(name).map(|route| &route.service);
        let mut partners = balancer.into_iter().chain(backend);
        progress.changed.contains(name)
            || (self.tests_settings(name)
                && progress.contacted.contains(node)
                && !self.inputs.deploy.works_from_record())
            || (mesh.application(name).image.is_some() && self.options.names(node) && scope.concerns(name))
            // Any service's packages or files may have set a server to take the balancer's ports. A restart has none.
            || (backend.is_some_and(|backend| scope.restarted().is_none() || scope.concerns(backend))
                && progress.sent.contains(node))
            || partners
                .any(|other| progress.changed.contains(other) || progress.contacted.contains(node))
    }

    /// Only a health test tries the URLs of the watch and the key of the backup job, so that their failure rolls nothing back.
    fn tests_settings(&self, name: &ServiceName) -> bool {
        name.as_str() == BACKUP_SERVICE
            || (name.as_str() == WATCH_SERVICE && self.mesh.notify.is_some())
    }

    /// Whether the last test of the service on `node` failed or did not take place.
    fn is_in_doubt(&self, node: &NodeName, name: &ServiceName) -> bool {
        let has_failed = self
            .state
            .fleet
            .get(node)
            .is_some_and(|machine| machine.unwell.services.contains_key(name));
        has_failed
            || self
                .state
                .deployments
                .health
                .untested_routes
                .contains(&(node.clone(), name.clone()))
    }

    /// Whether the push has no other purpose than to try again.
    pub fn is_retry(&self) -> bool {
        self.progress.sent.is_empty() && self.options.named == Named::Behind
    }

    /// The services that the push has affected, and those in its scope whose health is in doubt.
    fn final_subjects(&self) -> Subjects {
        let scope = LazyCell::new(|| Scope::new(self.inputs, self.state, self.progress));
        let held = self
            .state
            .fleet
            .iter()
            .flat_map(|(node, machine)| machine.services().map(move |(name, _)| (node, name)));
        let is_retested = |&(node, name): &(&NodeName, &ServiceName)| {
            self.is_in_doubt(node, name) && (self.is_retry() || scope.covers(node, Some(name)))
        };
        let (retested, mut others): (Vec<_>, Vec<_>) = held.partition(is_retested);
        others.retain(|(node, name)| {
            // The test of a backend is also that of its balancer.
            let drain = self.mesh.drain(name);
            let has_retested_balancer =
                drain.is_some_and(|drain| retested.iter().any(|(_, other)| **other == drain.via));
            has_retested_balancer || self.is_affected(node, name)
        });
        retested
            .into_iter()
            .chain(others)
            .map(|(node, name)| (node.clone(), name.clone()))
            .collect()
    }

    /// The visit of the web services that the push has changed or repaired.
    pub fn visit_web_services(&self) -> Option<VisitWebServices> {
        let progress = self.progress;
        if !self.tests_health || self.gate.is_shut() {
            return None;
        }
        let sent = progress
            .health
            .changed_web_services
            .iter()
            .filter(|(node, _)| progress.sent.contains(node));
        let mut names: BTreeSet<_> = sent
            .map(|(_, name)| name)
            .chain(&progress.changed)
            .collect();
        names.retain(|name| self.mesh.application(name).web.is_some());
        let mut subjects = Subjects::new();
        for service in names
            .into_iter()
            .filter_map(|name| self.mesh.services.get(name))
        {
            subjects.extend(
                service
                    .nodes
                    .iter()
                    .map(|node| (node.clone(), service.name.clone())),
            );
        }
        if subjects.is_empty() {
            return None;
        }
        let is_healthy = |node: &NodeName, name: &ServiceName| {
            (!self.has_failed(node) || self.is_delivered_neighbour(node, name))
                && !self.is_in_doubt(node, name)
        };
        let visits = visits(self.world(), &self.health_test(&subjects), is_healthy);
        (!visits.is_empty()).then_some(VisitWebServices(visits))
    }

    /// Whether a send may have watched the temporary instance of the service, instead of the main one.
    fn has_overlapped(&self, name: &ServiceName) -> bool {
        let web = self.mesh.application(name).web.as_ref();
        self.progress.changed.contains(name) && web.is_some_and(|web| web.overlap.is_some())
    }

    pub fn test_affected_services(&self) -> Option<FinalTest> {
        let progress = self.progress;
        if !self.tests_health || self.gate.is_shut() {
            return None;
        }
        let mut subjects = self.final_subjects();
        if let Some(route) = self.inputs.deploy.scope.maintained_route() {
            subjects.retain(|(_, name)| name == route);
        }
        subjects.retain(|(node, name)| {
            !self.has_failed(node) || self.is_delivered_neighbour(node, name)
        });
        subjects.retain(|subject| !progress.health.unhealthy.contains_key(subject));
        let mut test = self.health_test(&subjects);
        test.orders_certificates = true;
        test.machines.retain(|node, (_, services)| {
            services.retain(|name, _| {
                self.mesh.route(name).is_some()
                    || test.containers.contains(&(node.clone(), name.clone()))
                    || self.is_in_doubt(node, name)
                    || self.has_overlapped(name)
                    || self.tests_settings(name)
                    || !progress
                        .health
                        .checked
                        .contains(&(node.clone(), name.clone()))
            });
            !services.is_empty()
        });
        let survey = self.state.survey(self.mesh, self.composer);
        for backend in &mut test.backends {
            let mut balancers = backend
                .balancers
                .iter()
                .filter_map(|balancer| survey.get(&balancer.node.name));
            backend.requires_listing &= balancers.all(|summary| !summary.is_behind());
        }
        (!test.is_empty()).then_some(FinalTest { subjects, test })
    }
}
