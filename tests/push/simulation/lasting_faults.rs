//! Faults of one service that outlast a push, and the progress that its neighbours must make.

use std::collections::{BTreeMap, BTreeSet};

use grid::testing::push::{Problem, Report, Verdict};
use grid::testing::state::manifest::{Manifest, ServiceManifest};
use grid::testing::types::{Digest, NodeName, ServiceName};
use proptest::collection::vec;
use proptest::prelude::*;

use super::declared::service;
use super::floor::Floor;
use super::history::History;
use super::invariants::noted_unwell;
use super::plan::{self, Op, Plan, PushPlan};
use super::restarts::applied_files;
use super::rollouts::version_of;

pub const TO_SEE: &[&str] = &[
    "service down",
    "sent after a service failed",
    "version kept with a failed one",
    "neighbour current after a failure",
];

#[derive(Debug, Clone, Copy)]
pub enum LastingFault {
    /// No version of the service starts.
    Dead,
    /// The service gets a version that does not start.
    BadVersion,
}

#[derive(Default)]
pub struct LastingFaults {
    /// Whether nothing but one such fault at a time can keep a service from being current.
    pub is_only_obstacle: bool,
    dead: BTreeSet<ServiceName>,
    bad_versions: BTreeSet<Digest>,
    /// The services that had a pending version when another version first failed on a machine.
    companions: BTreeMap<(NodeName, Digest), BTreeSet<ServiceName>>,
    /// In this push: the services that failed on each machine, with their companions.
    blocked: BTreeMap<NodeName, BTreeSet<ServiceName>>,
    /// In this push: the services that a rollback failed to restore.
    pub down: Vec<(NodeName, ServiceName)>,
}

fn declared_version(floor: &Floor, name: &ServiceName) -> Option<Digest> {
    match &floor.mesh.services.get(name)?.files[0].content {
        grid::testing::mesh::FileContent::Inline(text) => Some(Digest::of(text.as_bytes())),
        _ => None,
    }
}

/// Replaces the lasting fault, or ends it.
pub fn set(history: &mut History, fault: Option<(usize, LastingFault)>) {
    let faults = &mut history.floor.lasting;
    faults.dead.clear();
    faults.bad_versions.clear();
    let Some((index, fault)) = fault else {
        return;
    };
    let index = index % history.declared.services.len();
    match fault {
        LastingFault::Dead => _ = faults.dead.insert(service(index)),
        LastingFault::BadVersion => {
            history.happens(&Op::Edit(index));
            let version = declared_version(&history.floor, &service(index));
            history.floor.lasting.bad_versions.extend(version);
        }
    }
}

impl Floor {
    pub fn fails_to_start(
        &self,
        node: &NodeName,
        name: &ServiceName,
        new: &ServiceManifest,
    ) -> bool {
        let old = self.machines[node].running.get(name);
        let restarts = old.is_none_or(|old| {
            old.again != new.again || applied_files(name, old) != applied_files(name, new)
        });
        restarts
            && (self.lasting.dead.contains(name)
                || self.lasting.bad_versions.contains(&version_of(name, new)))
    }

    /// Follows the rollback of `sent`.
    pub fn record_service_failure(&mut self, sent: &Manifest, name: &ServiceName) {
        let node = &sent.node;
        let running = &self.machines[node].running;
        let pending = running.iter().filter(|(name, running)| {
            declared_version(self, name) != Some(version_of(name, running))
        });
        let mut blocked: BTreeSet<_> = pending.map(|(name, _)| name.clone()).collect();
        // A version that has failed by itself is no companion of a later one.
        blocked.retain(|other| {
            let version = declared_version(self, other);
            let earlier =
                version.and_then(|version| self.lasting.companions.get(&(node.clone(), version)));
            earlier.is_none_or(|companions| companions.contains(name))
        });
        if blocked.contains(name) {
            let key = (node.clone(), version_of(name, &sent.services[name]));
            blocked = self
                .lasting
                .companions
                .entry(key)
                .or_insert(blocked)
                .clone();
        } else {
            blocked = [name.clone()].into();
        }
        // A companion that has failed before has companions of its own.
        for _ in running {
            for other in blocked.clone() {
                let version = declared_version(self, &other).filter(|declared| {
                    running
                        .get(&other)
                        .is_some_and(|now| version_of(&other, now) != *declared)
                });
                let earlier = version
                    .and_then(|version| self.lasting.companions.get(&(node.clone(), version)));
                blocked.extend(earlier.into_iter().flatten().cloned());
            }
        }
        self.lasting
            .blocked
            .entry(node.clone())
            .or_default()
            .extend(blocked);
        if self.lasting.dead.contains(name) && running.contains_key(name) {
            self.lasting.down.push((node.clone(), name.clone()));
            self.coverage.saw("service down");
        }
    }

    pub fn check_further_send(&mut self, sent: &Manifest) {
        let Some(blocked) = self.lasting.blocked.get(&sent.node).cloned() else {
            return;
        };
        self.coverage.saw("sent after a service failed");
        for name in &blocked {
            let old = self.machines[&sent.node].running.get(name);
            let Some((old, new)) = old
                .zip(sent.services.get(name))
                .filter(|_| self.lasting.is_only_obstacle)
            else {
                continue;
            };
            if version_of(name, old) != version_of(name, new) {
                self.violate(format!("{name} is parted from the others of {blocked:?}"));
            } else if blocked.len() > 1 {
                self.coverage.saw("version kept with a failed one");
            }
        }
    }
}

