//! `grid rollback`: selects an earlier version of services and pushes.

use std::time::Duration;

use clap::Args;

use super::push;
use crate::cli::context::Context;
use crate::cli::duration::parse_wait;
use crate::cli::exit::{CommandError, Exit};
use crate::cli::ui::Line;
use crate::delivery::{CourierSettings, Gate};
use crate::mesh::{Mesh, Service};
use crate::ops::push::{Preparation, PushRequest, Targets};
use crate::ops::rollback;
use crate::ops::store::Basis;
use crate::push::{DeployOptions, RollbackError, Scope, with_followers};
use crate::types::{ServiceName, nearest};

/// Arguments of `grid rollback`.
#[derive(Debug, Args)]
#[command(after_help = "Examples:\n  \
        grid rollback app              the version before the one last pushed\n  \
        grid rollback app --to 41      the version of push 41 in `grid history`\n  \
        grid rollback app api          both services, or neither if one is refused\n  \
        grid rollback app --end        let pushes deploy app again\n  \
        grid rollback app --dry-run    preview without changing anything\n\n\
        Delivers the earlier files, templates, variables and commands with current credentials, in the service's waves \
        and without running `migrate`. The last five versions are kept. The rollback lasts until the checkout declares its \
        target, or until --end. If it only withdraws a version that has failed, any new version ends it. A service that `follows` a named one returns to the version that it had at the same push.\n\n\
        Every other service keeps its version, as in `grid push --keep-versions`, so no sources or current checkout are needed. Output and exit codes are those of `grid push`.")]
pub struct Arguments {
    /// The services to roll back
    #[arg(value_name = "SERVICE", required = true)]
    service: Vec<String>,
    /// Return to the version of this push. Default: the previous version
    #[arg(long, value_name = "PUSH")]
    to: Option<u64>,
    /// End the rollback, so that the next push deploys its checkout's version. Contacts no machine
    #[arg(long, conflicts_with_all = ["to", "flush", "dry_run"])]
    end: bool,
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
    if arguments.end {
        return end(context, arguments);
    }
    if !arguments.flush {
        let rolled_back = arguments.service.iter().filter_map(|one| one.parse().ok());
        let deploy = DeployOptions {
            scope: Scope::KeepVersions {
                rolled_back: rolled_back.collect(),
            },
            allows_older: arguments.older,
            ..DeployOptions::default()
        };
        context.work_from(Basis::for_push(&arguments.service, &deploy));
    }
    let (directory, loaded) = context.declaration()?;
    let named = services(&loaded.mesh, arguments)?;
    let action = format!("roll back {}", arguments.service.join(", "));
    context.require_store((&directory, &loaded), &action)?;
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
    let mut settings = CourierSettings::new(directory.clone());
    settings.passphrases = context.ui.passphrase_prompt(&Gate::default());
    let couriers = (!arguments.dry_run).then(|| context.couriers(settings, &loaded));
    let print_note = context.ui.stderr_printer();
    let prepare: Preparation<'_, CommandError> = &|mesh, store, sources| {
        let named = services(mesh, arguments)?.into_iter();
        let names: Vec<_> = named.map(|service| service.name.clone()).collect();
        let notes = rollback::start(
            mesh,
            &names,
            arguments.to,
            store,
            sources,
            couriers.as_ref(),
        )
        .map_err(|(service, error)| match (service, error) {
            (_, RollbackError::Store(error)) => error.into(),
            (Some(service), error) => refusal(&service, &error, arguments),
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

fn end(context: &mut Context, arguments: &Arguments) -> crate::cli::Result {
    context.work_from(Basis::Either);
    let mut writing = context.writing("rollback --end", arguments.wait.unwrap_or_default())?;
    let (mut changes, mut lines) = (Vec::new(), Vec::new());
    for Service { name, .. } in services(&writing.loaded.mesh, arguments)? {
        let change = rollback::end(&writing.loaded.mesh, &writing.state, name);
        let origin = (writing.state.deployments).rollback_origin(&writing.loaded.mesh, name);
        if origin != name
            && !arguments
                .service
                .iter()
                .any(|named| named == origin.as_str())
        {
            let error = CommandError::usage(format!("{name} was rolled back with {origin}"));
            return Err(error.hint(format!("run `grid rollback {origin} --end`")));
        }
        lines.push(Line::of(match change {
            Some(_) => format!(
                "the rollback of {name} has ended; the next push deploys its checkout's version"
            ),
            None => format!("{name} is not rolled back"),
        }));
        changes.extend(change);
    }
    context.commit(&mut writing, changes, [])?;
    lines.iter().for_each(|line| context.ui.note(line));
    Ok(Exit::Done)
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
