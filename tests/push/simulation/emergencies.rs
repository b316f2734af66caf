//! `push --keep-versions` and the push of `restore --all`, from checkouts with undeployed edits.
//!
//! The history's declaration stays the deployed one. So every invariant of a plain push applies too, among them that a
//! complete push leaves current accounts.

use std::collections::BTreeMap;

use grid::testing::operations;
use grid::testing::push::Verdict;
use grid::testing::types::{Digest, NodeName, ServiceName};
use proptest::collection::{btree_set, vec};
use proptest::prelude::*;

use super::declared::machine;
use super::history::{Ended, History};
use super::plan::{self, Op, Plan, PushPlan, Whom};
use super::progress;
use super::rollouts::{secret_value, version_of};

pub const TO_SEE: &[&str] = &[
    "emergency done",
    "emergency incomplete",
    "new secret delivered",
    "service recovered",
];

#[derive(Debug, Clone, Copy)]
pub enum Emergency {
    KeepVersions {
        is_outdated: bool,
    },
    /// This machine is lost, and replaced by an empty one.
    Recovery(usize),
}

pub fn deploy(history: &mut History) {
    history.declared.has_secret = true;
    history.rollouts.options.keeps_all_versions = true;
    // Every service starts: one that never ran has no deployed version.
    for (index, service) in history.declared.services.iter_mut().enumerate() {
        if service.machines.is_empty() {
            service.machines.insert(index % history.declared.machines);
        }
    }
    history.push(&progress::plan(Whom::All));
}

fn running(history: &History) -> BTreeMap<(NodeName, ServiceName), Digest> {
    let mut versions = BTreeMap::new();
    for (node, machine) in &history.floor.machines {
        for (name, service) in &machine.running {
            versions.insert((node.clone(), name.clone()), version_of(name, service));
        }
    }
    versions
}

pub fn play(history: &mut History, kind: Emergency, edits: &[Op], plan: &PushPlan) {
    let deployed = history.declared.clone();
    for edit in edits {
        history.happens(edit);
    }
    let checkout = history.mesh();
    history.declared = deployed;
    let mut options = history.rollouts.options.clone();
    let mut lost = running(history);
    match kind {
        Emergency::KeepVersions { is_outdated } => {
            operations::keep_versions(&mut options, is_outdated);
            lost.clear();
        }
        Emergency::Recovery(index) => {
            let lost_machine = machine(index % history.declared.machines);
            lost.retain(|(node, _), _| *node == lost_machine);
            history.happens(&Op::Empty(index));
            options.recovers = true;
        }
    }
    let ended = history.push_from(&checkout, options, plan);
    check_versions(history);
    let Ended::Reported(report) = ended else {
        return;
    };
    if report.verdict() != Verdict::Done {
        history.floor.coverage.saw("emergency incomplete");
        // An outdated checkout may have a former value of a secret.
        let distrusts_secret = matches!(kind, Emergency::KeepVersions { is_outdated: true })
            && history.rollouts.secret > 0;
        let is_disturbed = !plan.faults.is_empty() || !history.floor.down.is_empty();
        if !is_disturbed && !distrusts_secret && report.waiting.is_empty() {
            let what = format!("an emergency without an obstacle is incomplete: {report:?}");
            history.floor.violate(what);
        }
        return;
    }
    history.floor.coverage.saw("emergency done");
    check_secrets(history);
    let now = running(history);
    for ((node, name), version) in lost {
        if now.get(&(node.clone(), name.clone())) == Some(&version) {
            history.floor.coverage.saw("service recovered");
        } else if report.revoked.is_empty() {
            let what = format!("the recovery has not started what ran of {name} on {node}");
            history.floor.violate(what);
        }
    }
}

/// No machine has an undeployed version or placement.
fn check_versions(history: &mut History) {
    for ((node, name), version) in running(history) {
        let index = super::declared::index_of(&name);
        let deployed = &history.declared.services[index];
        let text = format!("s{index} {}", deployed.version);
        let is_placed = deployed.machines.iter().any(|one| machine(*one) == node);
        if version != Digest::of(text.as_bytes()) || !is_placed {
            let what = format!("an undeployed edit of {name} has reached {node}");
            history.floor.violate(what);
        }
    }
}

fn check_secrets(history: &mut History) {
    let current = Digest::of(secret_value(history.rollouts.secret).as_bytes());
    let mut stale = Vec::new();
    for (node, machine) in &history.floor.machines {
        for (name, service) in &machine.running {
            let path = format!("services/{name}/key");
            let key = service.files.iter().find(|file| file.path.as_str() == path);
            if key.map(|file| file.sha256) != Some(current) {
                stale.push(format!("done, but {name} on {node} has a former secret"));
            }
        }
    }
    if history.rollouts.secret > 0 {
        history.floor.coverage.saw("new secret delivered");
    }
    for what in stale {
        history.floor.violate(what);
    }
}

fn edit() -> impl Strategy<Value = Op> {
    let service = || 0..6_usize;
    prop_oneof![
        4 => service().prop_map(Op::Edit),
        2 => (service(), btree_set(0..5_usize, 1..3)).prop_map(|(s, on)| Op::Assign(s, on)),
        1 => service().prop_map(Op::Unassign),
        1 => service().prop_map(Op::Withdraw),
        2 => (service(), 0..3_usize, any::<u8>()).prop_map(|(s, n, to)| Op::Want(s, n, to)),
        2 => (service(), service()).prop_map(|(c, p)| Op::Consume(c, p)),
        1 => service().prop_map(Op::Provide),
    ]
}

pub fn plan() -> impl Strategy<Value = Plan> {
    let keep_versions = (any::<bool>(), vec(edit(), 0..4), plan::push_plan()).prop_map(
        |(is_outdated, edits, push)| {
            vec![Op::Emergency(
                Emergency::KeepVersions { is_outdated },
                edits,
                push,
            )]
        },
    );
    let recovery = (0..5_usize, vec(edit(), 0..4)).prop_map(|(index, edits)| {
        let push = progress::plan(Whom::All);
        vec![
            Op::Up,
            Op::Emergency(Emergency::Recovery(index), edits, push),
        ]
    });
    let event = prop_oneof![
        3 => Just(Op::NewSecret),
        3 => (0..12_usize).prop_map(Op::Rotate),
        2 => (0..12_usize).prop_map(Op::Cut),
        1 => (0..12_usize).prop_map(Op::Revoke),
        2 => (0..6_usize, 0..6_usize).prop_map(|(p, c)| Op::Issue(p, c)),
        1 => (0..5_usize).prop_map(Op::Down),
        2 => Just(Op::Up),
    ];
    let events = prop_oneof![6 => event.prop_map(|op| vec![op]), 4 => keep_versions, 1 => recovery];
    (2..=3_usize, vec(plan::service(), 2..=4), vec(events, 6..18)).prop_map(
        |(machines, services, events)| Plan {
            machines,
            services,
            ops: [vec![Op::Deploy], events.concat()].concat(),
        },
    )
}
