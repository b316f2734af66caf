//! Shared output of commands that edit the declaration or store: the changes, the machines now behind, and next steps.

use std::collections::{BTreeMap, BTreeSet};

use camino::Utf8Path;

use super::kept;
use crate::cli::context::{Context, Writing};
use crate::cli::exit::{CommandError, Exit};
use crate::cli::hints::mesh as mesh_hints;
use crate::cli::output::phrases;
use crate::cli::output::phrases::list;
use crate::cli::ui::Line;
use crate::cli::view::{ChangeView, Changed};
use crate::compose::rules::grants::shared_database;
use crate::compose::rules::services::revoked_accounts;
use crate::compose::{Composer, World};
use crate::mesh::{Loaded, Mesh};
use crate::ops::accounts::databases::closed_account_note;
use crate::ops::push::{previous_name, rename_warning};
use crate::provision::ProvisionId;
use crate::push::{Reason, Record, Survey, pending_lockouts, survey};
use crate::store::{Change, State, Store as _};
use crate::types::{NodeName, ServiceName};

/// Commits `changes` with a journal entry, then reports them.
pub(super) fn commit(
    context: &mut Context,
    mut writing: Writing,
    changes: Vec<Change>,
    changed: Vec<Changed>,
) -> crate::cli::Result {
    // A machine is behind relative to the checkout.
    if writing.loaded.service_errors.is_none() {
        writing.loaded.use_declared();
    }
    let composer = composer(context, &writing.folder, &writing.loaded);
    commit_with(context, writing, &composer, changes, changed)
}

/// A composer reads each secret once.
pub(super) fn composer(context: &Context, directory: &Utf8Path, loaded: &Loaded) -> Composer {
    let mesh = &loaded.mesh;
    Composer::new(
        mesh,
        context.sources_of(directory, loaded, &mesh.recipients),
    )
}

pub(super) fn commit_with(
    context: &mut Context,
    mut writing: Writing,
    composer: &Composer,
    changes: Vec<Change>,
    changed: Vec<Changed>,
) -> crate::cli::Result {
    context.commit(&mut writing, changes, [])?;
    let state = writing.store.load()?;
    context.use_stored_secrets(&state);
    report(context, composer, &writing.loaded, &state, changed, &[])
}

/// Prints the changes and the machines that are now behind. `untracked` may have a release that the store forgot.
pub(super) fn report(
    context: &mut Context,
    composer: &Composer,
    loaded: &Loaded,
    state: &State,
    changed: Vec<Changed>,
    untracked: &[NodeName],
) -> crate::cli::Result {
    let mesh = &loaded.mesh;
    let world = state.world(mesh);
    let missing = loaded.missing_sources.first().map(String::as_str);
    let (survey, (behind, mut held)) = if missing.is_some() {
        // Any machine may be behind, and a script must not skip its push.
        let (active, _) = split_by_hold(context, mesh, mesh.nodes.keys());
        (Survey::new(), (active, BTreeSet::new()))
    } else {
        let survey = survey(composer, &world);
        let behind = survey.iter().filter(|(_, summary)| summary.is_behind());
        let behind = split_by_hold(context, mesh, behind.map(|(node, _)| node));
        (survey, behind)
    };
    held.extend(changed.iter().filter_map(|changed| match changed {
        Changed::Held { node, .. } => Some(node.clone()),
        _ => None,
    }));
    let forgotten = untracked.iter().filter(|node| behind.contains(*node));
    let forgotten: BTreeSet<NodeName> = forgotten.cloned().collect();
    let mut hints = kept_hints(mesh, &survey, &changed);
    hints.extend(cut_hints(context, &world, &changed));
    hints.extend(downtime_hints(loaded, &changed));
    hints.extend(revoked_hints(&world, &changed));
    hints.extend(moved_provider_hints(&world, &changed));
    let closed =
        issued(&changed).filter_map(|id| closed_account_note(mesh, &state.provisions, &id));
    let closed: Vec<_> = closed.collect();
    let opens_nothing = !closed.is_empty() && closed.len() == changed.len();
    hints.extend(closed);
    let shared: Vec<_> = issued(&changed)
        .filter_map(|id| {
            let shared = shared_database(mesh, &state.provisions, &id.provider, &id.consumer)?;
            Some(Line::note(format!("{id} gets {shared}")))
        })
        .collect();
    let comes = deferred(&survey, &changed, &behind);
    let uncertain = survey.iter().filter(|(node, summary)| {
        behind.contains(*node) && summary.reasons.contains(&Reason::Uncertain)
    });
    let uncertain: Vec<String> = uncertain.map(|(node, _)| node.to_string()).collect();
    let view = ChangeView {
        changed,
        behind,
        comes,
    };
    let exit = match previous_name(mesh, &state.fleet) {
        Some((old, nodes)) if !view.behind.is_empty() && !context.ui.json => {
            show(context, &view, missing)?;
            let note = Line::note(rename_warning(mesh, old, &nodes));
            context.ui.note(&note);
            for hint in mesh_hints::renamed(old) {
                context.ui.hint(&hint);
            }
            Exit::Done
        }
        // The usual hint would lead to a fence, or to a push that leaves the accounts closed.
        _ if (!forgotten.is_empty() || opens_nothing) && !context.ui.json => {
            show(context, &view, missing)?;
            Exit::Done
        }
        _ => {
            let needs_no_code =
                view.changes_only_credentials(&Record::load(state)?.deployed, &state.fleet);
            conclude(context, &view, missing, needs_no_code)?
        }
    };
    if !context.ui.json {
        for note in &shared {
            context.ui.note(note);
        }
        if !uncertain.is_empty() && forgotten.is_empty() {
            context.ui.hint(&format!(
                "`grid status {}` shows the last failure on {}, which may need fixing first",
                uncertain.join(" "),
                list(&uncertain)
            ));
        }
        for hint in &hints {
            context.ui.hint(hint);
        }
        if !forgotten.is_empty() {
            let arguments: Vec<&str> = forgotten.iter().map(NodeName::as_str).collect();
            context.ui.hint(&format!(
                "the next push treats {} as new; a machine that still has its release is fenced (exit 8) until \
                 `grid push {} --take-over`",
                list(&forgotten),
                arguments.join(" ")
            ));
        }
        let only = match (held.first(), held.len()) {
            (Some(node), 1) => node.as_str(),
            _ => "NODE",
        };
        let until: BTreeSet<_> = held
            .iter()
            .map(|node| {
                let hold = mesh.nodes.get(node).and_then(|node| node.hold.as_ref());
                hold.and_then(|hold| hold.until)
            })
            .collect();
        let ends = match until.first() {
            Some(Some(day)) if until.len() == 1 => {
                format!("until {day} or")
            }
            _ => "until".to_owned(),
        };
        if !held.is_empty() {
            context.ui.hint(&format!(
                "pushes skip {} {ends} `grid unhold {only}`; commit the declaration to share the hold",
                list(&held)
            ));
        }
    }
    Ok(exit)
}

