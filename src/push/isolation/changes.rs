//! Compares each service of a machine with its target, apart from its accounts.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use crate::compose::is_equivalent;
use crate::compose::parts::Parts;
use crate::compose::rules::leaders::{Inputs, inputs};
use crate::compose::rules::rollouts::{identify, missing_provider};
use crate::compose::rules::services::has_revoked_account;
use crate::compose::schedule::Restriction;
use crate::compose::{Composer, World};
use crate::mesh::Service;
use crate::push::versions::Versions;
use crate::state::manifest::{FileEntry, ServiceManifest, Step};
use crate::state::persist;
use crate::state::step_inputs::restart_causes;
use crate::state::steps::STEPS;
use crate::state::version::Version;
use crate::types::{Digest, NodeName, ServiceName};

const BACKEND_FILE: &str = "backend";

#[derive(Debug, Default)]
pub(super) struct ServiceChange {
    /// `None` if the service leaves.
    pub target: Option<Arc<Version>>,
    /// `None` if the service arrives or leaves, or its version is not kept.
    pub running: Option<Arc<Version>>,
    /// The id under which the running version is kept.
    pub running_id: Option<Digest>,
    /// Whether a key outside the version changes, such as `persist` or `provides`. The running version may not fit it.
    has_new_settings: bool,
    /// Whether the running version would get other scripts, as it does for `setup`, `packages` or `listen`.
    pub has_new_steps: bool,
    /// Whether a route's backend changes, which names the agent of the site daemon.
    pub has_new_backend: bool,
    can_render_running: bool,
    /// Whether the running version was rendered, without which `has_new_inputs` is false.
    pub is_compared: bool,
    pub is_rollback: bool,
    /// Whether the running version would get other files, as it does for a new secret.
    pub has_new_inputs: bool,
    /// The providers whose address or settings change in the service's bindings.
    pub rebound: BTreeSet<ServiceName>,
}

impl ServiceChange {
    pub fn version(&self) -> Option<Digest> {
        self.target.as_ref().map(|version| version.id)
    }

    /// Whether the service arrives, leaves, or gets another version or other settings.
    pub fn is_edit(&self) -> bool {
        self.has_new_settings
            || self
                .running
                .as_ref()
                .is_none_or(|running| Some(running.id) != self.version())
    }

    /// Whether the machine is known to run another version than the target.
    pub fn has_new_version(&self) -> bool {
        let running = self.running.as_ref();
        running.is_some_and(|running| Some(running.id) != self.version())
    }

    /// Whether the target needs another route than the running version.
    pub fn changes_web(&self) -> bool {
        let [target, running] = [&self.target, &self.running].map(|version| {
            version
                .as_ref()?
                .definition
                .application
                .as_ref()?
                .web
                .as_ref()
        });
        target != running
    }

    /// The mildest restriction that leaves the change out.
    pub fn restriction(&self) -> Restriction {
        let is_usable = self.is_edit() && self.can_render_running && !self.has_new_settings;
        let running = self.running.clone().filter(|_| is_usable);
        running.map_or(Restriction::Frozen, Restriction::HeldVersion)
    }

    pub fn changed_sources(&self) -> Inputs<'_> {
        let [target, running] = [&self.target, &self.running]
            .map(|version| version.as_deref().map(inputs).unwrap_or_default());
        &target - &running
    }
}

#[derive(Clone, Copy)]
pub(in crate::push) struct Comparison<'a> {
    pub composer: &'a Composer,
    pub world: &'a World<'a>,
    pub node: &'a NodeName,
}

