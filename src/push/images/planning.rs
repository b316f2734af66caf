//! Plans the work on images. No release is sent whose image is missing, outdated, or has an undeclared volume.

use std::collections::BTreeMap;

use super::steps::{LocateImage, PrepareImage};
use crate::delivery::sanitize;
use crate::mesh::Service;
use crate::mesh::image::ImageSource;
use crate::push::batch::Send;
use crate::push::cached_state::CachedState;
use crate::push::inputs::Inputs;
use crate::push::planner::Planner;
use crate::push::step::Steps;
use crate::state::images::marked;
use crate::types::{Digest, NodeName, ServiceName};

impl Planner<'_> {
    pub fn prepare_images(&self) -> Steps {
        let assigned = self
            .mesh
            .services
            .values()
            .filter(|service| !service.nodes.is_empty());
        let mut steps = Steps::new();
        for service in assigned {
            if self.needs_image(&service.name) {
                steps.push(Box::new(PrepareImage(service.name.clone())));
            }
            if let Some(id) = self.replaceable_image(service) {
                steps.push(Box::new(LocateImage(service.name.clone(), id)));
            }
        }
        steps
    }

    /// The image of the service's target, if a machine may need it and the push could get another one.
    fn replaceable_image(&self, service: &Service) -> Option<Digest> {
        let name = &service.name;
        let source = self.mesh.image_source(name)?;
        if self.inputs.deploy.keeps_image_names {
            return None;
        }
        let image = if self.is_rolled_back(name) {
            self.rollback_image(name)?
        } else if matches!(source, ImageSource::Path(_)) {
            return None;
        } else {
            self.declared_image(name)?
        };
        let id = image.to_string();
        let may_lack = |node: &NodeName| {
            let machine = self
                .state
                .fleet
                .get(node)
                .filter(|machine| machine.attempt.is_none());
            let held = machine.and_then(|machine| marked(name, machine.holds(name)?));
            held != Some(&id) || self.options.names(node) || self.options.takes_over(node)
        };
        let mut nodes = service.nodes.iter().filter(|node| !self.is_on_hold(node));
        nodes.any(may_lack).then_some(image)
    }

    fn rollback_image(&self, name: &ServiceName) -> Option<Digest> {
        let deployments = &self.state.deployments;
        let stored = deployments.services.get(name)?;
        let definition = &stored.versions.get(&stored.target)?.definition;
        let image = definition.application.as_ref()?.image.as_ref()?;
        deployments.images.id_in_version(name, image)
    }

    fn declared_image(&self, name: &ServiceName) -> Option<Digest> {
        let image = self.mesh.application(name).image.as_ref()?;
        self.state.deployments.images.id(name, image)
    }

    fn needs_image(&self, name: &ServiceName) -> bool {
        let is_known = self.declared_image(name).is_some();
        match self.mesh.image_source(name) {
            None => false,
            Some(ImageSource::Name(_)) => {
                !is_known
                    || !(self.inputs.deploy.keeps_image_names
                        || self.world().is_version_frozen(name))
            }
            Some(_) => !is_known && !self.is_rolled_back(name),
        }
    }

    fn is_rolled_back(&self, name: &ServiceName) -> bool {
        is_rolled_back(self.inputs, self.state, name)
    }

    /// The value of [`Send::images`], or the service and the reason for which the send is refused.
    pub fn images_of(
        &self,
        send: &Send,
    ) -> Result<BTreeMap<ServiceName, Option<Digest>>, (ServiceName, String)> {
        let mut images = BTreeMap::new();
        for (name, service) in &send.bundle.manifest.services {
            // Spares the search through the files of other services.
            let may_have_image = self.mesh.application(name).image.is_some()
                || !self.state.deployments.images.of(name).is_empty();
            let is_frozen = send.bundle.manifest.frozen.contains(name);
            if may_have_image
                && !is_frozen
                && let Some(marker) = marked(name, service)
            {
                let image = self.usable_image(send, name, marker);
                images.insert(name.clone(), image.map_err(|cause| (name.clone(), cause))?);
            }
        }
        Ok(images)
    }

    /// Whether `cause` is the failure of the controller's engine to provide the image of `name`.
    pub fn is_image_error(&self, name: &ServiceName, cause: &str) -> bool {
        let error = self.progress.images.errors.get(name);
        error.is_some_and(|error| error == cause)
    }

    fn usable_image(
        &self,
        send: &Send,
        name: &ServiceName,
        marker: &str,
    ) -> Result<Option<Digest>, String> {
        let progress = &self.progress.images;
        match (marker.parse::<Digest>().ok(), progress.errors.get(name)) {
            (None, Some(cause)) => Err(cause.clone()),
            (None, None) if progress.assumed.contains(name) => Ok(None),
            (None, None) => Err(format!("{name} has no image: it was never built")),
            // The name stands for a newer image, which the rest of the change may need.
            (Some(id), Some(cause))
                if send.changes(name) && self.declared_image(name) == Some(id) =>
            {
                Err(cause.clone())
            }
            (Some(id), _) => self.check_volumes(send, name, id).map(|()| Some(id)),
        }
    }

    fn check_volumes(&self, send: &Send, name: &ServiceName, id: Digest) -> Result<(), String> {
        let held = send
            .base
            .as_ref()
            .and_then(|base| marked(name, base.services.get(name)?)?.parse().ok());
        // The declaration may no longer fit the image that a machine keeps.
        if held == Some(id) && self.declared_image(name) != Some(id) {
            return Ok(());
        }
        let mut records = self.state.deployments.images.of(name).iter();
        let Some(record) = records.find(|record| record.id == id) else {
            return Ok(());
        };
        let Some(service) = self.mesh.services.get(name) else {
            return Ok(());
        };
        let checked = record.require_declared_volumes(service);
        checked.map_err(|cause| format!("the image of {name} is refused: {}", sanitize(&cause)))
    }
}

pub(super) fn is_rolled_back(inputs: &Inputs<'_>, state: &CachedState, name: &ServiceName) -> bool {
    let world = state.scheduled_world(inputs.mesh);
    let goal = inputs.composer.goals(&world).get(name);
    goal.is_some_and(|goal| goal.target.id != goal.declared.id)
}
