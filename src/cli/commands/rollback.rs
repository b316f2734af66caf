//! `grid rollback`: selects an earlier version of a service and pushes.

use std::time::Duration;

use clap::Args;

use super::push;
use crate::cli::context::Context;
use crate::cli::duration::parse_wait;
use crate::cli::exit::CommandError;
use crate::mesh::{Mesh, Service};
use crate::push::{RollbackError, roll_back};
use crate::types::{ServiceName, nearest};

/// Arguments of `grid rollback`.
#[derive(Debug, Args)]
#[command(after_help = "Examples:\n  \
        grid rollback app              the version before the one last pushed\n  \
        grid rollback app --to 41      the version of push 41 in `grid history`\n  \
        grid rollback app --dry-run    preview without changing anything\n\n\
        Delivers the earlier files, templates, variables and commands with current credentials, in the service's waves \
        and without running `migrate`. The last five versions are kept. The rollback stays in force until the declared \
        version changes.\n\n\
        Like every push, it also flushes all machines that are behind. Output and exit codes are those of `grid push`.")]
pub struct Arguments {
    /// The service to roll back
    #[arg(value_name = "SERVICE")]
    service: String,
    /// Return to the version of this push. Default: the previous version
    #[arg(long, value_name = "PUSH")]
    to: Option<u64>,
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
    let (_, loaded) = context.load()?;
    let nodes = service(&loaded.mesh, &arguments.service)?.nodes.iter();
    let nodes = nodes.filter_map(|node| loaded.mesh.nodes.get(node));
    let nodes = nodes.filter(|node| node.hold_in_force(context.today).is_none());
    let push_arguments = push::Arguments {
        nodes: nodes.map(|node| node.name.to_string()).collect(),
        dry_run: arguments.dry_run,
        parallel: push::DEFAULT_PARALLEL,
        older: arguments.older,
        wait: arguments.wait,
        ..push::Arguments::default()
    };
    push::run_after(context, &push_arguments, &|mesh, store, sources| {
        let service = service(mesh, &arguments.service)?;
        roll_back(mesh, service, arguments.to, store, sources).map_err(|error| match error {
            RollbackError::Store(error) => error.into(),
            error => CommandError::usage(format!("cannot roll back {}: {error}", service.name)),
        })
    })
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
