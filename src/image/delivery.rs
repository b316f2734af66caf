//! The trait through which a push obtains images and copies them to machines.
//!
//! An ID stands for one image for good: a missing image is copied from a place that has it. If no place has the
//! declared image, another one is built, which makes a new version.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, OnceLock};

use camino::Utf8Path;
use jiff::Timestamp;

use super::transfer::Transfer;
use super::{Engine, ImageError, ImageFiles, Result};
use crate::delivery::invocation::ScriptError;
use crate::delivery::{Couriers, Gate, Target};
use crate::mesh::image::{BuildContext, ImageName, ImageSource};
use crate::state::images::{ImageRecord, repository};
use crate::types::sync::MutexExt as _;
use crate::types::{Digest, MeshName, Secret, SecretName, ServiceName, StoreId};

/// The controller keeps the tags of this many images of a service.
const KEPT_TAGS: usize = 5;

/// A request for the ID of a declared image.
pub(crate) struct Lookup<'a> {
    pub mesh: &'a MeshName,
    pub service: &'a ServiceName,
    pub source: &'a ImageSource,
    pub key: Digest,
    /// The ID that is stored under the key.
    pub known: Option<Digest>,
    /// Whether the known image exists nowhere.
    pub is_lost: bool,
    pub earlier: &'a [ImageRecord],
    /// The time before which a named image must not have been created. It may ask a machine.
    pub not_before: &'a dyn Fn() -> Option<Timestamp>,
    pub secret: &'a dyn Fn(&SecretName) -> Result<Secret>,
    pub note: &'a dyn Fn(String),
}

pub(crate) enum Resolution {
    New(ImageRecord),
    Unchanged,
    /// This computer cannot look the name up, so the known image stays. The value is the cause.
    Kept(ImageError),
    /// The name stands for an older image on this computer, so the known image stays.
    Older {
        local: Timestamp,
        deployed: Timestamp,
    },
    /// A dry run expects the push to get the image.
    Assumed,
}

/// An image that a machine needs.
pub(crate) struct Delivery<'a> {
    pub target: &'a Target,
    pub service: &'a ServiceName,
    pub id: Digest,
    pub source: Option<&'a ImageSource>,
    /// The machines that may have the image.
    pub holders: &'a [Target],
    pub store: StoreId,
    pub takes_over: bool,
    pub gate: &'a Gate,
}

/// The bytes sent, or `None` if the machine needed none.
pub(crate) type Delivered = std::result::Result<Option<u64>, ScriptError>;

pub(crate) trait Images: Send + Sync {
    /// Builds, exports or reads the image.
    fn resolve(&self, lookup: &Lookup<'_>) -> Result<Resolution>;

    fn deliver(&self, delivery: &Delivery<'_>) -> Delivered;

    /// Whether this computer lacks the image of `delivery`, and could provide the declared one.
    fn is_missing_here(&self, _delivery: &Delivery<'_>) -> bool {
        false
    }

    /// Whether the machine has the image. `None` if it gives no answer.
    fn is_on_machine(&self, _delivery: &Delivery<'_>) -> Option<bool> {
        None
    }

    /// When the image was created, if the machine has it and answers.
    fn created_on_machine(&self, _delivery: &Delivery<'_>) -> Option<Timestamp> {
        None
    }
}

impl Lookup<'_> {
    fn tag(&self, id: Digest) -> String {
        format!("{}:{id}", repository(self.mesh, self.service))
    }

    fn resolution(&self, files: &ImageFiles, created: Option<Timestamp>) -> Resolution {
        Resolution::New(ImageRecord {
            key: self.key,
            id: files.id(),
            volumes: files.volumes.clone(),
            is_rebuilt: self.is_lost,
            has_user: files.has_user,
            gaps: match self.source {
                ImageSource::Build(context) => Some(context.gaps().cloned().collect()),
                _ => None,
            },
            created,
        })
    }

    /// The resolution as far as it needs no engine.
    pub fn preview(&self) -> Result<Resolution> {
        match self.source {
            ImageSource::Path(path) => Ok(self.resolution(&read(path)?, None)),
            ImageSource::Name(_) | ImageSource::Build(_) => Ok(Resolution::Assumed),
        }
    }

    fn build(&self, context: &BuildContext) -> Result<ImageFiles> {
        let (engine, tag) = (Engine::find()?, self.tag(self.key));
        (self.note)(format!("building the image of {}", self.service));
        let mut secrets = Vec::new();
        for (id, name) in &context.secrets {
            secrets.push((id.as_str(), (self.secret)(name)?));
        }
        engine.build(context, &secrets, &tag)?;
        let files = self.export(&engine, &engine.inspect(&tag)?)?;
        engine.untag(&tag);
        Ok(files)
    }

    /// Whether the service has an image to fall back on.
    fn can_keep(&self) -> bool {
        self.known.is_some() && !self.is_lost
    }

    /// The engine, and its own ID for the image. A pull would replace a deployed image whenever the computer changes.
    fn find_name(&self, image: &ImageName) -> Result<(Engine, String)> {
        let engine = Engine::find()?;
        let local = match engine.look_up(image) {
            Err(_) if !self.can_keep() && !image.name.starts_with("localhost/") => {
                (self.note)(format!("pulling {} for {}", image.name, self.service));
                engine.pull(image)?
            }
            found => found?,
        };
        Ok((engine, local))
    }

    /// Whether the engine's ID `local` stands for the known image.
    fn is_known(&self, engine: &Engine, local: &str) -> bool {
        self.known.is_some_and(|id| {
            local.ends_with(&id.to_string())
                || engine
                    .inspect(&self.tag(id))
                    .is_ok_and(|tagged| tagged == local)
        })
    }

    /// `None` if an image that was created at `local` may replace the known one.
    fn as_older(&self, local: Timestamp) -> Option<Resolution> {
        if !self.can_keep() {
            return None;
        }
        let deployed = (self.not_before)()?;
        // Engines may round the time of the same image differently.
        (local.as_second() < deployed.as_second()).then_some(Resolution::Older { local, deployed })
    }

    /// Saves an image of the engine, and tags it for later pushes.
    fn export(&self, engine: &Engine, local: &str) -> Result<ImageFiles> {
        let files = engine.save(local)?;
        engine.tag(local, &self.tag(files.id()))?;
        let mut earlier = self
            .earlier
            .iter()
            .rev()
            .filter(|record| record.id != files.id());
        if let Some(oldest) = earlier.nth(KEPT_TAGS - 1) {
            engine.untag(&self.tag(oldest.id));
        }
        Ok(files)
    }
}

fn read(path: &Utf8Path) -> Result<ImageFiles> {
    let verified = ImageFiles::open(path.as_ref()).and_then(|files| files.verify().map(|()| files));
    verified.map_err(|source| ImageError::Archive {
        path: path.to_owned(),
        source,
    })
}

/// The first machine that needs an archive opens it for all.
type SharedArchive = Arc<OnceLock<Option<ImageFiles>>>;

/// The engines of this computer and of the real machines.
pub(crate) struct Engines {
    couriers: Couriers,
    archives: Mutex<BTreeMap<Digest, SharedArchive>>,
}

impl Engines {
    pub fn new(couriers: Couriers) -> Self {
        Self {
            couriers,
            archives: Mutex::default(),
        }
    }

