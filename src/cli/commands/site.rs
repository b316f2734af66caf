//! `grid site`: runs and checks the site daemon.

use std::path::PathBuf;
use std::time::Duration;

use clap::{Args, Subcommand, ValueEnum};
use tracing::Level;
use tracing_subscriber::filter::{LevelFilter, Targets};
use tracing_subscriber::prelude::*;

use crate::cli::context::Context;
use crate::cli::exit::{CommandError, Exit};
use crate::cli::ui::Line;
use crate::kube::client::ClusterError;
use crate::site::kubernetes::{self, KubernetesError, KubernetesOptions};
use crate::site::{self, ConfigError, ExitReason, RunError};
use crate::types::{NodeName, ObjectName, SWIM_PORT, Seed};

/// Arguments of `grid site`.
#[derive(Debug, Args)]
#[command(
    after_help = "Example:\n  grid site run --config /var/lib/grid/prod/current/services/site/site.toml",
    disable_help_subcommand = true
)]
pub struct Arguments {
    #[command(subcommand)]
    command: SiteCommand,
}

#[derive(Debug, Subcommand)]
enum SiteCommand {
    /// Run the site daemon of this machine
    Run(RunArguments),
    /// Check that this machine's site daemon is running as declared
    Check(CheckArguments),
}

/// Arguments of `grid site check`.
#[derive(Debug, Args)]
#[command(
    after_help = "Example:\n  grid site check --config /var/lib/grid/prod/current/services/site/site.toml\n\n\
        A push runs this as the health check of the `site` service. It passes when the daemon reports the declared \
        mode and trust, has loaded the delivered peer list and is not shutting down. In poll mode, the daemon must \
        also present the delivered certificate, which its peers must accept."
)]
struct CheckArguments {
    /// The site.toml delivered by a push
    #[arg(long, value_name = "FILE", value_hint = clap::ValueHint::FilePath)]
    config: PathBuf,
}

/// Arguments of `grid site run`.
#[derive(Debug, Args)]
#[command(
    after_help = "Example:\n  grid site run --config /var/lib/grid/prod/current/services/site/site.toml\n\n\
        Scrapes this machine's providers, exchanges their signals with other sites and writes the overlay. Signals \
        travel by gossip, or in poll mode over mutual TLS, where the daemon also accepts reports from local \
        gateways. Exits with 75, to be \
        restarted by its supervisor, when the mode changes; in poll mode also when `trust` changes or, with pin \
        trust, when its identity changes; and on SIGUSR1. The daemon's status is in status.json in its state directory.\n\n\
        The mode is read once, at startup: from `mode` in site.toml or, with --kubernetes, from \
        spec.signalTransport.mode of the GridNetwork. The default is gossip."
)]
struct RunArguments {
    /// The site.toml delivered by a push. Pass only one: a daemon serves one network. With --kubernetes, an optional
    /// file of ports and limits
    #[arg(long, value_name = "FILE", required_unless_present = "kubernetes", value_hint = clap::ValueHint::FilePath)]
    config: Vec<PathBuf>,
    /// The format of the log on standard error
    #[arg(long, value_name = "FORMAT", value_enum, default_value_t = LogFormat::Text)]
    log: LogFormat,
    /// Read the network, its sites and its providers from a Kubernetes cluster
    #[arg(long, requires = "site")]
    kubernetes: bool,
    /// The name of this cluster's GridSite
    #[arg(long, value_name = "NAME", requires = "kubernetes")]
    site: Option<NodeName>,
    /// The kubeconfig context. Default: the current context, or the pod's service account
    #[arg(long, value_name = "NAME", requires = "kubernetes")]
    context: Option<String>,
    /// The API group. Default: grid.praxis-proxy.io or grid.praxis.fast, whichever is installed
    #[arg(long, value_name = "GROUP", requires = "kubernetes")]
    group: Option<ObjectName>,
    /// The address at which other sites reach this site's SWIM port. Default: the host in its GridSite
    #[arg(long, value_name = "HOST[:PORT]", requires = "kubernetes",
        value_parser = |text: &str| Seed::parse(text, SWIM_PORT).map(|_| text.to_owned()))]
    advertise: Option<String>,
    /// The interval between reads of the Secrets, and of resources whose watch has failed
    #[arg(long, value_name = "SECONDS", requires = "kubernetes", default_value_t = 30,
        value_parser = clap::value_parser!(u64).range(1..=3600))]
    resync: u64,
}

