//! Finds the uncommitted changes of each service's inputs, and this checkout's state of those that are deployed.

use std::collections::{BTreeMap, BTreeSet};

use camino::{Utf8Path, Utf8PathBuf};

use super::uncommitted::committed;
use crate::mesh::image::ImageSource;
use crate::mesh::{FileContent, FileDeclaration, FileMode, Loaded, Service};
use crate::ops::git::{Blobs, GitCheckout, WorkingTree, blobs};
use crate::push::{Record, WorkingCopy};
use crate::state::deployed::InputDigests;
use crate::types::{Digest, ServiceName};

/// Without the checkout's own changes. `author` is `user@host`.
pub(crate) fn compare(
    folder: &Utf8Path,
    loaded: &Loaded,
    author: &str,
    record: &Record,
) -> WorkingCopy {
    let folder = folder.canonicalize_utf8().unwrap_or(folder.to_owned());
    let deployed: Vec<_> = record
        .entries()
        .filter_map(|entry| Some((&entry.service.name, &entry.uncommitted.as_ref()?.committed)))
        .collect();
    let paths = deployed.iter().flat_map(|(_, one)| one.files.keys());
    let found = blobs(&folder, BTreeSet::from_iter(paths).into_iter());
    let current = deployed.into_iter().map(|(name, committed)| {
        // Without git, nothing shows that the checkout has the changes.
        let found = found.as_ref().unwrap_or(&committed.files);
        let files = committed
            .files
            .keys()
            .filter_map(|path| found.get_key_value(path));
        let digests = InputDigests {
            files: files
                .map(|(path, blob)| (path.clone(), blob.clone()))
                .collect(),
            entry: Some((entry_digest(loaded, name), Vec::new())),
        };
        (name.clone(), digests)
    });
    WorkingCopy {
        id: format!("{author} {folder}"),
        author: author.to_owned(),
        changed: BTreeMap::new(),
        current: current.collect(),
    }
}

/// The committed digests of the tracked inputs that the checkout has changed.
pub(crate) fn changes(
    folder: &Utf8Path,
    loaded: &Loaded,
    git: &GitCheckout,
) -> Option<BTreeMap<ServiceName, InputDigests>> {
    let services = loaded.mesh.services.values();
    let mut inputs = services.clone().flat_map(|service| {
        let directories = directories(loaded, service).map(Utf8Path::to_owned);
        directories.chain(files(service))
    });
    if !git.commit.dirty && !inputs.any(|path| path.is_absolute() || path.starts_with("..")) {
        return None;
    }
    let tree = WorkingTree::containing(folder)?;
    let changes = Changes::find(folder, &tree)?;
    let declaration = loaded
        .files
        .iter()
        .filter(|file| changes.of(file).is_some());
    let declaration: Vec<_> = declaration.cloned().collect();
    let old = (!declaration.is_empty())
        .then(|| committed(folder, loaded))
        .flatten();

    let changed = services.map(|service| {
        let old = old.as_ref().map(|old| entry_digest(old, &service.name));
        let old = old.filter(|old| *old != entry_digest(loaded, &service.name));
        let digests = InputDigests {
            files: changes.of_service(loaded, service),
            entry: old.map(|old| (old, declaration.clone())),
        };
        (service.name.clone(), digests)
    });
    Some(
        changed
            .filter(|(_, digests)| *digests != InputDigests::default())
            .collect(),
    )
}

/// The tracked files whose content differs from the commit.
struct Changes<'a> {
    folder: &'a Utf8Path,
    top: &'a Utf8Path,
    committed: Blobs,
    deleted: BTreeSet<String>,
    file_names: BTreeSet<String>,
}

impl<'a> Changes<'a> {
    fn find(folder: &'a Utf8Path, tree: &'a WorkingTree) -> Option<Self> {
        let mut committed = tree.changes()?;
        let current = blobs(&tree.top, committed.keys())?;
        committed.retain(|path, blob| current.get(path) != Some(blob));
        let deleted = committed
            .keys()
            .filter(|path| current.get(*path) == Some(&None));
        let names = committed
            .keys()
            .filter_map(|path| Utf8Path::new(path).file_name());
        Some(Self {
            folder,
            top: &tree.top,
            deleted: deleted.cloned().collect(),
            file_names: names.map(str::to_owned).collect(),
            committed,
        })
    }

