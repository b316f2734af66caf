//! The signals demo: two sites poll each other, and a gateway reports a rejected ingest.
//!
//! No step depends on timing: the load is shown only after both sites have published it.

use camino::Utf8Path;

use super::local_sites::LocalSites;
use super::{print_command, print_line, run_command, write_file};
use crate::cli::context::Context;
use crate::cli::exit::CommandError;
use crate::ops::text::quoted;

const REPORT: &str = "evidence report --state gw.json --config sites/atlas/site.toml";

pub(super) fn run(context: &mut Context, directory: &Utf8Path) -> Result<(), CommandError> {
    // The printed commands have relative paths.
    std::env::set_current_dir(directory)
        .map_err(|e| CommandError::failed(format!("failed to enter {directory}: {e}")))?;
    let sites = LocalSites::prepare(directory)?;
    write_file(&directory.join("mesh.toml"), sites.declaration())?;
    print_line(
        context,
        &format!("A mesh of two sites, each a directory under {directory}/machines."),
    )?;
    print_line(
        context,
        "Each has a simulated model server: llm-a on atlas is busy, and llm-b on borealis has room.",
    )?;
    run_command(context, "push --all")?;

    explain(
        context,
        "Both site daemons start. Each scrapes its own server, and polls the other site over mutual TLS.",
    )?;
    sites.start(&context.gate()?)?;
    run_command(context, "signals top atlas --once")?;

    explain(
        context,
        "mesh.toml selects polling with `mode = \"poll\"`. On Kubernetes, that setting is signalTransport.",
    )?;
    run_command(context, "signals render")?;

    show_evidence(context)?;

    explain(
        context,
        "The daemons stop with this demo. To clean up, delete the directory:",
    )?;
    print_command(context, &format!("rm -r {}", quoted(directory.as_str())))
}

fn show_evidence(context: &mut Context) -> Result<(), CommandError> {
    explain(
        context,
        "A gateway tells its site when it rejects signals. This command reports as the gateway gw-0.",
    )?;
    run_command(
        context,
        &format!("{REPORT} --protocol standard --replica gw-0 --add 1 --not-clean"),
    )?;
    run_command(context, "evidence atlas")?;

    explain(
        context,
        "The evidence stays until the same gateway process reports a clean ingest.",
    )?;
    run_command(context, &format!("{REPORT} --add 0 --clean"))?;
    run_command(context, "evidence atlas")
}

fn explain(context: &mut Context, text: &str) -> Result<(), CommandError> {
    print_line(context, "")?;
    print_line(context, text)
}
