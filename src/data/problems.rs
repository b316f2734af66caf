//! The open problems with data. They follow from the records alone.

use super::edits::is_declared;
use super::left_behind::LeftBehind;
use super::schema::is_mismatched;
use super::tracking::databases;
use crate::compose::World;
use crate::compose::rules::data::{missing, unmerged};
use crate::state::data::{CopyState, LiveCopy, Place, RestoredSchema, Transfer};
use crate::state::edits::{Edit, EditRecord, Verdict};
use crate::state::handovers::Succession;
use crate::types::{NodeName, ServiceName};

/// A transfer that is unfinished, data that a service waits for, or data that may lack a migration.
#[derive(Debug, Clone, PartialEq, Eq, serde::Serialize, schemars::JsonSchema)]
pub(crate) struct DataProblem {
    /// The provider, or the service with `persist`. For `unmigrated`, the service with `migrate`.
    pub service: ServiceName,
    #[serde(skip)]
    pub node: Option<NodeName>,
    /// The problem.
    pub state: DataState,
    /// A description, with the places.
    pub message: String,
    /// Whether the place only awaits its inspection, and so may have intact data.
    #[serde(skip)]
    pub is_unconfirmed: bool,
    /// For `unmigrated`: the push whose version matches the data, if that is known.
    #[serde(skip)]
    pub matching_push: Option<u64>,
}

impl DataProblem {
    fn on<'a>(self, nodes: impl IntoIterator<Item = &'a NodeName>) -> Self {
        let node = nodes.into_iter().next().cloned();
        Self { node, ..self }
    }

    fn new(service: &ServiceName, state: DataState, message: String) -> Self {
        Self {
            service: service.clone(),
            node: None,
            state,
            message,
            is_unconfirmed: false,
            matching_push: None,
        }
    }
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
    /// The service would start without the data of one that it replaces.
    Abandoned,
    /// An edit would hide, split or drop data, and has not arrived.
    Withheld,
    /// A broker has moved, and left messages on its old server.
    Stranded,
}

pub(crate) fn problems(world: &World<'_>) -> Vec<DataProblem> {
    let mut problems = Vec::new();
    for (name, data) in &world.deployments.data.services {
        if let Some(transfer) = &data.transfer {
            problems.push(
                unfinished(name, transfer).on(transfer.parts.iter().map(|part| &part.place.node)),
            );
            continue;
        }
        let schemas = data.restored_schemas.iter();
        let mismatches = schemas.filter_map(|(user, schema)| unmigrated(world, name, user, schema));
        problems.extend(mismatches.map(|mismatch| mismatch.on(world.uses.holders(name))));
        if let Some(service) = world.mesh.services.get(name) {
            problems
                .extend(unmerged(world.mesh, service, data).map(|copy| left_behind(name, copy)));
        }
        let wanted = std::cell::LazyCell::new(|| databases(world, name));
        for (copy, place) in missing(world, name, |_| true) {
            if copy
                .database
                .as_ref()
                .is_none_or(|database| wanted.contains_key(database))
            {
                problems.push(awaited(name, copy, &place).on([&place.node]));
            }
        }
    }
    for (name, succession) in &world.handovers().successions {
        if succession.leaves_data() {
            problems.extend(abandoned(world, name, succession));
        }
    }
    let edits = world.deployments.data.edits.iter();
    problems.extend(edits.filter_map(|record| withheld(world, record)));
    problems
}

/// A push has just reviewed the edits, and its declaration lacks them. Any other command may see a later one.
fn withheld(world: &World<'_>, record: &EditRecord) -> Option<DataProblem> {
    let (name, edit) = (&record.service, &record.edit);
    let service = world.mesh.services.get(name)?;
    let is_current = world.schedule.is_some() || is_declared(service, edit);
    match (&record.verdict, edit) {
        (_, Edit::Replacement { .. }) => None,
        (Verdict::Waits(message), _) if is_current => {
            let problem = DataProblem::new(name, DataState::Withheld, message.clone());
            Some(problem.on(world.uses.holders(name)))
        }
        _ => None,
    }
}

pub(crate) fn stranded(left: &LeftBehind, count: u64) -> DataProblem {
    let (name, place, amount) = (&left.service, &left.place, left.amount(count));
    let message = format!("{name} leaves {amount} behind on {place}");
    DataProblem::new(name, DataState::Stranded, message).on([&place.node])
}

