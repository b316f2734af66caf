//! Runs the tasks that keep requests from failing: `drain` and `assets`.
//!
//! A drain is stored before its batch, starts and usually ends in the [`hook`], and is closed after the batch.

mod assets;
mod drains;
mod hook;

use std::collections::BTreeMap;
use std::sync::Arc;

pub(super) use self::assets::AssetExchanges;
pub(super) use self::hook::BatchHook;
use super::planner::Send;
use super::run::Run;
use crate::delivery::traffic::TrafficControl;

impl Run<'_> {
    /// Takes the tasks of `sends`. `None` if no service has any.
    pub(super) fn batch_hook(&self, sends: &mut [Send]) -> Option<Arc<BatchHook>> {
        let tasks = sends
            .iter_mut()
            .map(|send| (send.node().clone(), std::mem::take(&mut send.tasks)));
        let hook = || {
            BatchHook::new(
                self.traffic_control(),
                BTreeMap::from_iter(tasks),
                self.assets.clone(),
            )
        };
        self.extensions.has_traffic_tasks().then(hook).map(Arc::new)
    }

    pub(super) fn traffic_control(&self) -> TrafficControl {
        let sent = self.state.fleet.values().flat_map(|machine| &machine.sent);
        let manifests = sent.map(|sent| &**sent.manifest);
        TrafficControl {
            machines: Arc::clone(&self.machines),
            secrets: self.secrets(manifests),
        }
    }
}
