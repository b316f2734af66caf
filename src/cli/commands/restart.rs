//! `grid restart`: applies a service again, through a push.

use std::time::Duration;

use clap::Args;

use super::push;
use crate::cli::context::Context;
use crate::cli::duration::parse_wait;
use crate::cli::exit::CommandError;
use crate::ops::push::{Preparation, PushRequest, Targets};
use crate::ops::store::Basis;
use crate::ops::{restart, site_service};
use crate::push::{DeployOptions, Named, Scope};

/// Arguments of `grid restart`.
#[derive(Debug, Args)]
#[command(after_help = "Examples:\n  \
        grid restart app          on all of its machines that are not on hold\n  \
        grid restart app web1     on one machine\n  \
        grid restart site         the site daemons, one by one\n\n\
        Restarts the processes in `run` and runs `apply` and `check`. With `rollout`, it goes in waves and halts at the \
        first failure; otherwise all machines restart at once.\n\n\
        It restarts the deployed release and delivers nothing, so it needs no sources, secrets or current checkout. \
        Output and exit codes are those of `grid push`.")]
pub struct Arguments {
    /// The service to restart
    #[arg(value_name = "SERVICE")]
    service: String,
    /// Machine names or @TAG. Default: the service's machines
    #[arg(value_name = "NODE")]
    nodes: Vec<String>,
    /// Also deliver the pending changes to every machine that is behind
    #[arg(long)]
    pub(super) flush: bool,
    /// Show what would be sent, without changing anything
    #[arg(long)]
    dry_run: bool,
    /// Wait up to TIME for another push to finish (10m if TIME is omitted)
    #[arg(long, value_name = "TIME", num_args = 0..=1, require_equals = true, default_missing_value = "10m", value_parser = parse_wait)]
    wait: Option<Duration>,
}

pub(super) fn run(context: &mut Context, arguments: &Arguments) -> crate::cli::Result {
    if !arguments.flush {
        context.work_from(Basis::deployed(
            arguments.nodes.iter().chain([&arguments.service]),
        ));
    }
    let (directory, loaded) = context.declaration()?;
    let (mesh, today) = (&site_service::added_to(&loaded.mesh), context.today);
    let (service, mut nodes) =
        context.choose_service(&directory, mesh, &arguments.service, &arguments.nodes)?;
    let name = &service.name.clone();
    let is_site = site_service::is_named(mesh, name.as_str());
    if !is_site && service.apply.is_none() && loaded.mesh.application(name).run.is_empty() {
        return Err(CommandError::usage(format!(
            "cannot restart {name}: it has neither `run` nor `apply`"
        )));
    }
    nodes.retain(|node| {
        mesh.nodes
            .get(node)
            .is_some_and(|node| node.hold_in_force(today).is_none())
    });
    if nodes.is_empty() {
        return Err(CommandError::usage(format!(
            "cannot restart {name}: the machines are on hold"
        )));
    }
    if !arguments.flush {
        context.require_store((&directory, &loaded), &format!("restart {name}"))?;
    }
    let (targets, scope) = match (arguments.flush, arguments.nodes.is_empty()) {
        (true, _) => (Targets::selected(&nodes), Scope::Everything),
        (false, true) => (Targets::Holders(name.clone()), Scope::Restart(name.clone())),
        (false, false) => (Targets::selected(&nodes), Scope::Restart(name.clone())),
    };
    let request = PushRequest {
        wait: arguments.wait,
        deploy: DeployOptions {
            keeps_image_names: true,
            restarts_site_daemons: is_site,
            scope,
            ..DeployOptions::default()
        },
        ..PushRequest::new(targets, today)
    };
    let prepare: Preparation<'_, CommandError> = &|mesh, store, _| {
        let state = store.load()?;
        let Named::Nodes(nodes) = request.targets.resolve(mesh, &state.fleet, today)? else {
            return Ok(());
        };
        let changes = restart::changes(&state, name, &nodes);
        if changes.is_empty() && !arguments.flush {
            let cause = format!("cannot restart {name}: it is not deployed");
            return Err(CommandError::usage(cause).hint("`grid push --behind` deploys it"));
        }
        Ok(store.commit(&changes)?)
    };
    let execute = if arguments.dry_run {
        push::dry_run
    } else {
        push::deploy
    };
    execute(context, (directory, loaded), &request, prepare)
}
