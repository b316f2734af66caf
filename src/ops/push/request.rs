//! The request for a push, whichever command makes it.

use std::collections::BTreeSet;
use std::time::Duration;

use camino::Utf8Path;
use jiff::civil::Date;

use crate::delivery::{CourierSettings, Gate};
use crate::mesh::{Mesh, SelectError, Selector, select};
use crate::push::{DeployOptions, Named, PushOptions};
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

    fn resolve(&self, mesh: &Mesh, today: Date) -> Result<Named, SelectError> {
        let is_active = |name: &NodeName| {
            let node = mesh.nodes.get(name);
            node.is_none_or(|node| node.hold_in_force(today).is_none())
        };
        let mut nodes = BTreeSet::new();
        match self {
            Self::Behind => return Ok(Named::Behind),
            Self::All => nodes.extend(mesh.nodes.keys().filter(|name| is_active(name)).cloned()),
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
    /// The services that the command rolls back.
    pub rolled_back: BTreeSet<ServiceName>,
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
            rolled_back: BTreeSet::new(),
        }
    }

    pub(super) fn resolve_options(
        &self,
        mesh: &Mesh,
        sender: String,
    ) -> Result<PushOptions, SelectError> {
        Ok(PushOptions {
            named: self.targets.resolve(mesh, self.options.today)?,
            sender,
            ..self.options.clone()
        })
    }

    pub(super) fn names_all(&self) -> bool {
        matches!(self.targets, Targets::All)
    }

    /// The options for a push that starts now.
    pub(super) fn deploy_options(&self) -> DeployOptions {
        DeployOptions {
            keeps_all_versions: true,
            now: Some(jiff::Timestamp::now()),
            names_all: self.names_all(),
            ..self.deploy.clone()
        }
    }

    pub(super) fn courier_settings(&self, directory: &Utf8Path, gate: Gate) -> CourierSettings {
        let mut settings = CourierSettings::new(directory.to_owned());
        settings.parallel = usize::from(self.parallel);
        settings.limit = self.timeout;
        settings.gate = gate;
        settings
    }
}
