//! Gives each kept service the version that its machine runs. A service whose version cannot be rendered is frozen.

use std::collections::BTreeSet;
use std::sync::Arc;

use super::{Keeping, KeptService};
use crate::compose::rules::rollouts::missing_provider;
use crate::compose::schedule::{Restriction, Restrictions};
use crate::compose::sources::Sources;
use crate::delivery::{Failure, StepKind, failure};
use crate::mesh::{FileContent, SITE_SERVICE, Service};
use crate::provision::Provision;
use crate::push::failures::Problem;
use crate::push::isolation::changes::Comparison;
use crate::push::run::Run;
use crate::state::manifest::ServiceManifest;
use crate::types::text::short_list;
use crate::types::{NodeName, ServiceName};

const UNKNOWN_VERSION: &str =
    "the store does not have its deployed version; push it without `--keep-versions`";

impl Run<'_> {
    /// Follows the settling, which may find that a machine has another release.
    pub fn keep_versions(&mut self) {
        let (keeping, mesh) = (self.inputs.keeping, self.inputs.mesh);
        if keeping.deployed.is_none() {
            return;
        }
        if keeping.scope.restarted().is_none() {
            self.restrict_kept_services();
            self.refuse_take_over();
        }
        for (name, kept) in &keeping.services {
            for node in kept
                .holders
                .iter()
                .filter(|node| mesh.nodes.contains_key(*node))
            {
                let machine = self.state.fleet.get(node);
                if machine.is_none_or(|machine| machine.sent.is_none())
                    && !self.progress.failed.contains_key(node)
                    && let Some(problem) = self.without_release(node, name)
                {
                    self.fail(node, problem);
                }
            }
        }
    }

    /// A service that another store deployed cannot be kept. Replacing that store's other releases would close its accounts.
    fn refuse_take_over(&mut self) {
        let inputs = self.inputs;
        let machines = self.state.fleet.iter().filter(|(node, machine)| {
            machine.is_hearsay()
                && inputs.mesh.nodes.contains_key(*node)
                && !inputs.is_on_hold(node)
                && !self.progress.failed.contains_key(*node)
        });
        let held = machines
            .clone()
            .flat_map(|(_, machine)| machine.declarable());
        let lost: BTreeSet<_> = held.filter(|name| inputs.keeping.keeps(name)).collect();
        if lost.is_empty() {
            return;
        }
        let names = short_list(lost);
        let cause = format!("the take-over would remove {names}, which this push does not deliver");
        let failure = Failure {
            hint: Some(format!(
                "repeat the take-over in a push that delivers {names}"
            )),
            ..failure(StepKind::Source, cause)
        };
        let nodes: Vec<_> = machines.map(|(node, _)| node.clone()).collect();
        for node in nodes {
            self.fail(&node, Problem::Refused(failure.clone()));
        }
    }

    /// The failure of a machine that was found without its release, if a full resend would lack one of its services.
    pub fn refuse_resend(&self, node: &NodeName) -> Option<Problem> {
        let mut services = self.state.fleet.get(node)?.declarable();
        services.find_map(|name| self.without_release(node, name))
    }

    /// A frozen service is a copy from the release that the machine no longer has.
    fn without_release(&self, node: &NodeName, name: &ServiceName) -> Option<Problem> {
        let is_restart = self.inputs.keeping.scope.restarted().is_some();
        let restrictions = self.progress.keeping.restrictions.get(node);
        let is_frozen = restrictions.and_then(|all| all.get(name)) == Some(&Restriction::Frozen);
        let cause =
            format!("the machine has lost its release, and this command cannot send {name} again");
        let is_plain = self.inputs.keeping.scope.is_everything();
        (is_restart || (is_frozen && !is_plain)).then(|| {
            Problem::Refused(Failure {
                hint: Some(format!(
                    "run `grid push {node}` from a checkout that can deploy {name}"
                )),
                ..failure(StepKind::Source, cause)
            })
        })
    }

    fn restrict_kept_services(&mut self) {
        let (keeping, mesh) = (self.inputs.keeping, self.inputs.mesh);
        let (world, mut restrictions) = (self.state.world(mesh), Restrictions::new());
        for node in mesh.nodes.keys() {
            let machine = Machine {
                keeping,
                comparison: Comparison {
                    composer: &self.inputs.composer,
                    world: &world,
                    node,
                },
            };
            let mut names: BTreeSet<_> = world.machine(node).declarable().collect();
            names.extend(world.services_on(node).map(|service| &service.name));
            let services = restrictions.entry(node.clone()).or_default();
            for name in names.into_iter().filter(|name| keeping.keeps(name)) {
                let restriction = machine.restriction(name).unwrap_or_else(|obstacle| {
                    let obstacles = &mut self.progress.keeping.obstacles;
                    obstacles.insert((node.clone(), name.clone()), obstacle);
                    Some(Restriction::Frozen)
                });
                services.extend(restriction.map(|restriction| (name.clone(), restriction)));
            }
            // Without `[signals]`, an ordinary service may have this name.
            if let Ok(site) = ServiceName::new(SITE_SERVICE)
                && !mesh.services.contains_key(&site)
                && machine.freezes_site(&site, self.inputs.sources.as_ref())
            {
                services.insert(site, Restriction::Frozen);
            }
        }
        drop(world);
        *self.progress.keeping.restrictions.edit(&mut self.state) = Arc::new(restrictions);
    }
}

