//! Runs the tasks that keep requests from failing: `drain` and `assets`.
//!
//! A drain is stored before its batch, starts and usually ends in the [`hook`], and is closed after the batch.

mod assets;
mod batches;
mod drains;
pub(super) mod holds;
mod hook;
pub(crate) mod maintenance;
pub(super) mod planning;
mod steps;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use super::batch::Send;
use super::inputs::Inputs;
use crate::store::State;
use crate::types::{NodeName, ServiceName};

pub(super) use self::assets::AssetExchanges;
pub(super) use self::hook::BatchHook;
pub(crate) use self::hook::unreached_balancer;

#[derive(Debug, Default)]
pub(super) struct TrafficProgress {
    /// By service: the names and addresses of the active servers, for each balancer that has answered since the last
    /// batch began.
    servers: BTreeMap<ServiceName, Vec<BTreeSet<String>>>,
    /// The working machines that a balancer failed to take back, each with the cause.
    unreturned: BTreeMap<(ServiceName, NodeName), String>,
}

impl TrafficProgress {
    /// A batch outdates the balancers' answers.
    pub fn forget_servers(&mut self) {
        self.servers.clear();
    }
}

/// Takes the tasks of `sends`. `None` if no service has any.
pub(super) fn batch_hook(
    inputs: &Inputs<'_>,
    state: &State,
    assets: &AssetExchanges,
    sends: &mut [Send],
) -> Option<Arc<BatchHook>> {
    if !inputs.mesh.has_traffic_tasks() {
        return None;
    }
    let tasks = sends
        .iter_mut()
        .map(|send| (send.node().clone(), std::mem::take(&mut send.tasks)));
    let hook = BatchHook::new(
        inputs.traffic_control(state),
        tasks.collect::<BTreeMap<_, _>>(),
        assets.clone(),
    );
    Some(Arc::new(hook))
}
