//! Runs the tasks that keep requests from failing: `drain` and `assets`.
//!
//! A drain is stored before its batch, starts and usually ends in the [`hook`], and is closed after the batch.

mod assets;
mod drains;
mod hook;

use std::collections::BTreeMap;
use std::sync::Arc;

pub(super) use self::assets::AssetExchanges;
pub(super) use self::drains::Drains;
pub(super) use self::hook::BatchHook;
use super::inputs::Inputs;
use super::planner::Send;
use crate::store::State;

/// Takes the tasks of `sends`. `None` if no service has any.
pub(super) fn batch_hook(
    inputs: &Inputs<'_>,
    state: &State,
    assets: &AssetExchanges,
    sends: &mut [Send],
) -> Option<Arc<BatchHook>> {
    if !inputs.extensions.has_traffic_tasks() {
        return None;
    }
    let tasks = sends
        .iter_mut()
        .map(|send| (send.node().clone(), std::mem::take(&mut send.tasks)));
    let hook = BatchHook::new(
        inputs.traffic_control(state),
        BTreeMap::from_iter(tasks),
        assets.clone(),
    );
    Some(Arc::new(hook))
}
