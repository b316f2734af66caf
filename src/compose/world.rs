//! The input of the composition rules.

use std::collections::BTreeMap;
use std::sync::{Arc, LazyLock, OnceLock};

use super::ComposeError;
use super::firewall::ClientIndex;
use super::rules::identities::Slowest;
use super::rules::predecessors::serving_at_former_locations;
use super::rules::rollouts::Goals;
use super::rules::serving::{Listings, ServingLists};
use super::rules::uses::Uses;
use super::schedule::{Outlook, Restriction, Schedule};
use super::site_files::Shared;
use super::tunnel::Ends;
use crate::mesh::{Mesh, Service};
use crate::provision::{Identities, Provisions};
use crate::state::deployment::Deployments;
use crate::state::handovers::Handovers;
use crate::state::manifest::ServiceManifest;
use crate::state::sent::{Fleet, Machine};
use crate::types::{NodeName, ServiceName};

static UNKNOWN: Machine = Machine::unknown();
static NO_DEPLOYMENTS: LazyLock<Deployments> = LazyLock::new(Deployments::default);
static NONE: LazyLock<Identities> = LazyLock::new(Identities::default);

/// The declaration and the stored state, which together determine every machine's desired state.
#[derive(Debug)]
pub struct World<'a> {
    /// The declaration.
    pub mesh: &'a Mesh,
    /// All provisions.
    pub provisions: &'a Provisions,
    /// The recorded machine states.
    pub fleet: &'a Fleet,
    /// The accounts and providers in use.
    pub uses: Uses<'a>,
    /// The mesh's authorities, and the identities of its sites.
    pub identities: &'a Identities,
    /// The services assigned to each machine, sorted by name.
    assigned: BTreeMap<&'a NodeName, Vec<&'a Service>>,
    pub(crate) deployments: &'a Deployments,
    /// `None` outside a push.
    pub(crate) schedule: Option<&'a Schedule>,
    pub(super) goals: OnceLock<Goals>,
    pub(super) shared: OnceLock<Result<Shared, ComposeError>>,
    pub(super) serving: OnceLock<Arc<ServingLists>>,
    pub(super) listings: OnceLock<Listings>,
    pub(super) tunnel_ends: OnceLock<Ends>,
    pub(super) firewall_clients: OnceLock<ClientIndex>,
    lowest_serials: OnceLock<Slowest>,
}

impl<'a> World<'a> {
    /// Indexes the assignments and the accounts in use.
    pub fn new(mesh: &'a Mesh, provisions: &'a Provisions, fleet: &'a Fleet) -> Self {
        let mut assigned: BTreeMap<&NodeName, Vec<&Service>> = BTreeMap::new();
        for service in mesh.services.values() {
            for node in &service.nodes {
                assigned.entry(node).or_default().push(service);
            }
        }
        Self {
            mesh,
            provisions,
            fleet,
            uses: Uses::of(fleet),
            identities: &NONE,
            assigned,
            deployments: &NO_DEPLOYMENTS,
            schedule: None,
            goals: OnceLock::new(),
            lowest_serials: OnceLock::new(),
            shared: OnceLock::new(),
            serving: OnceLock::new(),
            listings: OnceLock::new(),
            tunnel_ends: OnceLock::new(),
            firewall_clients: OnceLock::new(),
        }
    }

    /// Sets the site identities.
    pub fn with_identities(mut self, identities: &'a Identities) -> Self {
        self.identities = identities;
        self
    }

    pub(crate) fn with_deployments(mut self, deployments: &'a Deployments) -> Self {
        self.deployments = deployments;
        for (node, name, held) in serving_at_former_locations(&self) {
            self.uses.add_bindings((node, name), held);
        }
        for job in &deployments.health.job_bindings {
            if super::rules::jobs::outlives_release(&self, job) {
                let id = &job.id;
                self.uses
                    .add(&id.provider, (&id.node, &id.consumer), &job.bound, true);
            }
        }
        self
    }

    pub(crate) fn with_schedule(mut self, schedule: &'a Schedule) -> Self {
        self.schedule = Some(schedule);
        self
    }

