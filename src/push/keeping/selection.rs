//! Chooses the services that a plain push holds back, and puts their deployed entries in place of the declared ones.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use super::Keeping;
use super::absent::Absent;
use super::deployed_mesh::{add_entry, add_secrets, drop_dangling_names};
use super::kept_service::{self, KeptServices};
use super::placement::{Layout, place};
use super::refusals::{Effect, Refusal};
use crate::compose::replacements::domains::route_of;
use crate::compose::rules::leaders::{Inputs, inputs};
use crate::compose::{Composer, replacements};
use crate::data::edits::{add_awaited_paths, add_dropped_paths};
use crate::mesh::{Mesh, Service};
use crate::push::DeployOptions;
use crate::push::stored_state::StoredState;
use crate::state::version::Version;
use crate::store::StoreError;
use crate::types::{FindingKind, ServiceName};

pub(super) fn hold_refused(
    keeping: &mut Keeping<'_>,
    composer: &Composer,
    (deploy, absent): (&DeployOptions, &Absent),
    state: &mut StoredState<'_>,
) -> Result<(), StoreError> {
    let (declared, catalog) = (keeping.declared, state.catalog()?);
    let recorded = state.record.entries().map(|entry| &entry.service.name);
    let names: BTreeSet<_> = recorded.chain(declared.services.keys()).cloned().collect();
    let services = kept_service::load(names.iter(), state, &catalog, deploy)?;
    let versions = declared.services.iter().filter_map(|(name, service)| {
        let stored = state.deployments.services.get(name);
        let declaration = (declared, &state.deployments.images);
        Some((
            name,
            composer.versions.get(declaration, service, stored).ok()?,
        ))
    });
    let selection = Selection {
        mesh: declared,
        state,
        in_checkout: versions.collect(),
        services,
    };
    let waiting = selection.waiting(&keeping.refusals);
    keeping.refusals.extend(waiting);
    let names = selection.refused(&keeping.refusals);

    let (mut mesh, mut kept) = (declared.clone(), selection.services);
    let layout = Layout::new(declared, state, &state.record);
    for name in &names {
        let refusals = keeping
            .refusals
            .iter()
            .filter(|one| one.effect != Effect::Delivers);
        let mut own = refusals
            .filter(|one| one.service == *name || route_of(&one.service).as_ref() == Some(name));
        let holds_only_version = own.clone().next().is_some()
            && own
                .clone()
                .all(|one| one.effect == Effect::KeepsOnlyVersion);
        let moves = own.clone().next().is_some()
            && own
                .clone()
                .all(|one| one.effect == Effect::KeepsVersionAndMoves);
        // A new address may be the reason of the refusal.
        let may_return = absent.contains(name) || own.all(|one| one.kind != FindingKind::Access);
        hold(&mut mesh, name, holds_only_version, state);
        add_awaited_paths(&mut mesh, declared, name, &state.deployments.data.edits);
        let placed = declared.services.get(name).zip(kept.get_mut(name));
        if moves && let Some((service, (declared, kept))) = mesh.services.get_mut(name).zip(placed)
        {
            kept.moves = true;
            service.nodes.clone_from(&declared.nodes);
            if let Some((provides, new)) = service.provides.as_mut().zip(declared.provides.as_ref())
            {
                provides.host.clone_from(&new.host);
            }
        } else if let Some(service) = mesh.services.get_mut(name) {
            let nodes = if may_return {
                layout.machines(service)
            } else {
                layout.running(service)
            };
            place(service, nodes, &layout);
        }
    }
    add_secrets(&mut mesh, &state.record);
    drop_dangling_names(&mut mesh);
    layout.find_local_balancers(&mut mesh, &Vec::from_iter(names.iter().cloned()));

    kept.retain(|name, _| names.contains(name) && mesh.services.contains_key(name));
    kept_service::drop_unused_providers(&mut mesh, &kept, state);
    let frozen = keeping
        .refusals
        .iter()
        .filter(|one| one.effect == Effect::Freezes);
    keeping.frozen = frozen.map(|refusal| refusal.service.clone()).collect();
    (keeping.frozen).extend(names.into_iter().filter(|name| !kept.contains_key(name)));
    (keeping.services, keeping.deployed) = (kept, Some(mesh));
    Ok(())
}

/// A held service takes only `private`, `count` and additions to `stopped`. A service without an entry is new, and gets no machine.
fn hold(mesh: &mut Mesh, name: &ServiceName, holds_only_version: bool, state: &StoredState<'_>) {
    let (entry, declared) = (state.record.entry(name), mesh.services.get(name).cloned());
    let stopped = declared.iter().chain(entry.map(|entry| &entry.service));
    let stopped = stopped.flat_map(|one| one.stopped.clone()).collect();
    match (entry, mesh.services.get_mut(name)) {
        (Some(entry), Some(service)) if holds_only_version => {
            // Routes and firewalls read these settings too.
            service.application = entry.service.application.clone();
            // The version may yet write to a path that is empty now.
            let edits = state.deployments.data.edits.iter();
            add_dropped_paths(mesh, edits.filter(|record| record.service == *name));
        }
        (Some(entry), _) => add_entry(mesh, entry),
        (None, _) => {}
    }
    if let Some(service) = mesh.services.get_mut(name) {
        (service.stopped, service.image_source) = (stopped, None);
        if let Some(declared) = declared {
            service.is_private = declared.is_private;
            service.counts = service.counts_after(&declared);
        }
    }
}

