//! Tests the users of restored data. A worker or a neighbour that was already down is only a warning.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::{Duration, Instant};

use jiff::civil::Date;

use super::Restore;
use crate::compose::rules::data::is_data_server;
use crate::data::consumers::web_unit;
use crate::delivery::Couriers;
use crate::delivery::traffic::TrafficControl;
use crate::delivery::traffic::health::{HealthReport, HealthTest};
use crate::mesh::application::unit_prefix;
use crate::mesh::copies::parse_copy_name;
use crate::ops::data::DataFailure;
use crate::push::health_test;
use crate::types::{FindingKind, NodeName, ServiceName};

/// A process that crashed while it was shut out counts as unhealthy for 10 seconds after its restart.
const RECOVERY_TIME: Duration = Duration::from_secs(30);

/// A fault that does not fail a restore if it precedes that.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum EarlierFault {
    /// Any fault of a consumer whose database is not replaced.
    Neighbour,
    /// This unit is down.
    Worker(String),
}

impl Restore<'_> {
    /// Records the faults of a server's consumers. Must precede [`Self::run`].
    pub fn observe_users(&mut self, couriers: &Couriers, today: Date) {
        if !is_data_server(self.control.service) {
            return;
        }
        let mut test = self.health_test(today);
        // A balancer's test would wait for the servers that are down.
        test.backends.clear();
        let report = self.machines(couriers).health_report(&test);
        for instance in report.failures.keys() {
            if let Some(fault) = self.classify(instance, &report) {
                self.earlier_faults.insert(instance.clone(), fault);
            }
        }
    }

    fn classify(
        &self,
        instance: &(NodeName, ServiceName),
        report: &HealthReport,
    ) -> Option<EarlierFault> {
        let (_, user) = instance;
        let mesh = self.control.mesh;
        let consumption = mesh
            .services
            .get(user)?
            .consumes
            .get(&self.control.service.name)?;
        let database = consumption.wants.database_of(user);
        if self
            .plan
            .replacements
            .iter()
            .all(|one| one.item.database() != database)
        {
            return Some(EarlierFault::Neighbour);
        }
        let unit = report.failed_units.get(instance)?.as_str();
        let (copy, _) = unit
            .strip_prefix(&unit_prefix(&mesh.name, user))?
            .split_once('.')?;
        let process = mesh.application(user).run.get(&parse_copy_name(copy)?.0)?;
        let is_worker = process.socket.is_none() && web_unit(mesh, user).as_deref() != Some(unit);
        is_worker.then(|| EarlierFault::Worker(unit.to_owned()))
    }

    fn is_earlier(&self, instance: &(NodeName, ServiceName), report: &HealthReport) -> bool {
        let earlier = self.earlier_faults.get(instance);
        earlier.is_some() && earlier == self.classify(instance, report).as_ref()
    }

    /// Tests the service and its consumers, gives them time to reconnect, and describes the unhealthy ones.
    pub fn test_users(&self, couriers: &Couriers, today: Date) -> Vec<DataFailure> {
        let (machines, mut test) = (self.machines(couriers), self.health_test(today));
        // In one test, a worker that is down would hide the balancer's verdict on its service.
        let balancers = HealthTest {
            backends: std::mem::take(&mut test.backends),
            retained: test.retained.clone(),
            ..HealthTest::default()
        };
        let deadline = Instant::now() + RECOVERY_TIME;
        let (earlier, new) = loop {
            let (mut earlier, mut new) = (BTreeMap::new(), BTreeMap::new());
            for report in [&test, &balancers].map(|test| machines.health_report(test)) {
                for (instance, failure) in &report.failures {
                    let group = if self.is_earlier(instance, &report) {
                        &mut earlier
                    } else {
                        &mut new
                    };
                    group.entry(instance.clone()).or_insert(failure.clone());
                }
            }
            if new.is_empty() || Instant::now() >= deadline || self.control.gate.is_shut() {
                break (earlier, new);
            }
            std::thread::sleep(Duration::from_secs(1));
        };
        for ((node, user), failure) in &earlier {
            let cause = &failure.cause;
            let text =
                format!("{user} is unhealthy on {node}, as it was before the restore: {cause}");
            (self.control.note)(FindingKind::Health.warning(text).of(user).on(node));
        }
        new.iter()
            .map(|((node, user), failure)| {
                DataFailure::new(Some(user), &failure.cause)
                    .during(format!("{user} is unhealthy on {node}"))
            })
            .collect()
    }

    fn health_test(&self, today: Date) -> HealthTest {
        let mesh = self.control.mesh;
        let subjects = self.users().flat_map(|user| {
            user.nodes
                .iter()
                .map(|node| (node.clone(), user.name.clone()))
        });
        let is_reachable = |node: &NodeName| {
            mesh.nodes
                .get(node)
                .is_some_and(|node| node.hold_in_force(today).is_none())
        };
        health_test(&self.state.world(mesh), &subjects.collect(), is_reachable)
    }

    fn machines(&self, couriers: &Couriers) -> TrafficControl {
        TrafficControl {
            machines: Arc::new(couriers.clone()),
            secrets: self.control.secrets.clone(),
        }
    }
}
