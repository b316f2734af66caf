//! Renders a service's systemd units.

use std::collections::BTreeMap;

use super::Renderer;
use crate::compose::ComposeError;
use crate::compose::application::container::Container;
use crate::compose::application::{Context, Units};
use crate::compose::files::{Files, locate};
use crate::compose::rules::singletons;
use crate::mesh::FilePath;
use crate::mesh::application::{InlineKey, SocketAddress};
use crate::state::steps::STOPPED_MARKER;
use crate::types::AbsolutePath;

impl Renderer<'_> {
    /// Adds the unit files. They belong to the login, never to the service's user.
    pub(super) fn units<'a>(
        &'a self,
        context: &'a Context<'a>,
        container: Option<&'a Container<'a>>,
        files: &mut Files<'_>,
    ) -> Result<Option<Units<'a>>, ComposeError> {
        let processes = &context.application.run;
        if processes.is_empty() {
            return Ok(None);
        }
        let mut sockets = BTreeMap::new();
        for (name, process) in processes {
            if let Some(text) = &process.socket {
                sockets.insert(
                    name,
                    self.parse(InlineKey::Socket(name), text, SocketAddress::parse)?,
                );
            }
        }
        let units = Units {
            mesh: &self.world.mesh.name,
            node: self.node,
            service: self.service,
            context,
            container,
            sockets,
            elsewhere: singletons::elsewhere(self.world, self.service, &self.node.name),
            stopped: self.service.stopped_processes(),
            after: self.local_provider_units(),
        };
        for name in &units.stopped {
            files.command(&format!("{STOPPED_MARKER}{name}"), "")?;
        }
        for (name, text) in units.files() {
            let path = format!("/etc/systemd/system/{name}");
            let path = AbsolutePath::new(&path).map_err(|source| ComposeError::Path {
                service: self.service.name.clone(),
                path,
                source,
            })?;
            let (path, install) = locate(&self.service.name, &FilePath::Absolute(path));
            files.add(path, 0o644, None, text.as_bytes(), install)?;
        }
        Ok(Some(units))
    }

    /// A job counts as starting until it ends, so a unit that was ordered after it would stay down meanwhile.
    fn local_provider_units(&self) -> Vec<String> {
        let mesh = self.world.mesh;
        let awaited = self
            .service
            .consumes
            .iter()
            .filter(|(_, consumption)| consumption.wait);
        let providers = awaited.filter_map(|(name, _)| mesh.services.get(name));
        let local = providers.filter(|provider| provider.nodes.contains(&self.node.name));
        local
            .flat_map(|provider| provider.units_without_jobs(&mesh.name))
            .collect()
    }
}
