//! `grid forget`.

mod volume;

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use camino::Utf8Path;
use clap::Args;

use super::change::{composer, name, report};
use crate::cli::context::Context;
use crate::cli::exit::CommandError;
use crate::cli::output::phrases::{list, short_list};
use crate::cli::ui::Line;
use crate::cli::view::Changed;
use crate::compose::sources::Sources;
use crate::mesh::{Loaded, Mesh};
use crate::ops::forget::{Scope, forgettable, unfinished_handover};
use crate::state::sent::Machine;
use crate::store::{State, Store as _};
use crate::types::{NodeName, ServiceName, nearest};

/// Arguments of `grid forget`.
#[derive(Debug, Args)]
#[command(after_help = "Examples:\n  \
        grid forget eridanus --yes                  a permanently lost machine\n  \
        grid forget eridanus --service billing      let a moved service start elsewhere\n  \
        grid forget eridanus --left-behind          clear the warning about a former address or root\n  \
        grid forget @attic --yes                    all machines with a tag\n  \
        grid forget --volume app                    its data is no longer on a volume\n\n\
        No machine is contacted, except with --volume. The next push closes accounts that only this machine used, and starts services that \
        were waiting to move off it.\n\n\
        Secrets are not changed: a service that returns, or also runs elsewhere, keeps its account. If the machine may be \
        compromised, run `grid rotate PROVIDER/CONSUMER --cut` or `grid revoke` for each of its accounts.\n\n\
        If the machine is still alive, its services keep running and it refuses pushes until \
        `grid push NODE --take-over`.")]
pub struct Arguments {
    /// Machine name or @TAG
    #[arg(required_unless_present = "volume")]
    node: Option<String>,
    // Accepted only so that the error can suggest --service.
    #[arg(hide = true)]
    more: Vec<String>,
    /// Forget only this service on the machine
    #[arg(long)]
    service: Option<String>,
    /// Forget only the files left at a former address or root
    #[arg(long, conflicts_with = "service")]
    left_behind: bool,
    /// Let SERVICE start without a volume that its `persist` paths were on. Contacts its machines
    #[arg(long, value_name = "SERVICE", conflicts_with_all = ["node", "service", "left_behind"])]
    volume: Option<String>,
}

pub(super) fn run(context: &mut Context, arguments: &Arguments) -> crate::cli::Result {
    if let Some(service) = &arguments.volume {
        return volume::run(context, service);
    }
    let node = arguments.node.as_deref().unwrap_or_default();
    let scope = match &arguments.service {
        Some(text) => Scope::Service(name(text, ServiceName::new)?),
        None if arguments.left_behind => Scope::LeftBehind,
        None => Scope::Machine,
    };
    check_single_machine(node, &arguments.more)?;
    // Confirm before locking, so that an open prompt does not block pushes.
    let confirmed = if context.yes {
        None
    } else {
        Some(confirm(context, node, &scope)?)
    };
    let mut writing = context.writing("forget", Duration::ZERO)?;
    let mesh = &writing.loaded.mesh;
    let known = find(context, &writing.folder, mesh, &writing.state, node, &scope)?;
    if confirmed.is_some_and(|confirmed| confirmed != known) {
        return Err(CommandError::failed(format!(
            "nothing was forgotten: the state of {} changed before you confirmed",
            list(known.iter().map(|(node, _)| node))
        ))
        .hint("check `grid status`, then run this command again"));
    }
    for (node, _) in known.iter().filter(|_| matches!(scope, Scope::Machine)) {
        check_handovers(&writing.loaded, &writing.state, node)?;
    }
    let untracked = match scope {
        Scope::Machine => declared_names(mesh, &known),
        Scope::Service(_) | Scope::LeftBehind => Vec::new(),
    };
    let changes = known
        .iter()
        .map(|(node, machine)| scope.change(node, machine));
    let touched = known
        .iter()
        .map(|(node, _)| (node.clone(), scope.touched()));
    let mut gone = Vec::new();
    if matches!(scope, Scope::Machine) {
        gone.extend(known.iter().map(|(node, _)| node));
    }
    let sources: Arc<dyn Sources> =
        context.sources_of(&writing.folder, &writing.loaded, &writing.sealed_for);
    let stored = (&writing.state, &mut writing.store as _);
    let record = crate::ops::forget::keep_records((&writing.loaded, &sources), stored, &gone)?;
    context.commit(&mut writing, changes.chain(record).collect(), touched)?;
    let state = writing.store.load()?;
    for (node, machine) in &known {
        if let Some(note) = scope.tunnel_note(&writing.loaded.mesh, node, machine) {
            context.ui.note(&Line::note(note));
        }
        let mesh = &writing.loaded.mesh;
        let mut warnings = scope.daemon_warnings(mesh, node, machine);
        warnings.extend(scope.certificate_warning((mesh, &state), node, machine));
        for warning in warnings {
            context.ui.note(&Line::finding(&warning));
        }
    }
    let changed = known.into_iter().map(|(node, machine)| match &scope {
        Scope::Machine => Changed::Forgotten {
            node,
            service: None,
            held: machine.declarable().cloned().collect(),
        },
        Scope::Service(service) => Changed::Forgotten {
            node,
            service: Some(service.clone()),
            held: BTreeSet::new(),
        },
        Scope::LeftBehind => Changed::ForgottenLeftBehind { node },
    });
    let composer = composer(context, &writing.folder, &writing.loaded);
    report(
        context,
        &composer,
        &writing.loaded,
        &state,
        changed.collect(),
        &untracked,
    )
}

