//! Selects the web services whose home page a send tests: those without `pages` that get a new version.

use std::collections::BTreeMap;
use std::sync::Arc;

use super::execution::HealthTests;
use crate::compose::home_page_script;
use crate::compose::rules::rollouts::has_files_of;
use crate::mesh::Service;
use crate::push::batch::Send;
use crate::push::isolation::changes::Comparison;
use crate::push::versions::Catalog;
use crate::state::release::HomePageTests;
use crate::state::step_inputs::restart_causes;
use crate::state::version::Version;
use crate::store::StoreError;

impl HealthTests<'_, '_> {
    pub fn add_home_page_tests(&mut self, sends: &mut [Send]) -> Result<(), StoreError> {
        let mesh = self.inputs.mesh;
        for send in sends {
            let mut former_ports = BTreeMap::new();
            for route in mesh.routes().filter(|route| route.tests_home_page) {
                let name = &route.service;
                let held = send.base.as_ref().and_then(|base| base.services.get(name));
                if let Some(port) = held.and_then(|held| held.web_port(name))
                    && let Some(service) = mesh.services.get(name)
                    && let Some(declared) = self.delivered_version(send, service)
                    && self.is_new(send, service, &declared)?
                {
                    former_ports.insert(name.clone(), port);
                }
            }
            if !former_ports.is_empty() {
                Arc::make_mut(&mut send.bundle.manifest).home_pages = HomePageTests {
                    script: home_page_script(mesh, &former_ports),
                    services: former_ports.into_keys().collect(),
                };
            }
        }
        Ok(())
    }

    /// The declared version, if `send` restarts `service` with it, and neither holds it back nor rolls it back.
    fn delivered_version(&self, send: &Send, service: &Service) -> Option<Arc<Version>> {
        let (name, release) = (&service.name, &send.bundle.manifest);
        let sent = release.services.get(name)?;
        restart_causes(name, send.base.as_ref()?.services.get(name)?, sent)
            .filter(|files| !files.is_empty())?;
        let restriction = self.state.schedule().restriction(name, send.node());
        if restriction.is_some() || release.rolled_back.contains(name) {
            return None;
        }
        let world = self.state.scheduled_world(self.inputs.mesh);
        let declaration = (world.mesh, &world.deployments.images);
        let stored = world.deployments.services.get(name);
        let versions = &self.inputs.composer.versions;
        let declared = versions.get(declaration, service, stored).ok()?;
        has_files_of(sent, &declared).then_some(declared)
    }

    /// Whether the machine runs another version than `declared`. The cheaper evidence comes first.
    fn is_new(
        &mut self,
        send: &Send,
        service: &Service,
        declared: &Arc<Version>,
    ) -> Result<bool, StoreError> {
        let (mesh, name) = (self.inputs.mesh, &service.name);
        let held = send.base.as_ref().and_then(|base| base.services.get(name));
        let Some((held, sent)) = held.zip(send.bundle.manifest.services.get(name)) else {
            return Ok(false);
        };
        let [before, after] = [held, sent].map(|manifest| manifest.command(name, Version::MARKER));
        if let Some((before, after)) = before.zip(after) {
            return Ok(before.sha256 != after.sha256);
        }
        if !has_files_of(held, declared) {
            return Ok(true);
        }
        let rendered = self.inputs.composer.with_acknowledged_accounts(
            &self.state.scheduled_world(mesh),
            send.node(),
            service,
            declared,
        );
        let causes = rendered
            .as_ref()
            .ok()
            .and_then(|rendered| restart_causes(name, held, rendered));
        if causes.is_none_or(|files| files.is_empty()) {
            return Ok(false);
        }
        // A new secret changes those files too, so only the catalog tells.
        let catalog = self.state.catalog()?;
        let entries = catalog.possibly_running(name);
        let kept = Catalog::versions(self.state.store, entries.filter(|entry| !entry.is_undone))?;
        let kept = kept.into_iter().map(|(id, one)| (id, Arc::new(one)));
        let kept = kept.collect();
        let comparison = Comparison {
            composer: &self.inputs.composer,
            world: &self.state.scheduled_world(mesh),
            node: send.node(),
        };
        let running = comparison.running(service, held, Some(declared), &kept);
        Ok(running.is_some_and(|running| running.id != declared.id))
    }
}