fn left_behind(name: &ServiceName, copy: &LiveCopy) -> DataProblem {
    let message = format!(
        "{name} has persistent files on {} that its remaining machines may lack",
        copy.place
    );
    DataProblem::new(name, DataState::Elsewhere, message).on([&copy.place.node])
}

fn abandoned(world: &World<'_>, name: &ServiceName, succession: &Succession) -> Vec<DataProblem> {
    let is_renamed = |old: &ServiceName| {
        old == name
            || world
                .handovers()
                .former_names
                .get(name)
                .is_some_and(|names| names.contains(old))
    };
    let problem = |data: String, old: &ServiceName, other_key: String| {
        let edit = if is_renamed(old) {
            other_key
        } else {
            format!(
                "if {name} is a new service, push with `--accept-data {name}`; if it is {old} under another name, `renamed_from = \"{old}\"`"
            )
        };
        let message = format!(
            "{name} would start without {data}; {edit} in `[services.{name}]` keeps that data"
        );
        DataProblem::new(name, DataState::Abandoned, message).on(world.uses.holders(old))
    };
    let files = succession
        .abandoned_files
        .difference(&succession.without_files);
    let files = files.map(|old| {
        problem(
            format!("the persistent files of {old}"),
            old,
            "`persist`".to_owned(),
        )
    });
    let databases = succession.abandoned_databases.iter().map(|database| {
        let (old, provider, database) = (&database.consumer, &database.provider, &database.name);
        problem(
            format!("the database {database}, which {old} uses"),
            old,
            format!("`consumes.{provider}.database = \"{database}\"`"),
        )
    });
    databases.chain(files).collect()
}

fn unfinished(name: &ServiceName, transfer: &Transfer) -> DataProblem {
    let places = transfer
        .parts
        .iter()
        .map(|part| part.place.to_string())
        .collect::<Vec<_>>()
        .join(" and ");
    let phase = match transfer.committed {
        Some(_) => "has yet to switch to the new copy",
        None => "has no whole copy yet",
    };
    let command = &transfer.command;
    let message = format!("writers of {name} are shut out on {places}: its {command} {phase}");
    DataProblem::new(name, DataState::ShutOut, message)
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
    let cause = match (schema.last_push, schema.is_snapshot) {
        (Some(push), true) => format!("the machine of {name} has returned to push {push}"),
        (Some(push), false) => format!(
            "{name} was restored to {:.0}, when {user} ran its version of push {push}",
            schema.backup
        ),
        (None, _) => format!(
            "{name} was restored to {:.0}, when {user} ran another version",
            schema.backup
        ),
    };
    let message = format!("the schema may not match the code of {user}: {cause}");
    Some(DataProblem {
        // A backup may precede the store's first push.
        matching_push: schema.last_push.filter(|push| *push > 0),
        ..DataProblem::new(user, DataState::Unmigrated, message)
    })
}

fn awaited(name: &ServiceName, copy: &LiveCopy, place: &Place) -> DataProblem {
    let subject = copy.describe(name);
    let found = match copy.finding_at(place) {
        CopyState::Empty => "is empty",
        CopyState::Outdated => "is an outdated copy",
        CopyState::Unknown | CopyState::Usable => "is not confirmed",
    };
    let (state, live) = if copy.place == *place {
        (DataState::Lost, ", which had the live copy".to_owned())
    } else if copy.place.address != place.address && copy.place.to_string() == place.to_string() {
        // A loopback server has the same name on both hosts.
        (
            DataState::Elsewhere,
            format!(
                "; the live copy is at its former address {}",
                copy.place.address
            ),
        )
    } else {
        (
            DataState::Elsewhere,
            format!("; the live copy is on {}", copy.place),
        )
    };
    // Another `host` or `port` on the same machine is usually the same server.
    let is_same_machine = *place
        == Place {
            server: place.server.clone(),
            ..copy.place.clone()
        };
    DataProblem {
        is_unconfirmed: is_same_machine && copy.finding_at(place) == CopyState::Unknown,
        ..DataProblem::new(name, state, format!("{subject} {found} on {place}{live}"))
    }
}
