//! Tells a new mesh from one whose store was lost. A fresh clone has no local trace of the store, so the machines are
//! the only evidence.

use std::time::Duration;

use jiff::civil::Date;

use crate::delivery::{
    Answer, CourierSettings, Couriers, DeliveryEvent, Dispatch as _, QueryMode, QueryRequest,
    Secrets, Target,
};
use crate::mesh::Loaded;
use crate::types::{NodeName, Token};

/// A sample is enough, because the fence still protects every machine.
const MAX_MACHINES: usize = 16;
const TIMEOUT: Duration = Duration::from_secs(10);

/// A reachable machine that has accepted a push from any store.
pub(crate) fn deployed_machine(
    loaded: &Loaded,
    mut settings: CourierSettings,
    couriers: impl FnOnce(CourierSettings) -> Couriers,
    today: Date,
) -> Option<(NodeName, Token)> {
    let mesh = &loaded.mesh;
    let queries = mesh
        .nodes
        .values()
        .filter(|node| node.hold_in_force(today).is_none())
        .take(MAX_MACHINES)
        .map(|node| QueryRequest {
            manner: QueryMode::Look(None),
            target: Target::new(mesh, node),
            secrets: Secrets::default(),
        });
    settings.timeout = TIMEOUT;
    settings.ask_waits = Duration::ZERO;
    settings.attempts = 1;
    let mut found = Vec::new();
    couriers(settings).ask(queries.collect(), &mut |node, event| {
        if let DeliveryEvent::Answered(Answer::Seen(seen)) = event {
            found.extend(seen.token.map(|token| (node.clone(), token)));
        }
    });
    found.into_iter().min_by(|one, other| one.0.cmp(&other.0))
}
