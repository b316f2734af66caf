//! A batch of sends, as the planner describes it.

pub(super) mod tasks;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use self::tasks::Tasks;
use super::failures::Problem;
use super::survey::Reason;
use crate::compose::rules::services::Wait;
use crate::delivery::Target;
use crate::delivery::skippable_steps;
use crate::state::Release;
use crate::state::bundle::Bundle;
use crate::state::steps::Effect;
use crate::types::{Digest, NodeName, ServiceName};

/// The sends that run at the same time, and the reason that each other machine is left out.
#[derive(Debug, Default)]
pub(crate) struct Batch {
    pub round: usize,
    /// Whether the sends verify and repair current releases.
    pub is_verification: bool,
    pub sends: Vec<Send>,
    pub early_builds: Option<EarlyBuilds>,
    /// The machines of the next round, whose SSH sessions open during the sends.
    pub upcoming: Vec<Target>,
    /// The machines that wait for a later batch or round.
    pub deferred: BTreeMap<NodeName, Deferral>,
    pub omitted: Vec<(NodeName, Omission)>,
    /// The providers that the round's consumers wait for.
    pub awaited: BTreeSet<ServiceName>,
}

#[derive(Debug)]
pub(crate) struct Send {
    pub target: Target,
    pub bundle: Bundle,
    /// The release that the machine is expected to have.
    pub base: Option<Arc<Release>>,
    /// Whether a consumer waits for a provider on the machine.
    pub is_awaited: bool,
    pub reasons: Vec<Reason>,
    pub waits: BTreeMap<ServiceName, Wait>,
    pub revoked: BTreeSet<ServiceName>,
    pub tasks: Tasks,
    /// The images that the machine needs first. An ID is unknown only in a dry run.
    pub images: BTreeMap<ServiceName, Option<Digest>>,
    /// The soaks that follow, in seconds.
    pub soaks: Vec<(ServiceName, u64)>,
    /// Further work that depends on the state of the machine.
    pub conditional: Vec<ConditionalWork>,
}

impl Batch {
    /// The machines that stay in the round.
    pub fn rest(&self) -> BTreeSet<NodeName> {
        let stays =
            |why: &Deferral| !self.is_verification && !matches!(why, Deferral::LaterWave(_));
        let rest = self.deferred.iter().filter(|(_, why)| stays(why));
        rest.map(|(node, _)| node.clone()).collect()
    }
}

impl Send {
    pub fn node(&self) -> &NodeName {
        &self.target.node.name
    }

    /// Whether the send adds, changes or removes the service.
    pub fn changes(&self, name: &ServiceName) -> bool {
        let held = self.base.as_ref().and_then(|base| base.services.get(name));
        held != self.bundle.manifest.services.get(name)
    }

    /// The services whose `dependencies` or `build` may run.
    pub fn built_services(&self) -> BTreeSet<&ServiceName> {
        let steps = skippable_steps(&self.bundle, self.base.as_deref()).into_iter();
        steps
            .filter(|(step, _)| step.effect == Effect::Rebuild)
            .map(|(_, name)| name)
            .collect()
    }

    /// Whether the send removes an account from a grant list, or replaces a closed one.
    pub fn closes_account(&self) -> bool {
        let mut held = self.base.iter().flat_map(|base| &base.services);
        !self.bundle.shut_out.is_empty()
            || held.any(|(name, old)| {
                let new = self
                    .bundle
                    .manifest
                    .services
                    .get(name)
                    .and_then(|new| new.grants.as_ref());
                old.grants
                    .as_ref()
                    .zip(new)
                    .is_some_and(|(old, new)| !old.is_subset(new))
            })
    }
}

/// The reason that a machine goes later.
#[derive(Debug, Clone, PartialEq, Eq, serde::Serialize, schemars::JsonSchema)]
#[serde(rename_all = "kebab-case", tag = "reason", content = "service")]
pub(crate) enum Deferral {
    /// The machine is in a later wave of this service.
    LaterWave(ServiceName),
    /// The machine serves while the other machines of this service are drained.
    KeepsServing(ServiceName),
    /// A balancer changes first, since a drain may need its new configuration.
    AfterBalancer,
    /// Another machine is drained first, while the balancers still list the machines that leave.
    AfterDrain,
    /// The earlier waves of this service are tested first.
    AfterHealthTest(ServiceName),
    /// The machine's providers are verified first.
    AfterProviders,
}

/// The reason that a machine gets no send.
#[derive(Debug)]
pub(crate) enum Omission {
    /// The machine is current, apart from the services that wait.
    Waits(BTreeMap<ServiceName, Wait>),
    /// The release cannot be composed, or must not be sent.
    Fails(Problem),
    /// The gate is closed, or an earlier repair of one of its services failed.
    Skipped,
}

/// The builds on the machines of later waves.
#[derive(Debug)]
pub(crate) struct EarlyBuilds {
    /// The machine of the batch that must have built and migrated first.
    pub after: NodeName,
    pub sends: Vec<Send>,
}

/// Work that a send does for a service if the machine turns out to need it.
#[derive(Debug, Clone, serde::Serialize, schemars::JsonSchema)]
pub(crate) struct ConditionalWork {
    /// The kind of work, such as `copy-from-container` or `drop-paths`.
    pub work: &'static str,
    /// The service.
    pub service: ServiceName,
    /// The paths concerned.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub paths: Vec<String>,
    /// The work in words.
    pub description: String,
    /// The condition under which the machine skips the work.
    pub skipped_if: &'static str,
}
