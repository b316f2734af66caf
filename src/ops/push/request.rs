//! The request for a push, whichever command makes it.

use std::collections::BTreeSet;
use std::time::Duration;

use camino::Utf8Path;
use jiff::civil::Date;

use crate::delivery::{CourierSettings, Gate};
use crate::mesh::{Mesh, SelectError, Selector, select};
use crate::push::{DataOptions, DeployOptions, Hooks, Named, PushOptions};
use crate::types::{Finding, NodeName, ServiceName};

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
    /// Whether halted rollouts continue.
    pub resume: bool,
    pub take_over: bool,
    /// Whether a declaration may be pushed that a later push has superseded.
    pub allows_older: bool,
    pub parallel: u16,
    pub max_rounds: Option<usize>,
    pub max_failures: Option<usize>,
    /// For the whole send to one machine.
    pub timeout: Option<Duration>,
    /// The longest wait for the lock.
    pub wait: Option<Duration>,
    pub data: DataOptions,
    /// Whether the names of images keep their stored IDs.
    pub keeps_image_names: bool,
    /// Whether the site daemons of the targets are restarted.
    pub restarts_site_daemons: bool,
    /// The services that the command rolls back.
    pub rolled_back: BTreeSet<ServiceName>,
}

impl PushRequest {
    pub fn new(targets: Targets) -> Self {
        Self {
            purpose: Purpose::Deploy,
            targets,
            resume: false,
            take_over: false,
            allows_older: false,
            parallel: DEFAULT_PARALLEL,
            max_rounds: None,
            max_failures: None,
            timeout: None,
            wait: None,
            data: DataOptions::default(),
            keeps_image_names: false,
            restarts_site_daemons: false,
            rolled_back: BTreeSet::new(),
        }
    }

    pub(super) fn options(
        &self,
        mesh: &Mesh,
        sender: String,
        today: Date,
    ) -> Result<PushOptions, SelectError> {
        Ok(PushOptions {
            named: self.targets.resolve(mesh, today)?,
            max_rounds: self.max_rounds,
            max_failures: self.max_failures,
            take_over: self.take_over,
            sender,
            today,
        })
    }

    pub(super) fn names_all(&self) -> bool {
        matches!(self.targets, Targets::All)
    }

    pub(super) fn deploy_options(&self) -> DeployOptions {
        DeployOptions {
            resume: self.resume,
            keeps_all_versions: true,
            now: Some(jiff::Timestamp::now()),
        }
    }

    pub(super) fn hooks<'a>(
        &self,
        note: &'a dyn Fn(Finding),
        remark: &'a dyn Fn(String),
        has_small_store: bool,
    ) -> Hooks<'a> {
        Hooks {
            note: Some(note),
            remark: Some(remark),
            data: self.data.clone(),
            keeps_image_names: self.keeps_image_names,
            restarts_site_daemons: self.restarts_site_daemons,
            names_all: self.names_all(),
            has_small_store,
            ..Hooks::default()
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
