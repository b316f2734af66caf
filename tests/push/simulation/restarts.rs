//! Checks that no more than one wave of a service restarts at a time, independently of the production rules.

use grid::testing::delivery::SendRequest;
use grid::testing::state::manifest::{FileEntry, ServiceManifest};
use grid::testing::store::State;
use grid::testing::types::ServiceName;

use super::floor::Floor;

/// Checks one round of sends against the `largest` wave of `name`.
pub fn check_round(
    floor: &mut Floor,
    name: &ServiceName,
    largest: usize,
    requests: &[SendRequest],
) {
    let store = floor.store.borrow();
    let causes = requests.iter().filter_map(|request| {
        Some((
            request.target.node.name.clone(),
            cause(&store.state, name, request)?,
        ))
    });
    let causes: Vec<_> = causes.collect();
    drop(store);
    for (_, cause) in &causes {
        floor.coverage.saw(cause);
    }
    if causes.iter().filter(|(_, cause)| *cause != URGENT).count() > largest {
        floor.violate(format!("more than one wave of {name} restarts: {causes:?}"));
    }
}

const URGENT: &str = "restart that cannot wait";

/// The reason that `request` may run the service's `apply` on a machine that has the service.
fn cause(state: &State, name: &ServiceName, request: &SendRequest) -> Option<&'static str> {
    let machine = &state.fleet[&request.target.node.name];
    let old = machine
        .holds(name)
        .filter(|_| !request.bundle.said_gone.contains(name))?;
    let new = request.bundle.manifest.services.get(name)?;
    if machine.token == Some(request.token) {
        return Some("verification in a wave");
    }
    if old.again == new.again && applied_files(name, old) == applied_files(name, new) {
        return None;
    }
    let is_closed = old.bindings.iter().any(|(provider, bound)| {
        let provision = state.provisions.get(provider, name);
        provision.is_none_or(|provision| !provision.is_live(bound.generation))
    });
    let is_taken_over = machine
        .sent
        .as_ref()
        .is_some_and(|sent| sent.is_foreign || sent.is_hearsay);
    Some(
        match (is_closed || is_taken_over, old.bindings == new.bindings) {
            (true, _) => URGENT,
            (false, true) => "restart in a wave",
            (false, false) => "rebound in a wave",
        },
    )
}

pub fn applied_files<'a>(name: &ServiceName, service: &'a ServiceManifest) -> Vec<&'a FileEntry> {
    let list = service.grant_file(name);
    let files = service.files.iter().filter(|file| Some(*file) != list);
    files
        .filter(|file| file.path.as_str().starts_with("services/"))
        .collect()
}