/// A log format.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
enum LogFormat {
    /// Human-readable lines.
    Text,
    /// One JSON object per line.
    Json,
}

pub(super) fn run(context: &mut Context, arguments: Arguments) -> crate::cli::Result {
    let arguments = match arguments.command {
        SiteCommand::Run(arguments) => arguments,
        SiteCommand::Check(arguments) => {
            let status = site::checked_status(&arguments.config)
                .map_err(|error| CommandError::new(Exit::Failed, error))?;
            // These do not fail the check, or one unreachable peer would block every push.
            for problem in status.waits_for {
                let text = format!("the site daemon is waiting for {problem}");
                context.ui.note(&Line::note(text));
            }
            return Ok(Exit::Done);
        }
    };
    let level = match (context.ui.verbose, context.ui.quiet) {
        (true, _) => Level::DEBUG,
        (false, true) => Level::WARN,
        (false, false) => Level::INFO,
    };
    log(level, arguments.log);
    let reason = match arguments.site {
        Some(_) if arguments.config.len() > 1 => {
            return Err(CommandError::usage(
                "--kubernetes takes at most one --config",
            ));
        }
        Some(site) => kubernetes::run(&KubernetesOptions {
            site,
            context: arguments.context,
            group: arguments.group,
            config: arguments.config.into_iter().next(),
            advertise: arguments.advertise,
            resync: Duration::from_secs(arguments.resync),
        })?,
        None => site::run(&arguments.config)?,
    };
    match reason {
        ExitReason::Stopped => Ok(Exit::Done),
        ExitReason::Restart(_) => Ok(Exit::Restart),
    }
}

fn log(level: Level, format: LogFormat) {
    let log = tracing_subscriber::fmt()
        .with_writer(std::io::stderr)
        .with_max_level(level)
        .with_ansi(false)
        .with_target(false);
    // The Kubernetes client logs any response that it cannot parse, even a Secret.
    let filter = Targets::new()
        .with_default(level)
        .with_target("kube", LevelFilter::OFF);
    // Keep a subscriber that a test has already installed.
    let _ = match format {
        LogFormat::Text => log.finish().with(filter).try_init(),
        LogFormat::Json => log
            .json()
            .flatten_event(true)
            .finish()
            .with(filter)
            .try_init(),
    };
}

impl From<RunError> for CommandError {
    fn from(error: RunError) -> Self {
        let exit = match &error {
            RunError::Config(ConfigError::Networks(_) | ConfigError::File { .. }) => {
                Exit::Declaration
            }
            _ => Exit::Failed,
        };
        Self::new(exit, error)
    }
}

impl From<ClusterError> for CommandError {
    fn from(error: ClusterError) -> Self {
        let hint = match error {
            ClusterError::Undefined { .. } => {
                "install your operator's definitions, or those of `grid signals crd`"
            }
            ClusterError::AmbiguousGroup(..) => "choose one with --group",
            _ => return Self::new(Exit::Failed, error),
        };
        Self::new(Exit::Failed, error).hint(hint)
    }
}

impl From<KubernetesError> for CommandError {
    fn from(error: KubernetesError) -> Self {
        match error {
            KubernetesError::Cluster(error) => error.into(),
            KubernetesError::Run(error) => error.into(),
            KubernetesError::SeveralNetworks(_) | KubernetesError::Invalid { .. } => {
                Self::new(Exit::Declaration, error)
            }
        }
    }
}
