//! Builds or resolves each declared image before the first send, and copies images to the machines of a batch.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::OnceLock;

use super::planner::Send;
use super::report::Problem;
use super::run::Run;
use crate::compose::World;
use crate::delivery::{Couriers, FailedStep, Target, failure, sanitize};
use crate::image::{Engine, ImageFiles, Transfer};
use crate::mesh::extensions::image::ImageSource;
use crate::mesh::{Extensions, Service};
use crate::state::images::{ImageRecord, marked, repository};
use crate::store::StoreError;
use crate::types::{Digest, ServiceName};

/// The controller keeps the tags of this many images of a service.
const KEPT_TAGS: usize = 5;
const PARALLEL_TRANSFERS: usize = 8;

#[derive(Default)]
pub(super) struct Images {
    /// The archives that this push has opened, by ID.
    files: BTreeMap<Digest, OnceLock<Result<ImageFiles, String>>>,
    /// The reason that a service's declared image has no ID.
    errors: BTreeMap<ServiceName, String>,
}

/// A note for each image that the next push has to build or look up.
pub(crate) fn pending_images(world: &World<'_>, extensions: &Extensions) -> Vec<String> {
    let assigned = world
        .mesh
        .services
        .values()
        .filter(|service| !service.nodes.is_empty());
    let notes = assigned.filter_map(|Service { name, .. }| {
        let settings = extensions.service(name);
        let is_known = world
            .deployments
            .images
            .id(name, settings.application.image.as_ref()?)
            .is_some();
        match settings.image_source.as_ref()? {
            ImageSource::Name(image) => Some(format!(
                "{name}: only a push looks for a new image named {image}"
            )),
            ImageSource::Build(_) if !is_known => Some(format!("{name} needs a build")),
            _ => None,
        }
    });
    notes.collect()
}

