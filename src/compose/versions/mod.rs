//! Captures the declared version of a service, and restores stored versions.

mod capture;
mod restore;
pub(super) mod template_inputs;
mod variables;

use std::borrow::Cow;
use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, PoisonError};

pub(super) use self::restore::Restored;
use super::sources::{SourceError, Sources};
use crate::mesh::application::Application;
use crate::mesh::image::{Image, ImageSource};
use crate::mesh::{Mesh, Service};
use crate::state::deployment::Deployment;
use crate::state::images::ImageRecords;
use crate::state::version::{Definition, Version};
use crate::types::Digest;
use crate::types::ServiceName;

/// The versions in the checkout. Each is captured on first use.
#[derive(Debug)]
pub(crate) struct DeclaredVersions {
    sources: Arc<dyn Sources>,
    captured: Mutex<BTreeMap<ServiceName, Result<Arc<Version>, SourceError>>>,
    /// The stored versions that stand in for those in the checkout.
    pub(super) pinned: BTreeMap<ServiceName, Arc<Version>>,
}

impl DeclaredVersions {
    pub fn new(sources: Arc<dyn Sources>) -> Self {
        Self {
            sources,
            captured: Mutex::default(),
            pinned: BTreeMap::new(),
        }
    }

    /// The declared version of `service`, before the name of its image is resolved.
    pub fn captured(&self, mesh: &Mesh, service: &Service) -> Result<Arc<Version>, SourceError> {
        if let Some(pinned) = self.pinned.get(&service.name) {
            return Ok(Arc::clone(pinned));
        }
        let mut cache = self.captured.lock().unwrap_or_else(PoisonError::into_inner);
        let capture = || capture::capture(mesh, service, &self.sources).map(Arc::new);
        cache
            .entry(service.name.clone())
            .or_insert_with(capture)
            .clone()
    }

    /// The declared version of `service`, or its equivalent among the `stored` versions.
    pub fn get(
        &self,
        (mesh, images): (&Mesh, &ImageRecords),
        service: &Service,
        stored: Option<&Deployment>,
    ) -> Result<Arc<Version>, SourceError> {
        let mut captured = self.captured(mesh, service)?;
        if self.pinned.contains_key(&service.name) {
            return Ok(captured);
        }
        if let Some(image) = pinned_image(service, images) {
            let version = Arc::make_mut(&mut captured);
            let parts = (version.id, image.id.or(image.rebuilt));
            version.id = Digest::of(&serde_json::to_vec(&parts).unwrap_or_default());
            if let Some(application) = &mut version.definition.application {
                application.image = Some(image);
            }
        }
        let mut known = stored.into_iter().flat_map(|stored| {
            let last = stored.versions.get(&stored.declared());
            last.into_iter().chain(stored.versions.values())
        });
        let equivalent = known.find(|known| is_equivalent(mesh, service, known, &captured));
        Ok(equivalent.cloned().unwrap_or(captured))
    }
}

/// Whether `stored` renders like `declared`. Their ids differ if the service has gained or lost machines.
pub(crate) fn is_equivalent(
    mesh: &Mesh,
    service: &Service,
    stored: &Version,
    declared: &Version,
) -> bool {
    let mut templates = stored.templates.iter();
    stored.id == declared.id
        || (has_same_definition(stored, declared)
            && templates.all(|(path, text)| {
                declared
                    .templates
                    .get(path)
                    .is_none_or(|other| other == text)
            })
            && variables::are_current(stored, mesh, service, &mesh.variables))
}

/// A `raw` block around unchanged text is no change.
fn has_same_definition(stored: &Version, declared: &Version) -> bool {
    fn plain(definition: &Definition) -> Cow<'_, Definition> {
        let application = definition.application.as_ref();
        match application.and_then(Application::without_raw_blocks) {
            None => Cow::Borrowed(definition),
            application => Cow::Owned(Definition {
                application,
                ..definition.clone()
            }),
        }
    }
    plain(&stored.definition) == plain(&declared.definition)
}

/// The declared image with its ID, if its key alone does not identify it.
fn pinned_image(service: &Service, images: &ImageRecords) -> Option<Image> {
    let image = service.application.image.clone()?;
    let id = images.id(&service.name, &image);
    match service.image_source {
        Some(ImageSource::Name(_)) => Some(Image { id, ..image }),
        _ if id == images.id_in_version(&service.name, &image) => None,
        _ => Some(Image {
            rebuilt: id,
            ..image
        }),
    }
}