/// Hints for machines on hold whose secret was just rotated with `--cut`.
fn cut_hints(context: &Context, world: &World<'_>, changed: &[Changed]) -> Vec<String> {
    let is_cut = |id: &ProvisionId| {
        changed.iter().any(|changed| {
            matches!(changed, Changed::Rotated { provider, consumer, cut: true, .. }
                if *provider == id.provider && *consumer == id.consumer)
        })
    };
    let on_hold = pending_lockouts(world, context.today).into_iter();
    let cut = on_hold.map(|(node, mut ids)| {
        ids.retain(&is_cut);
        (node, ids)
    });
    cut.filter(|(_, ids)| !ids.is_empty())
        .map(|(node, ids)| {
            let (effect, fix) = (
                phrases::pending_lockout(&ids),
                mesh_hints::end_lockout(&node),
            );
            format!("{node} is on hold: {effect}. {fix}")
        })
        .collect()
}

/// Announces that a build may lengthen the downtime of a rotation with `--cut`.
fn downtime_hints(loaded: &Loaded, changed: &[Changed]) -> BTreeSet<String> {
    let consumers = changed.iter().filter_map(|changed| match changed {
        Changed::Rotated {
            consumer,
            cut: true,
            ..
        } => Some(consumer),
        _ => None,
    });
    consumers
        .filter(|name| loaded.mesh.application(name).build.is_some())
        .map(|name| format!("if the build of {name} copied the password, {name} is down until the push has built it again"))
        .collect()
}

/// Hints for services that were just unassigned but are still in use.
fn kept_hints(mesh: &Mesh, survey: &Survey, changed: &[Changed]) -> Vec<String> {
    let unassigned = changed.iter().filter_map(|changed| match changed {
        Changed::Unassigned { service, .. } => Some(service),
        _ => None,
    });
    let unassigned: BTreeSet<&ServiceName> = unassigned.collect();
    let hints = survey
        .iter()
        .filter(|(_, summary)| {
            summary
                .keeps
                .keys()
                .any(|service| unassigned.contains(service))
        })
        .map(|(node, summary)| (node, &summary.keeps));
    kept::hints(mesh, hints)
}

/// Prints `view` as JSON, or as text with a hint to push.
pub(super) fn finish(context: &mut Context, view: ChangeView) -> crate::cli::Result {
    conclude(context, &view, None, false)
}

/// `missing` is the error of a missing source, which makes `view.behind` a guess.
fn conclude(
    context: &mut Context,
    view: &ChangeView,
    missing: Option<&str>,
    needs_no_code: bool,
) -> crate::cli::Result {
    if context.ui.json {
        context.ui.json(view, false)?;
        if let Some(cause) = missing {
            context.ui.note(&Line::note(unknown_behind(cause)));
        }
        return Ok(Exit::Done);
    }
    show(context, view, missing)?;
    if !view.behind.is_empty() {
        context.ui.hint(if needs_no_code {
            "deploy the change with `grid push --keep-versions`"
        } else if missing.is_some() {
            "run `grid push --behind` from a checkout that has all sources"
        } else if view.is_no_change() {
            "`grid push --behind` sends to every machine that is behind"
        } else {
            "deploy the change with `grid push --behind`"
        });
    }
    Ok(Exit::Done)
}

