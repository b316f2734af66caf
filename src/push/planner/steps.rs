//! The steps that the planner returns and the executor runs.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use super::EarlyBuilds;
use crate::compose::rules::services::Wait;
use crate::delivery::Target;
use crate::delivery::traffic::balancer::Endpoint;
use crate::delivery::traffic::firewall::FirewallTest;
use crate::delivery::traffic::health::HealthTest;
use crate::mesh::extensions::drain::Drain;
use crate::provision::ProvisionId;
use crate::push::Problem;
use crate::push::behind::Reason;
use crate::push::health::Subjects;
use crate::push::progress::Round;
use crate::state::Release;
use crate::state::bundle::Bundle;
use crate::state::data::{Item, Place};
use crate::types::{Digest, NodeName, ReleasePath, ServiceName};
use std::time::Duration;

pub(in crate::push) enum Step {
    /// Builds, exports or reads the image of this service.
    PrepareImage(ServiceName),
    /// Looks for the declared image of this service, and replaces it if it exists nowhere.
    LocateImage(ServiceName),
    /// Finishes or undoes the transfer that an earlier command left.
    ResumeTransfer(ServiceName),
    /// Opens a round, in which consumers wait for these providers.
    OpenRound(Round, BTreeSet<ServiceName>),
    Mint(Vec<ProvisionId>),
    /// Asks the balancers which servers of these services are active.
    ListServers(BTreeMap<ServiceName, (Drain, Vec<Target>)>),
    /// Tries again to return the machines that a balancer failed to take back.
    RetryReturns,
    /// Looks for the live copy of a service's data at this place.
    InspectData(ServiceName, Place),
    /// The same, to record that databases have got their first content.
    RecordContent(ServiceName, Place),
    AwaitDumps(DumpWait),
    /// Looks for files at this place, which the service leaves, that its remaining machines lack.
    CompareFiles(ServiceName, Place),
    /// Looks for files of the services that this one replaces without `renamed_from`.
    InspectPredecessors(ServiceName),
    MoveData(crate::data::moving::Moves),
    /// Tests whether these retained balancers answer.
    ReachBalancers(BTreeSet<NodeName>),
    /// Tests the balancers that a move must update, just before its pause. One that does not answer fails.
    /// Each comes with a service whose route changes.
    RequireBalancers(BTreeMap<NodeName, ServiceName>),
    /// Installs and builds services without starting them.
    StandBy(Batch),
    Send(Batch),
    /// The next waves of this service in a dry run, each of which is a round.
    Forecast(ServiceName, Vec<Batch>),
    TestFirewall(FirewallTest),
    Watch(Watch),
    FinalTest(Subjects, HealthTest),
    /// Finds out whether the first machine, which has the token of the second, is a clone of it.
    DetectClone(NodeName, NodeName),
}

/// The wait of a migration for the dumps that run on its database.
pub(in crate::push) struct DumpWait {
    pub service: ServiceName,
    pub provider: ServiceName,
    pub place: Place,
    pub items: Vec<Item>,
    pub timeout: Duration,
}

/// The test of a service's earlier waves.
pub(in crate::push) struct Watch {
    pub service: ServiceName,
    pub nodes: BTreeSet<NodeName>,
    /// Those of the machines that have a new version. The others were only restarted.
    pub on_trial: BTreeSet<NodeName>,
    pub soak: Option<Duration>,
    pub test: HealthTest,
}

/// The sends that run at the same time, and the reason that each other machine is left out.
#[derive(Debug, Default)]
pub(crate) struct Batch {
    pub round: usize,
    /// Whether the sends verify and repair current releases.
    pub is_verification: bool,
    pub sends: Vec<Send>,
    pub early_builds: Option<EarlyBuilds>,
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

/// The work between a machine's preparation and its activation, by the services that its send may disturb.
#[derive(Debug, Clone, Default)]
pub(crate) struct Tasks {
    pub drains: BTreeMap<ServiceName, DrainTask>,
    pub assets: BTreeMap<ServiceName, AssetTask>,
    /// The drains for which the machine is a balancer that may reload.
    pub reloads: Vec<Drain>,
    /// The services that differ from those on the machine. Only a repair disturbs the others.
    pub changed: BTreeSet<ServiceName>,
}

#[derive(Debug, Clone)]
pub(crate) struct DrainTask {
    pub drain: Drain,
    pub balancers: Vec<Target>,
    /// The retained ones among the balancers. Their failures do not stop the send.
    pub retained: BTreeSet<NodeName>,
    /// Set if the balancers must confirm that they reach the new version.
    pub endpoint: Option<Endpoint>,
    /// Whether the send removes the service.
    pub is_leaving: bool,
    /// Whether no other machine serves.
    pub is_last: bool,
    /// The failure to return another machine. Going on would take out one machine after the other.
    pub obstacle: Option<String>,
}

#[derive(Debug, Clone)]
pub(crate) struct AssetTask {
    pub paths: Vec<ReleasePath>,
    /// The machines that run the service.
    pub holders: Arc<[Target]>,
    /// Whether a machine has no running version from which to take the old assets.
    pub has_new_machines: bool,
}