fn check_handovers(loaded: &Loaded, state: &State, node: &NodeName) -> Result<(), CommandError> {
    let Some((new, service)) = unfinished_handover(loaded, state, node) else {
        return Ok(());
    };
    Err(CommandError::failed(format!(
        "nothing was forgotten: {service} is leaving {node}, and a take-over as {new} would stop it before its successor works"
    ))
    .hint(format!(
        "rename {new} back to {node} until {service} has left; if {service} may stop, run `grid forget {node} --service {service}` first"
    )))
}

/// The names under which the machines are declared now, which differ after a rename.
fn declared_names(mesh: &Mesh, known: &[(NodeName, Machine)]) -> Vec<NodeName> {
    let names = known.iter().filter_map(|(node, machine)| {
        if mesh.nodes.contains_key(node) {
            Some(node)
        } else {
            machine.declared_there(mesh)
        }
    });
    names.cloned().collect()
}

/// Prompts for confirmation without the lock. Returns the machine records that the user confirmed.
fn confirm(
    context: &mut Context,
    node: &str,
    scope: &Scope,
) -> Result<Vec<(NodeName, Machine)>, CommandError> {
    let reading = context.reading()?;
    let mesh = &reading.loaded.mesh;
    let known = find(context, &reading.folder, mesh, &reading.state, node, scope)?;
    let names = list(known.iter().map(|(node, _)| node));
    let question = match scope {
        Scope::LeftBehind => {
            format!("Forget the files left at former addresses or roots of {names}?")
        }
        Scope::Machine => format!(
            "Forget {names} and all services there? A live machine will be fenced (exit 8); to decommission it, \
             unassign its services and push first."
        ),
        Scope::Service(service) => format!("Forget {service} on {names}?"),
    };
    // A machine that is still declared would be fenced on the next push.
    let is_empty = known.iter().all(|(node, machine)| {
        machine.declarable().next().is_none() && !mesh.nodes.contains_key(node)
    });
    match context.ui.ask(&question) {
        Some(true) => Ok(known),
        Some(false) => Err(CommandError::failed("nothing was forgotten")),
        None => Err(CommandError::usage(
            "this cannot be undone; pass --yes to confirm without a terminal",
        )
        .hint(match scope {
            Scope::LeftBehind => "the files stay, and may be the only copy; --yes clears the warning",
            Scope::Service(_) => "once the service is gone, --yes unblocks services waiting for its removal",
            Scope::Machine if is_empty => "no services are recorded there; --yes removes the machine from the store",
            Scope::Machine => "forget only machines that are gone or renamed: a live one then needs `grid push NODE --take-over`. To decommission \
                it, run `grid unassign SERVICE` for its services, push, then remove it from mesh.toml",
        })),
    }
}

