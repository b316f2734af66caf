//! Runs a migration again, for a database that is not the one on which it ran.

use super::planner::Send;
use super::run::Run;
use crate::compose::rules::data::is_sql;
use crate::compose::rules::waves::reachable;
use crate::store::StoreError;
use crate::types::ServiceName;

impl Run<'_> {
    /// Applies `--migrate`, and chooses the machine again for the migrations that an earlier push left.
    pub(super) fn start_migrations(&mut self) -> Result<(), StoreError> {
        let stored = self.state.deployments.services.iter();
        let due = stored.filter(|(name, stored)| {
            stored.migrates_on.is_some() || self.hooks.data.migrated.contains(*name)
        });
        for name in Vec::from_iter(due.map(|(name, _)| name.clone())) {
            if self.hooks.data.migrated.contains(&name) {
                self.edit_deployment(&name, |deployment| deployment.halt = None);
            }
            self.repeat_migration(&name)?;
        }
        Ok(())
    }

    fn has_migration(&self, name: &ServiceName) -> bool {
        self.composer
            .policies
            .get(name)
            .is_some_and(|policy| policy.migrate.is_some())
    }

    pub(super) fn repeat_migration(&mut self, name: &ServiceName) -> Result<(), StoreError> {
        let has_run = self
            .state
            .deployments
            .services
            .get(name)
            .is_some_and(|stored| stored.is_migrated);
        let service = self
            .mesh
            .services
            .get(name)
            .filter(|_| has_run && self.has_migration(name));
        let Some(node) = service.and_then(|service| {
            reachable(&self.world(), service, self.options.today)
                .next()
                .cloned()
        }) else {
            return Ok(());
        };
        self.edit_deployment(name, |deployment| {
            deployment.migrates_on = Some(node.clone())
        });
        self.machine(&node).put_again([name]);
        self.record_all()
    }

    /// Names a skipped migration if the service starts afresh, and grid cannot vouch for its database.
    pub(super) fn note_skipped_migrations(&mut self, send: &Send) {
        let (node, release) = (send.node(), &send.bundle.manifest);
        for name in release.services.keys() {
            if !self.has_migration(name) || release.migrations().contains_key(name) {
                continue;
            }
            let providers = self
                .mesh
                .services
                .get(name)
                .into_iter()
                .flat_map(|service| service.consumes.keys());
            let is_inspected = providers
                .filter_map(|provider| self.mesh.services.get(provider))
                .any(is_sql);
            if !is_inspected
                && self
                    .state
                    .fleet
                    .values()
                    .all(|machine| machine.holds(name).is_none())
            {
                self.note_once(format!(
                    "{name} starts on {node} without its migration, which has run before; if its database is new, push with `--migrate {name}`"
                ));
            }
        }
    }
}
