//! The complete command line. Callers build and match [`Cli`](super::Cli), [`GlobalArgs`] and [`Command`], so later
//! commands and global options are added here.

use clap::{Parser, Subcommand};

use super::commands::{self, Command};
use super::context::Context;
use super::{GlobalArgs, Result, environment};

pub(super) const LONG_ABOUT: &str = "Deploys applications to your own machines, with HTTPS, databases and no downtime.\n\n\
    mesh.toml declares the machines and their services. `grid push NODE` takes NODE from bare SSH access to a healthy \
    application. It creates the accounts that services need on each other, and then flushes (deploys to) every other \
    machine that is behind, so one push leaves the mesh consistent.\n\n\
    An optional daemon shares provider load, such as queue depth, between machines and Kubernetes clusters, by gossip \
    or by polling (signalTransport). `grid signals --help` explains both, and `grid try --signals` runs a demo.";

#[derive(Debug, Parser)]
#[command(
    name = "grid",
    version,
    about,
    long_about = LONG_ABOUT,
    after_help = "Run `grid try` for a local demo, or `grid init` to create a mesh.",
    subcommand_required = true,
    arg_required_else_help = true,
    disable_help_subcommand = true,
    max_term_width = 100,
    arg = environment::argument()
)]
pub(super) struct Invocation {
    #[command(flatten)]
    pub global: GlobalArgs,
    #[command(subcommand)]
    pub command: AnyCommand,
}

#[derive(Debug, Subcommand)]
pub(super) enum AnyCommand {
    #[command(flatten)]
    Released(Command),
    /// List or delete the files that pushes set aside
    SetAside(commands::set_aside::Arguments),
    /// Show the journal of a service's processes
    Logs(commands::logs::Arguments),
    /// Restart a service, in its waves
    Restart(commands::restart::Arguments),
    /// Write the data of a service, or of the whole mesh, to encrypted archives
    Backup(commands::backup::Arguments),
    /// Replace a service's data with a backup, or recover the whole mesh
    Restore(commands::restore::Arguments),
    /// Move a service to another machine, with its data
    Move(commands::move_data::Arguments),
}

impl AnyCommand {
    /// Whether the command composes or sends releases, and so needs the declaration's sources.
    fn needs_sources(&self) -> bool {
        match self {
            Self::Released(command) => commands::needs_sources(command),
            Self::SetAside(_) | Self::Logs(_) | Self::Backup(_) => false,
            Self::Restore(arguments) => arguments.pushes(),
            Self::Restart(_) | Self::Move(_) => true,
        }
    }

    pub fn run(self, context: &mut Context) -> Result {
        if !self.needs_sources() {
            context.tolerate_missing_sources();
        }
        match self {
            Self::Released(command) => commands::run(context, command),
            Self::SetAside(arguments) => commands::set_aside::run(context, &arguments),
            Self::Logs(arguments) => commands::logs::run(context, arguments),
            Self::Restart(arguments) => commands::restart::run(context, &arguments),
            Self::Backup(arguments) => commands::backup::run(context, &arguments),
            Self::Restore(arguments) => commands::restore::run(context, &arguments),
            Self::Move(arguments) => commands::move_data::run(context, &arguments),
        }
    }
}
