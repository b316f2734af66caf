//! Decides which services keep their directory on the machine, and where each file of a send comes from.

use std::collections::{BTreeMap, BTreeSet, HashMap};

use super::patch::Patch;
use crate::state::bundle::{Bundle, Content};
use crate::state::manifest::{FileEntry, ServiceManifest};
use crate::state::steps::{BUILD, Effect, STEPS, USER_FILE};
use crate::state::{Release, chunk_list, images, persist};
use crate::types::{ReleasePath, ServiceName};

/// The origin of a file in one transfer.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Origin {
    /// The archive.
    Send,
    /// A hard link to the current release.
    Link,
    /// The file stays in a directory that its service keeps.
    Keep,
}

/// The kind of a file's content, as far as it limits compression.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Sensitivity {
    /// A public copy of a source.
    Verbatim,
    /// Public, and possibly different on each machine.
    Rendered,
    /// A copy of a source that other users may not read, here or on the machine.
    Private,
    /// Possibly rendered from a secret.
    Secret,
}

/// The path of `file` inside the directory of `service`, if it is there.
pub(super) fn relative<'a>(service: &ServiceName, file: &'a FileEntry) -> Option<&'a str> {
    let path = file.path.as_str().strip_prefix("services/")?;
    path.strip_prefix(service.as_str())?.strip_prefix('/')
}

/// Whether a file was rendered from a secret. Unlike a template, a private source has no masked copy.
fn has_masked_copy(release: &Release, file: &FileEntry) -> bool {
    (release.masks()).is_some_and(|masks| matches!(masks.get(&file.sha256), Some(Some(_))))
}

/// Whether a file was rendered from a secret, or is private.
fn is_masked(release: &Release, file: &FileEntry) -> bool {
    (release.masks()).is_some_and(|masks| masks.contains_key(&file.sha256))
}

/// Whether the file at `path` in a service's directory can change without the service's own files changing.
fn is_generated(service: &ServiceName, manifest: &ServiceManifest, path: &str) -> bool {
    let is_environment = |rest: &str| rest.starts_with('.') && rest.ends_with(".env");
    path.starts_with("bindings/")
        || (manifest.grants.is_some() && path.starts_with("grants."))
        || (path.strip_prefix(service.as_str()))
            .is_some_and(|rest| is_environment(rest) && !rest.contains('/'))
}

/// Whether the service declares `build`. The step of that name only prepares the image of a container.
fn has_own_build(name: &ServiceName, service: &ServiceManifest) -> bool {
    let has = |file| service.command(name, file).is_some();
    has(BUILD.name) && !has(images::CONTROL_FILE)
}

/// The differences between a bundle and the release that the machine is expected to have.
pub(super) struct Changes<'a> {
    bundle: &'a Bundle,
    base: Option<&'a Release>,
    base_files: HashMap<&'a ReleasePath, &'a FileEntry>,
    /// The services that keep their directory, with the files that change or disappear in it.
    pub kept: BTreeMap<&'a ServiceName, BTreeSet<&'a ReleasePath>>,
    /// Those services, and the ones that need a new directory although their files and build stay the same.
    pub same_code: BTreeSet<&'a ServiceName>,
    persistent: BTreeMap<&'a ServiceName, Vec<&'a str>>,
    /// The services whose `persist` changes, so that any file may be data.
    had_other_paths: BTreeSet<&'a ServiceName>,
    /// Whether the machine has the new directories already.
    pub is_built_early: bool,
}

impl<'a> Changes<'a> {
    pub fn new(bundle: &'a Bundle, base: Option<&'a Release>) -> Self {
        let files = base.into_iter().flat_map(|base| base.files());
        let mut changes = Self {
            bundle,
            base,
            base_files: files.map(|file| (&file.path, file)).collect(),
            kept: BTreeMap::new(),
            same_code: BTreeSet::new(),
            persistent: BTreeMap::new(),
            had_other_paths: BTreeSet::new(),
            is_built_early: false,
        };
        for (name, service) in &bundle.manifest.services {
            let paths = changes.command(name, persist::FILE).map(persist::paths);
            changes.persistent.insert(name, paths.unwrap_or_default());
            let old = base.and_then(|base| base.services.get(name)?.command(name, persist::FILE));
            if old.is_some() && old != service.command(name, persist::FILE) {
                changes.had_other_paths.insert(name);
            }
            let Some(changed) = changes.changed_in_place(name, service) else {
                continue;
            };
            changes.same_code.insert(name);
            // A push restarts a service that loses a persistent path, whose link must go.
            let held = base.and_then(|base| base.services.get(name));
            let is_restarted = held.is_some_and(|held| held.again != service.again);
            if !(is_restarted && changes.had_other_paths.contains(name)) {
                changes.kept.insert(name, changed);
            }
        }
        changes
    }

