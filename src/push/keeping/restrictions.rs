//! Gives each kept service the version that its machine runs. A service whose version cannot be rendered is frozen.

use std::collections::BTreeSet;
use std::sync::Arc;

use super::kept_service::{Course, KeptService};
use super::{Keeping, Scope};
use crate::compose::rules::rollouts::missing_provider;
use crate::compose::schedule::{Restriction, Restrictions};
use crate::delivery::{Failure, StepKind, failure};
use crate::mesh::{CheckoutState, FileContent, SITE_SERVICE, SecretSource, Service};
use crate::provision::Provision;
use crate::push::deployed::notes::CurrentSecrets;
use crate::push::failures::Problem;
use crate::push::isolation::changes::Comparison;
use crate::push::run::Run;
use crate::push::versions::{Record, Versions};
use crate::state::notes::Note;
use crate::state::version::Version;
use crate::store::StoreError;
use crate::types::text::short_list;
use crate::types::{NodeName, SecretName, ServiceName};

const UNKNOWN_VERSION: &str =
    "the store does not have its deployed version; push it without `--keep-versions`";

/// The reason that a service is frozen although it should only keep its version.
#[derive(Debug)]
pub(super) struct Obstacle {
    pub cause: String,
    /// The secrets whose current value the service therefore does not get.
    pub secrets: Vec<SecretName>,
}

impl Run<'_> {
    /// Follows the settling, which may find that a machine has another release.
    pub fn keep_versions(&mut self) -> Result<(), StoreError> {
        let (keeping, mesh) = (self.inputs.keeping, self.inputs.mesh);
        let changed =
            (self.state).with_record(|record, state, _| record.deployed.acknowledge(&state.fleet));
        if keeping.deployed.is_none() {
            return Ok(());
        }
        if keeping.scope.restarted().is_none() {
            self.restrict_kept_services(&changed)?;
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
        Ok(())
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

    /// The entries of `changed` have arrived with an interrupted push, of which the mesh of this one knows nothing.
    fn restrict_kept_services(
        &mut self,
        changed: &BTreeSet<ServiceName>,
    ) -> Result<(), StoreError> {
        let (inputs, mesh) = (self.inputs, self.inputs.mesh);
        let instances = self.state.record.deployed.instances.iter();
        let notes = instances.filter(|(name, _)| inputs.keeping.keeps(name));
        let notes = notes.flat_map(|(_, notes)| notes.values());
        let ids = notes.filter_map(|note| note.version).collect();
        let versions = self.state.versions(ids)?;

        let (world, mut restrictions) = (self.state.world(mesh), Restrictions::new());
        for node in mesh.nodes.keys() {
            let machine = Machine {
                keeping: inputs.keeping,
                checkout: inputs.deploy.checkout,
                comparison: Comparison {
                    composer: &inputs.composer,
                    world: &world,
                    node,
                },
                secrets: CurrentSecrets {
                    mesh,
                    state: &self.state,
                    sources: inputs.sources.as_ref(),
                },
                record: &self.state.record,
                versions: &versions,
                changed,
            };
            let mut names: BTreeSet<_> = world.machine(node).declarable().collect();
            names.extend(world.services_on(node).map(|service| &service.name));
            let services = restrictions.entry(node.clone()).or_default();
            for name in names.into_iter().filter(|name| inputs.keeping.keeps(name)) {
                let restriction = machine.restriction(name).unwrap_or_else(|cause| {
                    let secrets = machine.changed_secrets(name);
                    let obstacles = &mut self.progress.keeping.obstacles;
                    obstacles.insert((node.clone(), name.clone()), Obstacle { cause, secrets });
                    Some(Restriction::Frozen)
                });
                services.extend(restriction.map(|restriction| (name.clone(), restriction)));
            }
            // Without `[signals]`, an ordinary service may have this name.
            if let Ok(site) = ServiceName::new(SITE_SERVICE)
                && !mesh.services.contains_key(&site)
                && machine.freezes_site(&site)
            {
                services.insert(site, Restriction::Frozen);
            }
        }
        drop(world);
        *self.progress.keeping.restrictions.edit(&mut self.state) = Arc::new(restrictions);
        Ok(())
    }
}

struct Machine<'a> {
    keeping: &'a Keeping<'a>,
    checkout: CheckoutState,
    comparison: Comparison<'a>,
    secrets: CurrentSecrets<'a>,
    record: &'a Record,
    versions: &'a Versions,
    changed: &'a BTreeSet<ServiceName>,
}