impl Comparison<'_> {
    /// Omits the services with a revoked account, whose removal waits for no other service.
    pub(super) fn changes(&self, kept: &Versions) -> BTreeMap<ServiceName, ServiceChange> {
        let world = self.world;
        let held = world.machine(self.node).declarable();
        let mut changes: BTreeMap<_, _> = held
            .map(|name| (name.clone(), ServiceChange::default()))
            .collect();
        for service in world.services_on(self.node) {
            changes.insert(service.name.clone(), self.change(service, kept));
        }
        changes.retain(|name, _| {
            let declared = world.mesh.services.get(name);
            declared.is_none_or(|service| !has_revoked_account(world, service))
        });
        changes
    }

    /// The version that `name` should reach, unless the service leaves the machine.
    pub fn target(&self, name: &ServiceName) -> Option<Arc<Version>> {
        let world = self.world;
        let service = world
            .services_on(self.node)
            .find(|service| service.name == *name)?;
        if let Some(goal) = self.composer.goals(world).get(name) {
            return Some(Arc::clone(&goal.target));
        }
        let declaration = (world.mesh, &world.deployments.images);
        self.composer.versions.get(declaration, service, None).ok()
    }

    pub(super) fn change(&self, service: &Service, kept: &Versions) -> ServiceChange {
        let name = &service.name;
        let stored = self.world.deployments.services.get(name);
        let mut change = ServiceChange {
            target: self.target(name),
            is_rollback: stored.is_some_and(|stored| stored.rollback.is_some()),
            ..ServiceChange::default()
        };
        let Some(held) = self.world.machine(self.node).holds_composed(name) else {
            return change;
        };
        change.running = self.running(service, held, change.target.as_ref(), kept);
        if let Some(backend) = held.command(name, BACKEND_FILE) {
            let wanted = change
                .target
                .as_ref()
                .and_then(|target| self.render(service, target));
            change.has_new_backend =
                wanted.is_some_and(|wanted| wanted.command(name, BACKEND_FILE) != Some(backend));
        }
        let Some(running) = &change.running else {
            return change;
        };
        let noted = self.world.machine(self.node).version(name);
        change.running_id = noted.or(Some(running.id));
        let Some(rendered) = self.render(service, running) else {
            return change;
        };
        change.is_compared = true;
        // A restart before a repeated migration would meet a database without its tables.
        change.can_render_running = missing_provider(running, service).is_none()
            && stored.is_none_or(|stored| stored.migrates_on.is_none());
        change.has_new_settings = has_new_settings(service, held, &rendered);
        change.has_new_steps = STEPS.iter().any(|step| {
            step.name != Version::MIGRATE
                && held.command(name, step.name) != rendered.command(name, step.name)
        });
        change.has_new_inputs =
            Parts::of(name, held, false).own != Parts::of(name, &rendered, false).own;
        let is_rebound = |provider: &&ServiceName| {
            let directory = format!("services/{name}/bindings/{provider}/");
            new_files(held, &rendered).any(|file| file.path.as_str().starts_with(&directory))
        };
        change.rebound = held.bindings.keys().filter(is_rebound).cloned().collect();
        change
    }

    /// The version from which `held` was rendered, or `target` if that gives the same files.
    pub fn running(
        &self,
        service: &Service,
        held: &ServiceManifest,
        target: Option<&Arc<Version>>,
        kept: &Versions,
    ) -> Option<Arc<Version>> {
        let name = &service.name;
        if let Some(stored) = self.world.deployments.services.get(name)
            && held.command(name, Version::MARKER).is_some()
            && let Some(identified) = identify(stored, name, held)
        {
            return Some(Arc::clone(identified.version));
        }
        let id = self.world.machine(self.node).version(name);
        let noted = id.and_then(|id| kept.get(&id));
        let is_same = |target: &&Arc<Version>| {
            id == Some(target.id)
                || noted.is_some_and(|noted| is_equivalent(self.world.mesh, service, noted, target))
                || self.distance(service, held, target) == Some(0)
        };
        target.filter(is_same).or(noted).cloned()
    }

    /// `version` with the accounts that the machine has.
    pub fn render(&self, service: &Service, version: &Arc<Version>) -> Option<ServiceManifest> {
        self.composer
            .with_acknowledged_accounts(self.world, self.node, service, version)
            .ok()
    }

    /// The number of files in which `version` differs from `held`. `None` if it cannot be rendered.
    pub fn distance(
        &self,
        service: &Service,
        held: &ServiceManifest,
        version: &Arc<Version>,
    ) -> Option<usize> {
        let rendered = self.render(service, version)?;
        Some(new_files(held, &rendered).count() + new_files(&rendered, held).count())
    }
}

/// Whether the service arrives, leaves or changes, apart from its grant list.
pub(super) fn differs(
    name: &ServiceName,
    old: Option<&ServiceManifest>,
    new: Option<&ServiceManifest>,
) -> bool {
    let Some((old, new)) = old.zip(new).filter(|(old, new)| old != new) else {
        return old.is_some() != new.is_some();
    };
    // An upgrade of grid rewrites the scripts.
    if old.former_inputs.is_some() {
        return restart_causes(name, old, new).is_some();
    }
    let list = [old, new].map(|manifest| manifest.grant_file(name).map(|file| &file.path));
    let is_own = |file: &&FileEntry| !list.contains(&Some(&file.path));
    old.again != new.again
        || !old
            .files
            .iter()
            .filter(is_own)
            .eq(new.files.iter().filter(is_own))
}

/// The files of `new` that `old` lacks or has in another form.
pub(in crate::push) fn new_files<'a>(
    old: &'a ServiceManifest,
    new: &'a ServiceManifest,
) -> impl Iterator<Item = &'a FileEntry> {
    let old: BTreeMap<_, _> = old.files.iter().map(|file| (&file.path, file)).collect();
    new.files
        .iter()
        .filter(move |file| old.get(&file.path) != Some(file))
}

fn has_new_settings(service: &Service, held: &ServiceManifest, rendered: &ServiceManifest) -> bool {
    let differs =
        |file: &str| held.command(&service.name, file) != rendered.command(&service.name, file);
    let wants_other_account = held.bindings.iter().any(|(provider, bound)| {
        let declared = service.consumes.get(provider);
        declared.is_some_and(|consumption| consumption.wants != bound.wants)
    });
    wants_other_account
        || differs(persist::FILE)
        || differs(Step::Load.name())
        || (&held.provides, &held.endpoint) != (&rendered.provides, &rendered.endpoint)
}