    pub fn base(&self) -> Option<&'a Release> {
        self.base
    }

    /// The text of a file in `commands/`, if the bundle has it.
    fn command(&self, service: &ServiceName, name: &str) -> Option<&'a str> {
        let file = self.bundle.manifest.services.get(service)?;
        let file = file.command(service, name)?;
        match self.bundle.contents.get(&file.sha256)? {
            Content::Bytes(bytes) => std::str::from_utf8(bytes).ok(),
            Content::Source(_) | Content::Kept => None,
        }
    }

    fn is_unchanged(&self, file: &FileEntry) -> bool {
        self.base_files.get(&file.path).is_some_and(|old| {
            (old.sha256, old.size, old.mode, &old.owner)
                == (file.sha256, file.size, file.mode, &file.owner)
        })
    }

    /// The files that differ in a service's directory. `None` if its own files or its build change.
    fn changed_in_place(
        &self,
        name: &ServiceName,
        new: &'a ServiceManifest,
    ) -> Option<BTreeSet<&'a ReleasePath>> {
        let (base, release) = (self.base?, &*self.bundle.manifest);
        let old = base.services.get(name)?;
        let is_same = |command| old.command(name, command) == new.command(name, command);
        let commands = STEPS.iter().map(|step| step.name).chain([USER_FILE]);
        if !commands
            .filter(|name| Effect::of(name) == Effect::Rebuild)
            .all(is_same)
        {
            return None;
        }
        let paths: BTreeSet<&ReleasePath> = new.files.iter().map(|file| &file.path).collect();
        let changed = new.files.iter().filter(|file| !self.is_unchanged(file));
        let removed = old.files.iter().filter(|file| !paths.contains(&file.path));
        let changed = changed.map(|file| (file, new, has_masked_copy(release, file)));
        let mut in_place = BTreeSet::new();
        for (file, service, is_masked) in changed.chain(removed.map(|file| (file, old, false))) {
            let Some(path) = relative(name, file) else {
                continue;
            };
            if !(is_masked || release.is_template(&file.path) || is_generated(name, service, path))
            {
                return None;
            }
            if !self.is_initial_value(name, path) {
                in_place.insert(&file.path);
            }
        }
        Some(in_place)
    }

    fn is_initial_value(&self, service: &ServiceName, path: &str) -> bool {
        let is_within = |persistent: &&str| {
            let rest = path.strip_prefix(persistent);
            rest.is_some_and(|rest| rest.is_empty() || rest.starts_with('/'))
        };
        (self.persistent.get(service)).is_some_and(|paths| paths.iter().any(is_within))
    }

    /// The origin of `file` in the full archive.
    pub fn origin_in_full(&self, file: &FileEntry) -> Origin {
        match self.bundle.contents.get(&file.sha256) {
            Some(Content::Bytes(_) | Content::Source(_)) => Origin::Send,
            Some(Content::Kept) | None => Origin::Link,
        }
    }

    /// The origin of `file` of `service` in the delta archive.
    pub fn origin_in_delta(&self, service: &ServiceName, file: &FileEntry) -> Origin {
        // The recorded target of a link is outside the directory.
        let is_prebuilt =
            self.is_built_early && !self.kept.contains_key(service) && !file.is_link();
        match relative(service, file) {
            Some(_) if is_prebuilt => Origin::Keep,
            _ if !self.is_unchanged(file) => self.origin_in_full(file),
            Some(_) if self.kept.contains_key(service) => Origin::Keep,
            // The machine's copy is the application's data.
            Some(path) if self.is_initial_value(service, path) => self.origin_in_full(file),
            Some(_) if self.had_other_paths.contains(service) => self.origin_in_full(file),
            _ => Origin::Link,
        }
    }

    pub fn sensitivity(
        &self,
        name: &ServiceName,
        service: &ServiceManifest,
        file: &FileEntry,
    ) -> Sensitivity {
        let release = &*self.bundle.manifest;
        let is_private = file.mode & 0o004 == 0 || is_masked(release, file);
        let is_source = matches!(
            self.bundle.contents.get(&file.sha256),
            Some(Content::Source(_))
        );
        let is_verbatim = is_source
            || !(release.is_template(&file.path) || has_masked_copy(release, file))
                && relative(name, file).is_some_and(|path| !is_generated(name, service, path));
        match (is_private, is_verbatim) {
            (false, true) => Sensitivity::Verbatim,
            (false, false) => Sensitivity::Rendered,
            (true, true) => Sensitivity::Private,
            (true, false) => Sensitivity::Secret,
        }
    }

    /// The patch from the base's version of a large file, if the bundle has the chunk lists of both.
    pub fn patch(&self, service: &ServiceName, file: &FileEntry) -> Option<Patch> {
        let old = (self.base_files.get(&file.path))
            .filter(|_| file.size >= chunk_list::MIN_FILE_BYTES)?;
        // The machine's copy is the application's data, and the result would not be verified.
        if relative(service, file).is_some_and(|path| self.is_initial_value(service, path)) {
            return None;
        }
        let chunks = |release: &Release, file: &FileEntry| {
            let list = chunk_list::recorded(release, &file.sha256)?;
            match self.bundle.contents.get(&list)? {
                Content::Bytes(bytes) => Some(bytes.as_chunks::<16>().0),
                Content::Source(_) | Content::Kept => None,
            }
        };
        let patch = Patch::between(
            chunks(self.base?, old)?,
            chunks(&self.bundle.manifest, file)?,
        );
        patch.filter(|patch| patch.size() == file.size)
    }

    /// Whether `service` has exactly the files that it has in the base.
    pub fn has_same_files(&self, name: &ServiceName, service: &ServiceManifest) -> bool {
        let old = self.base.and_then(|base| base.services.get(name));
        old.is_some_and(|old| *old.files == *service.files)
    }

    /// The files of the base release that may hold a secret and that the bundle replaces or lacks.
    pub fn stale_secrets(&self) -> Vec<&'a str> {
        let Some(base) = self.base else {
            return Vec::new();
        };
        let files = self.bundle.manifest.files();
        let staying: BTreeSet<_> = files.map(|file| (&file.path, file.sha256)).collect();
        let mut stale = Vec::new();
        for (name, service) in &base.services {
            let may_be_secret = |file: &FileEntry| {
                // Without masks, any file may have been rendered from a secret.
                file.mode & 0o004 == 0 || is_masked(base, file) || base.masks().is_none()
            };
            let files = service.files.iter().filter(|file| {
                relative(name, file).is_some()
                    && !file.is_directory()
                    && !staying.contains(&(&file.path, file.sha256))
                    && may_be_secret(file)
                    && !relative(name, file).is_some_and(|path| self.is_initial_value(name, path))
            });
            stale.extend(files.map(|file| file.path.as_str()));
        }
        stale
    }

    /// The positions of `secrets` in the directories of the services with a `build`.
    pub fn build_secrets(&self, secrets: &crate::delivery::Secrets) -> Vec<String> {
        let mut lines = Vec::new();
        let services = self.bundle.manifest.services.iter();
        for (name, service) in services.filter(|(name, service)| has_own_build(name, service)) {
            for file in service
                .files
                .iter()
                .filter(|file| self.sensitivity(name, service, file) == Sensitivity::Secret)
            {
                if let (Some(path), Some(Content::Bytes(bytes))) =
                    (relative(name, file), self.bundle.contents.get(&file.sha256))
                {
                    let found = secrets.positions(bytes).into_iter();
                    lines.extend(
                        found.map(|(offset, length)| format!("{name}\t{offset}\t{length}\t{path}")),
                    );
                }
            }
        }
        lines
    }

    /// The services that keep their directory only if their build has copied no secret that changes.
    pub fn conditional_builds(&self) -> Vec<&'a ServiceName> {
        let may_be_outdated = |(name, service): &(&ServiceName, &ServiceManifest)| {
            let mut changed = service.files.iter().filter(|file| !self.is_unchanged(file));
            let has_credentials = |file: &FileEntry| match relative(name, file) {
                Some(path) if path.starts_with("bindings/") => true,
                Some(_) => self.sensitivity(name, service, file) == Sensitivity::Secret,
                None => false,
            };
            self.kept.contains_key(name)
                && has_own_build(name, service)
                && changed.any(has_credentials)
        };
        let services = self.bundle.manifest.services.iter();
        services
            .filter(may_be_outdated)
            .map(|(name, _)| name)
            .collect()
    }

    /// The providers that close an account while another change, which could fail, is on its way.
    pub fn closing_providers(&self) -> Vec<&'a ServiceName> {
        let services = &self.bundle.manifest.services;
        let old = |name| self.base.and_then(|base| base.services.get(name));
        let has_other_change = |provider: &ServiceName| {
            services.iter().any(|(name, service)| {
                let list = service.grant_file(name).filter(|_| name == provider);
                let mut files = service.files.iter().filter(|file| Some(*file) != list);
                files.any(|file| !self.is_unchanged(file))
            })
        };
        let closes = |(name, new): &(&'a ServiceName, &'a ServiceManifest)| {
            let lists = old(*name).and_then(|old| old.grants.as_ref().zip(new.grants.as_ref()));
            lists.is_some_and(|(old, new)| !old.is_subset(new))
                && self.kept.contains_key(name)
                && has_other_change(name)
        };
        let closing = services.iter().filter(closes);
        closing.map(|(name, _)| name).collect()
    }

    /// The size of the installed files that a rollback would restore.
    pub fn replaced_install_bytes(&self) -> u64 {
        let installs = self.bundle.manifest.files();
        let installs = installs.filter(|file| file.install.is_some());
        let staying: BTreeSet<_> = installs.map(|file| (&file.path, file.sha256)).collect();
        (self.base_files.values())
            .filter(|file| file.install.is_some() && !staying.contains(&(&file.path, file.sha256)))
            .map(|file| file.size.next_multiple_of(4096))
            .fold(0, u64::saturating_add)
    }
}
