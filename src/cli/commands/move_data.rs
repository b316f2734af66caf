//! `grid move`: a push that carries data along.

use std::time::Duration;

use clap::Args;

use super::data::{choose, confirm_stopped};
use super::push;
use crate::cli::context::Context;
use crate::cli::duration::parse_wait;
use crate::mesh::set_nodes;
use crate::ops::layout::services_to_move;
use crate::ops::push::{PushRequest, Targets, no_preparation};
use crate::push::{DataOptions, DeployOptions};

/// Arguments of `grid move`.
#[derive(Debug, Args)]
#[command(after_help = "Examples:\n  \
    grid move           carry all the data that the declaration has relocated\n  \
    grid move db db2    assign db to db2, and move it there with its databases\n  \
    grid move app       after a change of its machines or of their `address`\n\n\
    Installs and builds on the new machines. Then shuts the writers out, copies and verifies the data, and switches the \
    consumers. The relocated files and databases of one consumer always move together. The old copy stays. After an \
    interruption, run the command again.\n\n\
    A move is a push, so it also flushes all machines that are behind. Output and exit codes are those of `grid push`.")]
pub struct Arguments {
    /// A provider with data, or a service with `persist`. Default: all whose data is relocated
    #[arg(value_name = "SERVICE")]
    service: Option<String>,
    /// Assign the service to this machine first
    #[arg(value_name = "NODE")]
    node: Option<String>,
    /// Wait up to TIME for another push to finish (10m if TIME is omitted)
    #[arg(long, value_name = "TIME", num_args = 0..=1, require_equals = true, default_missing_value = "10m", value_parser = parse_wait)]
    wait: Option<Duration>,
}

pub(super) fn run(context: &mut Context, arguments: &Arguments) -> crate::cli::Result {
    context.share_sessions();
    let (directory, loaded) = context.load()?;
    let service = match &arguments.service {
        Some(name) => Some(choose(context, (&directory, &loaded), name, &[])?.0),
        None => None,
    };
    // At a terminal, the push asks just before the pause.
    let needs_yes = !context.ui.is_interactive();
    if let Some(service) = service.filter(|_| needs_yes) {
        confirm_stopped(context, service)?;
    }
    if let Some((service, node)) = service.zip(arguments.node.as_ref()) {
        context.choose(&directory, &loaded.mesh, std::slice::from_ref(node))?;
        let _lock = context.writing("move", arguments.wait.unwrap_or_default())?;
        let Ok(selector) = node.parse();
        set_nodes(
            &directory,
            context.environment(),
            &service.name,
            &[selector],
        )?;
    }
    let (named, reading) = (service.map(|service| &service.name), context.reading()?);
    let mesh = &reading.loaded.mesh;
    let moves = services_to_move(mesh, &reading.state, named);
    for other in moves
        .iter()
        .filter(|name| needs_yes && Some(*name) != named)
        .filter_map(|name| mesh.services.get(name))
    {
        confirm_stopped(context, other)?;
    }
    let request = PushRequest {
        wait: arguments.wait,
        deploy: DeployOptions {
            keeps_image_names: true,
            data: DataOptions {
                moves,
                ..DataOptions::default()
            },
            ..DeployOptions::default()
        },
        ..PushRequest::new(Targets::Behind, context.today)
    };
    let declaration = context.load()?;
    push::deploy(context, declaration, &request, &no_preparation)
}
