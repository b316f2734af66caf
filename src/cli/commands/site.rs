//! `grid site`: runs and checks the site daemon.

use std::path::PathBuf;

use clap::{Args, Subcommand, ValueEnum};
use tracing::Level;

use crate::cli::context::Context;
use crate::cli::exit::{CommandError, Exit};
use crate::kube::client::ClusterError;
use crate::site::{self, ConfigError, ExitReason, RunError};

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
        Scrapes this machine's providers. In poll mode, also serves their signals to other sites over mutual TLS, \
        polls those sites, accepts reports from local gateways and writes the routing overlay. Exits with 75, to be \
        restarted by its supervisor, when the mode changes; in poll mode also when `trust` changes or, with pin \
        trust, when its identity changes. The daemon's status is in status.json in its state directory."
)]
struct RunArguments {
    /// The site.toml delivered by a push. Pass only one: a daemon serves one network
    #[arg(long, value_name = "FILE", required = true, value_hint = clap::ValueHint::FilePath)]
    config: Vec<PathBuf>,
    /// The format of the log on standard error
    #[arg(long, value_name = "FORMAT", value_enum, default_value_t = LogFormat::Text)]
    log: LogFormat,
}

/// A log format.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
enum LogFormat {
    /// Human-readable lines.
    Text,
    /// One JSON object per line.
    Json,
}

pub(super) fn run(context: &Context, arguments: Arguments) -> crate::cli::Result {
    let arguments = match arguments.command {
        SiteCommand::Run(arguments) => arguments,
        SiteCommand::Check(arguments) => {
            site::check(&arguments.config)
                .map_err(|error| CommandError::new(Exit::Failed, error))?;
            return Ok(Exit::Done);
        }
    };
    let level = match (context.ui.verbose, context.ui.quiet) {
        (true, _) => Level::DEBUG,
        (false, true) => Level::WARN,
        (false, false) => Level::INFO,
    };
    log(level, arguments.log);
    match site::run(&arguments.config) {
        Ok(ExitReason::Stopped) => Ok(Exit::Done),
        Ok(ExitReason::Restart(_)) => Ok(Exit::Restart),
        Err(error) => Err(error.into()),
    }
}

fn log(level: Level, format: LogFormat) {
    let log = tracing_subscriber::fmt()
        .with_writer(std::io::stderr)
        .with_max_level(level)
        .with_ansi(false)
        .with_target(false);
    // Keep a subscriber that a test has already installed.
    let _ = match format {
        LogFormat::Text => log.try_init(),
        LogFormat::Json => log.json().flatten_event(true).try_init(),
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
        Self::new(Exit::Failed, error)
    }
}