impl Run<'_> {
    /// A failure is left to the sends that need the image.
    pub(super) fn prepare_images(&mut self, is_dry_run: bool) -> Result<(), StoreError> {
        let extensions = std::sync::Arc::clone(&self.extensions);
        for Service { name, .. } in self
            .mesh
            .services
            .values()
            .filter(|service| !service.nodes.is_empty())
        {
            let settings = extensions.service(name);
            let Some((image, source)) = settings
                .application
                .image
                .as_ref()
                .zip(settings.image_source.as_ref())
            else {
                continue;
            };
            let known = self.state.deployments.images.id(name, image);
            let is_needed = match source {
                ImageSource::Name(_) => known.is_none() || !self.hooks.keeps_image_names,
                _ => known.is_none() && !self.is_rolled_back(name),
            };
            if !is_needed || (is_dry_run && !matches!(source, ImageSource::Path(_))) {
                continue;
            }
            self.store.idle();
            match self.resolve(name, source, image.key, known) {
                Ok(None) => {}
                Ok(Some(files)) => {
                    let images = &mut self.state.edit().deployments.images;
                    images.add(
                        name,
                        ImageRecord {
                            key: image.key,
                            id: files.id(),
                            volumes: files.volumes.clone(),
                        },
                    );
                    self.deployment_update.images = Some(images.clone());
                    self.images.files.insert(files.id(), Ok(files).into());
                    self.commit(Vec::new())?;
                }
                Err(cause) if known.is_some() => self.note(format!(
                    "{name} keeps its image: {}",
                    cause.replace('\n', "; ")
                )),
                Err(cause) => {
                    let mut lines = Vec::from_iter(cause.lines());
                    let last = lines.pop().unwrap_or_default().to_owned();
                    lines
                        .into_iter()
                        .for_each(|line| self.note(format!("{name} | {line}")));
                    self.images.errors.insert(name.clone(), last);
                }
            }
        }
        Ok(())
    }

    fn is_rolled_back(&self, name: &ServiceName) -> bool {
        self.composer
            .goals(&self.world())
            .get(name)
            .is_some_and(|goal| goal.target.id != goal.declared.id)
    }

    /// `None` if a name still stands for the `known` image.
    fn resolve(
        &self,
        name: &ServiceName,
        source: &ImageSource,
        key: Digest,
        known: Option<Digest>,
    ) -> Result<Option<ImageFiles>, String> {
        let tag = |id: Digest| format!("{}:{id}", repository(&self.mesh.name, name));
        let (engine, local) = match source {
            ImageSource::Path(path) => {
                return ImageFiles::open(path.as_ref())
                    .map(Some)
                    .map_err(|error| format!("failed to read {path}: {error}"));
            }
            ImageSource::Name(local) => (Engine::find()?, local.clone()),
            ImageSource::Build(context) => {
                let engine = Engine::find()?;
                self.note(format!("building the image of {name}"));
                engine.build(context, &tag(key))?;
                (engine, tag(key))
            }
        };
        let current = engine.inspect(&local)?;
        if known.is_some_and(|id| {
            current.ends_with(&id.to_string()) || engine.inspect(&tag(id)).as_ref() == Ok(&current)
        }) {
            return Ok(None);
        }
        let files = engine.save(&current)?;
        engine.tag(&current, &tag(files.id()))?;
        let records = self.state.deployments.images.of(name);
        let mut earlier = records
            .iter()
            .rev()
            .map(|record| record.id)
            .filter(|id| *id != files.id());
        let built = matches!(source, ImageSource::Build(_)).then_some(key);
        built
            .into_iter()
            .chain(earlier.nth(KEPT_TAGS - 1))
            .for_each(|id| engine.untag(&tag(id)));
        Ok(Some(files))
    }

    /// The image that `marker` names in the release of `send`, unless it is missing or has an undeclared volume.
    fn usable_image(
        &self,
        send: &Send,
        name: &ServiceName,
        marker: &str,
    ) -> Result<Digest, String> {
        let id = marker.parse::<Digest>().map_err(|_| {
            let cause = self
                .images
                .errors
                .get(name)
                .map_or("it was never built", String::as_str);
            format!("{name} has no image: {cause}")
        })?;
        let (images, settings) = (
            &self.state.deployments.images,
            self.extensions.service(name),
        );
        let held = send
            .base
            .as_ref()
            .and_then(|base| marked(name, base.services.get(name)?));
        let declared = settings
            .application
            .image
            .as_ref()
            .and_then(|image| images.id(name, image));
        // The declaration may no longer fit the image that a machine keeps.
        let is_kept = held == Some(marker) && declared != Some(id);
        match images
            .of(name)
            .iter()
            .find(|record| record.id == id && !is_kept)
        {
            Some(record) => (record.require_declared_volumes(settings).map(|()| id))
                .map_err(|cause| format!("the image of {name} is refused: {}", sanitize(&cause))),
            None => Ok(id),
        }
    }

    /// Fails, and takes out of `sends`, each machine that cannot get an image of its release.
    pub(super) fn send_images(
        &mut self,
        sends: &mut Vec<Send>,
        couriers: Option<&Couriers>,
    ) -> Result<(), StoreError> {
        let Some(couriers) = couriers else {
            return Ok(());
        };
        let (mut wanted, mut failed) = (Vec::new(), BTreeMap::new());
        for send in sends.iter() {
            let services = send.bundle.manifest.services.iter();
            let has_image = |name: &ServiceName| {
                self.extensions.service(name).application.image.is_some()
                    || !self.state.deployments.images.of(name).is_empty()
            };
            for (name, id) in services
                .filter(|(name, _)| has_image(name))
                .filter_map(|(name, service)| Some((name, marked(name, service)?)))
            {
                match self.usable_image(send, name, id) {
                    Ok(id) => wanted.push((&send.target, name, id)),
                    Err(cause) => {
                        _ = failed.insert(send.node().clone(), (FailedStep::Source, cause))
                    }
                }
            }
        }
        wanted.retain(|(target, ..)| !failed.contains_key(&target.node.name));
        if !wanted.is_empty() {
            self.store_push_number()?;
            self.store.idle();
        }
        for (.., id) in &wanted {
            self.images.files.entry(*id).or_default();
        }
        let names = BTreeSet::from_iter(wanted.iter().map(|(_, name, _)| *name));
        let holders = BTreeMap::from_iter(
            names
                .into_iter()
                .map(|name| (name, self.planner().holders(name))),
        );
        let (files, gate, store, options, extensions) = (
            &self.images.files,
            &self.gate,
            self.state.id,
            self.options,
            &self.extensions,
        );
        let send = |&(target, service, id): &(&Target, &ServiceName, Digest)| {
            let transfer = Transfer {
                couriers,
                gate,
                store,
                service,
                id,
            };
            transfer.send(target, options.takes_over(&target.node.name), || {
                let others = holders
                    .get(service)
                    .into_iter()
                    .flatten()
                    .filter(|other| other.node.name != target.node.name);
                let find = || {
                    find_image(
                        &transfer,
                        target,
                        extensions.service(service).image_source.as_ref(),
                        others,
                    )
                };
                files
                    .get(&id)
                    .ok_or("no archive")?
                    .get_or_init(find)
                    .as_ref()
                    .map_err(Clone::clone)
            })
        };
        // One machine's images go one after the other, since the first may install the engine.
        let machines =
            Vec::from_iter(wanted.chunk_by(|one, other| one.0.node.name == other.0.node.name));
        for group in machines.chunks(PARALLEL_TRANSFERS) {
            let results = std::thread::scope(|scope| {
                let threads = Vec::from_iter(
                    group
                        .iter()
                        .map(|images| scope.spawn(|| Vec::from_iter(images.iter().map(send)))),
                );
                Vec::from_iter(
                    threads
                        .into_iter()
                        .map(|thread| thread.join().unwrap_or_default()),
                )
            });
            for ((target, name, _), result) in group
                .iter()
                .zip(results)
                .flat_map(|(images, results)| images.iter().zip(results))
            {
                let node = &target.node.name;
                match result {
                    Ok(None) => {}
                    Ok(Some(bytes)) => self.note(format!(
                        "{node}: loaded the image of {name}, {} KiB sent",
                        bytes.div_ceil(1024)
                    )),
                    Err(cause) => {
                        _ = failed.insert(
                            node.clone(),
                            (
                                FailedStep::Unpack,
                                format!("failed to load the image of {name}: {cause}"),
                            ),
                        )
                    }
                }
            }
        }
        sends.retain(|send| !failed.contains_key(send.node()));
        for (node, (step, cause)) in failed {
            self.fail(&node, Problem::Refused(failure(step, cause)));
        }
        Ok(())
    }
}

/// Looks in the declared path, the controller's engine and the `holders`. Building again would give another image.
fn find_image<'t>(
    transfer: &Transfer<'_>,
    target: &Target,
    source: Option<&ImageSource>,
    holders: impl Iterator<Item = &'t Target>,
) -> Result<ImageFiles, String> {
    let from_path = std::iter::once_with(|| match source {
        Some(ImageSource::Path(path)) => ImageFiles::open(path.as_ref()).ok(),
        _ => None,
    });
    let tag = format!(
        "{}:{}",
        repository(&target.mesh, transfer.service),
        transfer.id
    );
    let from_engine =
        std::iter::once_with(|| Engine::find().and_then(|engine| engine.save(&tag)).ok());
    let found = from_path
        .chain(from_engine)
        .chain(holders.map(|holder| transfer.fetch(holder).ok()))
        .flatten()
        .find(|files| files.id() == transfer.id);
    found.ok_or_else(|| format!("neither this computer nor a reachable machine has the image {}; push from the computer that built it, or change its source", transfer.id.short()))
}
