//! What `grid backup`, `grid restore` and `grid move` share.

use std::collections::BTreeSet;

use camino::Utf8Path;

use crate::cli::context::Context;
use crate::cli::exit::CommandError;
use crate::cli::ui::Line;
use crate::data::DataControl;
use crate::data::problems::{DataProblem, DataState};
use crate::delivery::{CourierSettings, Couriers, Gate};
use crate::mesh::{Loaded, Recipient, Service};
use crate::ops::{data, exec};
use crate::store::State;
use crate::types::NodeName;

/// Resolves a service that has data, and its selected machines.
pub(super) fn choose<'a>(
    context: &Context,
    (directory, loaded): (&Utf8Path, &'a Loaded),
    name: &str,
    nodes: &[String],
) -> Result<(&'a Service, BTreeSet<NodeName>), CommandError> {
    let (service, nodes) = context.choose_service(directory, &loaded.mesh, name, nodes)?;
    match data::has_data(loaded, service) {
        true => Ok((service, nodes)),
        false => Err(CommandError::usage(format!(
            "grid cannot copy the data of {name}: it has no `persist`, and provides neither PostgreSQL nor MySQL"
        ))),
    }
}

/// Asks `question`, which states what `--yes` confirms.
pub(super) fn confirm(
    context: &mut Context,
    statement: &str,
    question: &str,
) -> Result<(), CommandError> {
    match context
        .yes
        .then_some(true)
        .or_else(|| context.ui.ask(&format!("{statement}. {question}")))
    {
        Some(true) => Ok(()),
        Some(false) => Err(CommandError::failed("nothing was changed")),
        None => Err(CommandError::usage(format!(
            "{statement}; pass --yes to confirm without a terminal"
        ))),
    }
}

pub(super) fn confirm_stopped(
    context: &mut Context,
    loaded: &Loaded,
    service: &Service,
) -> Result<(), CommandError> {
    if data::can_shut_out(loaded, service) {
        return Ok(());
    }
    let statement = format!(
        "grid can stop only the processes in `run`, so anything else that writes the files of {} must be stopped first",
        service.name
    );
    confirm(context, &statement, "Is it stopped?")
}

/// Runs `work` with access to the data of `service`. Ctrl-C and a lost lock close `gate`.
pub(super) fn with_control<T>(
    context: &mut Context,
    (directory, loaded, recipients): (&Utf8Path, &Loaded, &[Recipient]),
    (service, state, gate): (&Service, &State, Gate),
    work: impl FnOnce(&mut Context, &DataControl<'_>, &Couriers) -> T,
) -> T {
    let mut settings = CourierSettings::new(directory.to_owned());
    settings.passphrases = context.ui.passphrase_prompt(&gate);
    let (sources, print) = (
        context.sources_of(directory, loaded, recipients),
        context.ui.stderr_printer(),
    );
    let couriers = context.couriers(settings, loaded);
    let control = DataControl {
        mesh: &loaded.mesh,
        service,
        sources: &*sources,
        machines: &couriers,
        is_forced: false,
        secrets: &exec::secrets(&loaded.mesh, state, &*sources).0,
        gate: &gate,
        store: state.id,
        note: &|note| {
            print(&Line::note(&note));
            #[cfg(debug_assertions)]
            crate::cli::stop_after::on_note(&note);
        },
    };
    work(context, &control, &couriers)
}

pub(super) fn hints(problems: &[DataProblem]) -> BTreeSet<String> {
    let hint = |DataProblem { service, state, .. }: &DataProblem| {
        let accept =
            format!("to go on without the data, run `grid push --behind --accept-data {service}`");
        match state {
            DataState::ShutOut => "`grid push --behind` finishes or undoes the transfer".to_owned(),
            DataState::Elsewhere => format!(
                "run `grid move {service}` to carry the data along; or run `grid restore {service} FILE` with a backup; {accept}"
            ),
            DataState::Lost => format!("run `grid restore {service} FILE` with a backup; {accept}"),
        }
    };
    problems.iter().map(hint).collect()
}
