//! Makes a kept version the target of a service. The next push delivers it.

use std::collections::BTreeMap;
use std::sync::Arc;

use camino::Utf8PathBuf;

use crate::compose::rules::rollouts::missing_provider;
use crate::compose::schedule::{Restriction, Schedule};
use crate::compose::sources::{SourceError, Sources};
use crate::compose::{ComposeError, Composer, secrets_read_by};
use crate::delivery::{Couriers, Gate, Target};
use crate::image::{Delivery, Engines};
use crate::mesh::{Mesh, Service};
use crate::push::versions::{Catalog, CatalogEntry, missing_file};
use crate::state::deployment::{Deployment, DeploymentUpdate, Rollback};
use crate::state::version::Version;
use crate::store::{Change, State, Store, StoreError};
use crate::types::{Digest, NodeName, ServiceName};

/// Why a rollback was refused.
#[derive(Debug, thiserror::Error)]
pub enum RollbackError {
    /// A store operation failed.
    #[error(transparent)]
    Store(#[from] StoreError),
    /// The declared version cannot be read.
    #[error(transparent)]
    Source(#[from] SourceError),
    /// The version does not render with the current declaration.
    #[error(transparent)]
    Compose(Box<ComposeError>),
    /// The requested version is not kept.
    #[error("{}", describe_missing(*.push, .kept))]
    NotKept {
        /// The requested push, if any.
        push: Option<u64>,
        /// The pushes whose versions are kept.
        kept: Vec<u64>,
    },
    /// The version needs a provider that the service no longer consumes.
    #[error("that version needs {0}, which is no longer in `consumes`, or is not deployed")]
    MissingProvider(ServiceName),
    /// A file of the version is neither in the store nor in the checkout.
    #[error(
        "that version's {0} was too large to keep, and the checkout no longer has the same file"
    )]
    MissingFile(Utf8PathBuf),
}

fn describe_missing(push: Option<u64>, kept: &[u64]) -> String {
    let missing = match push {
        Some(push) => format!("no version from push {push} is kept"),
        None => "no earlier version is kept".to_owned(),
    };
    let kept: Vec<String> = kept.iter().map(u64::to_string).collect();
    match kept.as_slice() {
        [] => missing,
        [only] => format!("{missing}; the only version is from push {only}"),
        _ => format!(
            "{missing}; the kept versions are from pushes {}",
            kept.join(", ")
        ),
    }
}

/// Rolls all of `named`, or none, back to their versions at push `to`, or else to the ones before those last pushed.
/// Their followers return to the versions that they had at that push. With `couriers`, a version whose image is lost is
/// refused. The caller must hold the mesh lock.
///
/// Returns notes on the parts that the rollback leaves as they are. An error comes with the service that caused it, if any.
pub fn roll_back<'a>(
    mesh: &'a Mesh,
    named: &[&Service],
    to: Option<u64>,
    store: &mut dyn Store,
    sources: &Arc<dyn Sources>,
    couriers: Option<&Couriers>,
) -> Result<Vec<String>, (Option<&'a ServiceName>, RollbackError)> {
    let store_error = |error: StoreError| (None, error.into());
    let state = store.load().map_err(store_error)?;
    let mut batch = RollbackBatch {
        mesh,
        sources: sources.as_ref(),
        engines: couriers.cloned().map(Engines::new),
        composer: Composer::new(mesh, Arc::clone(sources)),
        catalog: Catalog::load(store, &state).map_err(store_error)?,
        state,
        store,
        update: DeploymentUpdate::default(),
        changes: Vec::new(),
        notes: Vec::new(),
    };
    let services = with_followers(mesh, named);
    let mut pushes: BTreeMap<&ServiceName, u64> = BTreeMap::new();
    for service in &services {
        let name = &service.name;
        let is_named = named.iter().any(|other| other.name == *name);
        let leader_push = mesh
            .leaders(name)
            .find_map(|leader| pushes.get(leader).copied());
        let followed = leader_push.and_then(|push| {
            let mut entries = batch.catalog.entries(name).iter();
            entries.rfind(|entry| entry.since <= push).cloned()
        });
        let follows_leader = followed.is_some();
        let entry = match followed {
            Some(entry) => Ok(entry),
            None if is_named => batch.entry(name, to),
            None if batch.catalog.is_full(name) => Err(batch.not_kept(name, leader_push)),
            None => {
                batch.notes.push(format!(
                    "{name} is not rolled back: it had no version at the push that its leader returns to"
                ));
                continue;
            }
        };
        let entry = entry.map_err(|error| (Some(name), error))?;
        pushes.insert(name, leader_push.or(to).unwrap_or(entry.since));
        batch
            .add(service, &entry, follows_leader)
            .map_err(|error| (Some(name), error))?;
    }
    let notes = std::mem::take(&mut batch.notes);
    batch.commit(&services)?;
    Ok(notes)
}

