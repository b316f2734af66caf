//! `grid rollback`: selects an earlier version of services and pushes.

use std::time::Duration;

use clap::Args;

use super::push;
use crate::cli::context::Context;
use crate::cli::duration::parse_wait;
use crate::cli::exit::CommandError;
use crate::cli::ui::Line;
use crate::delivery::{CourierSettings, Gate};
use crate::mesh::{Mesh, Service};
use crate::ops::push::{Preparation, PushRequest, Targets};
use crate::push::{DeployOptions, RollbackError, Scope, roll_back, with_followers};
use crate::types::{ServiceName, nearest};

/// Arguments of `grid rollback`.
#[derive(Debug, Args)]
#[command(after_help = "Examples:\n  \
        grid rollback app              the version before the one last pushed\n  \
        grid rollback app --to 41      the version of push 41 in `grid history`\n  \
        grid rollback app api          both services, or neither if one is refused\n  \
        grid rollback app --dry-run    preview without changing anything\n\n\
        Delivers the earlier files, templates, variables and commands with current credentials, in the service's waves \
        and without running `migrate`. The last five versions are kept. The rollback lasts while the last pushed \
        version, or that of this checkout, is declared. A service that `follows` a named one returns to the version that it had at the same push.\n\n\
        Every other service keeps its version, as in `grid push --keep-versions`, so no sources are needed. Output and exit codes are those of `grid push`.")]
pub struct Arguments {
    /// The services to roll back
    #[arg(value_name = "SERVICE", required = true)]
    service: Vec<String>,
    /// Return to the version of this push. Default: the previous version
    #[arg(long, value_name = "PUSH")]
    to: Option<u64>,
    /// Also deliver the pending changes to every machine that is behind
    #[arg(long)]
    pub(super) flush: bool,
    /// Show what would be sent, without changing anything
    #[arg(long)]
    dry_run: bool,
    /// Push even if the last push used a newer declaration or a newer version of grid
    #[arg(long)]
    older: bool,
    /// Wait up to TIME for another push to finish (10m if TIME is omitted)
    #[arg(long, value_name = "TIME", num_args = 0..=1, require_equals = true, default_missing_value = "10m", value_parser = parse_wait)]
    wait: Option<Duration>,
}

pub(super) fn run(context: &mut Context, arguments: &Arguments) -> crate::cli::Result {
    let (directory, loaded) = context.load()?;
    let named = services(&loaded.mesh, arguments)?;
    let affected = with_followers(&loaded.mesh, &named);
    let nodes = affected.iter().flat_map(|service| &service.nodes);
    let nodes = nodes.filter_map(|node| loaded.mesh.nodes.get(node));
    let nodes = nodes.filter(|node| node.hold_in_force(context.today).is_none());
    let targets = Targets::selected(nodes.map(|node| &node.name));
    let rolled_back = affected
        .iter()
        .map(|service| service.name.clone())
        .collect();
    let request = PushRequest {
        allows_older: arguments.older,
        wait: arguments.wait,
        deploy: DeployOptions {
            keeps_image_names: true,
            scope: if arguments.flush {
                Scope::Everything
            } else {
                Scope::KeepVersions { rolled_back }
            },
            ..DeployOptions::default()
        },
        ..PushRequest::new(targets, context.today)
    };
    let has_small_store = context.location(&directory)?.has_small_quota();
    let mut settings = CourierSettings::new(directory.clone());
    settings.passphrases = context.ui.passphrase_prompt(&Gate::default());
    let couriers = (!arguments.dry_run).then(|| context.couriers(settings, &loaded));
    let print_note = context.ui.stderr_printer();
    let prepare: Preparation<'_, CommandError> = &|mesh, store, sources| {
        let named = services(mesh, arguments)?;
        let notes = roll_back(
            mesh,
            &named,
            arguments.to,
            store,
            sources,
            couriers.as_ref(),
            has_small_store,
        )
        .map_err(|(service, error)| match (service, error) {
            (_, RollbackError::Store(error)) => error.into(),
            (Some(service), error) => refusal(service, &error, arguments),
            (None, error) => CommandError::usage(format!("cannot roll back: {error}")),
        })?;
        for note in notes {
            print_note(&Line::note(note));
        }
        Ok(())
    };
    let execute = if arguments.dry_run {
        push::dry_run
    } else {
        push::deploy
    };
    execute(context, (directory, loaded), &request, prepare)
}

fn refusal(service: &ServiceName, error: &RollbackError, arguments: &Arguments) -> CommandError {
    if arguments
        .service
        .iter()
        .any(|name| name == service.as_str())
    {
        let refusal = CommandError::usage(format!("cannot roll back {service}: {error}"));
        return match error {
            RollbackError::Source(source) => refusal.hint(source.remedy()),
            _ => refusal,
        };
    }
    let named = arguments.service.join(" ");
    let refusal = CommandError::usage(format!("cannot roll back the follower {service}: {error}"));
    match (error, arguments.to) {
        (RollbackError::NotKept { .. }, None) => refusal.hint(format!(
            "`grid rollback {named} {service}` returns {service} to its own previous version instead"
        )),
        _ => refusal,
    }
}

fn services<'a>(mesh: &'a Mesh, arguments: &Arguments) -> Result<Vec<&'a Service>, CommandError> {
    arguments
        .service
        .iter()
        .map(|name| service(mesh, name))
        .collect()
}

fn service<'a>(mesh: &'a Mesh, name: &str) -> Result<&'a Service, CommandError> {
    mesh.services.get(name).ok_or_else(|| {
        let error = CommandError::usage(format!("unknown service {name}"));
        match nearest(name, mesh.services.keys().map(ServiceName::as_str)) {
            Some(near) => error.hint(format!("did you mean {near}?")),
            None => error,
        }
    })
}