pub fn after_push(history: &mut History, plan: &PushPlan, report: Option<&Report>) {
    let floor = &mut history.floor;
    let blocked = std::mem::take(&mut floor.lasting.blocked);
    let down = std::mem::take(&mut floor.lasting.down);
    let Some(report) = report else {
        return;
    };
    let mut unwell = noted_unwell(&history.store.borrow().state.fleet);
    for (node, name) in down
        .into_iter()
        .filter(|_| floor.lasting.is_only_obstacle)
        .collect::<Vec<_>>()
    {
        if !unwell
            .get(&node)
            .is_some_and(|services| services.contains_key(&Some(name.clone())))
        {
            floor.violate(format!("{name} on {node} is down, and counts as healthy"));
        }
    }
    for (node, blocked) in &blocked {
        // A further send checks no frozen service, which only the controller knows.
        floor
            .unwell
            .insert(node.clone(), unwell.remove(node).unwrap_or_default());
        if report.verdict() == Verdict::Done || !report.failed.contains_key(node) {
            floor.violate(format!("the failure on {node} is not reported"));
        }
        let is_undisturbed = plan.faults.is_empty()
            && !plan.take_over
            && matches!(report.failed.get(node), Some(Problem::RolledBack { .. }));
        if is_undisturbed {
            check_closed_accounts(floor, node);
        }
        if floor.lasting.is_only_obstacle {
            check_neighbours(floor, report, node, blocked);
        }
    }
}

fn check_closed_accounts(floor: &mut Floor, node: &NodeName) {
    let state = floor.store.borrow().state.clone();
    // An unfinished take-over gets no further send.
    if state.fleet[node]
        .sent
        .as_ref()
        .is_none_or(|sent| sent.is_foreign || sent.is_hearsay)
    {
        return;
    }
    for (provider, list) in floor.machines[node].loaded.clone() {
        let is_forgotten = floor.given_up.contains(&(node.clone(), provider.clone()));
        for grant in list.iter().filter(|_| !is_forgotten) {
            let account = state.provisions.get(&provider, &grant.consumer);
            if account.is_some_and(|account| !account.is_live(grant.generation)) {
                floor.violate(format!(
                    "{provider} on {node} still has a closed account of {}",
                    grant.consumer
                ));
            }
        }
    }
}

fn check_neighbours(
    floor: &mut Floor,
    report: &Report,
    node: &NodeName,
    blocked: &BTreeSet<ServiceName>,
) {
    let provisions = floor.store.borrow().state.provisions.clone();
    for (name, running) in floor.machines[node].running.clone() {
        let waits = report
            .waiting
            .get(node)
            .is_some_and(|waits| waits.contains_key(&name));
        if waits || floor.lasting.dead.contains(&name) || floor.is_taken_away(&name) {
            continue;
        }
        if !blocked.contains(&name)
            && declared_version(floor, &name) != Some(version_of(&name, &running))
        {
            floor.violate(format!(
                "{name} on {node} lacks its version beside {blocked:?}"
            ));
        }
        for (provider, bound) in &running.bindings {
            if provisions.get(provider, &name).unwrap().newest().generation != bound.generation {
                floor.violate(format!(
                    "{name} on {node} lacks its newest account of {provider}"
                ));
            }
        }
        floor.coverage.saw("neighbour current after a failure");
    }
}

fn fault() -> impl Strategy<Value = Op> {
    let kind = prop_oneof![Just(LastingFault::Dead), Just(LastingFault::BadVersion)];
    proptest::option::weighted(0.85, (0..6_usize, kind)).prop_map(Op::Lasting)
}

/// Deployed services that stay on one or two machines, so that their progress can be predicted.
fn settled_plan() -> impl Strategy<Value = Plan> {
    let push = |whom| Op::Push(super::progress::plan(whom));
    let op = prop_oneof![
        8 => plan::whom().prop_map(push),
        3 => fault(),
        5 => (0..6_usize).prop_map(Op::Edit),
        3 => (0..12_usize).prop_map(Op::Rotate),
        2 => (0..12_usize).prop_map(Op::Cut),
        1 => (0..12_usize).prop_map(Op::Revoke),
    ];
    (
        1..=2_usize,
        vec(plan::service(), 3..=5),
        fault(),
        vec(op, 6..20),
    )
        .prop_map(move |(machines, services, fault, ops)| Plan {
            machines,
            services,
            ops: [vec![Op::ExpectProgress, push(plan::Whom::All), fault], ops].concat(),
        })
}

pub fn plan() -> impl Strategy<Value = Plan> {
    let any = prop_oneof![plan::plan().boxed(), plan::plan_with_leaders().boxed()];
    let mixed = (any, vec((0..40_usize, fault()), 1..4)).prop_map(|(mut plan, faults)| {
        for (at, fault) in faults {
            plan.ops.insert(at % plan.ops.len(), fault);
        }
        plan
    });
    prop_oneof![settled_plan().boxed(), mixed.boxed()]
}
