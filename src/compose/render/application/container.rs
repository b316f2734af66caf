//! Renders the files of a service with `image`.

use super::Renderer;
use crate::compose::ComposeError;
use crate::compose::application::container::{Container, LAUNCHER, mounts, ports};
use crate::compose::files::Files;
use crate::state::images;

impl Renderer<'_> {
    /// Adds the marker, the mounts and the scripts of a service with `image`. Precedes the unit files, which are no mounts.
    pub(super) fn container<'a>(
        &'a self,
        long_variables: &[String],
        files: &mut Files<'_>,
    ) -> Result<Option<Container<'a>>, ComposeError> {
        let Self {
            world,
            node,
            service,
            ..
        } = *self;
        let application = &service.application;
        let Some(image) = &application.image else {
            return Ok(None);
        };
        let id = match service.image_source {
            Some(_) => world.deployments.images.id(&service.name, image),
            None => world.deployments.images.id_in_version(&service.name, image),
        };
        let container = Container {
            mesh: &world.mesh.name,
            node,
            service,
            image,
            id: id.map_or_else(|| images::UNBUILT.to_owned(), |id| id.to_string()),
            has_user: id.is_some_and(|id| world.deployments.images.has_user(&service.name, id)),
            listeners: ports::listeners(node, service, self.has_local_balancer()),
            endpoints: ports::endpoints(image, self.bindings),
        };
        let mounts = mounts::add(&service.name, image, &mut files.entries);
        let launcher = container.launcher(&mounts, long_variables);
        let path = format!("services/{}/{LAUNCHER}", service.name);
        files.add(path, 0o644, None, launcher.as_bytes(), None)?;
        files.command(&format!("{}{}", images::MARKER, container.id), "")?;
        files.command(images::CONTROL_FILE, &container.control())?;
        Ok(Some(container))
    }
}