impl Machine<'_> {
    /// An error is the reason for which the service must be frozen.
    fn restriction(&self, name: &ServiceName) -> Result<Option<Restriction>, String> {
        let (Comparison { world, node, .. }, keeping) = (self.comparison, self.keeping);
        if self.is_revoked(name) {
            return Ok(None);
        }
        let service = world.mesh.services.get(name);
        let Some((service, kept)) = service.zip(keeping.services.get(name)) else {
            return Err("the store does not have its deployed settings".to_owned());
        };
        if keeping.frozen.contains(name) {
            return Err("its change is refused".to_owned());
        }
        if !service.nodes.contains(node) {
            let is_retained = world.handovers().has_extra_route(name, node);
            return Ok((!is_retained && !kept.moves).then_some(Restriction::Frozen));
        }
        self.require_delivered_secrets(name)?;
        if keeping.scope.rolls_back(name) {
            return Ok(None);
        }
        if self.changed.contains(name) {
            return Err("an interrupted push has changed it; repeat this command".to_owned());
        }
        let machine = world.machine(node);
        if machine.holds_composed(name).is_some() {
            self.of_running(service, kept)
        } else if machine.holds(name).is_some() {
            Err("another store deployed it".to_owned())
        } else {
            self.of_absent(name, kept)
        }
    }

    fn note(&self, name: &ServiceName) -> Option<&Note> {
        let instances = self.record.deployed.instances.get(name)?;
        instances.get(self.comparison.node)
    }

    fn noted_version(&self, name: &ServiceName) -> Option<&Arc<Version>> {
        self.versions.get(&self.note(name)?.version?)
    }

    fn of_running(
        &self,
        service: &Service,
        kept: &KeptService,
    ) -> Result<Option<Restriction>, String> {
        let Comparison {
            composer,
            world,
            node,
        } = self.comparison;
        let name = &service.name;
        if self.record.guessed.contains_key(name) {
            return Err(
                "this checkout does not have its deployed settings, which the store lacks too"
                    .to_owned(),
            );
        }
        let version = match &kept.course {
            Course::Resumes => return Ok(None),
            Course::Returns(version) => version,
            Course::Stays => self.noted_version(name).ok_or(UNKNOWN_VERSION)?,
        };
        let stored = world.deployments.services.get(name);
        if stored.is_some_and(|stored| stored.migrates_on.is_some()) {
            return Err("its migration must run again first".to_owned());
        }
        if let Some(provider) = missing_provider(version, service) {
            return Err(format!(
                "its deployed version needs {provider} in `consumes`"
            ));
        }
        let rendered = composer.with_acknowledged_accounts(world, node, service, version);
        rendered.map_err(|error| format!("{error}; {}", error.remedy()))?;
        Ok(match kept.course {
            Course::Stays => Some(Restriction::HeldVersion(Arc::clone(version))),
            Course::Returns(_) | Course::Resumes => None,
        })
    }

    /// The service was revoked, or its machine was reinstalled or replaced.
    fn of_absent(
        &self,
        name: &ServiceName,
        kept: &KeptService,
    ) -> Result<Option<Restriction>, String> {
        // Its only send there has not arrived.
        if self.note(name).is_none() && !self.keeping.recovers && !kept.moves {
            return Ok(Some(Restriction::Frozen));
        }
        let stored = self.comparison.world.deployments.services.get(name);
        let is_halted = stored.is_some_and(|stored| {
            stored.halt.is_some() && !stored.is_reverted && stored.rollback.is_none()
        });
        match kept.course {
            Course::Stays => {}
            // Rule 6 would take the machine for one that the rollout has not reached.
            Course::Resumes if is_halted && self.noted_version(name).is_some() => {}
            Course::Resumes | Course::Returns(_) => return Ok(None),
        }
        let version = self.noted_version(name).or(kept.deployed.last());
        let version = Arc::clone(version.ok_or(UNKNOWN_VERSION)?);
        Ok(Some(Restriction::HeldVersion(version)))
    }

    /// An outdated checkout may have the former value of a secret, which must not return.
    fn require_delivered_secrets(&self, name: &ServiceName) -> Result<(), String> {
        if self.checkout != CheckoutState::Outdated {
            return Ok(());
        }
        let sources = &self.secrets.mesh.secrets;
        let mut noted = self.note(name).into_iter().flat_map(|note| &note.secrets);
        let other = noted.find(|(secret, digest)| {
            sources.get(*secret).is_some_and(SecretSource::is_local)
                && (self.secrets.current(secret)).is_some_and(|current| Some(current) != **digest)
        });
        other.map_or(Ok(()), |(secret, _)| {
            Err(format!(
                "this checkout is outdated, and its value of {secret} is not the deployed one; update the checkout"
            ))
        })
    }

    /// Only `--keep-versions` promises a secret whose deployed value is unknown.
    fn changed_secrets(&self, name: &ServiceName) -> Vec<SecretName> {
        let counts_unknown = self.keeping.scope == Scope::keep_versions();
        let noted = self.note(name).into_iter().flat_map(|note| &note.secrets);
        let changed = noted.filter(|(secret, digest)| {
            (digest.is_some() || counts_unknown)
                && (self.secrets.current(secret)).is_some_and(|current| Some(current) != **digest)
        });
        changed.map(|(secret, _)| secret.clone()).collect()
    }

    fn is_revoked(&self, name: &ServiceName) -> bool {
        let Comparison { world, node, .. } = self.comparison;
        let held = world.machine(node).holds(name).into_iter();
        let declared = world.mesh.services.get(name).into_iter();
        let mut providers = (held.flat_map(|held| held.bindings.keys()))
            .chain(declared.flat_map(|service| service.consumes.keys()));
        providers.any(|provider| {
            let account = world.provisions.get(provider, name);
            account.is_some_and(Provision::is_revoked)
        })
    }

    /// The store keeps no versions of the site daemon, so it stays as it is if its program or a password may change.
    fn freezes_site(&self, site: &ServiceName) -> bool {
        let Comparison { world, node, .. } = self.comparison;
        if self.keeping.scope.is_everything() {
            return self.keeping.frozen.contains(site);
        }
        let (held, signals) = (world.machine(node).holds(site), world.mesh.signals.as_ref());
        let Some((held, signals)) = held.zip(signals) else {
            return held.is_some() || signals.is_some();
        };
        let digests = held.files.digests();
        let has_other_program = signals.files.iter().any(|file| match &file.content {
            FileContent::Source(path) => !(self.secrets.sources.file(path))
                .is_ok_and(|source| digests.contains(&source.digest)),
            FileContent::Template(_) | FileContent::Inline(_) => false,
        });
        let scraped = world.services_on(node).flat_map(|one| &one.signals);
        let mut sources = (scraped.flat_map(|signals| &signals.options.auth))
            .filter_map(|auth| world.mesh.secrets.get(auth.secret()));
        has_other_program
            || (self.checkout == CheckoutState::Outdated && sources.any(SecretSource::is_local))
    }
}
