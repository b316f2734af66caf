//! The request for a push, whichever command makes it.

use std::collections::BTreeSet;
use std::time::Duration;

use camino::Utf8Path;
use jiff::civil::Date;

use crate::delivery::{CourierSettings, Gate};
use crate::mesh::{Loaded, Mesh, SelectError, Selector, select};
use crate::ops::git::GitCheckout;
use crate::ops::store::working_copy;
use crate::push::refusals::Refusal;
use crate::push::{DeployOptions, Named, PushOptions, Record, Superseded, WorkingCopy};
use crate::state::sent::Fleet;
use crate::store::{State, StoreError};
use crate::types::{NodeName, ServiceName};

pub(crate) const DEFAULT_PARALLEL: u16 = 16;

/// The machines that a push sends to first. They are resolved under the lock, since the declaration may change.
#[derive(Debug, Clone)]
pub(crate) enum Targets {
    Behind,
    /// Every machine that is not on hold.
    All,
    /// A tag skips the machines on hold, and a name does not.
    Selected(Vec<Selector>),
    /// The machines that have acknowledged the service, and are not on hold.
    Holders(ServiceName),
}

impl Targets {
    /// Each of `texts` is a machine's name or `@TAG`.
    pub fn selected(texts: impl IntoIterator<Item = impl ToString>) -> Self {
        let selectors = texts.into_iter().map(|text| {
            let Ok(selector) = text.to_string().parse();
            selector
        });
        Self::Selected(selectors.collect())
    }

    pub fn resolve(&self, mesh: &Mesh, fleet: &Fleet, today: Date) -> Result<Named, SelectError> {
        let is_active = |name: &NodeName| {
            let node = mesh.nodes.get(name);
            node.is_none_or(|node| node.hold_in_force(today).is_none())
        };
        let mut nodes = BTreeSet::new();
        match self {
            Self::Behind => return Ok(Named::Behind),
            Self::All => nodes.extend(mesh.nodes.keys().filter(|name| is_active(name)).cloned()),
            Self::Holders(service) => {
                let holds = |name: &NodeName| {
                    let machine = fleet.get(name);
                    machine.is_some_and(|machine| machine.holds(service).is_some())
                };
                let names = mesh.nodes.keys();
                nodes.extend(names.filter(|name| holds(name) && is_active(name)).cloned());
            }
            Self::Selected(selectors) => {
                for selector in selectors {
                    let mut chosen = select(mesh, std::slice::from_ref(selector))?;
                    if let Selector::Tag(_) = selector {
                        chosen.retain(is_active);
                    }
                    nodes.extend(chosen);
                }
            }
        }
        Ok(Named::Nodes(nodes))
    }
}

/// The part that a push has in its command.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Purpose {
    Deploy,
    /// It installs the servers of a recovery. The last push has the outcome for the journal.
    Installation,
    /// It starts the previous version after a move, and so goes on after an interrupt.
    Fallback,
}

#[derive(Debug, Clone)]
pub(crate) struct PushRequest {
    pub purpose: Purpose,
    pub targets: Targets,
    /// [`Self::resolve_options`] adds the machines and the sender.
    pub options: PushOptions,
    pub deploy: DeployOptions,
    /// Whether a declaration may be pushed that a later push has superseded.
    pub allows_older: bool,
    pub parallel: u16,
    /// For the whole send to one machine.
    pub timeout: Option<Duration>,
    /// The longest wait for the lock.
    pub wait: Option<Duration>,
}

impl PushRequest {
    pub fn new(targets: Targets, today: Date) -> Self {
        Self {
            purpose: Purpose::Deploy,
            targets,
            options: PushOptions::behind(today),
            deploy: DeployOptions::default(),
            allows_older: false,
            parallel: DEFAULT_PARALLEL,
            timeout: None,
            wait: None,
        }
    }

    pub(super) fn resolve_options(
        &self,
        mesh: &Mesh,
        fleet: &Fleet,
        sender: String,
    ) -> Result<PushOptions, SelectError> {
        Ok(PushOptions {
            named: self.targets.resolve(mesh, fleet, self.options.today)?,
            sender,
            ..self.options.clone()
        })
    }

    pub(super) fn names_all(&self) -> bool {
        matches!(self.targets, Targets::All)
    }

    /// Whether the push goes on although `superseded` applies. A restart takes nothing from the checkout, and the other
    /// emergencies take nothing outdated once the store has the deployed mesh.
    pub(super) fn tolerates(&self, superseded: &Superseded, state: &State) -> bool {
        let (deploy, record) = (&self.deploy, Record::load(state));
        let is_recorded = record.is_ok_and(|record| record.deployed.settings.deployed.is_some());
        let needs_no_checkout = deploy.scope.restarted().is_some()
            || (deploy.works_from_record() && !deploy.takes_network() && is_recorded);
        self.allows_older
            || (needs_no_checkout && !matches!(superseded, Superseded::Version { .. }))
    }

    /// Whether the push makes its checkout the one with which later ones are compared.
    pub(super) fn records_checkout(&self) -> bool {
        self.deploy.scope.is_everything() || self.deploy.takes_network()
    }

    /// The options for a push that starts now.
    pub(super) fn deploy_options(
        &self,
        loaded: &Loaded,
        refusals: Vec<Refusal>,
        working_copy: WorkingCopy,
    ) -> DeployOptions {
        DeployOptions {
            refusals,
            working_copy,
            checkout: loaded.checkout_state,
            keeps_image_names: self.deploy.keeps_image_names || !self.deploy.scope.is_everything(),
            allows_older: self.allows_older,
            keeps_all_versions: true,
            now: Some(jiff::Timestamp::now()),
            names_all: self.names_all(),
            ..self.deploy.clone()
        }
    }

    /// What the push needs to know of the checkout's uncommitted changes.
    pub(super) fn working_copy(
        &self,
        (folder, loaded): (&Utf8Path, &Loaded),
        git: Option<&GitCheckout>,
        frontend: &impl super::Frontend,
        state: &State,
    ) -> Result<WorkingCopy, StoreError> {
        if self.deploy.works_from_record() {
            return Ok(WorkingCopy::default());
        }
        let mut copy =
            working_copy::compare(folder, loaded, &frontend.author(), &Record::load(state)?);
        // A job's changes are generated, as a version stamp is, and nobody could commit them.
        if let Some(git) = git
            && !frontend.is_ci_job()
        {
            copy.changed = working_copy::changes(folder, loaded, git).unwrap_or_default();
        }
        if self.allows_older {
            copy.current.clear();
        }
        Ok(copy)
    }

    pub(super) fn courier_settings(&self, directory: &Utf8Path, gate: Gate) -> CourierSettings {
        let mut settings = CourierSettings::new(directory.to_owned());
        settings.parallel = usize::from(self.parallel);
        settings.limit = self.timeout;
        settings.gate = gate;
        settings
    }
}