/// The push that delivered the last kept version of `name` before the push `before`.
pub(crate) fn last_delivery(
    store: &mut dyn Store,
    name: &ServiceName,
    before: u64,
) -> Result<Option<u64>, StoreError> {
    let state = store.load()?;
    let catalog = Catalog::load(store, &state)?;
    let pushes = catalog.entries(name).iter().map(|entry| entry.since);
    Ok(pushes.filter(|push| *push < before).max())
}

/// Whether a version is kept to which a rollback of `name` without `--to` would return.
pub(crate) fn has_previous_version(
    store: &mut dyn Store,
    state: &State,
    name: &ServiceName,
) -> Result<bool, StoreError> {
    let catalog = Catalog::load(store, state)?;
    Ok(previous(&catalog, name, state).is_some())
}

/// The `named` services and their followers, leaders first.
pub(crate) fn with_followers<'a>(mesh: &'a Mesh, named: &[&Service]) -> Vec<&'a Service> {
    let is_named = |name: &ServiceName| named.iter().any(|service| service.name == *name);
    let mut services: Vec<&Service> = mesh.services.values().collect();
    services.retain(|service| is_named(&service.name) || mesh.leaders(&service.name).any(is_named));
    services.sort_by_key(|service| mesh.leaders(&service.name).count());
    services
}

/// Rollbacks that are committed together.
struct RollbackBatch<'a> {
    mesh: &'a Mesh,
    sources: &'a dyn Sources,
    engines: Option<Engines>,
    composer: Composer,
    store: &'a mut dyn Store,
    state: State,
    catalog: Catalog,
    update: DeploymentUpdate,
    changes: Vec<Change>,
    notes: Vec<String>,
}

