//! The open problems with data. They follow from the records alone.

use super::schema::is_mismatched;
use super::tracking::databases;
use crate::compose::World;
use crate::compose::rules::data::missing;
use crate::state::data::{Finding, LiveCopy, Place, RestoredSchema, Transfer};
use crate::types::ServiceName;

/// A transfer that is unfinished, data that a service waits for, or data that may lack a migration.
#[derive(Debug, Clone, PartialEq, Eq, serde::Serialize, schemars::JsonSchema)]
pub(crate) struct DataProblem {
    /// The provider, or the service with `persist`. For `unmigrated`, the service with `migrate`.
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
    /// The data was restored from a backup of another version, and no migration has run since.
    Unmigrated,
}

pub(crate) fn problems(world: &World<'_>) -> Vec<DataProblem> {
    let mut problems = Vec::new();
    for (name, data) in &world.deployments.data.services {
        if let Some(transfer) = &data.transfer {
            problems.push(unfinished(name, transfer));
            continue;
        }
        let schemas = data.restored_schemas.iter();
        problems.extend(schemas.filter_map(|(user, schema)| unmigrated(world, name, user, schema)));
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

fn unmigrated(
    world: &World<'_>,
    name: &ServiceName,
    user: &ServiceName,
    schema: &RestoredSchema,
) -> Option<DataProblem> {
    let is_in_use = user == name || world.mesh.consumption(name, user).is_some();
    if !is_in_use || !is_mismatched(schema, world.deployments.services.get(user)?) {
        return None;
    }
    let version = match schema.last_push {
        Some(push) => format!("its version of push {push}"),
        None => "another version".to_owned(),
    };
    Some(DataProblem {
        service: user.clone(),
        state: DataState::Unmigrated,
        message: format!(
            "the schema may not match the code of {user}: {name} was restored to {:.0}, when {user} ran {version}",
            schema.backup
        ),
    })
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