struct Machine<'a> {
    keeping: &'a Keeping<'a>,
    comparison: Comparison<'a>,
}

impl Machine<'_> {
    /// An error is the reason for which the service must be frozen.
    fn restriction(&self, name: &ServiceName) -> Result<Option<Restriction>, String> {
        let Comparison { world, node, .. } = self.comparison;
        let machine = world.machine(node);
        if self.keeping.scope.rolls_back(name) && !self.keeping.frozen.contains(name)
            || machine
                .holds(name)
                .is_some_and(|held| self.is_revoked(name, held))
        {
            return Ok(None);
        }
        let service = world.mesh.services.get(name);
        let Some((service, kept)) = service.zip(self.keeping.services.get(name)) else {
            return Err("this checkout does not declare it".to_owned());
        };
        if self.keeping.frozen.contains(name) {
            return Err("its change is refused".to_owned());
        }
        if !service.nodes.contains(node) {
            let is_retained = world.handovers().has_extra_route(name, node);
            return Ok((!is_retained).then_some(Restriction::Frozen));
        }
        let deployment = world.deployments.services.get(name);
        match machine.holds_composed(name) {
            Some(held) => self.of_running(service, kept, held),
            None if machine.holds(name).is_some() => Err("another store deployed it".to_owned()),
            // The machine was reinstalled.
            None if kept.holders.contains(node) && kept.returns_to.is_some() => Ok(None),
            // Rule 6 gives the pinned version its marker, without which its rollout counts as unfinished.
            None if self.keeping.brings_back(name)
                && deployment.is_some_and(|one| one.stable == Some(one.target)) =>
            {
                Ok(None)
            }
            None => {
                let mut stored = kept.candidates.iter().rev();
                let stable = deployment.map(|one| one.stable);
                let id = stable.unwrap_or(kept.pinned.as_ref().map(|version| version.id));
                let version = stored.find(|version| Some(version.id) == id);
                // The first push of a recovery has forgotten the lost releases.
                let version = version
                    .filter(|_| self.keeping.brings_back(name) || kept.holders.contains(node))
                    .cloned();
                Ok(Some(
                    version.map_or(Restriction::Frozen, Restriction::HeldVersion),
                ))
            }
        }
    }

    fn of_running(
        &self,
        service: &Service,
        kept: &KeptService,
        held: &ServiceManifest,
    ) -> Result<Option<Restriction>, String> {
        let Comparison {
            composer,
            world,
            node,
        } = self.comparison;
        let stored = world.deployments.services.get(&service.name);
        if stored.is_some_and(|stored| stored.migrates_on.is_some()) {
            return Err("its migration must run again first".to_owned());
        }
        let running = || {
            let declared = kept.in_checkout.as_ref();
            self.comparison
                .running(service, held, declared, &kept.candidates)
        };
        let version = kept.returns_to.clone().or_else(running);
        let version = version.ok_or(UNKNOWN_VERSION)?;
        // The checkout's version may match the files, and still lack a provider.
        let mut bound = held.bindings.keys().filter(|_| kept.returns_to.is_none());
        let unbound = bound.find(|provider| !service.consumes.contains_key(*provider));
        if let Some(provider) = missing_provider(&version, service).or(unbound) {
            return Err(format!(
                "its deployed version needs {provider} in `consumes`"
            ));
        }
        let rendered = composer.with_acknowledged_accounts(world, node, service, &version);
        let rendered = rendered.map_err(|error| format!("{error}; {}", error.remedy()))?;
        if kept.returns_to.is_some() {
            return Ok(None);
        }
        // A killed push may have delivered a version that only adds files to the one in the catalog.
        let [held, rendered] = [held, &rendered].map(|manifest| own_paths(&service.name, manifest));
        if !held.is_subset(&rendered) {
            return Err(UNKNOWN_VERSION.to_owned());
        }
        Ok(Some(Restriction::HeldVersion(version)))
    }

    fn is_revoked(&self, name: &ServiceName, held: &ServiceManifest) -> bool {
        let provisions = self.comparison.world.provisions;
        let mut providers = held.bindings.keys();
        providers.any(|provider| {
            provisions
                .get(provider, name)
                .is_some_and(Provision::is_revoked)
        })
    }

    /// The store keeps no versions of the site daemon, so it stays as it is if its program would change.
    fn freezes_site(&self, site: &ServiceName, sources: &dyn Sources) -> bool {
        let Comparison { world, node, .. } = self.comparison;
        if self.keeping.scope.is_everything() {
            return self.keeping.frozen.contains(site);
        }
        let (held, signals) = (world.machine(node).holds(site), world.mesh.signals.as_ref());
        let Some((held, signals)) = held.zip(signals) else {
            return held.is_some() || signals.is_some();
        };
        let digests = held.files.digests();
        signals.files.iter().any(|file| match &file.content {
            FileContent::Source(path) => !sources
                .file(path)
                .is_ok_and(|source| digests.contains(&source.digest)),
            FileContent::Template(_) | FileContent::Inline(_) => false,
        })
    }
}

/// The paths of a service's declared files.
fn own_paths(name: &ServiceName, manifest: &ServiceManifest) -> BTreeSet<String> {
    let directory = format!("services/{name}/");
    let paths = manifest.files.iter();
    let paths = paths.filter_map(|file| file.path.as_str().strip_prefix(&directory));
    paths
        .filter(|path| !crate::compose::parts::is_generated(name, path))
        .map(str::to_owned)
        .collect()
}