    /// Whether `node` keeps `service` as it is, because its restart belongs to a later wave.
    pub(super) fn is_deferred(&self, service: &ServiceName, node: &NodeName) -> bool {
        self.schedule
            .is_some_and(|schedule| schedule.is_deferred(service, node))
    }

    pub(super) fn restriction(
        &self,
        service: &ServiceName,
        node: &NodeName,
    ) -> Option<&'a Restriction> {
        self.schedule?.restriction(service, node)
    }

    pub(super) fn is_frozen(&self, service: &ServiceName, node: &NodeName) -> bool {
        self.restriction(service, node) == Some(&Restriction::Frozen)
    }

    pub(super) fn only_restarts(&self) -> bool {
        self.schedule
            .is_some_and(|schedule| schedule.restarted.is_some())
    }

    pub(crate) fn handovers(&self) -> &'a Handovers {
        &self.deployments.data.handovers
    }

    pub(super) fn outlook(&self) -> Option<Outlook> {
        self.schedule?.outlook
    }

    pub(super) fn is_lost_balancer(&self, node: &NodeName) -> bool {
        self.schedule
            .is_some_and(|schedule| schedule.lost_balancers.contains(node))
    }

    /// Whether `node` should have the declared service `name`: by the declaration, or as a balancer that rule 10 keeps.
    pub(super) fn is_assigned(&self, name: &ServiceName, node: &NodeName) -> bool {
        let service = self.mesh.services.get(name);
        service.is_some_and(|service| {
            service.nodes.contains(node) || self.handovers().has_extra_route(name, node)
        })
    }

    pub(super) fn lowest_serials(&self) -> &Slowest {
        self.lowest_serials.get_or_init(|| Slowest::of(self))
    }

    /// The services that are assigned to a machine, in order of name.
    pub fn services_on(&self, node: &NodeName) -> impl Iterator<Item = &'a Service> {
        self.assigned.get(node).into_iter().flatten().copied()
    }

    /// Whether the declared address or root differs from the one last reached. The new location may be empty or a
    /// different host, so this holds until a release is found or delivered there.
    pub fn is_elsewhere(&self, node: &NodeName) -> bool {
        is_elsewhere(self.mesh, self.machine(node), node)
    }

    /// Whether the state at the declared location is unknown: a send is unsettled, the location changed, or the token
    /// belongs to a first send that was rolled back elsewhere.
    pub fn is_uncertain(&self, node: &NodeName) -> bool {
        is_uncertain(self.mesh, self.fleet, node)
    }

    /// The instances of consumers that may have a binding to `provider`.
    pub(crate) fn bound_to(
        &self,
        provider: &ServiceName,
    ) -> impl Iterator<Item = (&'a ServiceName, &'a ServiceManifest)> {
        let held = self.fleet.values().flat_map(Machine::possible);
        held.filter(move |(_, held)| held.bindings.contains_key(provider))
    }

    /// The recorded state of `node`. Empty if it was never sent to.
    pub fn machine(&self, node: &NodeName) -> &'a Machine {
        self.fleet.get(node).unwrap_or(&UNKNOWN)
    }
}

fn is_elsewhere(mesh: &Mesh, machine: &Machine, node: &NodeName) -> bool {
    let Some(declared) = mesh.nodes.get(node) else {
        return false;
    };
    let sent = machine.sent.as_ref();
    !machine.left().is_empty() || sent.is_some_and(|sent| !sent.at.is_at(declared))
}

/// [`World::is_uncertain`], without indexing the mesh.
pub(crate) fn is_uncertain(mesh: &Mesh, fleet: &Fleet, node: &NodeName) -> bool {
    let machine = fleet.get(node).unwrap_or(&UNKNOWN);
    let put_back = machine.put_back.as_ref();
    let declared = mesh.nodes.get(node);
    machine.attempt.is_some()
        || is_elsewhere(mesh, machine, node)
        || declared.is_some_and(|node| put_back.is_some_and(|at| !at.is_at(node)))
}
