//! The files of a route that depend on its maintenance.
//!
//! They need no other file's text, so they can also replace those of an acknowledged route, without a source or secret.

use super::call;
use crate::compose::files::Files;
use crate::compose::replacements::domains::{backend_of, route_files};
use crate::compose::{ComposeError, World};
use crate::mesh::web::route_key;
use crate::state::maintenance::{Window, window_names};
use crate::state::manifest::{ServiceManifest, Step};
use crate::state::steps::MAINTENANCE_PAGE;
use crate::types::shell::ShellScript;
use crate::types::{Digest, NodeName, ServiceName};

/// The steps that compare or install the route's backend, each with the action of the balancer's script.
const STEPS: [(Step, &str); 2] = [(Step::Apply, "add"), (Step::Check, "check")];

impl World<'_> {
    /// The maintenance of `service`, with the name under which it is stored.
    pub(crate) fn maintenance(&self, service: &ServiceName) -> Option<(&ServiceName, &Window)> {
        let mut names = window_names(self.mesh, self.handovers(), service);
        names.find_map(|name| self.deployments.maintenance.get_key_value(name))
    }

    pub(crate) fn is_version_frozen(&self, service: &ServiceName) -> bool {
        self.maintenance(service)
            .is_some_and(|(_, window)| window.is_frozen)
    }
}

/// Whether the file `name` of a route is one of those that [`add_files`] adds.
pub(crate) fn depends_on_maintenance(name: &str) -> bool {
    name == MAINTENANCE_PAGE || STEPS.iter().any(|(step, _)| step.name() == name)
}

/// Adds the files to the route of `service`.
pub(in crate::compose) fn add_files(
    world: &World<'_>,
    service: &ServiceName,
    files: &mut Files<'_>,
) -> Result<(), ComposeError> {
    let key = route_key(&world.mesh.name, service);
    let Some((_, Window { page, .. })) = world.maintenance(service) else {
        let mut steps = STEPS.into_iter();
        return steps.try_for_each(|(step, action)| {
            files.command(step.name(), &(call(action, &key) + "\n"))
        });
    };
    for (step, action) in STEPS {
        let script = ShellScript::default()
            .set("action", action)
            .set("key", &key)
            .set("page", &format!("page.{}", Digest::of(&page.body).short()))
            .set("content_type", &page.content_type)
            .include(include_str!("maintenance.sh"))
            .with_prelude();
        files.command(step.name(), &script)?;
    }
    let path = format!("commands/{}/{MAINTENANCE_PAGE}", files.service);
    files.add(path, 0o600, None, &page.body, None)
}

/// The service of the acknowledged route `name`, if the route stays on `node` but follows the state of maintenance.
pub(in crate::compose) fn service_of_kept_route(
    world: &World<'_>,
    node: &NodeName,
    (name, held): (&ServiceName, &ServiceManifest),
) -> Option<ServiceName> {
    let service = backend_of(name)?;
    let is_concerned =
        world.maintenance(&service).is_some() || held.command(name, MAINTENANCE_PAGE).is_some();
    // A leaving route may have passed its window on to a successor.
    let is_leaving = !world.only_restarts() && !world.mesh.services.contains_key(name);
    let may_change = !is_leaving && !world.is_frozen(name, node);
    (is_concerned && may_change && route_files(name, held).is_some()).then_some(service)
}