/// Rejects `NODE SERVICE`, `NODE/SERVICE` and multiple machines.
fn check_single_machine(node: &str, more: &[String]) -> Result<(), CommandError> {
    let (node, service) = match (node.split_once('/'), more) {
        (None, []) => return Ok(()),
        (Some((node, service)), []) => (node, service),
        (_, [service, ..]) => (node, service.as_str()),
    };
    let error = CommandError::usage("`grid forget` takes one machine, or one @TAG");
    let is_named = NodeName::new(node).is_ok() && ServiceName::new(service).is_ok();
    Err(if is_named {
        error.hint(format!(
            "use `grid forget {node} --service {service}` for a service, or one command per machine"
        ))
    } else {
        error
    })
}

/// Resolves a name or tag to the stored machines that `scope` applies to. Fails if there are none.
fn find(
    context: &Context,
    directory: &Utf8Path,
    mesh: &Mesh,
    state: &State,
    text: &str,
    scope: &Scope,
) -> Result<Vec<(NodeName, Machine)>, CommandError> {
    let nodes: BTreeSet<NodeName> = if text.starts_with('@') {
        context.choose(directory, mesh, &[text.to_owned()])?
    } else {
        let named = name(text, NodeName::new)
            .map_err(|error| error.hint("pass a machine name from `grid status`, or @TAG"))?;
        BTreeSet::from([named])
    };
    let fleet = forgettable(state);
    let known: Vec<_> = nodes
        .iter()
        .filter_map(|node| Some((node.clone(), (*fleet.get(node)?).clone())))
        .collect();
    if !known.is_empty() {
        return in_scope(known, scope);
    }
    let declared: Vec<&NodeName> = nodes
        .iter()
        .filter(|node| mesh.nodes.contains_key(*node))
        .collect();
    if !declared.is_empty() {
        return Err(CommandError::usage(format!(
            "nothing was ever sent to {}: there is nothing to forget",
            list(declared)
        )));
    }
    if let Some(service) = mesh.services.get(text) {
        let error = CommandError::usage(format!("{text} is a service, not a machine"));
        return Err(error.hint(if service.nodes.is_empty() {
            format!("{text} is unassigned: the next push removes it from all machines")
        } else {
            format!(
                "{text} is on {}: run `grid unassign {text}` and push to remove it",
                list(&service.nodes)
            )
        }));
    }
    let names = fleet.keys().map(|node| node.as_str());
    let suggestion = nearest(text, names)
        .map(|name| format!("; did you mean {name}?"))
        .unwrap_or_default();
    let error = CommandError::usage(format!("machine {text} not found in the store{suggestion}"));
    Err(match (suggestion.is_empty(), fleet.is_empty()) {
        (false, _) => error,
        (true, true) => error.hint("nothing was sent to any machine yet"),
        (true, false) => error.hint(format!(
            "machines in the store: {}",
            short_list(fleet.keys())
        )),
    })
}

/// Keeps the machines that `scope` applies to, since a tag may also select others. Fails if none remain.
fn in_scope(
    known: Vec<(NodeName, Machine)>,
    scope: &Scope,
) -> Result<Vec<(NodeName, Machine)>, CommandError> {
    let (matching, others): (Vec<_>, Vec<_>) = known
        .into_iter()
        .partition(|(_, machine)| scope.applies_to(machine));
    if !matching.is_empty() {
        return Ok(matching);
    }
    let names = list(others.iter().map(|(node, _)| node));
    let Scope::Service(service) = scope else {
        return Err(CommandError::usage(format!(
            "no files are recorded as left behind by {names}"
        ))
        .hint("`grid status` lists former locations that still have files"));
    };
    let held = others.iter().flat_map(|(_, machine)| machine.declarable());
    let held: BTreeSet<&ServiceName> = held.collect();
    let error = format!("service {service} not found on {names}");
    let near = nearest(service.as_str(), held.iter().map(|name| name.as_str()));
    Err(match near {
        Some(name) => CommandError::usage(format!("{error}; did you mean {name}?")),
        None => CommandError::usage(error).hint(if held.is_empty() {
            format!("no services are recorded on {names}")
        } else {
            format!("services on {names}: {}", short_list(held))
        }),
    })
}
