//! `grid maintenance`: stores the state, and pushes only the service's route.

use std::time::Duration;

use camino::{Utf8Path, Utf8PathBuf};
use clap::{Args, ValueEnum, ValueHint};

use super::change::name;
use super::push;
use crate::cli::context::Context;
use crate::cli::duration::parse_wait;
use crate::cli::exit::CommandError;
use crate::cli::ui::strip_errno;
use crate::compose::replacements::domains::route_of;
use crate::mesh::Mesh;
use crate::ops::maintenance::{self, Order};
use crate::ops::push::{Preparation, PushRequest, Targets};
use crate::ops::store::Basis;
use crate::push::{DeployOptions, Scope};
use crate::types::{ServiceName, nearest};

/// Arguments of `grid maintenance`.
#[derive(Debug, Args)]
#[command(after_help = "Examples:\n  \
        grid maintenance app on                    answer 503, with a plain page\n  \
        grid maintenance app on --page down.html   with your own page\n  \
        grid maintenance app on --freeze           and let no push change app's version\n  \
        grid maintenance app off                   let visitors in again\n\n\
        The service's balancers answer 503 with `Retry-After` and the page, also after pushes and boots. Its processes \
        keep running, and certificates renew. Another `on` keeps the page, and ends a freeze unless it has --freeze.\n\n\
        It changes only the route, so it needs no sources, secrets or current checkout. Output and exit codes are those \
        of `grid push`.")]
pub struct Arguments {
    /// A service with `web`
    #[arg(value_name = "SERVICE")]
    service: String,
    /// Whether the maintenance starts or ends
    #[arg(value_name = "STATE")]
    state: Switch,
    /// The page, of at most 16 KiB: HTML, or a .txt or .json file
    #[arg(long, value_name = "FILE", value_hint = ValueHint::FilePath)]
    page: Option<Utf8PathBuf>,
    /// Make pushes keep the service's version, and exit 4 if they have another. A rollback still works
    #[arg(long)]
    freeze: bool,
    /// Show what would be sent, without changing anything
    #[arg(long)]
    dry_run: bool,
    /// Wait up to TIME for another push to finish (10m if TIME is omitted)
    #[arg(long, value_name = "TIME", num_args = 0..=1, require_equals = true, default_missing_value = "10m", value_parser = parse_wait)]
    wait: Option<Duration>,
}

#[derive(Debug, Clone, Copy, ValueEnum)]
enum Switch {
    On,
    Off,
}

impl Arguments {
    fn order(&self) -> Result<Order, CommandError> {
        let read = |path: &Utf8Path| {
            let page = maintenance::read_page(path);
            page.map_err(|error| CommandError::usage(strip_errno(&error.to_string())))
        };
        match self.state {
            Switch::On => Ok(Order::On {
                page: self.page.as_deref().map(read).transpose()?,
                freezes: self.freeze,
            }),
            Switch::Off if self.page.is_some() || self.freeze => {
                Err(CommandError::usage("--page and --freeze need `on`"))
            }
            Switch::Off => Ok(Order::Off),
        }
    }
}

pub(super) fn run(context: &mut Context, arguments: &Arguments) -> crate::cli::Result {
    let (order, now) = (arguments.order()?, context.started);
    context.work_from(Basis::deployed([]));
    let (directory, loaded) = context.load()?;
    // The store decides, because the checkout may be older or newer than the deployed service.
    let service = &name(&arguments.service, ServiceName::new)?;
    let route = &route_of(service).ok_or_else(|| without_route(&loaded.mesh, service))?;
    if loaded.mesh.services.contains_key(route) {
        let action = format!("change the maintenance of {service}");
        context.require_store((&directory, &loaded), &action)?;
    }
    let request = PushRequest {
        wait: arguments.wait,
        deploy: DeployOptions {
            scope: Scope::Maintenance(route.clone()),
            ..DeployOptions::default()
        },
        ..PushRequest::new(Targets::Holders(route.clone()), context.today)
    };
    let declared = loaded.mesh.clone();
    let prepare: Preparation<'_, CommandError> = &|mesh, store, _| {
        let changes = maintenance::changes(mesh, &store.load()?, (service, route), &order, now);
        Ok(store.commit(&changes.ok_or_else(|| without_route(&declared, service))?)?)
    };
    let execute = if arguments.dry_run {
        push::dry_run
    } else {
        push::deploy
    };
    execute(context, (directory, loaded), &request, prepare)
}

fn without_route(mesh: &Mesh, name: &ServiceName) -> CommandError {
    let Some(service) = mesh.services.get(name) else {
        let error = CommandError::usage(format!("unknown service {name}"));
        let near = nearest(name.as_str(), mesh.services.keys().map(ServiceName::as_str));
        return near.into_iter().fold(error, |error, near| {
            error.hint(format!("did you mean {near}?"))
        });
    };
    let error = CommandError::usage(format!("no balancer of grid has a route to {name}"));
    error.hint(match (&service.route, service.renamed_from.first()) {
        (Some(route), _) => format!("name the route's service, {}", route.service),
        _ if service.application.web.is_none() => {
            "only a service with `web` has one; `stopped` stops workers and schedules".to_owned()
        }
        (None, Some(old)) => format!("until the rename is pushed, its name is {old}"),
        (None, None) => "`grid push --behind` deploys it".to_owned(),
    })
}
