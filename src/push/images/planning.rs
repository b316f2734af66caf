//! Plans the work on images. No release is sent whose image is missing, outdated, or has an undeclared volume.

use std::collections::BTreeMap;

use super::steps::{LocateImage, PrepareImage};
use crate::delivery::sanitize;
use crate::mesh::Service;
use crate::mesh::extensions::image::ImageSource;
use crate::push::planner::Planner;
use crate::push::rounds::batch::Send;
use crate::push::step::Steps;
use crate::state::images::marked;
use crate::types::{Digest, NodeName, ServiceName};

impl Planner<'_> {
    pub fn image_steps(&self) -> Steps {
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
            if self.may_replace_image(service) {
                steps.push(Box::new(LocateImage(service.name.clone())));
            }
        }
        steps
    }

    /// Whether a machine may need the declared image, and the push could build or pull another one.
    fn may_replace_image(&self, service: &Service) -> bool {
        let name = &service.name;
        let Some(id) = self.declared_image(name).map(|id| id.to_string()) else {
            return false;
        };
        let may_lack = |node: &NodeName| {
            let machine = self
                .state
                .fleet
                .get(node)
                .filter(|machine| machine.attempt.is_none());
            let held = machine.and_then(|machine| marked(name, machine.holds(name)?));
            held != Some(&id) || self.options.names(node) || self.options.takes_over(node)
        };
        let source = &self.extensions.service(name).image_source;
        matches!(source, Some(ImageSource::Build(_) | ImageSource::Name(_)))
            && !self.inputs.hooks.keeps_image_names
            && service
                .nodes
                .iter()
                .filter(|node| !self.is_on_hold(node))
                .any(may_lack)
            && !self.is_rolled_back(name)
    }

    fn declared_image(&self, name: &ServiceName) -> Option<Digest> {
        let image = self.extensions.service(name).application.image.as_ref()?;
        self.state.deployments.images.id(name, image)
    }

    fn needs_image(&self, name: &ServiceName) -> bool {
        let is_known = self.declared_image(name).is_some();
        match self.extensions.service(name).image_source {
            None => false,
            Some(ImageSource::Name(_)) => !is_known || !self.inputs.hooks.keeps_image_names,
            Some(_) => !is_known && !self.is_rolled_back(name),
        }
    }

    fn is_rolled_back(&self, name: &ServiceName) -> bool {
        let world = self.world();
        let goal = self.composer.goals(&world).get(name);
        goal.is_some_and(|goal| goal.target.id != goal.declared.id)
    }

    /// The value of [`Send::images`], or the reason to refuse the send.
    pub fn images_of(&self, send: &Send) -> Result<BTreeMap<ServiceName, Option<Digest>>, String> {
        let mut images = BTreeMap::new();
        for (name, service) in &send.bundle.manifest.services {
            // Spares the search through the files of other services.
            let may_have_image = self.extensions.service(name).application.image.is_some()
                || !self.state.deployments.images.of(name).is_empty();
            if may_have_image && let Some(marker) = marked(name, service) {
                images.insert(name.clone(), self.usable_image(send, name, marker)?);
            }
        }
        Ok(images)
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
        let checked = record.require_declared_volumes(self.extensions.service(name));
        checked.map_err(|cause| format!("the image of {name} is refused: {}", sanitize(&cause)))
    }
}
