//! Routine pushes from CI, beside an operator's rollbacks and uncommitted hotfixes.

use std::collections::{BTreeMap, BTreeSet};

use grid::testing::operations::{self, Blobs};
use grid::testing::push::Verdict;
use grid::testing::types::Digest;
use proptest::collection::vec;
use proptest::prelude::*;

use super::declared::service;
use super::history::{Ended, History};
use super::plan::{self, Op, Plan, Whom};
use super::progress;
use super::rollouts::{self, version_of};

pub const TO_SEE: &[&str] = &[
    "rollback outlasts a new version",
    "rollback ended",
    "hotfix outlasts a push",
    "hotfix committed",
];

#[derive(Debug, Clone, Copy)]
pub enum TeamOp {
    /// A colleague commits a new version of the service.
    Merge(usize),
    /// CI pushes what is committed.
    Ci,
    Rollback(usize),
    EndRollback(usize),
    /// A laptop deploys an uncommitted version of the service.
    Hotfix(usize),
    CommitHotfixes,
}

/// The history's declaration is the committed one.
#[derive(Default)]
pub struct Team {
    last_version: u32,
    rollbacks: BTreeMap<usize, Rollback>,
    /// The laptop's uncommitted versions.
    hotfixes: BTreeMap<usize, u32>,
}

struct Rollback {
    target: BTreeSet<Digest>,
    withdrawn: Digest,
}

fn digest(index: usize, version: u32) -> Digest {
    Digest::of(format!("s{index} {version}").as_bytes())
}

fn running(history: &History, index: usize) -> BTreeSet<Digest> {
    let (name, machines) = (service(index), history.floor.machines.values());
    let instances = machines.filter_map(|machine| machine.running.get(&name));
    instances.map(|one| version_of(&name, one)).collect()
}

fn blobs(history: &History) -> Blobs {
    let services = history.declared.services.iter().enumerate();
    services
        .map(|(index, one)| (service(index), one.version.to_string()))
        .collect()
}

pub fn play(history: &mut History, op: &TeamOp) {
    let count = history.declared.services.len();
    history.team.last_version += 1;
    let new_version = history.team.last_version;
    match *op {
        TeamOp::Merge(index) => {
            history.declared.services[index % count].version = new_version;
            history.team.hotfixes.remove(&(index % count));
        }
        TeamOp::Ci => push(history, "ci", &BTreeMap::new()),
        TeamOp::Rollback(index) => roll_back(history, index % count),
        TeamOp::EndRollback(index) => {
            if history.team.rollbacks.remove(&(index % count)).is_some() {
                rollouts::end_rollback(history, &service(index % count));
                history.floor.coverage.saw("rollback ended");
            }
        }
        TeamOp::Hotfix(index) => {
            if !history.team.rollbacks.contains_key(&(index % count)) {
                history.team.hotfixes.insert(index % count, new_version);
                push(history, "laptop", &history.team.hotfixes.clone());
            }
        }
        TeamOp::CommitHotfixes => {
            for (index, version) in std::mem::take(&mut history.team.hotfixes) {
                history.declared.services[index].version = version;
                history.floor.coverage.saw("hotfix committed");
            }
        }
    }
}

fn roll_back(history: &mut History, index: usize) {
    // The operator has pulled, and the rollback withdraws a version that runs.
    let declared = digest(index, history.declared.services[index].version);
    if !history.team.hotfixes.is_empty() || running(history, index) != [declared].into() {
        return;
    }
    rollouts::request_rollback(history, &service(index), None);
    history.push(&progress::plan(Whom::Behind));
    let target = running(history, index);
    if !target.contains(&declared) {
        let rollback = Rollback {
            target,
            withdrawn: declared,
        };
        history.team.rollbacks.insert(index, rollback);
    }
}

/// Pushes the committed versions with the `uncommitted` ones in their place.
fn push(history: &mut History, checkout: &str, uncommitted: &BTreeMap<usize, u32>) {
    let (declaration, committed) = (history.declared.clone(), blobs(history));
    for (index, version) in uncommitted {
        history.declared.services[*index].version = *version;
    }
    let mut options = history.rollouts.options.clone();
    operations::from_checkout(&mut options, checkout, &committed, &blobs(history));
    let ended = history.push_from(&history.mesh(), options, &progress::plan(Whom::Behind));
    let is_done = matches!(&ended, Ended::Reported(report) if report.verdict() == Verdict::Done);
    let mut is_any_held = false;
    for index in 0..declaration.services.len() {
        let declared = digest(index, history.declared.services[index].version);
        let mut expected = BTreeSet::from([declared]);
        if let Some(rollback) = history.team.rollbacks.get(&index) {
            expected.clone_from(&rollback.target);
            // A push of the withdrawn version itself is no fault.
            if declared != rollback.withdrawn {
                is_any_held = true;
                history
                    .floor
                    .coverage
                    .saw("rollback outlasts a new version");
            }
        } else if let Some(version) = history.team.hotfixes.get(&index) {
            expected = [digest(index, *version)].into();
            if !expected.contains(&declared) {
                is_any_held = true;
                history.floor.coverage.saw("hotfix outlasts a push");
            }
        }
        if running(history, index) != expected {
            let what = format!("after a push from {checkout}, s{index} runs the wrong version");
            history.floor.violate(what);
        }
    }
    if is_done == is_any_held {
        let what = format!("a version is held: {is_any_held}, and the push is done: {is_done}");
        history.floor.violate(what);
    }
    history.declared = declaration;
}

pub fn plan() -> impl Strategy<Value = Plan> {
    let index = || 0..6_usize;
    let team = |ops: &[TeamOp]| ops.iter().copied().map(Op::Team).collect::<Vec<_>>();
    let events = prop_oneof![
        6 => index().prop_map(move |s| team(&[TeamOp::Merge(s), TeamOp::Ci])),
        3 => index().prop_map(move |s| team(&[TeamOp::Merge(s), TeamOp::Ci, TeamOp::Rollback(s)])),
        2 => index().prop_map(move |s| team(&[TeamOp::EndRollback(s), TeamOp::Ci])),
        2 => index().prop_map(move |s| team(&[TeamOp::Hotfix(s), TeamOp::Ci])),
        1 => Just(team(&[TeamOp::CommitHotfixes, TeamOp::Ci])),
        2 => (0..12_usize).prop_map(|n| vec![Op::Rotate(n), Op::Team(TeamOp::Ci)]),
        1 => Just(vec![Op::NewSecret, Op::Team(TeamOp::Ci)]),
    ];
    (1..=3_usize, vec(plan::service(), 2..=3), vec(events, 4..10)).prop_map(
        |(machines, services, events)| Plan {
            machines,
            services,
            ops: [vec![Op::Deploy], events.concat()].concat(),
        },
    )
}
