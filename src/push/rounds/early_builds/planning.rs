//! Plans the builds that the machines of later waves run while a wave activates or soaks.
//!
//! An early build has the release of the machine's own wave. It is planned only if building needs no other change.

use std::collections::BTreeSet;

use crate::compose::World;
use crate::push::batch::EarlyBuilds;
use crate::push::batch::{Batch, Send};
use crate::push::planner::Planner;
use crate::state::persist;
use crate::state::steps::{SETUP, USER_FILE};
use crate::types::{NodeName, ServiceName};

/// With one, builds that outlast an activation would still run one wave after the other. With more, a heavy build
/// would load most machines at once.
pub(in crate::push) const WAVES_AHEAD: usize = 2;

impl Send {
    /// Whether `name` can be prepared without `setup` and without its data, which a build may read or write.
    fn can_prepare_early(&self, name: &ServiceName) -> bool {
        let old = self.base.as_ref().and_then(|base| base.services.get(name));
        old.zip(self.bundle.manifest.services.get(name))
            .is_some_and(|(old, new)| {
                let is_same = |file: &str| old.command(name, file) == new.command(name, file);
                let has_data = [old, new]
                    .iter()
                    .any(|one| one.command(name, persist::FILE).is_some());
                is_same(SETUP.name) && is_same(USER_FILE) && old.grants == new.grants && !has_data
            })
    }

    /// A rollback needs no early build, since the machine keeps its previous directory.
    fn can_build_early(&self) -> bool {
        let release = &self.bundle.manifest;
        let mut changed = release.services.keys().filter(|name| self.changes(name));
        self.target.node.is_observed()
            && self.images.keys().all(|name| !self.changes(name))
            && changed
                .all(|name| self.can_prepare_early(name) && !release.rolled_back.contains(name))
    }
}

impl Planner<'_> {
    pub fn early_builds(&self, batch: &Batch) -> Option<EarlyBuilds> {
        let waves = &self.state.schedule().waves;
        let (leader, names) = batch.sends.iter().find_map(|send| {
            let open = waves
                .iter()
                .filter(|(_, wave)| wave.nodes.contains(send.node()));
            let names: BTreeSet<_> = open.map(|(name, _)| name).collect();
            (!names.is_empty() && !names.is_disjoint(&send.built_services()))
                .then_some((send, names))
        })?;
        let mut schedule = self.state.schedule().without_waves();
        let mut nodes = Vec::new();
        for name in names {
            let upcoming: Vec<_> = self
                .upcoming_waves(name, 1 + WAVES_AHEAD)
                .into_iter()
                .flatten()
                .collect();
            schedule.open_wave(name, upcoming.iter().cloned());
            nodes.extend(upcoming);
        }
        let mut seen: BTreeSet<_> = batch.sends.iter().map(|send| send.node().clone()).collect();
        nodes.retain(|node| seen.insert(node.clone()));
        self.early_builds_on(
            &self.state.world(self.mesh).with_schedule(&schedule),
            leader,
            &nodes,
        )
    }

    /// The early builds on `nodes`, which have their wave in `world`, of the services that `leader` builds first.
    pub fn early_builds_on<'n>(
        &self,
        world: &World<'_>,
        leader: &Send,
        nodes: impl IntoIterator<Item = &'n NodeName>,
    ) -> Option<EarlyBuilds> {
        let proven = leader.built_services();
        if proven.is_empty() || self.options.take_over || self.gate.is_narrow() {
            return None;
        }
        let mut batch = Batch::default();
        for node in nodes {
            let has_begun = |name: &&ServiceName| {
                self.progress
                    .rounds
                    .built_early
                    .contains(&(node.clone(), (*name).clone()))
            };
            if self.is_available(node) && !world.is_uncertain(node) && !proven.iter().any(has_begun)
            {
                self.add_send(world, node, &mut batch);
            }
        }
        batch.sends.retain(|send| {
            let built = send.built_services();
            !built.is_empty() && built.is_subset(&proven) && send.can_build_early()
        });
        (!batch.sends.is_empty()).then(|| EarlyBuilds {
            after: leader.node().clone(),
            sends: batch.sends,
        })
    }
}
