//! `grid try`: a local demo that runs the real `assign` and `push` commands on a throwaway mesh.

use std::fs;
use std::os::unix::fs::DirBuilderExt as _;

use camino::{Utf8Path, Utf8PathBuf};
use clap::Args;

use super::{assign, push};
use crate::cli::context::Context;
use crate::cli::exit::{CommandError, Exit};
use crate::cli::mesh_dir::{TRIAL, UNSET};
use crate::cli::ui::{Line, TextStyle};
use crate::ops::text::quoted;
use crate::store::{Identity, SystemRandom};
use crate::types::RandomSource as _;

/// The files of the demo mesh.
const FILES: [(&str, &str); 5] = [
    ("mesh.toml", include_str!("../../../examples/try/mesh.toml")),
    (
        "accounts.list.j2",
        include_str!("../../../examples/try/accounts.list.j2"),
    ),
    (
        "accounts.sh",
        include_str!("../../../examples/try/accounts.sh"),
    ),
    ("login.sh", include_str!("../../../examples/try/login.sh")),
    (
        "notice.txt",
        include_str!("../../../examples/try/notice.txt"),
    ),
];
/// The updated content of the third machine's file.
const NOTICE: &str = "The canteen opens at eleven.\n";
/// The provider's account file.
const ACCOUNTS: &str = "machines/atlas/accounts";

/// Arguments of `grid try`.
#[derive(Debug, Args)]
#[command(after_help = "Examples:\n  \
        grid try\n  \
        grid try /tmp/mesh\n\n\
        Creates a throwaway mesh whose three machines are local directories: a provider of accounts, a consumer that \
        needs one, and an unrelated machine. Needs no sshd, broker or root access. The mesh is left in place for you \
        to experiment with; delete its directory to remove it.")]
pub struct Arguments {
    /// A new or empty directory for the mesh. Default: a new temporary directory
    #[arg(value_hint = clap::ValueHint::DirPath)]
    dir: Option<Utf8PathBuf>,
}

pub(super) fn run(context: &mut Context, arguments: Arguments) -> crate::cli::Result {
    let directory = create_mesh(arguments.dir)?;
    let identity = directory.join("identity.txt");
    Identity::generate().write_new(identity.as_std_path(), context.started)?;
    context.enter(&directory, &identity);
    print_line(
        context,
        &format!("A mesh of three machines, each a directory under {directory}/machines:"),
    )?;
    print_line(
        context,
        "atlas stores accounts in a file, cygnus shows a notice, and borealis has no services yet.",
    )?;
    begin_command(context, "push --all")?;
    let all = push::Arguments {
        all: true,
        ..push_arguments(&[])
    };
    let pushed = push::run(context, &all)?;
    if pushed != Exit::Done {
        return Ok(pushed);
    }
    print_accounts(context, &directory)?;

    print_line(context, "")?;
    print_line(
        context,
        "Next, assign billing, which needs an account on atlas, to borealis, and edit the notice for cygnus.",
    )?;
    let notice = directory.join("notice.txt");
    fs::write(&notice, NOTICE)
        .map_err(|e| CommandError::failed(format!("failed to write {notice}: {e}")))?;
    begin_command(context, "assign billing borealis")?;
    assign::assign(context, &assign::AssignArguments::of("billing", "borealis"))?;
    print_accounts(context, &directory)?;

    print_line(context, "")?;
    print_line(
        context,
        "Push only borealis, the machine that runs billing, without naming atlas or cygnus.",
    )?;
    begin_command(context, "push borealis")?;
    let pushed = push::run(context, &push_arguments(&["borealis"]))?;
    if pushed != Exit::Done {
        return Ok(pushed);
    }
    print_accounts(context, &directory)?;

    print_line(context, "")?;
    print_line(
        context,
        "atlas was flushed to grant billing access; billing then started, and its check logged in.",
    )?;
    print_line(context, "A second push has nothing to do:")?;
    begin_command(context, "push borealis")?;
    let pushed = push::run(context, &push_arguments(&["borealis"]))?;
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
        "grid status".to_owned(),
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
    print_command(context, UNSET)?;
    Ok(pushed)
}

fn push_arguments(nodes: &[&str]) -> push::Arguments {
    push::Arguments {
        nodes: nodes.iter().map(|&node| node.to_owned()).collect(),
        parallel: 16,
        ..push::Arguments::default()
    }
}

/// Creates the mesh directory and its files.
fn create_mesh(dir: Option<Utf8PathBuf>) -> Result<Utf8PathBuf, CommandError> {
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
    for (name, content) in FILES {
        let path = directory.join(name);
        fs::write(&path, content).map_err(failed(&path))?;
    }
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

/// Prints a command after a shell prompt and makes it the context's current command.
fn begin_command(context: &mut Context, command: &str) -> Result<(), CommandError> {
    let line = Line::new()
        .look(TextStyle::Faint, "$ ")
        .look(TextStyle::Strong, format!("grid {command}"));
    context.ui.results(&[Line::new(), line])?;
    context.begin(command);
    Ok(())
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
