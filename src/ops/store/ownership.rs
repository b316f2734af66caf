//! Checks that a store or an export belongs to the selected mesh and environment.
//!
//! A store records its owner at its first write. For one from an earlier version of grid, the owner is inferred from
//! its releases and journal.

use std::path::Path;

use camino::Utf8Path;

use crate::mesh::{self, Loaded, Mesh, SourceNeed};
use crate::state::sent::{Fleet, Machine};
use crate::store::{BackendError, MeshStore, StoreError, StoreOwner, StoreProfile};
use crate::types::{EnvironmentName, MeshName};

/// The owner that a command expects, even if the declaration is invalid.
pub(crate) fn selected(directory: &Utf8Path, environment: Option<&EnvironmentName>) -> StoreOwner {
    StoreOwner {
        mesh: mesh::declared_name(directory, environment),
        environment: environment.cloned(),
    }
}

pub(super) fn declared(loaded: &Loaded) -> StoreOwner {
    StoreOwner {
        mesh: Some(loaded.mesh.name.clone()),
        environment: loaded.environment().cloned(),
    }
}

/// The base declaration and the environments, except `selected`.
pub(crate) fn other_environments(
    directory: &Utf8Path,
    selected: Option<&EnvironmentName>,
) -> Vec<Option<EnvironmentName>> {
    let named = mesh::environments(directory).into_iter().map(Some);
    let all = std::iter::once(None).chain(named);
    all.filter(|other| other.as_ref() != selected).collect()
}

/// For `grid store`, where any difference is an error.
pub(crate) fn check_store(
    path: &Path,
    profile: &StoreProfile,
    expected: &StoreOwner,
) -> Result<(), StoreError> {
    let found = owner_of(profile.owner.as_ref(), &profile.state.fleet, expected);
    require_same(path, &found, expected)
}

/// For commands that use the declaration. They accept a renamed mesh, which still declares some of the store's machines.
pub(super) fn check_declared(
    path: &Path,
    recorded: Option<&StoreOwner>,
    fleet: &Fleet,
    loaded: &Loaded,
) -> Result<(), StoreError> {
    let expected = declared(loaded);
    let found = owner_of(recorded, fleet, &expected);
    let nodes = &loaded.mesh.nodes;
    let may_be_renamed = fleet.is_empty() || fleet.keys().any(|node| nodes.contains_key(node));
    if may_be_renamed && found.environment == expected.environment {
        Ok(())
    } else {
        require_same(path, &found, &expected)
    }
}

/// For commands that need no declaration and must work during a rename.
pub(crate) fn check_environment(
    store: &mut MeshStore,
    environment: Option<&EnvironmentName>,
) -> Result<(), StoreError> {
    let expected = StoreOwner {
        mesh: None,
        environment: environment.cloned(),
    };
    match store.owner()? {
        Some(found) => require_same(store.path(), &found, &expected),
        None => Ok(()),
    }
}

/// `commands` are the export's latest command lines.
pub(super) fn check_export(
    path: &Path,
    profile: &StoreProfile,
    commands: &[String],
    directory: &Utf8Path,
    expected: &StoreOwner,
) -> Result<(), StoreError> {
    let fleet = &profile.state.fleet;
    let mut found = owner_of(profile.owner.as_ref(), fleet, expected);
    if profile.owner.is_none() {
        let selected = expected.environment.as_ref();
        found.environment = match commands.iter().rev().find_map(|line| environment_in(line)) {
            Some(typed) => Some(typed),
            None => closest_environment(directory, fleet, selected),
        };
    }
    if !found.differs_from(expected) {
        return Ok(());
    }
    Err(StoreError::Io {
        doing: "failed to import",
        path: path.to_owned(),
        source: std::io::Error::other(BackendError::ForeignExport(mismatch(&found, expected))),
    })
}

fn owner_of(recorded: Option<&StoreOwner>, fleet: &Fleet, expected: &StoreOwner) -> StoreOwner {
    let owner = recorded.cloned();
    let mut owner = owner.unwrap_or_else(|| StoreOwner {
        mesh: None,
        environment: expected.environment.clone(),
    });
    if owner.mesh.is_none() {
        owner.mesh = deployed_name(fleet);
    }
    owner
}

/// A machine without services may still have a release from before a rename.
fn deployed_name(fleet: &Fleet) -> Option<MeshName> {
    let mut releases = fleet.values().filter_map(|machine| machine.sent.as_ref());
    let sent = releases.find(|sent| !sent.is_hearsay && !sent.manifest.services.is_empty())?;
    Some(sent.manifest.mesh.clone())
}

/// The journal shows `--env`, but not `$GRID_ENV`.
fn environment_in(command: &str) -> Option<EnvironmentName> {
    let mut words = command.split([' ', '=']).take_while(|word| *word != "--");
    words.find(|word| *word == "--env")?;
    words.next()?.parse().ok()
}

/// The environment that declares the most machines at the locations that the fleet has. `selected` wins a tie.
fn closest_environment(
    directory: &Utf8Path,
    fleet: &Fleet,
    selected: Option<&EnvironmentName>,
) -> Option<EnvironmentName> {
    let matches = |environment: Option<&EnvironmentName>| {
        let loaded = mesh::load_as(directory, environment, SourceNeed::Optional).ok()?;
        Some(machines_in_place(&loaded.mesh, fleet))
    };
    let mut closest = selected.cloned();
    let Some(mut most) = matches(selected) else {
        return closest;
    };
    for other in other_environments(directory, selected) {
        if let Some(count) = matches(other.as_ref()).filter(|count| *count > most) {
            (closest, most) = (other, count);
        }
    }
    closest
}

fn machines_in_place(mesh: &Mesh, fleet: &Fleet) -> usize {
    let in_place = mesh.nodes.values().filter(|node| {
        let sent = fleet
            .get(&node.name)
            .and_then(|machine: &Machine| machine.sent.as_ref());
        sent.is_some_and(|sent| sent.at.is_at(node))
    });
    in_place.count()
}

fn require_same(path: &Path, found: &StoreOwner, expected: &StoreOwner) -> Result<(), StoreError> {
    if found.differs_from(expected) {
        Err(BackendError::ForeignStore(mismatch(found, expected)).at(path))
    } else {
        Ok(())
    }
}

fn mismatch(found: &StoreOwner, expected: &StoreOwner) -> String {
    format!("{found}, not to {expected}")
}