    /// `path` is relative to the declaration.
    fn in_repository(&self, path: &Utf8Path) -> Option<Utf8PathBuf> {
        let path = self.folder.join(path).canonicalize_utf8().ok()?;
        Some(path.strip_prefix(self.top).ok()?.to_owned())
    }

    fn of(&self, path: &Utf8Path) -> Option<(&String, &Option<String>)> {
        // Spares a system call for most files.
        self.file_names.get(path.file_name()?)?;
        self.committed
            .get_key_value(self.in_repository(path)?.as_str())
    }

    fn of_service(&self, loaded: &Loaded, service: &Service) -> Blobs {
        let directories = directories(loaded, service).filter_map(|path| self.in_repository(path));
        let directories: Vec<_> = directories.collect();
        let deleted = self.committed.iter().filter(|(path, _)| {
            self.deleted.contains(*path)
                && directories
                    .iter()
                    .any(|directory| Utf8Path::new(path).starts_with(directory))
        });
        let changed = files(service).filter_map(|path| self.of(&path));
        let all = changed.chain(deleted);
        all.map(|(path, blob)| (self.relative_to_declaration(path), blob.clone()))
            .collect()
    }

    /// An export of a commit has no repository, and so no top.
    fn relative_to_declaration(&self, path: &str) -> String {
        let start = self.in_repository(Utf8Path::new(".")).unwrap_or_default();
        let mut parents = start.ancestors().enumerate();
        let relative = parents.find_map(|(depth, parent)| {
            let rest = Utf8Path::new(path).strip_prefix(parent).ok()?;
            Some(format!("{}{rest}", "../".repeat(depth)))
        });
        relative.unwrap_or_else(|| path.to_owned())
    }
}

fn directories<'a>(loaded: &'a Loaded, service: &'a Service) -> impl Iterator<Item = &'a Utf8Path> {
    let sources = loaded
        .source_directories
        .get(&service.name)
        .into_iter()
        .flatten();
    let context = match &service.image_source {
        Some(ImageSource::Build(context)) => Some(context.directory.as_path()),
        _ => None,
    };
    sources
        .map(|source| Utf8Path::new(&source.path))
        .chain(context)
}

fn files(service: &Service) -> impl Iterator<Item = Utf8PathBuf> {
    let delivered = service.files.iter().filter_map(|file| match &file.content {
        FileContent::Source(path) | FileContent::Template(path) => Some(path.clone()),
        FileContent::Inline(_) => None,
    });
    let provides = service.provides.iter();
    let templates = provides.flat_map(|provides| provides.provider.kind().sources());
    let of_image: Vec<_> = match &service.image_source {
        Some(ImageSource::Build(context)) => {
            let names = context.files.keys().map(String::as_str);
            let names = names.chain(["Containerfile", "Dockerfile"]);
            names.map(|name| context.directory.join(name)).collect()
        }
        Some(ImageSource::Path(path)) => vec![path.clone()],
        Some(ImageSource::Name(_)) | None => Vec::new(),
    };
    delivered
        .chain(templates.map(|path| path.as_str().into()))
        .chain(of_image)
}

/// Leaves out what was found in directories, which other commits change.
fn entry_digest(loaded: &Loaded, name: &ServiceName) -> Digest {
    let is_declared = |file: &FileDeclaration| match &file.content {
        FileContent::Source(path) => !loaded.directory_files.contains(path),
        FileContent::Inline(_) => file
            .mode
            .is_none_or(|mode| FileMode::new(mode.bits()).is_some()),
        FileContent::Template(_) => true,
    };
    let entry = loaded.mesh.services.get(name).map(|service| {
        let mut service = service.clone();
        service.files.retain(is_declared);
        let image = match service.image_source.take() {
            Some(ImageSource::Name(image)) => Some(image.name),
            _ => None,
        };
        let directories = loaded.source_directories.get(name).into_iter().flatten();
        let directories = directories.map(|one| (&one.path, &one.destination, &one.exclude));
        (
            service,
            image,
            Vec::from_iter(directories),
            loaded.mesh.policies.get(name),
        )
    });
    Digest::of(&serde_json::to_vec(&entry).unwrap_or_default())
}
