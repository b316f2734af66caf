//! Passes the maintenance of a replaced service on to its successor.

use crate::compose::replacements::domains::route_of;
use crate::push::run::Run;
use crate::state::maintenance::window_names;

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
}
