//! `grid completions`: prints a shell completion script.

use clap::{Args, ValueEnum};

use crate::cli::context::Context;
use crate::cli::exit::Exit;

/// A shell.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub enum Shell {
    /// bash.
    Bash,
    /// zsh.
    Zsh,
    /// fish.
    Fish,
}

/// Arguments of `grid completions`.
#[derive(Debug, Args)]
#[command(after_help = "Examples:\n  \
        grid completions bash > /usr/share/bash-completion/completions/grid\n  \
        grid completions zsh > /usr/share/zsh/vendor-completions/_grid\n  \
        grid completions fish > ~/.config/fish/completions/grid.fish\n\n\
        The script calls grid to complete commands, options, machines, @tags, services, accounts and push numbers. \
        Completion takes no lock and contacts no machine.")]
pub struct Arguments {
    /// The shell
    #[arg(value_enum)]
    shell: Shell,
}

/// Returns the completion script for `shell`.
pub const fn completions(shell: Shell) -> &'static str {
    match shell {
        Shell::Bash => include_str!("../../../completions/grid.bash"),
        Shell::Zsh => include_str!("../../../completions/_grid"),
        Shell::Fish => include_str!("../../../completions/grid.fish"),
    }
}

pub(super) fn run(context: &mut Context, arguments: &Arguments) -> crate::cli::Result {
    context
        .ui
        .own_bytes(completions(arguments.shell).as_bytes())?;
    Ok(Exit::Done)
}