fn unknown_behind(cause: &str) -> String {
    format!("cannot tell which machines are behind: {cause}")
}

fn show(
    context: &mut Context,
    view: &ChangeView,
    missing: Option<&str>,
) -> Result<(), CommandError> {
    let mut lines: Vec<Line> = view.changed.iter().map(Line::of).collect();
    if let Some(cause) = missing {
        lines.push(Line::of(unknown_behind(cause)));
    } else if !view.behind.is_empty() {
        let since = if view.is_no_change() {
            "nothing was changed; behind as before"
        } else {
            "behind now"
        };
        let mut text = format!("{since}: {}", list(&view.behind));
        for (node, services) in &view.comes {
            text.push_str(&format!("; {} will then start on {node}", list(services)));
        }
        lines.push(Line::of(text));
    }
    context.ui.results(&lines)?;
    Ok(())
}

/// Returns `(not on hold, on hold)`.
fn split_by_hold<'a>(
    context: &Context,
    mesh: &Mesh,
    nodes: impl Iterator<Item = &'a NodeName>,
) -> (BTreeSet<NodeName>, BTreeSet<NodeName>) {
    let is_on_hold = |node: &NodeName| {
        let node = mesh.nodes.get(node);
        node.is_some_and(|node| node.hold_in_force(context.today).is_some())
    };
    nodes.cloned().partition(|node| !is_on_hold(node))
}

/// Parses a name from the command line.
pub(super) fn name<N>(
    text: &str,
    parse: impl Fn(&str) -> Result<N, crate::types::NameError>,
) -> Result<N, CommandError> {
    parse(text).map_err(|error| CommandError::usage(format!("invalid name {text:?}: {error}")))
}

fn issued(changed: &[Changed]) -> impl Iterator<Item = ProvisionId> {
    changed.iter().filter_map(|changed| match changed {
        Changed::Minted {
            provider, consumer, ..
        }
        | Changed::ByHand {
            provider, consumer, ..
        }
        | Changed::AlreadyIssued {
            provider, consumer, ..
        } => Some(ProvisionId {
            provider: provider.clone(),
            consumer: consumer.clone(),
        }),
        _ => None,
    })
}

fn assigned(changed: &[Changed]) -> impl Iterator<Item = (&ServiceName, &BTreeSet<NodeName>)> {
    changed.iter().filter_map(|changed| match changed {
        Changed::Assigned { service, nodes, .. } => Some((service, nodes)),
        _ => None,
    })
}

/// Newly assigned services on machines that are not `behind` yet, because the service waits for a grant or for
/// removal from its previous machine.
fn deferred(
    survey: &Survey,
    changed: &[Changed],
    behind: &BTreeSet<NodeName>,
) -> BTreeMap<NodeName, BTreeSet<ServiceName>> {
    let mut deferred: BTreeMap<NodeName, BTreeSet<ServiceName>> = BTreeMap::new();
    for (service, nodes) in assigned(changed) {
        for node in nodes.difference(behind) {
            let summary = survey.get(node);
            if summary.is_some_and(|summary| summary.waits.contains_key(service)) {
                deferred
                    .entry(node.clone())
                    .or_default()
                    .insert(service.clone());
            }
        }
    }
    deferred
}

/// Hints for newly assigned services that have a revoked account.
fn revoked_hints(world: &World<'_>, changed: &[Changed]) -> Vec<String> {
    let services = assigned(changed).filter_map(|(name, _)| world.mesh.services.get(name));
    let accounts = services.flat_map(|service| revoked_accounts(world, service));
    let hints = accounts.map(|id| {
        let again = mesh_hints::reissue(&id);
        format!("{} will not start: {id} was revoked; {again}", id.consumer)
    });
    hints.collect()
}

/// Hints for moved providers with consumers outside the mesh, which must be given the new address manually.
fn moved_provider_hints(world: &World<'_>, changed: &[Changed]) -> Vec<String> {
    let moved = changed.iter().filter_map(|changed| match changed {
        Changed::Assigned {
            service,
            taken_from,
            ..
        } if !taken_from.is_empty() => Some(service),
        _ => None,
    });
    let accounts = moved.flat_map(|provider| {
        let all = world.provisions.of(provider);
        let by_hand = all.filter(|(_, provision)| provision.by_hand && !provision.is_revoked());
        by_hand.map(move |(consumer, _)| format!("{provider}/{consumer}"))
    });
    let hints = accounts.map(|id| {
        format!("{id} is used outside the mesh: `grid provisions {id} --show-secrets` shows its new address")
    });
    hints.collect()
}
