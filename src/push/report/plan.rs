//! Describes the steps of a push, as its planner returns them.

use std::collections::{BTreeMap, BTreeSet};

use super::restart_reasons::restart_reasons;
use crate::delivery::{applied_services, conditional_builds, skippable_steps};
use crate::push::action::{Action, ActionKind};
use crate::push::batch::ConditionalWork;
use crate::push::batch::{Batch, Send};
use crate::push::diff::{Account, accounts};
use crate::push::restarts::restarted_services;
use crate::push::step::Description;
use crate::state::manifest::{FileEntry, Grants, Manifest};
use crate::state::steps::BUILD;
use crate::types::{NodeName, ServiceName};

pub(crate) use crate::push::batch::Deferral;

const BUILD_EARLY: ActionKind = ActionKind {
    name: "build-early",
    verb: "meanwhile build",
};

/// One send to a machine.
#[derive(Debug, Clone, serde::Serialize, schemars::JsonSchema)]
pub(crate) struct PlannedSend {
    /// The machine.
    pub node: NodeName,
    /// The position in the round, counted from 0. The sends of one batch run in parallel.
    pub batch: usize,
    /// The services whose image is loaded first, unless the machine has it.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub images: Vec<ServiceName>,
    /// The steps that prepare the services, in order.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub steps: Vec<PlannedStep>,
    /// Further work that depends on the state of the machine.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub conditional: Vec<ConditionalWork>,
    /// The files that change, by absolute path or path in the release. Generated command scripts are omitted.
    pub files: BTreeMap<String, FileChange>,
    /// The grant lists that change, by provider.
    pub grants: BTreeMap<ServiceName, GrantChange>,
    /// The services whose `migrate` command runs.
    pub migrations: Vec<ServiceName>,
    /// The services that are new on the machine.
    pub starts: Vec<ServiceName>,
    /// The other services whose `apply` command runs, in order.
    pub restarts: Vec<ServiceName>,
    /// What has changed for each of `restarts`, such as "files" or "credentials". Empty for a requested restart.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub restart_reasons: BTreeMap<ServiceName, BTreeSet<&'static str>>,
    /// The services that are removed.
    pub removals: Vec<ServiceName>,
    /// The services that are watched afterwards, each with the time in seconds.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub soaks: BTreeMap<ServiceName, u64>,
    /// The services with `drain` that are restarted or removed.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub drains: BTreeMap<ServiceName, PlannedDrain>,
}

/// The drain of a service on one machine.
#[derive(Debug, Clone, serde::Serialize, schemars::JsonSchema)]
pub(crate) struct PlannedDrain {
    /// The service that runs the load balancers.
    pub via: ServiceName,
    /// The machines that run it.
    pub balancers: BTreeSet<NodeName>,
    /// Whether the service restarts undrained, because no other machine serves it.
    pub last: bool,
}

/// The change to a file.
#[derive(Debug, Clone, Copy, serde::Serialize, schemars::JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum FileChange {
    Added,
    Modified,
    Deleted,
}

/// The change to a grant list. Both lists are empty if only permissions change.
#[derive(Debug, Clone, serde::Serialize, schemars::JsonSchema)]
pub(crate) struct GrantChange {
    /// The accounts added.
    pub added: Vec<Account>,
    /// The accounts removed.
    pub removed: Vec<Account>,
}

/// A step that the machine may skip.
#[derive(Debug, Clone, serde::Serialize, schemars::JsonSchema)]
pub(crate) struct PlannedStep {
    /// The step, such as `setup` or `build`.
    pub step: &'static str,
    /// The service.
    pub service: ServiceName,
    /// The condition under which the machine skips the step.
    pub skipped_if: &'static str,
}

/// One round of a push.
#[derive(Debug, serde::Serialize, schemars::JsonSchema)]
#[schemars(rename = "RoundView")]
pub(crate) struct PlannedRound {
    /// The round, counted from 0 as in the events of `grid push`.
    pub round: usize,
    /// The sends, in the order of their batches.
    pub sends: Vec<PlannedSend>,
    /// The reason that each machine is not in the round's first batch.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub deferred: BTreeMap<NodeName, Deferral>,
}

/// A step other than a send.
#[derive(Debug, Clone, PartialEq, Eq, serde::Serialize, schemars::JsonSchema)]
pub(crate) struct PlannedAction {
    #[serde(flatten)]
    pub action: Action,
    /// The number of entries in `rounds` that have begun by then.
    pub after_rounds: usize,
}

#[derive(Debug, Default)]
pub(crate) struct Plan {
    pub rounds: Vec<PlannedRound>,
    pub actions: Vec<PlannedAction>,
}

impl Plan {
    pub(in crate::push) fn record(&mut self, description: Description<'_>) {
        match description {
            Description::Silent => {}
            Description::Actions(actions) => self.add(actions),
            Description::Batches(batches) => {
                for batch in batches {
                    record_batch(&mut self.rounds, batch);
                    self.add(early_builds(batch));
                }
            }
        }
    }

    fn add(&mut self, actions: impl IntoIterator<Item = Action>) {
        for action in actions {
            let action = PlannedAction {
                action,
                after_rounds: self.rounds.len(),
            };
            if !self.actions.contains(&action) {
                self.actions.push(action);
            }
        }
    }
}

