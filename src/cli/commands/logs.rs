//! `grid logs`: shows the journal, and the log files of a provider's server, on a service's machines.

use clap::Args;

use super::exec::{Caller, Execution, LONG_TIMEOUT, TIMEOUT};
use crate::cli::context::Context;
use crate::cli::exit::CommandError;
use crate::cli::output::phrases::list;
use crate::mesh::application::unit_prefix;
use crate::mesh::copies::parse_copy_name;
use crate::ops::layout::with_running_instances;
use crate::ops::processes::JournalQuery;
use crate::ops::store::Basis;
use crate::ops::{server_logs, site_service};
use crate::types::Command;

/// Arguments of `grid logs`.
#[derive(Debug, Args)]
#[command(after_help = "Examples:\n  \
        grid logs app                         the last 100 lines of each machine\n  \
        grid logs app -f                      and new lines, until Ctrl-C\n  \
        grid logs app web1 --since 2h         one machine's last two hours\n  \
        grid logs app --process worker        one process\n  \
        grid logs site                        the site daemons\n  \
        grid logs app-web                     the access log of app's balancers\n\n\
        Shows the output of the processes in `run`, of `units` and of a provider's server, with secrets redacted. That includes the log files of PostgreSQL and Redis. Output and exit codes are those of `grid exec`.")]
pub struct Arguments {
    /// The service
    #[arg(value_name = "SERVICE")]
    service: String,
    /// Machine names or @TAG. Default: the service's machines
    #[arg(value_name = "NODE")]
    nodes: Vec<String>,
    /// Keep showing new lines, for up to 24 hours
    #[arg(short, long)]
    follow: bool,
    /// Start at this time: 10m, 2d, yesterday or "2027-03-01 12:00"
    #[arg(long, value_name = "TIME", allow_hyphen_values = true)]
    since: Option<String>,
    /// Show only the last N lines of each machine. Default without --since: 100
    #[arg(short = 'n', long, value_name = "N")]
    lines: Option<u32>,
    /// Show only this process, or one of its copies, like worker_2
    #[arg(long, value_name = "NAME")]
    process: Option<String>,
}

pub(super) fn run(context: &mut Context, arguments: Arguments) -> crate::cli::Result {
    context.work_from(Basis::deployed(
        arguments.nodes.iter().chain([&arguments.service]),
    ));
    let reading = context.reading()?;
    let directory = &reading.folder;
    let mesh = &with_running_instances(
        &site_service::added_to(&reading.loaded.mesh),
        &reading.state,
        !arguments.nodes.is_empty(),
    );
    let (service, nodes) =
        context.choose_service(directory, mesh, &arguments.service, &arguments.nodes)?;
    let name = &service.name;
    let processes = &service.application.run;
    let mut units = service.units(&mesh.name);
    if site_service::is_named(mesh, name.as_str()) {
        units = vec![site_service::unit(mesh)];
    }
    if units.is_empty() {
        let error = CommandError::usage(format!(
            "{name} has neither `run` nor `units`, so its units are unknown"
        ));
        return Err(error.hint(format!(
            "run `grid exec --service {name} -- journalctl -n 100 -u UNIT`"
        )));
    }
    let prefix = unit_prefix(&mesh.name, name);
    let copies = |process| {
        let names = service.copy_names(process);
        names.map(|copy| format!("{prefix}{copy}.service"))
    };
    let units = match &arguments.process {
        Some(process)
            if units.contains(&format!("{process}.service"))
                && !processes.contains_key(process.as_str()) =>
        {
            vec![format!("{process}.service")]
        }
        // The pattern covers the copies that have been removed.
        Some(process) if let Some((process, _)) = processes.get_key_value(process.as_str()) => {
            let earlier = format!("{prefix}{process}_*.service");
            copies(process).chain([earlier]).collect()
        }
        Some(process)
            if parse_copy_name(process).is_some_and(|(name, _)| processes.contains_key(&name)) =>
        {
            vec![format!("{prefix}{process}.service")]
        }
        Some(process) => {
            return Err(CommandError::usage(format!(
                "{name} has no process {process}; it has {}",
                list(processes.keys())
            )));
        }
        // The pattern covers the processes of other versions, but only those that have logged already.
        None => {
            // Debian runs each PostgreSQL cluster in a unit of its own.
            units.extend(
                units
                    .contains(&"postgresql.service".to_owned())
                    .then(|| "postgresql@*".to_owned()),
            );
            units.extend(processes.keys().flat_map(|process| copies(process).skip(1)));
            units.push(format!("{prefix}*"));
            units.push(prefix.replacen("grid", "grid-overlap", 1) + "*");
            units
        }
    };
    let query = JournalQuery {
        units,
        since: arguments.since.as_deref(),
        lines: arguments.lines,
        follows: arguments.follow,
    };
    let with_files = server_logs::command(service, &query).filter(|_| arguments.process.is_none());
    let command = Command::new(with_files.unwrap_or_else(|| query.command()));
    let timeout = if query.follows { LONG_TIMEOUT } else { TIMEOUT };
    let command = command.map_err(CommandError::usage)?;
    Execution::new(Caller::Generated, nodes, command, timeout).run(context, &reading)
}
