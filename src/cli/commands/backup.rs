//! `grid backup`.

use std::io::{self, IsTerminal, Write};
use std::path::{Path, PathBuf};
use std::time::Duration;

use clap::Args;

use super::data::{choose, confirm, confirm_stopped, with_control};
use crate::cli::context::Context;
use crate::cli::exit::{CommandError, Exit};
use crate::cli::output::phrases::{bytes, short_list};
use crate::cli::ui::Line;
use crate::compose::rules::data::is_sql;
use crate::data::{Ledger, tracking};
use crate::ops::data::write_atomically;

/// Arguments of `grid backup`.
#[derive(Debug, Args)]
#[command(after_help = "Examples:\n  \
    grid backup db db.age             the databases of a PostgreSQL or MySQL provider\n  \
    grid backup app app.age --stop    the `persist` paths of each machine, while the service is stopped\n  \
    grid backup db > db.age           to standard output\n\n\
    The archive is encrypted for the store's recipients. A database is dumped by the server's own tool, in one \
    transaction. Files are copied while the service runs, unless you pass --stop.")]
pub(in crate::cli) struct Arguments {
    /// An SQL provider, or a service with `persist`
    #[arg(value_name = "SERVICE")]
    service: String,
    /// The file to write. Default: standard output
    file: Option<PathBuf>,
    /// Stop the service on each machine while its files are copied
    #[arg(long)]
    stop: bool,
    /// Copy only the files of this machine or @TAG
    #[arg(long, value_name = "NODE")]
    node: Vec<String>,
}

pub(in crate::cli) fn run(context: &mut Context, arguments: &Arguments) -> crate::cli::Result {
    super::require_text_output(context, "backup")?;
    let reading = context.reading()?;
    let (loaded, file) = (
        &reading.loaded,
        arguments
            .file
            .as_deref()
            .filter(|file| *file != Path::new("-")),
    );
    let (service, nodes) = choose(
        context,
        (&reading.folder, loaded),
        &arguments.service,
        &arguments.node,
    )?;
    let name = &service.name;
    match file {
        None if io::stdout().is_terminal() => {
            return Err(CommandError::usage(
                "the archive is binary: name a file, or redirect the output",
            ));
        }
        Some(file)
            if file
                .metadata()
                .is_ok_and(|found| found.is_file() && found.len() > 0) =>
        {
            confirm(
                context,
                &format!(
                    "{} exists, and may be the only copy of its data",
                    file.display()
                ),
                "Replace it?",
            )?;
        }
        _ => {}
    }
    let stops = arguments.stop && !is_sql(service);
    if stops {
        confirm_stopped(context, loaded, service)?;
    }
    let mut writing = stops
        .then(|| context.writing("backup", Duration::ZERO))
        .transpose()?;
    let state = writing
        .as_ref()
        .map_or(&reading.state, |writing| &writing.state)
        .clone();
    let (gate, declaration) = (
        context.gate()?,
        (&*reading.folder, loaded, &*reading.sealed_for),
    );
    let result = with_control(
        context,
        declaration,
        (service, &state, gate),
        |_, control, _| {
            let (world, mut records) = (
                state.world(&loaded.mesh),
                tracking::with_known_copies(&loaded.mesh, &loaded.extensions(), &state),
            );
            let mut ledger = writing
                .as_mut()
                .map(|writing| Ledger::new(&mut writing.store, records.clone()));
            if let Some(ledger) = &mut ledger {
                control.settle(ledger)?;
                records.clone_from(&ledger.records);
            }
            let parts = control.backup_parts(&world, &records, |part| {
                arguments.node.is_empty() || nodes.contains(&part.place.node)
            })?;
            let mut write = |output: &mut dyn Write| {
                control.back_up(
                    &world,
                    &parts,
                    ledger.as_mut(),
                    (&reading.sealed_for, output),
                )
            };
            let written = match file {
                Some(file) => write_atomically(file, write),
                None => {
                    write(&mut super::exec::binary_output().map_err(|error| error.to_string())?)
                }
            };
            written.map(|written| {
                (
                    written,
                    ledger.is_some_and(|ledger| !ledger.unfinished.is_empty()),
                )
            })
        },
    );
    let ((header, size), is_down) = result.map_err(|cause: String| {
        CommandError::failed(format!("failed to back up {name}: {cause}"))
    })?;
    if let Some(writing) = &mut writing {
        context.commit(writing, Vec::new(), [])?;
    }
    if !stops && !is_sql(service) {
        context.ui.note(&Line::note(format!("{name} kept running, so files that it wrote meanwhile may not match; --stop stops it during a backup")));
    }
    let entries = header
        .entries
        .iter()
        .map(|entry| format!("{} on {}", entry.name, entry.node));
    context.ui.chat(&Line::of(format!(
        "backed up {} ({})",
        short_list(entries),
        bytes(size)
    )));
    match is_down {
        true => Err(CommandError::new(
            Exit::Incomplete,
            anyhow::anyhow!("{name} failed to start again"),
        )
        .hint(format!("`grid restart {name}` shows the cause"))),
        false => Ok(Exit::Done),
    }
}