fn early_builds(batch: &Batch) -> impl Iterator<Item = Action> {
    let sends = batch.early_builds.iter().flat_map(|builds| &builds.sends);
    sends.flat_map(|send| {
        let names = send.built_services().into_iter();
        names.map(|name| BUILD_EARLY.of(name, Some(send.node())))
    })
}

fn record_batch(rounds: &mut Vec<PlannedRound>, batch: &Batch) {
    if batch.is_verification || batch.sends.is_empty() {
        return;
    }
    let mut round = rounds
        .pop_if(|last| last.round == batch.round)
        .unwrap_or(PlannedRound {
            round: batch.round,
            sends: Vec::new(),
            deferred: BTreeMap::new(),
        });
    let number = round.sends.last().map_or(0, |last| last.batch + 1);
    round
        .sends
        .extend(batch.sends.iter().map(|send| describe(send, number)));
    round.deferred.extend(batch.deferred.clone());
    rounds.push(round);
}

fn describe(request: &Send, batch: usize) -> PlannedSend {
    let new = &request.bundle.manifest;
    let empty = Manifest {
        format: new.format,
        mesh: new.mesh.clone(),
        node: new.node.clone(),
        services: BTreeMap::new(),
        site: None,
    };
    let old: &Manifest = request.base.as_deref().map_or(&empty, |base| base);
    let only_in = |one: &Manifest, other: &Manifest| {
        let names = one.apply_order().into_iter();
        names
            .filter(|name| !other.services.contains_key(*name))
            .cloned()
            .collect()
    };
    let restarted = restarted_services(old, new);
    let is_disturbed =
        |name: &ServiceName| restarted.contains(name) || !new.services.contains_key(name);
    let drains = request
        .tasks
        .drains
        .iter()
        .filter(|(name, _)| is_disturbed(name))
        .map(|(name, task)| {
            let balancers = task
                .balancers
                .iter()
                .map(|one| one.node.name.clone())
                .collect();
            (
                name.clone(),
                PlannedDrain {
                    via: task.drain.via.clone(),
                    balancers,
                    last: task.is_last,
                },
            )
        });
    let steps = skippable_steps(&request.bundle, request.base.as_deref()).into_iter();
    let steps = steps.map(|(step, service)| PlannedStep {
        step: step.name,
        service: service.clone(),
        skipped_if: step.skipped_if.unwrap_or_default(),
    });
    let rebuilds = conditional_builds(&request.bundle, request.base.as_deref()).into_iter();
    let rebuilds = rebuilds.map(|service| PlannedStep {
        step: BUILD.name,
        service: service.clone(),
        skipped_if: "the last build copied no secret that changes",
    });
    let restarts = applied_services(old, new);
    PlannedSend {
        node: new.node.clone(),
        batch,
        images: request.images.keys().cloned().collect(),
        steps: steps.chain(rebuilds).collect(),
        conditional: request.conditional.clone(),
        soaks: request.soaks.iter().cloned().collect(),
        files: file_changes(old, new),
        grants: grant_changes(old, new, &request.bundle.goes_on),
        migrations: new.migrations().keys().cloned().collect(),
        starts: only_in(new, old),
        restart_reasons: restarts
            .iter()
            .map(|name| (name.clone(), restart_reasons(name, old, new)))
            .collect(),
        restarts,
        removals: only_in(old, new),
        drains: drains.collect(),
    }
}

fn files_by_path(manifest: &Manifest) -> BTreeMap<&str, &FileEntry> {
    let files = manifest
        .files()
        .filter(|file| !file.path.as_str().starts_with("commands/") && !file.numbers_first_copy());
    files
        .map(|file| {
            (
                file.install
                    .as_ref()
                    .map_or(file.path.as_str(), |path| path.as_str()),
                file,
            )
        })
        .collect()
}

fn file_changes(old: &Manifest, new: &Manifest) -> BTreeMap<String, FileChange> {
    let (old, new) = (files_by_path(old), files_by_path(new));
    let change = |path: &&str| {
        let change = match (old.get(*path), new.get(*path)) {
            (None, _) => FileChange::Added,
            (_, None) => FileChange::Deleted,
            (old, new) if old == new => return None,
            _ => FileChange::Modified,
        };
        Some(((*path).to_owned(), change))
    };
    old.keys().chain(new.keys()).filter_map(change).collect()
}

/// A provider that leaves closes its accounts, unless it is `continuing` elsewhere.
fn grant_changes(
    old: &Manifest,
    new: &Manifest,
    continuing: &BTreeSet<ServiceName>,
) -> BTreeMap<ServiceName, GrantChange> {
    let none = Grants::new();
    let change = |name: &ServiceName| {
        let [before, after] = [old, new].map(|manifest| {
            manifest
                .services
                .get(name)
                .and_then(|service| service.grants.as_ref())
                .unwrap_or(&none)
        });
        (before != after).then(|| {
            (
                name.clone(),
                GrantChange {
                    added: accounts(after, before),
                    removed: accounts(before, after),
                },
            )
        })
    };
    let closing = old
        .services
        .keys()
        .filter(|name| !continuing.contains(*name));
    new.services
        .keys()
        .chain(closing)
        .filter_map(change)
        .collect()
}
