//! Chooses the services that keep their version, and finds those versions in the store.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use super::refusals::{Effect, Refusal};
use super::secrets::reads_unreadable_secret;
use super::{Keeping, KeptService, Scope};
use crate::compose::replacements::domains::route_of;
use crate::compose::rules::leaders::{Inputs, inputs};
use crate::compose::rules::rollouts::has_files_of;
use crate::compose::sources::Sources;
use crate::compose::{Composer, replacements};
use crate::mesh::{Mesh, Service};
use crate::push::stored_state::StoredState;
use crate::push::versions::Catalog;
use crate::state::deployment::Deployment;
use crate::state::manifest::ServiceManifest;
use crate::state::version::Version;
use crate::store::{State, StoreError};
use crate::types::{Digest, FindingKind, NodeName, ServiceName};

pub(super) struct Selection<'a> {
    mesh: &'a Mesh,
    sources: &'a dyn Sources,
    state: &'a State,
    catalog: Catalog,
    /// Every declared service, as it would be kept.
    services: BTreeMap<ServiceName, KeptService>,
}

impl<'a> Selection<'a> {
    pub fn load(
        mesh: &'a Mesh,
        composer: &Composer,
        sources: &'a dyn Sources,
        state: &'a mut StoredState<'_>,
    ) -> Result<Self, StoreError> {
        let catalog = state.catalog()?;
        let names = mesh.services.keys();
        let likely = names.flat_map(|name| catalog.possibly_running(name));
        let likely = shared(Catalog::versions(state.store, likely)?);
        let mut services = BTreeMap::new();
        for (name, service) in &mesh.services {
            let entries = catalog.possibly_running(name);
            let mut candidates: Vec<_> = entries
                .filter_map(|entry| likely.get(&entry.id).cloned())
                .collect();
            let is_unknown = |held| !candidates.iter().any(|version| has_files_of(held, version));
            if instances(state, name).any(|(_, held)| is_unknown(held)) {
                let all = shared(Catalog::versions(state.store, catalog.entries(name))?);
                let entries = catalog.entries(name).iter();
                candidates = entries
                    .filter_map(|entry| all.get(&entry.id).cloned())
                    .collect();
            }
            services.insert(
                name.clone(),
                kept(composer, mesh, state, service, candidates),
            );
        }
        Ok(Self {
            mesh,
            sources,
            state,
            catalog,
            services,
        })
    }

    pub fn select(mut self, keeping: &mut Keeping<'_>) {
        let mut names = match &keeping.scope {
            Scope::Everything => {
                let waiting = self.waiting(&keeping.refusals);
                keeping.refusals.extend(waiting);
                self.refused(&keeping.refusals)
            }
            Scope::KeepVersions { rolled_back } => &self.all() - &self.released(rolled_back),
            Scope::Restart(_) | Scope::Maintenance(_) => self.all(),
        };
        for refusal in &keeping.refusals {
            if refusal.effect == Effect::Freezes {
                names.insert(refusal.service.clone());
                keeping.frozen.insert(refusal.service.clone());
            }
        }
        for name in names {
            let Some(mut kept) = self.services.remove(&name) else {
                keeping.frozen.insert(name);
                continue;
            };
            if keeping.scope.rolls_back(&name) {
                let stored = self.state.deployments.services.get(&name);
                kept.returns_to = stored
                    .and_then(|stored| stored.versions.get(&stored.target))
                    .cloned();
            } else if keeping.scope.restarted().is_some() {
                kept.returns_to = None;
            } else if keeping.brings_back(&name)
                && kept.holders.is_empty()
                && !self.state.deployments.services.contains_key(&name)
            {
                // No machine is left to tell the version that ran.
                kept.pinned = kept.candidates.last().cloned().or(kept.pinned);
            }
            keeping.services.insert(name, kept);
        }
    }

    /// The declared services, and those that a push would remove from a machine or from the store.
    fn all(&self) -> BTreeSet<ServiceName> {
        let machines = self.state.fleet.values();
        let deployed = machines.flat_map(|machine| machine.declarable());
        let stored = self.state.deployments.services.keys();
        let stored = stored.chain(self.catalog.services());
        deployed
            .chain(stored)
            .chain(self.services.keys())
            .cloned()
            .collect()
    }

    /// The refused services with their routes, and the services that they were to replace.
    fn refused(&self, refusals: &[Refusal]) -> BTreeSet<ServiceName> {
        let records = &self.state.deployments.data;
        let successions = replacements::track(self.mesh, &self.state.fleet, records).successions;
        let mut names = BTreeSet::new();
        for refusal in refusals.iter().filter(|one| one.effect != Effect::Delivers) {
            let succession = successions.get(&refusal.service).into_iter();
            names.extend(succession.flat_map(|found| found.predecessors.iter().cloned()));
            names.insert(refusal.service.clone());
        }
        self.with_routes(names)
    }

    fn with_routes(&self, mut names: BTreeSet<ServiceName>) -> BTreeSet<ServiceName> {
        let routes = names.iter().filter_map(route_of).filter(|route| {
            self.mesh.route(route).is_some() || !self.mesh.services.contains_key(route)
        });
        names.extend(routes.collect::<Vec<_>>());
        names
    }

