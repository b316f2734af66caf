//! The command line: parses arguments, runs a command, prints its output and returns an exit code.

mod backup_path;
pub(crate) mod commands;
mod complete;
pub(crate) mod context;
mod duration;
mod environment;
pub mod exit;
mod frontend;
mod help;
mod hints;
mod interrupt;
pub mod memory;
mod mesh_dir;
mod output;
mod passphrase;
pub mod sources;
#[cfg(debug_assertions)]
mod stop_after;
pub(crate) mod view;
pub(crate) mod who;

use std::ffi::OsString;

use camino::Utf8PathBuf;
use clap::parser::ValueSource;
use clap::{Args, CommandFactory as _, FromArgMatches as _, Parser};

use crate::ops::text::quoted;
use commands::Command;
use context::Context;
use exit::{CommandError, Exit};
use hints::usage;
use output::advice::MeshOptions;
use output::redact;
pub(crate) use output::ui;
use ui::{Color, Ui};

const LONG_ABOUT: &str = "Deploys applications to your own machines, with HTTPS, databases and no downtime.\n\n\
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
    max_term_width = 100
)]
struct Cli {
    #[command(flatten)]
    global: GlobalArgs,
    #[command(subcommand)]
    command: Command,
}

/// Options shared by all commands.
#[derive(Debug, Clone, Args)]
#[command(next_help_heading = "Global options")]
pub struct GlobalArgs {
    /// Directory containing mesh.toml. Default: search upwards from the current directory
    #[arg(long, global = true, value_name = "DIR", env = "GRID_MESH", hide_env_values = true, value_hint = clap::ValueHint::DirPath)]
    pub mesh: Option<Utf8PathBuf>,
    /// Print the result as JSON (schemas are in schemas/)
    #[arg(long, global = true)]
    pub json: bool,
    /// Show each step on each machine, with command output
    #[arg(short, long, global = true, action = clap::ArgAction::Count)]
    pub verbose: u8,
    /// Print less; machines that were sent to or are not current are still listed
    #[arg(long, global = true, conflicts_with = "verbose")]
    pub quiet: bool,
    /// When to use colour: auto, always or never (auto respects NO_COLOR)
    #[arg(long, global = true, value_name = "WHEN", value_enum, default_value_t = Color::Auto, hide_possible_values = true)]
    pub color: Color,
    /// Answer yes to confirmation prompts
    #[arg(long, global = true)]
    pub yes: bool,
    /// Overlay the declaration with env/ENV.toml and use that environment's store
    #[arg(long = "env", global = true, value_name = "ENV", env = environment::VARIABLE, hide_env_values = true, display_order = 100)]
    pub environment: Option<String>,
}

/// The clap command tree, for completions, man pages and tests.
pub fn tree() -> clap::Command {
    help::group_commands(Cli::command())
}

/// Runs grid. The first argument is the program name.
pub fn run(mut arguments: Vec<OsString>) -> Exit {
    if arguments.get(1).is_some_and(|word| word == "help") {
        arguments.remove(1);
        arguments.push("--help".into());
    }
    if let Some(exit) = complete::answer(&arguments).or_else(|| passphrase::relay(&arguments)) {
        return exit;
    }
    let command_line = command_line(&arguments);
    let matches = tree().try_get_matches_from(&arguments);
    let parsed = matches.and_then(|matches| Ok((Cli::from_arg_matches(&matches)?, matches)));
    let (cli, matches) = match parsed {
        Ok(parsed) => parsed,
        Err(error) => {
            let mut ui = Ui::new(Color::Auto);
            ui.mesh_options = unparsed_options(&arguments);
            return match usage::format_error(error, &arguments) {
                Ok(error) => {
                    ui.usage(&error.text);
                    ui.hint(&error.hint);
                    Exit::Usage
                }
                Err(help) => {
                    ui.help(&help);
                    if help.use_stderr() {
                        Exit::Usage
                    } else {
                        Exit::Done
                    }
                }
            };
        }
    };
    let mut context = Context::new(&cli.global, command_line);
    let is_typed = matches.value_source("mesh") == Some(ValueSource::CommandLine);
    let named = cli.global.mesh.clone();
    context.ui.mesh_options.directory =
        named.filter(|named| mesh_dir::needs_option(named, is_typed));
    let result = environment::selected(&cli.global, &matches).and_then(|environment| {
        context.select_environment(environment);
        commands::run(&mut context, cli.command)
    });
    context.ui.hide_bars();
    let exit = result.unwrap_or_else(|error| {
        context.ui.error(&error);
        error.exit
    });
    context.post_result(matches.subcommand_name().unwrap_or_default(), exit);
    exit
}

/// The options of a command line that has a usage error.
fn unparsed_options(arguments: &[OsString]) -> MeshOptions {
    let words = arguments.iter().map(|word| word.to_string_lossy().into());
    let words: Vec<String> = words.collect();
    let named = environment::typed_option(&words, "--mesh").map(Utf8PathBuf::from);
    MeshOptions {
        environment: environment::in_words(&words),
        directory: named.filter(|named| mesh_dir::needs_option(named, true)),
    }
}

/// The command line for the journal, shell-quoted and with private keys masked.
fn command_line(arguments: &[OsString]) -> String {
    let words: Vec<_> = arguments
        .iter()
        .skip(1)
        .map(|word| quoted(&redact::keys(&word.to_string_lossy())))
        .collect();
    words.join(" ")
}

/// The result of a command.
pub type Result = std::result::Result<Exit, CommandError>;