    fn transfer<'a>(&'a self, delivery: &'a Delivery<'a>) -> Transfer<'a> {
        Transfer {
            couriers: &self.couriers,
            delivery,
        }
    }

    /// Whether this computer lacks the image, and the machine of every query answers the same.
    pub fn is_lost(&self, queries: &[Delivery<'_>]) -> bool {
        queries.first().is_some_and(|query| !self.is_here(query))
            && queries
                .iter()
                .all(|query| self.is_on_machine(query) == Some(false))
    }

    fn is_here(&self, query: &Delivery<'_>) -> bool {
        let tag = self.transfer(query).tag();
        open_declared(query.source).is_some_and(|files| files.id() == query.id)
            || Engine::find().is_ok_and(|engine| engine.inspect(&tag).is_ok())
    }

    fn archive(&self, id: Digest) -> SharedArchive {
        Arc::clone(self.archives.locked().entry(id).or_default())
    }
}

impl Images for Engines {
    fn resolve(&self, lookup: &Lookup<'_>) -> Result<Resolution> {
        let (files, created) = match lookup.source {
            ImageSource::Path(path) => (read(path)?, None),
            ImageSource::Build(context) => (lookup.build(context)?, None),
            ImageSource::Name(name) => match lookup.find_name(name) {
                Ok((engine, local)) if lookup.can_keep() && lookup.is_known(&engine, &local) => {
                    return Ok(Resolution::Unchanged);
                }
                Ok((engine, local)) => {
                    let created = engine.created(&local)?;
                    if let Some(older) = created.and_then(|time| lookup.as_older(time)) {
                        return Ok(older);
                    }
                    (lookup.export(&engine, &local)?, created)
                }
                // Another operator's computer may have the image.
                Err(cause) if lookup.can_keep() => return Ok(Resolution::Kept(cause)),
                Err(cause) => return Err(cause),
            },
        };
        let resolution = lookup.resolution(&files, created);
        self.archive(files.id()).get_or_init(|| Some(files));
        Ok(resolution)
    }

    fn deliver(&self, delivery: &Delivery<'_>) -> Delivered {
        let transfer = self.transfer(delivery);
        let archive = self.archive(delivery.id);
        transfer.send(|| {
            archive
                .get_or_init(|| find_image(&transfer))
                .as_ref()
                .ok_or(ImageError::NotFound(delivery.id))
        })
    }

    fn is_missing_here(&self, delivery: &Delivery<'_>) -> bool {
        if matches!(delivery.source, Some(ImageSource::Path(_))) {
            return !self.is_here(delivery);
        }
        let (is_open, tag) = (
            self.archive(delivery.id).get().is_some(),
            self.transfer(delivery).tag(),
        );
        !is_open && Engine::find().is_ok_and(|engine| engine.inspect(&tag).is_err())
    }

    fn is_on_machine(&self, delivery: &Delivery<'_>) -> Option<bool> {
        self.transfer(delivery).query()
    }

    fn created_on_machine(&self, delivery: &Delivery<'_>) -> Option<Timestamp> {
        self.transfer(delivery).created()
    }
}

fn open_declared(source: Option<&ImageSource>) -> Option<ImageFiles> {
    match source? {
        ImageSource::Path(path) => ImageFiles::open(path.as_ref()).ok(),
        ImageSource::Name(_) | ImageSource::Build(_) => None,
    }
}

/// Looks in the declared path, the controller's engine and the other machines.
fn find_image(transfer: &Transfer<'_>) -> Option<ImageFiles> {
    let Delivery {
        source,
        holders,
        target,
        id,
        ..
    } = transfer.delivery;
    let from_path = std::iter::once_with(|| open_declared(*source));
    let from_engine = std::iter::once_with(|| Engine::find().ok()?.save(&transfer.tag()).ok());
    let others = holders
        .iter()
        .filter(|other| other.node.name != target.node.name);
    let from_machines = others.map(|holder| transfer.fetch(holder).ok());
    let mut found = from_path.chain(from_engine).chain(from_machines).flatten();
    found.find(|files| files.id() == *id)
}