    /// A refusal for each service whose new version may need that of a refused one.
    fn waiting(&self, refusals: &[Refusal]) -> Vec<Refusal> {
        let mut all: Vec<_> = refusals.to_vec();
        all.retain(|refusal| refusal.effect != Effect::Delivers);
        let (first, mut next) = (all.len(), 0);
        while let Some(refusal) = all.get(next).cloned() {
            next += 1;
            for other in self.mesh.services.values() {
                if all.iter().all(|known| known.service != other.name)
                    && let Some(cause) = self.cause_to_wait(other, &refusal)
                {
                    all.push(Refusal {
                        service: other.name.clone(),
                        effect: Effect::KeepsVersion,
                        kind: FindingKind::General,
                        message: format!("the change of {} waits, because {cause}", other.name),
                        remedy: refusal.remedy.clone(),
                    });
                }
            }
        }
        all.split_off(first)
    }

    fn cause_to_wait(&self, service: &Service, refusal: &Refusal) -> Option<String> {
        let (name, other) = (&service.name, &refusal.service);
        let (own, refused) = (self.services.get(name)?, self.services.get(other)?);
        let is_unassigned = service.nodes.is_empty();
        if is_unassigned || service.route.is_some() || !own.changes() || !refused.changes() {
            return None;
        }
        let changed = refused.changed_inputs();
        if self.mesh.leaders(name).any(|leader| leader == other) {
            Some(format!("it follows {other}"))
        } else if !changed.is_disjoint(&own.changed_inputs()) {
            Some(format!("it shares a changed source with {other}"))
        } else {
            // Absent and stray files are no change on which another service could depend.
            let deployed = refused.pinned.as_deref().map(inputs).unwrap_or_default();
            let deployed: BTreeSet<_> = deployed.into_iter().map(|(_, path)| path).collect();
            let is_companion = refusal.effect == Effect::KeepsVersionWithCompanions
                && changed.iter().any(|(_, path)| deployed.contains(path))
                && !service.nodes.is_disjoint(&refused.holders);
            is_companion.then(|| format!("it changed together with {other}"))
        }
    }

    /// The services that only waited with a failed version of `rolled_back`, and that the checkout declares as tried.
    fn released(&self, rolled_back: &BTreeSet<ServiceName>) -> BTreeSet<ServiceName> {
        let machines = self.state.deployments.health.failed_changes.values();
        let failed = machines.flatten();
        let companions = failed
            .filter(|(name, _)| rolled_back.contains(*name))
            .flat_map(|(_, failed)| &failed.companions)
            .filter(|name| !rolled_back.contains(*name) && self.is_declared_as_tried(name));
        self.with_routes(companions.cloned().collect())
    }

    fn is_declared_as_tried(&self, name: &ServiceName) -> bool {
        let tried = self
            .catalog
            .last_pushed(name, self.state.deployments.services.get(name));
        let Some(kept) = self.services.get(name) else {
            // The push that tried a removal has dropped the service from the catalog.
            return self.catalog.entries(name).is_empty();
        };
        kept.in_checkout.as_ref().is_some_and(|version| {
            Some(version.id) == tried && !reads_unreadable_secret(self.mesh, self.sources, version)
        })
    }
}

impl KeptService {
    /// Whether the checkout has another version than the one last pushed, or the service is new.
    fn changes(&self) -> bool {
        let [pinned, declared] =
            [&self.pinned, &self.in_checkout].map(|version| version.as_ref().map(|one| one.id));
        self.holders.is_empty() || pinned != declared
    }

    fn changed_inputs(&self) -> Inputs<'_> {
        let deployed = self.pinned.as_deref().filter(|_| !self.holders.is_empty());
        let [declared, deployed] = [self.in_checkout.as_deref(), deployed]
            .map(|version| version.map(inputs).unwrap_or_default());
        &declared - &deployed
    }
}

/// `candidates` are the versions in the catalog, oldest first.
fn kept(
    composer: &Composer,
    mesh: &Mesh,
    state: &State,
    service: &Service,
    mut candidates: Vec<Arc<Version>>,
) -> KeptService {
    let name = &service.name;
    let stored = state.deployments.services.get(name);
    let declaration = (mesh, &state.deployments.images);
    let in_checkout = composer.versions.get(declaration, service, stored).ok();
    let is_running = |version: &&Arc<Version>| {
        instances(state, name).any(|(_, held)| has_files_of(held, version))
    };
    let pinned = match stored {
        Some(stored) => stored.stand_in(),
        None => candidates.iter().rfind(is_running).cloned(),
    };
    candidates.extend(
        stored
            .into_iter()
            .flat_map(|stored| stored.versions.values().cloned()),
    );
    let mut seen = BTreeSet::new();
    candidates.retain(|version| seen.insert(version.id));
    KeptService {
        pinned: pinned.or_else(|| in_checkout.clone()),
        candidates,
        in_checkout,
        returns_to: stored.and_then(returns_to).cloned(),
        holders: instances(state, name)
            .map(|(node, _)| node.clone())
            .collect(),
    }
}

fn returns_to(stored: &Deployment) -> Option<&Arc<Version>> {
    let is_reverted = stored.is_reverted && stored.halt.is_some();
    let is_undoing = stored.stable == Some(stored.target) && !stored.is_complete;
    let stable = stored.stable?;
    let returns = stored.rollback.is_some() || is_reverted || is_undoing;
    stored.versions.get(&stable).filter(|_| returns)
}

fn instances<'a>(
    state: &'a State,
    name: &'a ServiceName,
) -> impl Iterator<Item = (&'a NodeName, &'a ServiceManifest)> {
    let machines = state.fleet.iter();
    machines.filter_map(move |(node, machine)| Some((node, machine.holds(name)?)))
}

fn shared(versions: BTreeMap<Digest, Version>) -> BTreeMap<Digest, Arc<Version>> {
    let versions = versions.into_iter();
    versions
        .map(|(id, version)| (id, Arc::new(version)))
        .collect()
}
