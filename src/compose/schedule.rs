//! The limits that a running push puts on composition. The push recomputes them before each round.
//!
//! Without a schedule, composition gives the state after the last round.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use super::tunnel::TunnelSchedule;
use crate::mesh::backup::BACKUP_SERVICE;
use crate::state::health::BindingId;
use crate::state::version::Version;
use crate::types::{NodeName, ServiceName};

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct Schedule {
    /// The open wave of each rollout. Only its machines change version.
    pub waves: BTreeMap<ServiceName, Wave>,
    /// The pending restarts of each service with `rollout`, other than those for a new version.
    /// A release may depend only on its own machine's entry, because the survey reuses releases composed without these.
    pub restarts: BTreeMap<ServiceName, RestartWave>,
    /// By consumer: the provider files that its new machines wait for.
    pub awaited_files: BTreeMap<ServiceName, Vec<AwaitedFiles>>,
    /// The changed bindings that have yet to log in. Their consumers wait.
    pub withheld_bindings: BTreeSet<BindingId>,
    /// The services that wait for a removal, and that none of their new machines has prepared.
    pub unprepared: BTreeSet<ServiceName>,
    /// The retained balancers that do not answer.
    pub lost_balancers: BTreeSet<NodeName>,
    /// The databases for which a move's new server gets no account yet, each after its provider and that machine.
    pub closed_databases: BTreeSet<(ServiceName, NodeName, String)>,
    pub tunnels: TunnelSchedule,
    /// Whether the operator has ordered a move.
    pub moves_data: bool,
    /// Set for a standby send.
    pub outlook: Option<Outlook>,
    /// Rule 13: the services that a failure in this push keeps from changing, by machine.
    pub restrictions: Restrictions,
    /// Rule 14: the services that keep their deployed version throughout this push.
    pub kept: Arc<Restrictions>,
    /// The machines whose `grid-backup` stays as it is, because its new key is refused or untested.
    pub held_backups: BTreeSet<NodeName>,
    /// Set by `grid restart`. Every release is then the acknowledged one, apart from the restart of this service.
    pub restarted: Option<ServiceName>,
}

/// By machine and service.
pub(crate) type Restrictions = BTreeMap<NodeName, BTreeMap<ServiceName, Restriction>>;

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Restriction {
    /// The service keeps this version, with current accounts and secrets.
    HeldVersion(Arc<Version>),
    /// The service stays as acknowledged, or absent. Only its grant list changes.
    Frozen,
}

/// The waits that a standby send takes to be over.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Outlook {
    AfterRemovals,
    /// The removals, and the waits for data.
    AfterMoves,
}

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct Wave {
    pub nodes: BTreeSet<NodeName>,
    /// Whether the wave's only machine runs the migration.
    pub migrates: bool,
}

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct RestartWave {
    /// The machines that restart the service in this round.
    pub nodes: BTreeSet<NodeName>,
    /// The machines that keep the service as it is until their wave.
    pub deferred: BTreeSet<NodeName>,
}

/// Undelivered files of a provider that name new machines of a consumer.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct AwaitedFiles {
    pub provider: ServiceName,
    /// The provider's machine that lacks the files.
    pub provider_node: NodeName,
    pub consumer_nodes: BTreeSet<NodeName>,
}

impl Schedule {
    pub fn is_in_version_wave(&self, node: &NodeName) -> bool {
        self.waves.values().any(|wave| wave.nodes.contains(node))
    }

    pub fn is_in_wave(&self, node: &NodeName) -> bool {
        self.is_in_version_wave(node)
            || self.restarts.values().any(|wave| wave.nodes.contains(node))
    }

    /// Whether `node` is in an open wave of `service`.
    pub fn has_wave(&self, service: &ServiceName, node: &NodeName) -> bool {
        self.waves
            .get(service)
            .is_some_and(|wave| wave.nodes.contains(node))
            || self
                .restarts
                .get(service)
                .is_some_and(|wave| wave.nodes.contains(node))
    }

    /// Gives `nodes` the target of `service`, as their waves will once the migration has run.
    pub fn open_wave(&mut self, service: &ServiceName, nodes: impl IntoIterator<Item = NodeName>) {
        let wave = Wave {
            nodes: nodes.into_iter().collect(),
            migrates: false,
        };
        if let Some(restarts) = self.restarts.get_mut(service) {
            restarts.deferred.retain(|node| !wave.nodes.contains(node));
        }
        self.waves.insert(service.clone(), wave);
    }

    /// Lets `nodes` restart `service`, as their waves will.
    pub fn open_restarts(
        &mut self,
        service: &ServiceName,
        nodes: impl IntoIterator<Item = NodeName>,
    ) {
        if let Some(wave) = self.restarts.get_mut(service) {
            wave.nodes.extend(nodes);
            wave.deferred.retain(|node| !wave.nodes.contains(node));
        }
    }

    pub fn without_waves(&self) -> Self {
        let mut closed = Self {
            waves: BTreeMap::new(),
            ..self.clone()
        };
        closed
            .restarts
            .values_mut()
            .for_each(|wave| wave.deferred.append(&mut wave.nodes));
        closed
    }

    pub fn is_deferred(&self, service: &ServiceName, node: &NodeName) -> bool {
        let wave = self.restarts.get(service);
        wave.is_some_and(|wave| wave.deferred.contains(node))
    }

    pub fn restriction(&self, service: &ServiceName, node: &NodeName) -> Option<&Restriction> {
        let [failed, kept] =
            [&self.restrictions, &*self.kept].map(|all| all.get(node)?.get(service));
        let is_bystander = self.restarted.as_ref().is_some_and(|name| name != service);
        let is_held = service.as_str() == BACKUP_SERVICE && self.held_backups.contains(node);
        if is_bystander || is_held || kept == Some(&Restriction::Frozen) {
            return Some(&Restriction::Frozen);
        }
        failed.or(kept)
    }

    pub fn withholds(
        &self,
        node: &NodeName,
        consumer: &ServiceName,
        provider: &ServiceName,
    ) -> bool {
        self.withheld_bindings
            .contains(&BindingId::new(node, consumer, provider))
    }

    pub fn files_awaited_by(&self, consumer: &ServiceName) -> &[AwaitedFiles] {
        self.awaited_files.get(consumer).map_or(&[], Vec::as_slice)
    }
}
