//! The arguments, questions and hints that `grid backup`, `grid restore` and `grid move` share.

use std::collections::BTreeSet;
use std::fmt::Display;

use camino::Utf8Path;

use crate::cli::context::Context;
use crate::cli::exit::{CommandError, Exit};
use crate::cli::hints::store::backup_bucket;
use crate::cli::output::phrases;
use crate::cli::ui::causes;
use crate::cli::view::backup::Problems;
use crate::data::DataError;
use crate::data::problems::{DataProblem, DataState};
use crate::delivery::{CourierSettings, Gate};
use crate::mesh::{Loaded, Recipient, Service};
use crate::ops::data::{self, DataAccess, DataFailure};
use crate::ops::exec;
use crate::store::State;
use crate::types::{NodeName, ServiceName};

/// Resolves a service that has data, and its selected machines.
pub(super) fn choose<'a>(
    context: &Context,
    (directory, loaded): (&Utf8Path, &'a Loaded),
    name: &str,
    nodes: &[String],
) -> Result<(&'a Service, BTreeSet<NodeName>), CommandError> {
    let (service, nodes) = context.choose_service(directory, &loaded.mesh, name, nodes)?;
    if data::has_data(service) {
        Ok((service, nodes))
    } else {
        Err(CommandError::usage(format!(
            "grid cannot copy the data of {name}: it has no `persist`, and provides neither PostgreSQL nor MySQL, nor Redis with `data = true`"
        )))
    }
}

/// Like [`choose`], but accepts data that is only deployed. The machines are `None` unless some are selected.
pub(super) fn choose_deployed<'a>(
    context: &Context,
    (directory, loaded): (&Utf8Path, &'a Loaded),
    state: &State,
    name: &str,
    nodes: &[String],
) -> Result<(&'a Service, Option<BTreeSet<NodeName>>), CommandError> {
    let service = match loaded.mesh.services.get(name) {
        Some(service) if data::services_with_data(loaded, state).contains(&service.name) => service,
        _ => choose(context, (directory, loaded), name, &[])?.0,
    };
    if nodes.is_empty() {
        return Ok((service, None));
    }
    let (_, nodes) = context.choose_service(directory, &loaded.mesh, name, nodes)?;
    Ok((service, Some(nodes)))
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
    service: &Service,
) -> Result<(), CommandError> {
    if data::can_shut_out(service) {
        return Ok(());
    }
    let statement = phrases::other_writers(&service.name);
    confirm(context, &statement, "Is it stopped?")
}

/// Connects to the data of the services. Ctrl-C and a lost lock close `gate`.
pub(super) fn access<'a>(
    context: &Context,
    (directory, loaded): (&Utf8Path, &'a Loaded),
    recipients: &[Recipient],
    state: &State,
    gate: Gate,
) -> DataAccess<'a> {
    let mut settings = CourierSettings::new(directory.to_owned());
    settings.passphrases = context.ui.passphrase_prompt(&gate);
    let sources = context.sources_of(directory, loaded, recipients);
    let (print_progress, in_progress) = (context.ui.progress_printer(), context.under_way.clone());
    DataAccess {
        progress: Box::new(move |event| {
            print_progress(&event);
            in_progress.track_transfer(&event);
        }),
        loaded,
        couriers: context.couriers(settings, loaded),
        secrets: exec::secrets(&loaded.mesh, state, &*sources).0,
        sources,
        gate,
        store: state.id,
        note: Box::new(context.ui.reporter()),
    }
}

/// An error with `message`, and a hint if the `cause` is a bucket.
pub(super) fn failure_with(message: impl Display, cause: &DataError) -> CommandError {
    let hint = cause.bucket_failure().and_then(backup_bucket);
    hint.into_iter()
        .fold(CommandError::failed(message), CommandError::hint)
}

pub(super) fn failure(cause: DataError) -> CommandError {
    failure_with(&cause, &cause)
}

/// Prints the problems of a backup or restore, and returns its exit code.
pub(super) fn report_problems(context: &mut Context, problems: &[DataFailure]) -> Exit {
    for problem in problems {
        context.ui.error(&CommandError::failed(&problem.message));
    }
    if problems.is_empty() {
        Exit::Done
    } else {
        Exit::Incomplete
    }
}

/// With `--json`, gives a command that has failed its document too. `view` makes one that has only problems.
pub(super) fn with_json_failure<V: serde::Serialize>(
    context: &mut Context,
    service: Option<&str>,
    result: crate::cli::Result,
    view: impl FnOnce(Problems) -> V,
) -> crate::cli::Result {
    if let Err(error) = &result
        && context.ui.owes_json()
    {
        let service = service.and_then(|name| ServiceName::new(name).ok());
        let failure = DataFailure::new(service.as_ref(), causes(&error.cause));
        // The command's own error matters more than that of the output.
        let _ = context.ui.json(&view(Problems(vec![failure])), false);
    }
    result
}

/// The data is intact, so neither a restore nor `--accept-data` is called for.
pub(super) fn stopped_move_hint(unmoved: &[DataProblem]) -> Option<String> {
    let first = &unmoved.first()?.service;
    let command = if unmoved.iter().all(|problem| problem.service == *first) {
        format!("`grid move {first}`")
    } else {
        "`grid move`".to_owned()
    };
    Some(format!(
        "the data has not moved: run {command} to move it, or declare its old place again"
    ))
}

pub(super) fn hints(problems: &[DataProblem]) -> BTreeSet<String> {
    let misplaced = problems
        .iter()
        .filter(|problem| problem.state == DataState::Elsewhere);
    let moves_several = misplaced
        .map(|problem| &problem.service)
        .collect::<BTreeSet<_>>()
        .len()
        > 1;
    let hint = |problem: &DataProblem| {
        let service = &problem.service;
        let accept =
            format!("to go on without the data, run `grid push --behind --accept-data {service}`");
        match problem.state {
            _ if problem.is_unconfirmed => {
                "`grid push --behind` looks for the data, and starts the services that wait for it"
                    .to_owned()
            }
            DataState::ShutOut => "`grid push --behind` finishes or undoes the transfer".to_owned(),
            DataState::Abandoned => format!(
                "if {service} needs none of that data, run `grid push --behind --accept-data {service}`; otherwise add the key and push again"
            ),
            DataState::Withheld => accept,
            DataState::Stranded => {
                "the messages are still on the old server: move them to the new one, for example with a shovel"
                    .to_owned()
            }
            DataState::Elsewhere if moves_several => {
                "run `grid move` to carry all the data along".to_owned()
            }
            DataState::Elsewhere => format!(
                "run `grid move {service}` to carry the data along; if its old place is lost, run `grid restore {service} FILE` with a backup; {accept}"
            ),
            DataState::Unmigrated => {
                let rollback = problem.matching_push.map(|push| {
                    format!(", or `grid rollback {service} --to {push}` to return to its version")
                });
                format!(
                    "run `grid push --behind --migrate {service}` to migrate the data{}",
                    rollback.unwrap_or_default()
                )
            }
            DataState::Lost => format!("run `grid restore {service} FILE` with a backup; {accept}"),
        }
    };
    problems.iter().map(hint).collect()
}
