//! The default demo: a push to a consumer's machine also flushes every other machine that is behind.

use std::fs;

use camino::Utf8Path;

use super::{print_command, print_line, run_command, write_file};
use crate::cli::context::Context;
use crate::cli::exit::CommandError;
use crate::cli::mesh_dir::UNSET;
use crate::cli::ui::{Line, TextStyle};
use crate::ops::text::quoted;

/// The files of the demo mesh.
const FILES: [(&str, &str); 5] = [
    (
        "mesh.toml",
        include_str!("../../../../examples/try/mesh.toml"),
    ),
    (
        "accounts.list.j2",
        include_str!("../../../../examples/try/accounts.list.j2"),
    ),
    (
        "accounts.sh",
        include_str!("../../../../examples/try/accounts.sh"),
    ),
    (
        "login.sh",
        include_str!("../../../../examples/try/login.sh"),
    ),
    (
        "notice.txt",
        include_str!("../../../../examples/try/notice.txt"),
    ),
];
/// The updated content of the third machine's file.
const NOTICE: &str = "The canteen opens at eleven.\n";
/// The provider's account file.
const ACCOUNTS: &str = "machines/atlas/accounts";

pub(super) fn run(
    context: &mut Context,
    directory: &Utf8Path,
    identity: &Utf8Path,
) -> Result<(), CommandError> {
    for (name, content) in FILES {
        write_file(&directory.join(name), content)?;
    }
    print_line(
        context,
        &format!("A mesh of three machines, each a directory under {directory}/machines:"),
    )?;
    print_line(
        context,
        "atlas stores accounts in a file, cygnus shows a notice, and borealis has no services yet.",
    )?;
    run_command(context, "push --all")?;
    print_accounts(context, directory)?;

    print_line(context, "")?;
    print_line(
        context,
        "Next, assign billing, which needs an account on atlas, to borealis, and edit the notice for cygnus.",
    )?;
    write_file(&directory.join("notice.txt"), NOTICE)?;
    run_command(context, "assign billing borealis")?;
    print_accounts(context, directory)?;

    print_line(context, "")?;
    print_line(
        context,
        "Push only borealis, the machine that runs billing, without naming atlas or cygnus.",
    )?;
    run_command(context, "push borealis")?;
    print_accounts(context, directory)?;

    print_line(context, "")?;
    print_line(
        context,
        "atlas was flushed to grant billing access; billing then started, and its check logged in.",
    )?;
    print_line(context, "A second push has nothing to do:")?;
    run_command(context, "push borealis")?;

    print_line(context, "")?;
    print_line(
        context,
        "The store knows the services of each machine, and the push that sent them:",
    )?;
    if context.ui.result_is_on_a_terminal() {
        run_command(context, "status")?
    } else {
        run_command(context, "status --format overview")?
    }
    print_next_steps(context, directory, identity)
}

fn print_next_steps(
    context: &mut Context,
    directory: &Utf8Path,
    identity: &Utf8Path,
) -> Result<(), CommandError> {
    print_line(context, "")?;
    print_line(
        context,
        "For a demo of sites that share provider load, run `grid try --signals`.",
    )?;
    print_line(context, "")?;
    print_line(
        context,
        "The mesh is left in place for you to experiment with:",
    )?;
    for command in [
        format!(
            "export GRID_MESH={} GRID_IDENTITY={}",
            quoted(directory.as_str()),
            quoted(identity.as_str())
        ),
        "grid status atlas".to_owned(),
        "grid rotate accounts/billing && grid push --behind".to_owned(),
        "grid provisions".to_owned(),
    ] {
        print_command(context, &command)?;
    }
    print_line(
        context,
        "To clean up, delete the directory and unset the variables:",
    )?;
    print_command(context, &format!("rm -r {}", quoted(directory.as_str())))?;
    print_command(context, UNSET)
}

/// Prints the account file on atlas.
fn print_accounts(context: &mut Context, directory: &Utf8Path) -> Result<(), CommandError> {
    let line = Line::new()
        .look(TextStyle::Faint, "$ ")
        .look(TextStyle::Strong, format!("cat {ACCOUNTS}"));
    context.ui.results(&[Line::new(), line])?;
    let text = fs::read_to_string(directory.join(ACCOUNTS)).unwrap_or_default();
    let mut lines: Vec<Line> = text.lines().map(Line::of).collect();
    if lines.is_empty() {
        lines.push(Line::new().look(TextStyle::Faint, "(no accounts)"));
    }
    context.ui.results(&lines)
}
