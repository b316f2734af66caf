//! `grid signals`: renders Kubernetes resources and inspects sites.

mod diff;
mod get;
mod remote_overlay;
mod render;
mod top;

use clap::{Args, Subcommand, ValueEnum};

use crate::cli::context::Context;
use crate::mesh::Resources;
use crate::types::{ApiVersion, FieldNames, ObjectName};

/// Arguments of `grid signals`.
#[derive(Debug, Args)]
#[command(
    after_help = "Examples:\n  \
        grid signals crd | kubectl apply -f -\n  \
        grid signals render --site atlas | kubectl apply -f -\n  \
        grid signals top atlas\n  \
        grid try --signals\n\n\
        Signals are the load of providers, such as queue depth and KV-cache pressure. A site is a machine or cluster \
        whose daemon scrapes them. One setting selects how signals cross sites: `mode` under `[signals]` in mesh.toml, \
        which is spec.signalTransport.mode in a GridNetwork.\n\n\
        With gossip, the default, each site scores its own providers and spreads the result with SWIM. With poll, each \
        site serves its samples at /v1/site/signals over mutual TLS, and polls its peers. SWIM membership runs in both \
        modes. A change of mode restarts the daemons.\n\n\
        In poll mode, gateways also report to their own site whether they rejected signals. `grid evidence` shows these \
        reports.",
    disable_help_subcommand = true
)]
pub struct Arguments {
    #[command(subcommand)]
    command: SignalsCommand,
}

#[derive(Debug, Subcommand)]
enum SignalsCommand {
    /// Print the mesh as Kubernetes resources: GridNetwork, and a GridSite for each machine
    Render(render::RenderArguments),
    /// Print the CustomResourceDefinitions of these resources
    Crd(render::CrdArguments),
    /// Show which sites a push would restart, and why
    Diff(diff::DiffArguments),
    /// Query a site's signals and their ages
    Get(get::GetArguments),
    /// Show a live table of providers with their load, age and rank
    Top(top::TopArguments),
}

/// Overrides for the API group, version and field names of resources.
#[derive(Debug, Args)]
struct ApiOverrides {
    /// The API group. Default: from `[signals.resources]`, or grid.praxis-proxy.io
    #[arg(long, value_name = "GROUP")]
    group: Option<ObjectName>,
    /// The API version. Default: from `[signals.resources]`, or v1alpha1
    #[arg(long, value_name = "VERSION")]
    version: Option<ApiVersion>,
    /// The field naming scheme. Default: from `[signals.resources]`, or new
    #[arg(long, value_name = "NAMES", value_enum)]
    field_names: Option<Names>,
}

/// A field naming scheme.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
enum Names {
    /// swimKeyRef, egress
    Old,
    /// swimKeySecretRef, gatewayEndpoint
    New,
}

impl ApiOverrides {
    /// Applies the command-line overrides to the declared settings.
    fn apply(&self, declared: Resources) -> Resources {
        let mut settings = declared;
        let generation = &mut settings.generation;
        if let Some(group) = &self.group {
            generation.group = group.clone();
        }
        if let Some(version) = &self.version {
            generation.version = version.clone();
        }
        if let Some(names) = self.field_names {
            generation.field_names = match names {
                Names::Old => FieldNames::Old,
                Names::New => FieldNames::New,
            };
        }
        settings
    }
}

pub(super) fn run(context: &mut Context, arguments: &Arguments) -> crate::cli::Result {
    match &arguments.command {
        SignalsCommand::Render(arguments) => render::render(context, arguments),
        SignalsCommand::Crd(arguments) => render::crd(context, arguments),
        SignalsCommand::Diff(arguments) => diff::diff(context, arguments),
        SignalsCommand::Get(arguments) => get::get(context, arguments),
        SignalsCommand::Top(arguments) => top::top(context, arguments),
    }
}