impl RollbackBatch<'_> {
    fn next_push(&self) -> u64 {
        self.state.push.saturating_add(1)
    }

    fn not_kept(&self, name: &ServiceName, push: Option<u64>) -> RollbackError {
        let entries = self.catalog.entries(name).iter();
        RollbackError::NotKept {
            push,
            kept: entries.map(|entry| entry.since).collect(),
        }
    }

    /// The version of push `to`, or else the previous one.
    fn entry(&self, name: &ServiceName, to: Option<u64>) -> Result<CatalogEntry, RollbackError> {
        let entry = match to {
            Some(push) => self
                .catalog
                .deployed_at(name, push)
                .filter(|_| push < self.next_push()),
            None => previous(&self.catalog, name, &self.state),
        };
        entry.cloned().ok_or_else(|| self.not_kept(name, to))
    }

    /// The version's image, if it exists nowhere. A machine that is on hold or gives no answer may have it.
    fn lost_image(&mut self, service: &Service, version: &Version) -> Option<Digest> {
        let (name, state) = (&service.name, &self.state);
        let image = version.definition.application.as_ref()?.image.as_ref()?;
        let id = state.deployments.images.id_in_version(name, image)?;
        let holders = self.mesh.nodes.values().filter(|node| {
            let held = state
                .fleet
                .get(&node.name)
                .and_then(|machine| machine.holds(name));
            held.is_some() || service.nodes.contains(&node.name)
        });
        let targets: Vec<_> = holders.map(|node| Target::new(self.mesh, node)).collect();
        if targets.iter().any(|target| target.node.hold.is_some()) {
            return None;
        }
        let gate = Gate::default();
        let queries: Vec<_> = targets
            .iter()
            .map(|target| Delivery {
                target,
                service: name,
                id,
                source: self.mesh.image_source(name),
                holders: &[],
                store: state.id,
                takes_over: false,
                gate: &gate,
            })
            .collect();
        self.store.idle();
        self.engines.as_ref()?.is_lost(&queries).then_some(id)
    }

    fn add(
        &mut self,
        service: &Service,
        entry: &CatalogEntry,
        follows_leader: bool,
    ) -> Result<(), RollbackError> {
        let (name, next_push) = (&service.name, self.next_push());
        let found = Catalog::versions(self.store, [entry])?.pop_first();
        let (id, version) = found.ok_or_else(|| self.not_kept(name, Some(entry.since)))?;
        check_available(&version, service, self.sources)?;
        let lost_image = self.lost_image(service, &version);
        let has_policy = self.composer.policies.contains_key(name);
        let stored = self.state.deployments.services.get(name);
        let mut next = Deployment {
            stable: Some(id),
            is_migrated: true,
            ..Deployment::start(Arc::new(version), next_push, stored)
        };
        if !has_policy {
            next.unmarked = Some(id);
        }
        let declaration = (self.mesh, &self.state.deployments.images);
        let mut checkout_id = None;
        if !self.mesh.recorded.is_whole_mesh {
            let declared = self
                .composer
                .versions
                .get(declaration, service, Some(&next));
            checkout_id = declared.ok().map(|version| version.id);
        }
        // Only the declared image is built again. Any other target would fail every later push.
        if let Some(image) = lost_image.filter(|_| checkout_id != Some(id)) {
            return Err(RollbackError::Source(SourceError {
                what: format!("the image {}", image.short()),
                why: "neither this computer nor a machine of the service has it".to_owned(),
                remedy: Some("revert the code and push".to_owned()),
            }));
        }
        let leader = service.follows.as_ref();
        let lasts = match leader.and_then(|leader| self.update.services.get(leader)) {
            Some(leader) if follows_leader => leader.iter().any(Deployment::has_lasting_rollback),
            _ => self.withdraws_working_version(name, entry),
        };
        let mut overridden = self
            .last_pushed(name)
            .into_iter()
            .chain(checkout_id)
            .filter(|other| *other != id);
        next.rollback = overridden.next().map(|declared| Rollback {
            to: entry.since,
            declared,
            follows_leader,
            lasts,
        });
        next.overridden = overridden
            .filter(|other| *other != next.declared())
            .collect();
        // With its variables, a version is recognized even after the service has gained or lost a machine.
        let current = self.catalog.current(name);
        let current = current
            .filter(|entry| entry.id == next.declared() || next.overridden.contains(&entry.id));
        for (id, version) in Catalog::versions(self.store, current)? {
            next.versions.entry(id).or_insert(Arc::new(version));
        }
        let mut versions = [id, next.declared()]
            .into_iter()
            .filter_map(|id| next.versions.get(&id));
        if versions.any(|version| !secrets_read_by(self.mesh, version).is_empty()) {
            self.notes.push(self.secrets_note(name, entry));
        }
        let target = next.versions.get(&id);
        let application = target.and_then(|version| version.definition.application.as_ref());
        for mount in application
            .iter()
            .flat_map(|application| application.mounts())
        {
            if mount.is_replaced_by(service) {
                self.notes.push(format!(
                    "the rollback of {name} omits its mount of {} at {}, because `persist` covers that path",
                    if mount.source.is_empty() { "temporary files" } else { mount.source },
                    mount.target
                ));
            }
        }
        self.catalog.undo_after(name, id, entry.since);
        self.catalog.supersede(name, id, next_push);
        self.update.services.insert(name.clone(), Some(next));
        Ok(())
    }

    /// Whether a rollback to `target` withdraws more than the versions that have failed by themselves.
    fn withdraws_working_version(&self, name: &ServiceName, target: &CatalogEntry) -> bool {
        let deployments = &self.state.deployments;
        let stored = deployments.services.get(name);
        let has_failed = |id: Digest| {
            let mut changes = deployments.health.failed_changes.values();
            stored.is_some_and(|stored| stored.halt.is_some() && stored.target == id)
                || changes.any(|failed| failed.get(name).is_some_and(|one| one.version == Some(id)))
        };
        let was_sent = |id: Digest| {
            let releases = self.state.fleet.values().flat_map(|machine| {
                let digests = machine.releases().map(|release| release.digest());
                digests.filter_map(|digest| machine.notes.get(&digest))
            });
            let mut notes = releases.filter_map(|notes| notes.services.get(name));
            notes.any(|note| note.version == Some(id))
        };
        let mut later = self.catalog.entries(name).iter().filter(|entry| {
            entry.since > target.since && entry.id != target.id && !entry.is_undone
        });
        let last = self.catalog.last_pushed(name, stored);
        stored.is_some_and(Deployment::has_lasting_rollback)
            || later.any(|entry| entry.is_everywhere || !has_failed(entry.id))
            || last.is_some_and(|id| id != target.id && was_sent(id) && !has_failed(id))
    }

    /// The last pushed version, and then any others that have failed or that an earlier rollback overrides.
    fn last_pushed(&self, name: &ServiceName) -> Vec<Digest> {
        let deployments = &self.state.deployments;
        let stored = deployments.services.get(name);
        let machines = deployments.health.failed_changes.values();
        let failed = machines.filter_map(|failed| failed.get(name)?.version);
        let earlier = stored.into_iter().flat_map(|stored| &stored.overridden);
        let last = self.catalog.last_pushed(name, stored).into_iter();
        last.chain(failed).chain(earlier.copied()).collect()
    }

    /// After a push that changed only a secret, an operator may expect the rollback to undo that push.
    fn secrets_note(&self, name: &ServiceName, target: &CatalogEntry) -> String {
        let stored = self.state.deployments.services.get(name);
        let last = stored
            .map(|stored| stored.target)
            .or(self.catalog.current(name).map(|entry| entry.id));
        let withdrawn = match last.and_then(|id| self.catalog.number(name, id, stored)) {
            _ if last == Some(target.id) => "no delivered version".to_owned(),
            Some(push) => format!("the version of push {push}"),
            None => "its last pushed version".to_owned(),
        };
        format!(
            "the rollback of {name} withdraws {withdrawn}, and returns to that of push {}. Secrets stay current: to undo \
             the change of a secret, restore its value and push",
            self.catalog.first_delivery(name, target.since)
        )
    }

    /// Like the push, this freezes the other services that fail to render.
    fn compose_without_neighbours(
        &self,
        name: &ServiceName,
        node: &NodeName,
    ) -> Result<(), ComposeError> {
        let mut schedule = Schedule::default();
        schedule.open_wave(name, [node.clone()]);
        let mut composed = self.composer.release(&self.state.world(self.mesh), node);
        while let Err(error) = composed {
            let frozen = schedule.restrictions.entry(node.clone()).or_default();
            match error
                .service()
                .filter(|other| *other != name && !frozen.contains_key(*other))
            {
                Some(other) => frozen.insert(other.clone(), Restriction::Frozen),
                None => return Err(error),
            };
            let world = self.state.world(self.mesh).with_schedule(&schedule);
            composed = self.composer.release(&world, node);
        }
        Ok(())
    }

    /// Commits the rollbacks, if the machines of `services` compose with them.
    fn commit<'m>(
        mut self,
        services: &[&'m Service],
    ) -> Result<(), (Option<&'m ServiceName>, RollbackError)> {
        self.update.catalog = std::mem::take(&mut self.catalog).save(&mut self.changes);
        self.state.deployments.apply(&self.update);
        // The checkout may lack the sources of these services.
        let targets = self
            .update
            .services
            .iter()
            .filter_map(|(name, stored)| Some((name.clone(), stored.as_ref()?.stand_in()?)));
        self.composer = self.composer.with_pinned(targets.collect());
        for service in services {
            for node in &service.nodes {
                self.compose_without_neighbours(&service.name, node)
                    .map_err(|error| {
                        (Some(&service.name), RollbackError::Compose(Box::new(error)))
                    })?;
            }
        }
        self.changes.push(Change::Deployments(self.update));
        self.store
            .commit(&self.changes)
            .map_err(|error| (None, error.into()))
    }
}