struct Selection<'a, 's> {
    mesh: &'a Mesh,
    state: &'a StoredState<'s>,
    in_checkout: BTreeMap<&'a ServiceName, Arc<Version>>,
    /// Every service, as it would be kept.
    services: KeptServices,
}

impl Selection<'_, '_> {
    /// The refused services with their routes, those that they were to replace, and the removed providers that they need.
    fn refused(&self, refusals: &[Refusal]) -> BTreeSet<ServiceName> {
        let records = &self.state.deployments.data;
        let successions = replacements::track(self.mesh, &self.state.fleet, records).successions;
        let (mut names, mut pending) = (BTreeSet::new(), Vec::new());
        for refusal in refusals.iter().filter(|one| one.effect != Effect::Delivers) {
            let succession = successions.get(&refusal.service).into_iter();
            pending.extend(succession.flat_map(|found| &found.predecessors));
            pending.push(&refusal.service);
        }
        let is_removed = |provider: &&ServiceName| {
            let declared = self.mesh.services.get(*provider);
            declared.is_none_or(|one| one.provides.is_none() || one.nodes.is_empty())
        };
        while let Some(name) = pending.pop() {
            if names.insert(name.clone()) {
                let consumed = self.deployed(name).into_iter();
                pending.extend(
                    consumed
                        .flat_map(|one| one.consumes.keys())
                        .filter(is_removed),
                );
            }
        }
        with_routes(self.mesh, names)
    }

    fn deployed(&self, name: &ServiceName) -> Option<&Service> {
        Some(&self.state.record.entry(name)?.service)
    }

    /// A refusal for each service whose change may need that of a refused one.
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
        if service.nodes.is_empty() || service.route.is_some() {
            return None;
        }
        // Beside its kept predecessor, it would start without that one's data.
        if self.is_new_name_of(service, other) {
            return Some(format!("it replaces {other}"));
        }
        if refusal.effect != Effect::KeepsOnlyVersion
            && let Some(claim) = self.conflict(service, other)
        {
            return Some(format!("{other} still has {claim}"));
        }
        if !self.changes(name) || !self.changes(other) {
            return None;
        }
        let (refused, changed) = (self.services.get(other)?, self.changed_inputs(other));
        if self.mesh.leaders(name).any(|leader| leader == other) {
            Some(format!("it follows {other}"))
        } else if !changed.is_disjoint(&self.changed_inputs(name)) {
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

    /// The domain or port that `service` claims, and that the deployed entry of `held` has.
    fn conflict(&self, service: &Service, held: &ServiceName) -> Option<String> {
        let deployed = self.deployed(held)?;
        let claimed = route_of(&service.name).and_then(|name| self.mesh.route(&name));
        let kept = route_of(held).and_then(|name| self.deployed(&name)?.route.as_ref());
        if let Some((claimed, kept)) = claimed.zip(kept)
            && let Some(domain) = claimed
                .claims()
                .find(|new| kept.claims().any(|old| old == *new))
        {
            return Some(domain.clone());
        }
        let port_of = |service: &Service| Some(service.application.web.as_ref()?.port);
        let port = port_of(service).filter(|port| Some(*port) == port_of(deployed))?;
        (!service.nodes.is_disjoint(&deployed.nodes)).then(|| format!("port {port}"))
    }

    /// Whether `service` has yet to start, and replaces the removed `other` or undoes that one's rename.
    fn is_new_name_of(&self, service: &Service, other: &ServiceName) -> bool {
        let (name, kept) = (&service.name, self.services.get(&service.name));
        let records = &self.state.deployments.data;
        let data = records.services.get(other);
        let mut waiting = (records.edits.iter()).filter(|one| one.service == *name && one.waits());
        let is_renamed = service.renamed_from.contains(other)
            || waiting.any(|one| one.edit.predecessor() == Some(other))
            || (self.deployed(other)).is_some_and(|one| one.renamed_from.contains(name))
            || data.is_some_and(|data| data.former_names().any(|former| former == name));
        is_renamed
            && !self.mesh.services.contains_key(other)
            && kept.is_none_or(|kept| kept.holders.is_empty())
    }

    /// Whether the checkout has another version than the one last pushed, or the service is new.
    fn changes(&self, name: &ServiceName) -> bool {
        let (kept, declared) = (self.services.get(name), self.in_checkout.get(name));
        self.mesh.services.contains_key(name)
            && kept.is_some_and(|kept| {
                let [pinned, declared] = [kept.pinned.as_ref(), declared].map(|one| Some(one?.id));
                kept.holders.is_empty() || pinned != declared
            })
    }

    fn changed_inputs(&self, name: &ServiceName) -> Inputs<'_> {
        let kept = self
            .services
            .get(name)
            .filter(|kept| !kept.holders.is_empty());
        let [declared, deployed] = [
            self.in_checkout.get(name),
            kept.and_then(|kept| kept.pinned.as_ref()),
        ]
        .map(|version| version.map(|one| inputs(one)).unwrap_or_default());
        &declared - &deployed
    }
}

pub(super) fn with_routes(mesh: &Mesh, mut names: BTreeSet<ServiceName>) -> BTreeSet<ServiceName> {
    let routes = names.iter().filter_map(route_of);
    let routes =
        routes.filter(|route| mesh.route(route).is_some() || !mesh.services.contains_key(route));
    names.extend(routes.collect::<Vec<_>>());
    names
}
