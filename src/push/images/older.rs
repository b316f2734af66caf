//! Under the same name, an image that was created earlier does not replace the deployed one.

use jiff::Timestamp;

use super::execution::query;
use crate::push::inputs::Inputs;
use crate::push::stored_state::StoredState;
use crate::state::images::marked;
use crate::types::{Digest, Finding, FindingKind, ServiceName, Severity};

/// When the newest deployed image with the name `key` was created. `None` if any image may replace it.
pub(super) fn deployed_time(
    inputs: &Inputs<'_>,
    state: &StoredState<'_>,
    name: &ServiceName,
    key: Digest,
) -> Option<Timestamp> {
    if inputs.deploy.allows_older || inputs.deploy.recovers {
        return None;
    }
    let records = state.deployments.images.of(name).iter();
    let records = records.filter(|record| record.key == key);
    let machines = state.fleet.iter();
    let holders: Vec<_> = machines
        .filter_map(|(node, machine)| Some((node, machine.holds(name)?)))
        .collect();
    if holders.is_empty() {
        // The service is revoked or lost, and returns with the image that was pushed last.
        return records.clone().next_back()?.created;
    }
    let times = holders.into_iter().filter_map(|(node, held)| {
        let id: Digest = marked(name, held)?.parse().ok()?;
        let record = records.clone().rfind(|record| record.id == id)?;
        if record.created.is_some() || inputs.is_on_hold(node) {
            return record.created;
        }
        // Earlier releases recorded no time.
        let target = inputs.target(node)?;
        let images = &inputs.remote.images;
        images.created_on_machine(&query(inputs, state, &target, name, id))
    });
    times.max()
}

pub(super) fn fault(name: &ServiceName, local: Timestamp, deployed: Timestamp) -> Finding {
    let text = format!(
        "{name} keeps its image of {deployed:.0}, because the one of that name on this computer is older ({local:.0})"
    );
    let remedy =
        "pull the image and push again, or deliver the older one with `grid push --behind --older`";
    let fault = FindingKind::General.with(Severity::Fault, text);
    fault.of(name).with_remedy(remedy.to_owned())
}
