//! The parts of rule 8 that depend on the lists that a service's templates read.

use std::collections::BTreeSet;
use std::sync::Arc;

use super::Composer;
use crate::compose::files::Files;
use crate::compose::rules::predecessors::replaces_balancer;
use crate::compose::rules::serving::marker;
use crate::compose::serving::Serving;
use crate::compose::{ComposeError, World};
use crate::types::{NodeName, ServiceName};

/// Records the machines that the rendered files may list.
pub(super) fn add_markers(files: &mut Files<'_>) -> Result<(), ComposeError> {
    let serving = Arc::clone(&files.serving);
    for (service, nodes) in serving.read() {
        for node in nodes {
            let marker = marker(service, node);
            files.command(&marker, &marker)?;
        }
    }
    Ok(())
}

impl Composer {
    /// The services that must serve somewhere before `reader` first starts on `node`. A proxy without a server fails
    /// its check, or does not start at all. Services that may themselves wait for `reader` are left out.
    pub(super) fn awaited_servers(
        &self,
        world: &World<'_>,
        node: &NodeName,
        reader: &ServiceName,
        serving: &Serving,
    ) -> BTreeSet<ServiceName> {
        let mesh = world.mesh;
        // The old host's balancer cannot bridge the pause of a move, so its successor must be ready before that.
        if world.schedule.is_some_and(|schedule| schedule.moves_data)
            && mesh.route(reader).is_some()
            && replaces_balancer(world, node)
        {
            return BTreeSet::new();
        }
        let is_awaited = |name: &&ServiceName| {
            let (Some(service), Some(declared)) =
                (mesh.services.get(*name), mesh.services.get(reader))
            else {
                return false;
            };
            let reads_lists = || {
                let version = self.versions.captured(mesh, service);
                version.is_ok_and(|version| {
                    (version.templates.values()).any(|text| text.contains(".serving"))
                })
            };
            world.machine(node).holds(reader).is_none()
                && declared.provides.is_none()
                && *name != reader
                && !service.nodes.is_empty()
                && !mesh.leaders(name).any(|leader| leader == reader)
                && !reads_lists()
        };
        // A machine that a service is leaving may accept requests only from its old balancers.
        let counts = |name: &ServiceName, server: &NodeName| {
            world.is_assigned(name, server) || mesh.route(reader).is_none()
        };
        let empty = serving.read().into_iter();
        let empty = empty.filter_map(|(name, nodes)| {
            (!nodes.iter().any(|server| counts(name, server))).then_some(name)
        });
        empty.filter(is_awaited).cloned().collect()
    }
}
