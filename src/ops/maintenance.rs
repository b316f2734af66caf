//! Prepares the push of `grid maintenance`.

use std::collections::BTreeSet;
use std::fs::{self, File};

use camino::{Utf8Path, Utf8PathBuf};
use jiff::Timestamp;

use crate::compose::replacements::domains::route_files;
use crate::mesh::Mesh;
use crate::state::deployment::DeploymentUpdate;
use crate::state::maintenance::{Page, Window, window_names};
use crate::store::{Change, State};
use crate::types::ServiceName;
use crate::types::file::read_up_to;

pub(crate) enum Order {
    /// Without a page, a service that is in maintenance already keeps its own.
    On {
        page: Option<Page>,
        freezes: bool,
    },
    Off,
}

#[derive(Debug, thiserror::Error)]
#[error("cannot use {path} as the page: {cause}")]
pub(crate) struct PageError {
    path: Utf8PathBuf,
    cause: String,
}

pub(crate) fn read_page(path: &Utf8Path) -> Result<Page, PageError> {
    let error = |cause: &dyn ToString| PageError {
        path: path.to_owned(),
        cause: cause.to_string(),
    };
    // Opening a pipe could wait for ever.
    if !fs::metadata(path).map_err(|cause| error(&cause))?.is_file() {
        return Err(error(&"it is not a regular file"));
    }
    let body = File::open(path).and_then(|file| read_up_to(file, Page::MAX_BYTES + 1));
    let body = body.map_err(|cause| error(&cause))?;
    match body.len() {
        0 => Err(error(&"it is empty")),
        1..=Page::MAX_BYTES => Ok(Page::new(body, path.extension())),
        _ => Err(error(&format!("it exceeds {} KiB", Page::MAX_BYTES / 1024))),
    }
}

/// The changes that store `order`, and make the next push apply `route` again, which also reads it back.
/// `None` if no balancer has the route, and there is no maintenance to end.
pub(crate) fn changes(
    mesh: &Mesh,
    state: &State,
    (service, route): (&ServiceName, &ServiceName),
    order: &Order,
    now: Timestamp,
) -> Option<Vec<Change>> {
    let balancers = state.fleet.iter().filter(|(_, machine)| {
        let held = machine.holds(route);
        held.is_some_and(|held| route_files(route, held).is_some())
    });
    let balancers: BTreeSet<_> = balancers.map(|(node, _)| node.clone()).collect();
    let mut windows = state.deployments.maintenance.clone();
    // A successor has the window of its predecessor only once it is deployed.
    let names = window_names(mesh, &state.deployments.data.handovers, service);
    let names = names.filter(|name| *name == service || !balancers.is_empty());
    let earlier: Vec<_> = names.filter_map(|name| windows.remove(name)).collect();
    let earlier = earlier.into_iter().next();
    if balancers.is_empty() && earlier.is_none() {
        return None;
    }
    if let Order::On { page, freezes } = order {
        let (since, kept) = earlier.map_or((now, Page::default()), |old| (old.since, old.page));
        let window = Window {
            since,
            is_frozen: *freezes,
            page: page.clone().unwrap_or(kept),
        };
        windows.insert(service.clone(), window);
    }
    let mut changes = super::restart::changes(state, route, &balancers);
    changes.push(Change::Deployments(DeploymentUpdate {
        maintenance: Some(windows),
        ..DeploymentUpdate::default()
    }));
    Some(changes)
}

#[cfg(test)]
mod tests;
