//! Decides which containers restart although they have a database outside their volumes. The machine sets that database
//! aside, and refuses every other restart.

use std::sync::Arc;

use crate::compose::World;
use crate::compose::rules::closed_accounts::has_closed_account;
use crate::push::planner::Planner;
use crate::state::Release;
use crate::state::images::marked;
use crate::state::manifest::ServiceManifest;
use crate::state::version::Version;
use crate::types::ServiceName;

impl Planner<'_> {
    pub fn allow_setting_aside(&self, world: &World<'_>, release: &mut Arc<Release>) {
        let machine = world.machine(&release.node);
        let is_urgent = |name: &ServiceName| {
            machine.holds(name).is_some_and(|held| {
                marked(name, held).is_some()
                    && (has_closed_account(world, name, held)
                        || self.rolls_back(name, held, release))
            })
        };
        let accepted = &self.inputs.deploy.data.accepted;
        let names = release.services.keys();
        let names: Vec<_> = names
            .filter(|name| accepted.contains(*name) || is_urgent(name))
            .cloned()
            .collect();
        if !names.is_empty() {
            let release = Arc::make_mut(release);
            release.set_aside = names;
            release.accepted = accepted.iter().cloned().collect();
        }
    }

    /// Whether `release` replaces `held` with an earlier version, and does not merely stay at one.
    pub fn rolls_back(
        &self,
        name: &ServiceName,
        held: &ServiceManifest,
        release: &Release,
    ) -> bool {
        let next = release.services.get(name);
        if let Some(marker) = next.and_then(|next| next.command(name, Version::MARKER)) {
            return release.rolled_back.contains(name)
                && held.command(name, Version::MARKER) != Some(marker);
        }
        // Only a service with a deploy policy has markers.
        self.state
            .deployments
            .services
            .get(name)
            .is_some_and(|stored| {
                stored.stable == Some(stored.target)
                    && (stored.since == self.state.push || !stored.is_complete)
            })
    }
}
