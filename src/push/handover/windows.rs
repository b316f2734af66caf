//! Passes the maintenance of a replaced service on to its successor, and withdraws one that has not begun.

use crate::compose::replacements::domains::{backend_of, route_of};
use crate::push::run::Run;
use crate::state::maintenance::window_names;
use crate::state::steps::MAINTENANCE_PAGE;
use crate::types::ServiceName;

impl Run<'_> {
    /// Must precede each tracking of the handovers, which forgets a service that has left.
    pub fn pass_on_windows(&mut self) {
        if self.state.deployments.maintenance.is_empty() {
            return;
        }
        let (mesh, stored) = (self.inputs.mesh, &self.state.deployments);
        let mut windows = stored.maintenance.clone();
        for name in mesh.routes().map(|route| &route.service) {
            // Until then, the edit may be reverted without a trace.
            let has_arrived = route_of(name).is_some_and(|route| {
                let mut machines = self.state.fleet.values();
                machines.any(|machine| machine.holds(&route).is_some())
            });
            let former = window_names(mesh, &stored.data.handovers, name).skip(1);
            for old in former.filter(|_| has_arrived) {
                if let Some(window) = stored.maintenance.get(old) {
                    windows.entry(name.clone()).or_insert(window.clone());
                    windows.remove(old);
                }
            }
        }
        self.state.set_maintenance(windows);
    }

    /// Withdraws the order of `grid maintenance on` if no balancer can have it, and returns its service. Otherwise an
    /// unrelated push would turn visitors away, at a time that nobody has chosen.
    pub fn withdraw_unreached_window(&mut self) -> Option<ServiceName> {
        let route = self.inputs.deploy.scope.maintained_route()?;
        let service = backend_of(route)?;
        let mut windows = self.state.deployments.maintenance.clone();
        windows.remove(&service)?;
        let mut balancers = Vec::new();
        for (node, machine) in &self.state.fleet {
            let mut possible = machine.possible().filter(|(name, _)| *name == route);
            if possible.any(|(_, held)| held.command(route, MAINTENANCE_PAGE).is_some()) {
                return None;
            }
            balancers.extend(machine.holds(route).map(|_| node.clone()));
        }
        if balancers.is_empty() {
            return None;
        }
        for node in &balancers {
            self.state.machine(node).cancel_reapply(route);
        }
        self.state.set_maintenance(windows);
        Some(service)
    }
}
