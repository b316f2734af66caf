//! The open problems with data. They follow from the records alone.

use super::tracking::databases;
use crate::compose::World;
use crate::compose::rules::data::missing;
use crate::state::data::{Finding, LiveCopy, Place, Transfer};
use crate::types::ServiceName;

/// A transfer that is unfinished, or data that a service waits for.
#[derive(Debug, Clone, PartialEq, Eq, serde::Serialize, schemars::JsonSchema)]
pub(crate) struct DataProblem {
    /// The provider, or the service with `persist`.
    pub service: ServiceName,
    /// The problem.
    pub state: DataState,
    /// A description, with the places.
    pub message: String,
}

/// The kind of a problem with data.
#[derive(
    Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, serde::Serialize, schemars::JsonSchema,
)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum DataState {
    /// A restore, move or backup keeps writers out.
    ShutOut,
    /// The live copy is at another place.
    Elsewhere,
    /// The place of the live copy no longer has it.
    Lost,
}

pub(crate) fn problems(world: &World<'_>) -> Vec<DataProblem> {
    let mut problems = Vec::new();
    for (name, data) in &world.deployments.data.services {
        if let Some(transfer) = &data.transfer {
            problems.push(unfinished(name, transfer));
            continue;
        }
        let wanted = std::cell::LazyCell::new(|| databases(world, name));
        for (copy, place) in missing(world, name, |_| true) {
            if copy
                .database
                .as_ref()
                .is_none_or(|database| wanted.contains_key(database))
            {
                problems.push(awaited(name, copy, &place));
            }
        }
    }
    problems
}

fn unfinished(name: &ServiceName, transfer: &Transfer) -> DataProblem {
    let places =
        Vec::from_iter(transfer.parts.iter().map(|part| part.place.to_string())).join(" and ");
    let phase = match transfer.committed {
        Some(_) => "has yet to switch to the new copy",
        None => "has no whole copy yet",
    };
    let command = &transfer.command;
    DataProblem {
        service: name.clone(),
        state: DataState::ShutOut,
        message: format!("writers of {name} are shut out on {places}: its {command} {phase}"),
    }
}

fn awaited(name: &ServiceName, copy: &LiveCopy, place: &Place) -> DataProblem {
    let subject = copy.describe(name);
    let found = match copy.finding_at(place) {
        Finding::Empty => "is empty",
        Finding::Outdated => "is an outdated copy",
        Finding::Unknown | Finding::Usable => "is not confirmed",
    };
    let (state, live) = match copy.place == *place {
        true => (DataState::Lost, ", which had the live copy".to_owned()),
        false => (
            DataState::Elsewhere,
            format!("; the live copy is on {}", copy.place),
        ),
    };
    DataProblem {
        service: name.clone(),
        state,
        message: format!("{subject} {found} on {place}{live}"),
    }
}
