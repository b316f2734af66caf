//! The observations that other sites have gossiped.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Mutex;

use crate::signals::Moment;
use crate::signals::conditions::{Conditions, SiteFlags};
use crate::signals::observation::Observation;
use crate::signals::reading::TTL_MS;
use crate::types::NodeName;
use crate::types::sync::MutexExt as _;

type Sites = BTreeMap<NodeName, (Vec<Observation>, SiteFlags, Moment)>;

#[derive(Debug, Default)]
pub struct Gossiped(Mutex<Sites>);

impl Gossiped {
    /// Replaces the observations and flags of a site.
    pub(crate) fn set(
        &self,
        site: NodeName,
        observations: Vec<Observation>,
        flags: SiteFlags,
        at: Moment,
    ) {
        self.0.locked().insert(site, (observations, flags, at));
    }

    pub(super) fn prune(&self, now: Moment, peers: &BTreeSet<NodeName>) {
        self.0
            .locked()
            .retain(|site, (.., at)| peers.contains(site) && at.steady.age_at(now.steady) < TTL_MS);
    }

    pub(super) fn add_flags_to(&self, conditions: &mut Conditions) {
        for (site, (_, flags, _)) in self.0.locked().iter() {
            conditions.add_flags(site, flags.clone());
        }
    }

    /// All observations, with their timestamps shifted by any step of the wall clock.
    pub(super) fn observations(&self, now: Moment) -> Vec<Observation> {
        let mut all = Vec::new();
        for (observations, _, at) in self.0.locked().values() {
            let step = now.set_since(*at);
            all.extend(observations.iter().cloned().map(|mut observation| {
                let signals = &mut observation.signals;
                let signals = [
                    &mut signals.queue_depth,
                    &mut signals.kv_cache_pressure,
                    &mut signals.ready,
                ];
                let measured = signals
                    .into_iter()
                    .flatten()
                    .map(|measured| &mut measured.stamp);
                let scored = observation
                    .scored
                    .as_mut()
                    .and_then(|scored| scored.stamp.as_mut());
                for stamp in measured.chain(scored) {
                    *stamp = stamp.before(step.saturating_neg());
                }
                observation
            }));
        }
        all
    }
}
