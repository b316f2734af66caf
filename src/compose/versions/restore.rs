//! Converts a stored [`Version`] back into a service that can be rendered.

use std::sync::Arc;
use std::time::Duration;

use camino::{Utf8Path, Utf8PathBuf};

use super::variables;
use crate::compose::ComposeError;
use crate::compose::files::locate;
use crate::compose::sources::{SourceError, SourceFile, Sources};
use crate::mesh::application::Application;
use crate::mesh::{
    FileContent, FileDeclaration, FileMode, FilePath, Limits, Mesh, Owner, Service, Variables,
};
use crate::state::manifest::{FileEntry, default_mode};
use crate::state::version::{Definition, Destination, Origin, Version, VersionFile};
use crate::types::{Digest, ReleasePath, Secret, SecretName};

#[derive(Debug)]
pub(in crate::compose) struct Restored {
    /// The checkout, with the version's templates.
    pub sources: Arc<dyn Sources>,
    pub variables: Arc<Variables>,
    pub service: Service,
    /// The files that the checkout no longer has. They are not in `service`.
    pub stored_files: Vec<FileEntry>,
}

impl Restored {
    pub fn new(
        mesh: &Mesh,
        declared: &Service,
        version: &Arc<Version>,
        checkout: &Arc<dyn Sources>,
    ) -> Result<Self, ComposeError> {
        let mut service = without_files(declared, &version.definition);
        let application = version.definition.application.as_ref();
        let has_user = application.is_some_and(|application| application.user.is_some());
        let mut stored_files = Vec::new();
        for stored in &version.definition.files {
            let file = declaration(stored);
            match &stored.content {
                Origin::Source { path, sha256, size }
                    if !checkout.file(path).is_ok_and(|file| file.digest == *sha256) =>
                {
                    stored_files.push(entry(&service, has_user, &file, *sha256, *size)?);
                }
                _ => service.files.push(file),
            }
        }
        service.application = with_singletons(
            without_replaced_mounts(application.cloned().unwrap_or_default(), declared),
            &declared.application,
        );
        service.image_source = None;
        service.add_overlap_packages();
        service.add_network_packages();
        let sources = VersionSources {
            version: Arc::clone(version),
            checkout: Arc::clone(checkout),
        };
        Ok(Self {
            sources: Arc::new(sources),
            variables: Arc::new(variables::restore(version, &mesh.variables)),
            service,
            stored_files,
        })
    }
}

/// A version from before `everywhere = false` would otherwise start the daemon on every machine.
fn with_singletons(mut stored: Application, declared: &Application) -> Application {
    let web = stored.web.as_ref().and_then(|web| web.process.as_ref());
    for (name, process) in &mut stored.run {
        let is_declared_single = declared
            .run
            .get(name)
            .is_some_and(|declared| declared.is_single);
        process.is_single |= is_declared_single && process.schedule.is_none() && web != Some(name);
    }
    stored
}

fn without_replaced_mounts(mut stored: Application, declared: &Service) -> Application {
    if let Some(image) = &mut stored.image {
        let options = &mut image.declared_options;
        options.retain(|option| {
            !option
                .mount()
                .is_some_and(|mount| mount.is_replaced_by(declared))
        });
    }
    stored
}

fn without_files(declared: &Service, stored: &Definition) -> Service {
    Service {
        files: Vec::new(),
        owner: stored.owner.as_deref().and_then(Owner::parse),
        test: stored.test.clone(),
        apply: stored.apply.clone(),
        check: stored.check.clone(),
        remove: stored.remove.clone(),
        limits: Limits {
            test: Duration::from_secs(stored.limits.test),
            load: Duration::from_secs(stored.limits.load),
            apply: Duration::from_secs(stored.limits.apply),
            check: Duration::from_secs(stored.limits.check),
            remove: Duration::from_secs(stored.limits.remove),
        },
        ..declared.clone()
    }
}

fn declaration(file: &VersionFile) -> FileDeclaration {
    FileDeclaration {
        path: match &file.path {
            Destination::Release(path) => FilePath::Release(path.clone()),
            Destination::Absolute(path) => FilePath::Absolute(path.clone()),
        },
        content: match &file.content {
            Origin::Inline(text) => FileContent::Inline(text.clone()),
            Origin::Template(path) => FileContent::Template(path.clone()),
            Origin::Source { path, .. } => FileContent::Source(path.clone()),
        },
        mode: file.mode.and_then(FileMode::from_entry),
        owner: file.owner.as_deref().and_then(Owner::parse),
    }
}

fn entry(
    service: &Service,
    has_user: bool,
    file: &FileDeclaration,
    sha256: Digest,
    size: u64,
) -> Result<FileEntry, ComposeError> {
    let (path, install) = locate(&service.name, &file.path);
    let owner = file.owner.as_ref().or(service.owner.as_ref());
    let mode = file.mode.map_or(default_mode(false, owner), FileMode::bits);
    let owner = crate::compose::files::owner_of(file, service, has_user, mode);
    Ok(FileEntry {
        path: ReleasePath::of(path).map_err(|(source, path)| ComposeError::Path {
            service: service.name.clone(),
            path,
            source,
        })?,
        mode,
        owner: owner.map(|owner| owner.as_str().to_owned()),
        sha256,
        size,
        install,
    })
}

/// The checkout, with a version's templates in place of the declared ones.
struct VersionSources {
    version: Arc<Version>,
    checkout: Arc<dyn Sources>,
}

impl Sources for VersionSources {
    fn template(&self, path: &Utf8Path) -> Result<String, SourceError> {
        let stored = self.version.templates.get(path).cloned();
        stored.map_or_else(|| self.checkout.template(path), Ok)
    }

    fn included(&self, path: &Utf8Path) -> Result<String, SourceError> {
        let stored = self.version.templates.get(path).cloned();
        stored.map_or_else(|| self.checkout.included(path), Ok)
    }

    fn file(&self, path: &Utf8Path) -> Result<SourceFile, SourceError> {
        self.checkout.file(path)
    }

    fn place(&self, path: &Utf8Path) -> Utf8PathBuf {
        self.checkout.place(path)
    }

    fn is_private(&self, path: &Utf8Path) -> bool {
        self.checkout.is_private(path)
    }

    fn secret(&self, name: &SecretName) -> Result<Secret, SourceError> {
        self.checkout.secret(name)
    }
}
