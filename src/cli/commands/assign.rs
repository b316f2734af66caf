//! `grid assign` and `grid unassign`. Assigning mints accounts immediately, so the provider becomes behind and any
//! later push updates it.

use std::collections::BTreeSet;
use std::time::Duration;

use clap::Args;

use super::change::{commit, name};
use crate::cli::context::Context;
use crate::cli::exit::CommandError;
use crate::cli::output::phrases::{list, short_list};
use crate::cli::ui::Line;
use crate::cli::view::Changed;
use crate::mesh::{EditError, Mesh, Selector, set_nodes};
use crate::ops::accounts;
use crate::ops::persist::data_left_by;
use crate::types::{NodeName, ServiceName, nearest};

/// Arguments of `grid assign`.
#[derive(Debug, Args)]
#[command(after_help = "Examples:\n  \
        grid assign billing borealis          run billing only on borealis\n  \
        grid assign exporter @eu cygnus       on all machines with a tag, and one more\n\n\
        Edits the declaration in place, keeping comments and order, and mints the accounts that the service needs. \
        Nothing is sent until the next push, which updates the providers first.")]
pub struct AssignArguments {
    /// Service name
    service: String,
    /// Machine names or @TAG
    #[arg(required = true, value_name = "NODE")]
    nodes: Vec<String>,
}

/// Arguments of `grid unassign`.
#[derive(Debug, Args)]
#[command(after_help = "Example:\n  grid unassign billing\n\n\
    Edits the declaration in place. The next push removes the service from its machines and then closes unused \
    accounts. The service's data is kept.")]
pub struct UnassignArguments {
    /// Service name
    service: String,
    // Accepted only so that the error can suggest `grid assign`.
    #[arg(hide = true)]
    nodes: Vec<String>,
}

pub(super) fn assign(context: &mut Context, arguments: &AssignArguments) -> crate::cli::Result {
    let service = name(&arguments.service, ServiceName::new)?;
    let selectors: Vec<Selector> = arguments
        .nodes
        .iter()
        .map(|text| {
            let Ok(selector) = text.parse();
            selector
        })
        .collect();
    // Report an unknown name before opening the store.
    let (directory, loaded) = context.load()?;
    check_declared(&loaded.mesh, &service)?;
    context.choose(&directory, &loaded.mesh, &arguments.nodes)?;
    let mut writing = context.writing("assign", Duration::ZERO)?;
    let before = nodes_of(&writing.loaded.mesh, &service);
    let digest_before = writing.loaded.digest;
    writing.loaded = set_nodes(&writing.folder, context.environment(), &service, &selectors)?;
    if let Some(warning) = data_left_by(&writing.loaded, &writing.state.fleet, &service) {
        context.ui.note(&Line::note(warning));
    }
    let mesh = &writing.loaded.mesh;
    let nodes = nodes_of(mesh, &service);
    let is_unchanged = writing.loaded.digest == digest_before;
    let minted = accounts::mint_for(mesh, &mut writing.state, &service, &nodes);
    let mut changed = vec![if is_unchanged {
        Changed::AlreadyAssigned { service, nodes }
    } else {
        Changed::Assigned {
            service,
            taken_from: before.difference(&nodes).cloned().collect(),
            nodes,
        }
    }];
    let changes = accounts::changes(&writing.state, minted.iter());
    let accounts = minted
        .into_iter()
        .filter(|id| !mesh.is_callee(&id.provider));
    changed.extend(accounts.map(|id| Changed::Minted {
        by_hand: false,
        generation: accounts::generation(&writing.state, &id),
        provider: id.provider,
        consumer: id.consumer,
    }));
    commit(context, writing, changes, changed)
}

pub(super) fn unassign(context: &mut Context, arguments: &UnassignArguments) -> crate::cli::Result {
    let service = name(&arguments.service, ServiceName::new)?;
    if !arguments.nodes.is_empty() {
        return Err(extra_arguments_error(context, &service, &arguments.nodes)?);
    }
    let mut writing = context.writing("unassign", Duration::ZERO)?;
    check_declared(&writing.loaded.mesh, &service)?;
    let nodes = nodes_of(&writing.loaded.mesh, &service);
    writing.loaded = set_nodes(&writing.folder, context.environment(), &service, &[])?;
    if let Some(warning) = data_left_by(&writing.loaded, &writing.state.fleet, &service) {
        context.ui.note(&Line::note(warning));
    }
    let changed = vec![Changed::Unassigned { service, nodes }];
    commit(context, writing, Vec::new(), changed)
}

/// The error for `grid unassign` with extra arguments, suggesting the command that was probably meant.
fn extra_arguments_error(
    context: &mut Context,
    service: &ServiceName,
    named: &[String],
) -> Result<CommandError, CommandError> {
    let (directory, loaded) = context.load()?;
    check_declared(&loaded.mesh, service)?;
    let is_service = |text: &&String| {
        let mesh = &loaded.mesh;
        mesh.services.contains_key(text.as_str()) && !mesh.nodes.contains_key(text.as_str())
    };
    if named.iter().any(|text| is_service(&text)) {
        let services = named.iter().filter(is_service).map(String::as_str);
        let each = [service.as_str()].into_iter().chain(services);
        let commands: Vec<String> = each.map(|one| format!("`grid unassign {one}`")).collect();
        let error = CommandError::usage("`grid unassign` takes one service");
        return Ok(error.hint(format!("{}, one after the other", list(commands))));
    }
    let named = context.choose(&directory, &loaded.mesh, named)?;
    let nodes = nodes_of(&loaded.mesh, service);
    if nodes.is_disjoint(&named) {
        let error = CommandError::usage(format!("{service} is not on {}", list(&named)));
        return Ok(error.hint(if nodes.is_empty() {
            format!("{service} is not assigned to any machine")
        } else {
            format!(
                "{service} is on {}: `grid unassign {service}` removes it",
                list(&nodes)
            )
        }));
    }
    let remaining: Vec<&str> = nodes.difference(&named).map(NodeName::as_str).collect();
    let error = CommandError::usage(
        "`grid unassign` takes no machine names: it removes a service from all machines",
    );
    Ok(error.hint(if remaining.is_empty() {
        format!("run `grid unassign {service}`")
    } else {
        format!(
            "`grid assign {service} {}` keeps it only on those machines",
            remaining.join(" ")
        )
    }))
}

fn check_declared(mesh: &Mesh, service: &ServiceName) -> Result<(), CommandError> {
    if mesh.services.contains_key(service) {
        return Ok(());
    }
    let nearest = nearest(
        service.as_str(),
        mesh.services.keys().map(ServiceName::as_str),
    );
    let hint = nearest.is_none().then(|| if mesh.services.is_empty() {
        format!("`[services.{service}]` in mesh.toml declares it")
    } else {
        format!(
            "the services of this mesh: {}; `[services.{service}]` in mesh.toml declares another",
            short_list(mesh.services.keys())
        )
    });
    let name = service.clone();
    let error = EditError::UnknownService { name, nearest }.into();
    Err(hint.into_iter().fold(error, CommandError::hint))
}

fn nodes_of(mesh: &Mesh, service: &ServiceName) -> BTreeSet<NodeName> {
    let service = mesh.services.get(service);
    service
        .map(|service| service.nodes.clone())
        .unwrap_or_default()
}