/// The newest entry before the version that was last pushed, except those that a rollback undid.
fn previous<'a>(
    catalog: &'a Catalog,
    name: &ServiceName,
    state: &State,
) -> Option<&'a CatalogEntry> {
    let (entries, stored) = (catalog.entries(name), state.deployments.services.get(name));
    let last_pushed = stored
        .map(|stored| stored.target)
        .or(catalog.last_pushed(name, None));
    let before = stored
        .and_then(|stored| stored.rollback)
        .map_or(u64::MAX, |rollback| rollback.to);
    entries
        .iter()
        .rfind(|entry| !entry.is_undone && entry.since < before && Some(entry.id) != last_pushed)
}

pub(in crate::push) fn check_available(
    version: &Version,
    service: &Service,
    sources: &dyn Sources,
) -> Result<(), RollbackError> {
    if let Some(provider) = missing_provider(version, service) {
        return Err(RollbackError::MissingProvider(provider.clone()));
    }
    // The balancers follow the declaration, and would not find the version's process.
    let has_web = version
        .definition
        .application
        .as_ref()
        .is_some_and(|application| application.web.is_some());
    if has_web != service.application.web.is_some() {
        return Err(RollbackError::Source(SourceError {
            what: "`web`".to_owned(),
            why: format!(
                "that version was deployed {} this key",
                if has_web { "with" } else { "without" }
            ),
            remedy: Some(format!(
                "{} `web` and pass `--flush`, or revert the code and push",
                if has_web { "add" } else { "remove" }
            )),
        }));
    }
    match missing_file(version, sources) {
        Some(path) => Err(RollbackError::MissingFile(path.to_owned())),
        None => Ok(()),
    }
}
