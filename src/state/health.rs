//! Verification failures that have not been repaired, and the tests that are due.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

use crate::mesh::Mesh;
use crate::types::{Digest, NodeName, SecretName, ServiceName};

/// A machine's failed checks, each with the number of the push that last found it.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct FailedChecks {
    /// A failure that is not attributed to a service.
    pub machine: Option<u64>,
    /// Failures by service.
    pub services: BTreeMap<ServiceName, u64>,
}

impl FailedChecks {
    /// No failures.
    pub const fn no() -> Self {
        Self {
            machine: None,
            services: BTreeMap::new(),
        }
    }

    /// Whether there are no failures.
    pub fn is_no(&self) -> bool {
        self.machine.is_none() && self.services.is_empty()
    }

    /// Records that `push` found a failure of `service`, or of the machine if `None`.
    pub fn found(&mut self, service: Option<ServiceName>, push: u64) {
        match service {
            None => self.machine = Some(push),
            Some(service) => {
                self.services.insert(service, push);
            }
        }
    }

    /// Clears failures after a successful send, except for the services that it `left` unchecked. The machine's own
    /// failure is cleared only if `all_was_verified`.
    pub fn leave(&mut self, all_was_verified: bool, left: impl Fn(&ServiceName) -> bool) {
        self.machine = self.machine.filter(|_| !all_was_verified);
        self.services.retain(|service, _| left(service));
    }

    /// The pushes that found the failures.
    pub fn pushes(&self) -> BTreeSet<u64> {
        let of_services = self.services.values().copied();
        self.machine.into_iter().chain(of_services).collect()
    }
}

/// The binding of `consumer` on `node` to `provider`.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub(crate) struct BindingId {
    pub node: NodeName,
    pub consumer: ServiceName,
    pub provider: ServiceName,
}

impl BindingId {
    pub fn new(node: &NodeName, consumer: &ServiceName, provider: &ServiceName) -> Self {
        Self {
            node: node.clone(),
            consumer: consumer.clone(),
            provider: provider.clone(),
        }
    }
}

/// A binding that a send replaces, and that a scheduled run may have started with. Its account counts as in use.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(crate) struct JobBinding {
    pub id: BindingId,
    pub bound: super::manifest::Bound,
    /// The process of each run, by systemd's ID for the run. Empty until the machine has been asked.
    pub runs: BTreeMap<String, String>,
}

/// The tests that are due, and the pushes that failed one. It is stored, so it may only gain optional fields.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct HealthRecords {
    /// The routes that a balancer may have got since their last test, which also orders their certificates.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub untested_routes: BTreeSet<(NodeName, ServiceName)>,
    /// For each machine: the clients that have not connected since its firewall changed.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub untested_firewalls: BTreeMap<NodeName, BTreeSet<NodeName>>,
    /// The bindings that have not logged in since their last change or failure.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub unproven_logins: BTreeSet<BindingId>,
    /// The providers that may have changed since their consumers' logins were tested.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub changed_providers: BTreeSet<ServiceName>,
    /// The changed providers, each with a machine that could not test its logins afterwards.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub skipped_retests: BTreeSet<(ServiceName, NodeName)>,
    /// The Redis providers whose server had the accounts of another mesh, at their last load or check on a machine.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub shared_servers: BTreeSet<(ServiceName, NodeName)>,
    /// The digest of each minted secret that has yet to reach all its readers. A take-over may still adopt theirs.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub provisional_secrets: BTreeMap<SecretName, Digest>,
    /// Every provider that this store has loaded, on any server.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub loaded_providers: BTreeSet<ServiceName>,
    /// The mode of the directories of each service with a `user`. It is missing while no machine has reported it.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub directories: BTreeMap<ServiceName, DirectoryMode>,
    /// The ports that were open before the firewall came, and on which the operator has not decided.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub open_ports: BTreeSet<(ServiceName, NodeName, u16)>,
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub job_bindings: BTreeSet<JobBinding>,
    /// For each unhealthy machine: the pushes that it has failed, by the digest of their targets, each with the
    /// machines that it left unfinished.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub failed_pushes: BTreeMap<NodeName, BTreeMap<Digest, BTreeSet<NodeName>>>,
    /// For each machine: the services whose pending change has failed there.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub failed_changes: BTreeMap<NodeName, BTreeMap<ServiceName, FailedChange>>,
    /// For each machine, by the digest of a release: the versions that a failure has left in that release. Only
    /// releases of grid before 0.3 wrote this.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub held_versions: BTreeMap<NodeName, BTreeMap<Digest, HeldVersions>>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum DirectoryMode {
    /// The service started so, or its key said so.
    Private,
    /// The machines that have reported had closed it. Others may differ.
    FoundPrivate,
    Open,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct FailedChange {
    /// `None` for a removal.
    pub version: Option<Digest>,
    /// The other services that had a pending change when this one first failed.
    pub companions: BTreeSet<ServiceName>,
    /// The push to which a rollback would end the failure, if the version itself is the cause.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub rollback_to: Option<u64>,
}

/// The version of each service, or `None` if the store does not keep it.
pub(crate) type HeldVersions = BTreeMap<ServiceName, Option<Digest>>;

impl HealthRecords {
    /// The held versions in the release that `machine` has acknowledged.
    pub fn held_on(&self, machine: &super::sent::Machine) -> Option<&HeldVersions> {
        let release = &machine.sent.as_ref()?.manifest;
        self.held_versions
            .get(&release.node)?
            .get(&release.digest())
    }

    /// The untested routes that are still assigned to their balancers.
    pub fn due_routes(&self, mesh: &Mesh) -> impl Iterator<Item = &(NodeName, ServiceName)> {
        self.untested_routes.iter().filter(|(node, name)| {
            let route = mesh.services.get(name);
            route.is_some_and(|route| route.nodes.contains(node))
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::compose::sample::name;

    fn found(services: &[Option<&str>]) -> FailedChecks {
        let mut checks = FailedChecks::no();
        for (service, push) in services.iter().zip(1..) {
            checks.found(service.map(name), push);
        }
        checks
    }

    #[test]
    fn send_that_verifies_service_clears_its_failed_check() {
        let mut checks = found(&[Some("broker"), Some("web")]);
        assert_eq!(checks.pushes(), [1, 2].into());
        checks.leave(false, |left| *left == name("web"));
        assert_eq!(checks, {
            let mut web = FailedChecks::no();
            web.found(Some(name("web")), 2);
            web
        });
        checks.leave(false, |left| *left == name("other"));
        assert!(checks.is_no());
    }

    #[test]
    fn machine_level_failure_clears_only_when_send_skips_nothing() {
        let mut checks = found(&[None, Some("web")]);
        checks.leave(false, |_| false);
        assert_eq!(checks, found(&[None]));
        checks.leave(true, |_| false);
        assert!(checks.is_no());
    }

    #[test]
    fn repeated_failure_records_latest_push() {
        let checks = found(&[Some("web"), None, Some("web")]);
        assert_eq!(checks.pushes(), [2, 3].into());
    }
}
