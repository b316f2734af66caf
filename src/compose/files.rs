//! Collects the files of one service during rendering.

use std::collections::BTreeMap;
use std::sync::Arc;

use zeroize::Zeroizing;

use super::ComposeError;
use super::serving::Serving;
use crate::kinds;
use crate::mesh::{FilePath, Limits, Owner};
use crate::state::bundle::Content;
use crate::state::manifest::{FileEntry, ServiceManifest, StepSeconds};
use crate::state::masks::Masks;
use crate::state::persist;
use crate::types::{AbsolutePath, Digest, ReleasePath, ServiceName};

/// The owner of `file`, given its final `mode`. A service's `user` gets no world-readable file at an absolute path by
/// default, because root may execute it, as it does a unit.
pub(super) fn owner_of<'a>(
    file: &'a crate::mesh::FileDeclaration,
    service: &'a crate::mesh::Service,
    has_user: bool,
    mode: u16,
) -> Option<&'a Owner> {
    let is_public_file = mode & 0o170_004 == 0o004;
    let stays_with_login = has_user && is_public_file && matches!(file.path, FilePath::Absolute(_));
    let default = service.owner.as_ref().filter(|_| !stays_with_login);
    file.owner.as_ref().or(default)
}

/// The files of one service collected so far.
pub(super) struct Files<'a> {
    pub service: &'a ServiceName,
    pub entries: Vec<FileEntry>,
    pub masks: Masks,
    pub serving: Arc<Serving>,
    /// `None` if only the manifest is needed.
    pub contents: Option<&'a mut BTreeMap<Digest, Content>>,
}

impl<'a> Files<'a> {
    pub fn new(
        service: &'a ServiceName,
        contents: Option<&'a mut BTreeMap<Digest, Content>>,
    ) -> Self {
        Self {
            service,
            entries: Vec::new(),
            masks: Masks::new(),
            serving: Arc::default(),
            contents,
        }
    }

    pub fn kind_error(&self, source: kinds::KindError) -> ComposeError {
        ComposeError::Kind {
            service: self.service.clone(),
            source,
        }
    }

    /// Adds a file unchanged from the last acknowledged release.
    pub fn keep(&mut self, entry: FileEntry) {
        if let Some(contents) = &mut self.contents {
            contents.entry(entry.sha256).or_insert(Content::Kept);
        }
        self.entries.push(entry);
    }

    pub fn has(&self, path: &ReleasePath) -> bool {
        self.entries.iter().any(|entry| entry.path == *path)
    }

    /// Adds a file from its bytes.
    pub fn add(
        &mut self,
        path: String,
        mode: u16,
        owner: Option<&Owner>,
        bytes: &[u8],
        install: Option<AbsolutePath>,
    ) -> Result<(), ComposeError> {
        let size = u64::try_from(bytes.len()).unwrap_or(u64::MAX);
        let content = || Content::Bytes(Arc::new(Zeroizing::new(bytes.to_vec())));
        self.push(
            path,
            mode,
            owner,
            (Digest::of(bytes), size),
            content,
            install,
        )
    }

    /// Adds a file whose digest and size are already known.
    pub fn push(
        &mut self,
        path: String,
        mode: u16,
        owner: Option<&Owner>,
        (sha256, size): (Digest, u64),
        content: impl FnOnce() -> Content,
        install: Option<AbsolutePath>,
    ) -> Result<(), ComposeError> {
        let path = ReleasePath::of(path).map_err(|(source, path)| ComposeError::Path {
            service: self.service.clone(),
            path,
            source,
        })?;
        if let Some(contents) = &mut self.contents
            && !matches!(contents.get(&sha256), Some(Content::Bytes(_)))
        {
            // Bytes are never replaced, because the target of a link cannot be streamed.
            contents.insert(sha256, content());
        }
        self.entries.push(FileEntry {
            path,
            mode,
            owner: owner.map(|owner| owner.as_str().to_owned()),
            sha256,
            size,
            install,
        });
        Ok(())
    }

    /// Sets the text that `grid diff` shows for the last added file. `None` withholds the file.
    pub fn mask_last(&mut self, render: impl FnOnce() -> Option<String>) {
        let (Some(contents), Some(file)) = (&mut self.contents, self.entries.last()) else {
            return;
        };
        let masked = render().map(|text| {
            let digest = Digest::of(text.as_bytes());
            contents.insert(digest, Content::Bytes(Arc::new(text.into_bytes().into())));
            digest
        });
        self.masks.insert(file.sha256, masked);
    }

    /// Adds a shell script under `commands/`.
    pub fn command(&mut self, name: &str, text: &str) -> Result<(), ComposeError> {
        let path = format!("commands/{}/{name}", self.service);
        self.add(path, 0o600, None, text.as_bytes(), None)
    }

    /// Adds the files for `persist` and `caches`. They come from the declaration, whichever version is rendered.
    pub fn data_rules(&mut self, service: &crate::mesh::Service) -> Result<(), ComposeError> {
        if !service.persist.is_empty() {
            let text = persist::render(&service.persist, service.owner.as_ref());
            self.command(persist::FILE, &text)?;
        }
        if !service.caches.is_empty() {
            let text = persist::render_caches(&service.caches);
            self.command(persist::CACHES_FILE, &text)?;
        }
        Ok(())
    }

    /// Takes the entries as a service that neither consumes nor provides.
    pub fn take_generated(&mut self, limits: Limits) -> ServiceManifest {
        ServiceManifest {
            files: self.take().into(),
            limits: seconds(limits),
            ..ServiceManifest::default()
        }
    }

    /// Takes the entries, sorted by path.
    pub fn take(&mut self) -> Vec<FileEntry> {
        self.entries.sort_by(|a, b| a.path.cmp(&b.path));
        if self.contents.is_some() {
            self.entries.shrink_to_fit();
        }
        std::mem::take(&mut self.entries)
    }
}

/// A declared file's path in the release, and the absolute path at which it is also installed.
pub(super) fn locate(service: &ServiceName, path: &FilePath) -> (String, Option<AbsolutePath>) {
    match path {
        FilePath::Release(path) => (format!("services/{service}/{path}"), None),
        FilePath::Absolute(path) => (format!("installs/{service}{path}"), Some(path.clone())),
    }
}

pub(super) fn seconds(limits: Limits) -> StepSeconds {
    StepSeconds {
        test: limits.test.as_secs(),
        load: limits.load.as_secs(),
        apply: limits.apply.as_secs(),
        check: limits.check.as_secs(),
        remove: limits.remove.as_secs(),
    }
}
