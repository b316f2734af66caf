//! `grid try`: local demos on a throwaway mesh. Every command that a demo prints is parsed and run as printed.

mod flush;
mod local_sites;
mod signals;

use std::fs;
use std::os::unix::fs::DirBuilderExt as _;

use camino::{Utf8Path, Utf8PathBuf};
use clap::{Args, Parser as _};

use crate::cli::Cli;
use crate::cli::context::Context;
use crate::cli::exit::{CommandError, Exit};
use crate::cli::mesh_dir::TRIAL;
use crate::cli::ui::{Line, TextStyle};
use crate::delivery::Gate;
use crate::store::{Identity, SystemRandom};
use crate::types::RandomSource as _;

/// Arguments of `grid try`.
#[derive(Debug, Args)]
#[command(after_help = "Examples:\n  \
        grid try\n  \
        grid try /tmp/mesh\n  \
        grid try --signals\n\n\
        Creates a throwaway mesh whose three machines are local directories: a provider of accounts, a consumer that \
        needs one, and an unrelated machine. Needs no sshd, broker or root access. The mesh is left in place for you \
        to experiment with; delete its directory to remove it.\n\n\
        With --signals, two sites exchange provider load over mutual TLS (signalTransport.mode: poll), and a gateway \
        reports a rejected ingest. The sites listen on the loopback addresses 127.0.9.1 and 127.0.9.2 until the demo \
        ends.")]
pub struct Arguments {
    /// A new or empty directory for the mesh. Default: a new temporary directory
    #[arg(value_hint = clap::ValueHint::DirPath)]
    dir: Option<Utf8PathBuf>,
    /// Show two sites that exchange provider load, instead of a push to three machines
    #[arg(long)]
    signals: bool,
}

pub(super) fn run(context: &mut Context, arguments: Arguments) -> crate::cli::Result {
    let directory = create_directory(arguments.dir)?;
    let identity = directory.join("identity.txt");
    Identity::generate().write_new(identity.as_std_path(), context.started)?;
    context.enter(&directory, &identity);
    context.is_demo = true;
    if arguments.signals {
        signals::run(context, &directory)?;
    } else {
        flush::run(context, &directory, &identity)?;
    }
    Ok(Exit::Done)
}

fn write_file(path: &Utf8Path, content: &str) -> Result<(), CommandError> {
    fs::write(path, content)
        .map_err(|e| CommandError::failed(format!("failed to write {path}: {e}")))
}

/// Creates an empty directory for the mesh, and returns its absolute path.
fn create_directory(dir: Option<Utf8PathBuf>) -> Result<Utf8PathBuf, CommandError> {
    let failed = |path: &Utf8Path| {
        let path = path.to_owned();
        move |e: std::io::Error| CommandError::failed(format!("failed to write {path}: {e}"))
    };
    let directory = match dir {
        Some(dir) => {
            let dir = camino::absolute_utf8(&dir).map_err(failed(&dir))?;
            let made = fs::DirBuilder::new()
                .recursive(true)
                .mode(0o700)
                .create(&dir);
            made.map_err(failed(&dir))?;
            if fs::read_dir(&dir).map_err(failed(&dir))?.next().is_some() {
                return Err(CommandError::usage(format!("{dir} is not empty"))
                    .hint("run `grid try` without an argument to use a new temporary directory"));
            }
            dir
        }
        None => {
            let mut random = [0; 6];
            SystemRandom.fill(&mut random);
            let random = hex::encode(random);
            let temp = Utf8PathBuf::from_path_buf(std::env::temp_dir()).map_err(|path| {
                CommandError::failed(format!("{}: path is not valid UTF-8", path.display()))
            })?;
            let dir = temp.join(format!("{TRIAL}{random}"));
            // Fail if the directory exists: another user may have created it.
            let made = fs::DirBuilder::new().mode(0o700).create(&dir);
            made.map_err(failed(&dir))?;
            dir
        }
    };
    Ok(directory)
}

fn print_line(context: &mut Context, text: &str) -> Result<(), CommandError> {
    context.ui.result(&Line::of(text))
}

/// Prints a command on its own line, unwrapped so that it can be pasted.
fn print_command(context: &mut Context, command: &str) -> Result<(), CommandError> {
    context
        .ui
        .result(&Line::of(format!("  {command}")).verbatim())
}

/// Prints a command after a shell prompt and runs it. Fails with the command's exit code unless that is 0.
fn run_command(context: &mut Context, command: &str) -> Result<(), CommandError> {
    let typed = format!("grid {command}");
    let line = Line::new()
        .look(TextStyle::Faint, "$ ")
        .look(TextStyle::Strong, &typed);
    context.ui.results(&[Line::new(), line.verbatim()])?;
    context.begin(command);
    let cli = Cli::try_parse_from(typed.split(' '))
        .map_err(|error| CommandError::usage(error.to_string()))?;
    let result = super::run(context, cli.command);
    // An interrupt also stops the site daemons, so it explains any failure.
    check_interrupt(&context.gate()?)?;
    match result? {
        Exit::Done => Ok(()),
        exit => Err(CommandError::new(
            exit,
            anyhow::anyhow!("the demo stopped at `{typed}`"),
        )),
    }
}

fn check_interrupt(gate: &Gate) -> Result<(), CommandError> {
    if gate.is_shut() {
        return Err(CommandError::new(
            Exit::Interrupted,
            anyhow::anyhow!("the demo was interrupted"),
        ));
    }
    Ok(())
}
