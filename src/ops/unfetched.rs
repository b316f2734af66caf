//! Finds the files that a checkout has not fetched, and the deployed files that their absence would destroy.

mod build_context;
mod deletions;

use std::collections::{BTreeMap, BTreeSet, HashSet};

use camino::{Utf8Path, Utf8PathBuf};
use jiff::civil::Date;

use super::sources::FsSources;
use super::text::short_list;
use crate::mesh::image::{ImageSource, MOUNTS_DIRECTORY};
use crate::mesh::{
    EmptySubmodule, FileContent, Loaded, SITE_SERVICE, fetch_submodule_command, lfs,
};
use crate::push::refusals::{Effect, Refusal};
use crate::push::versions::Catalog;
use crate::state::manifest::FileEntry;
use crate::state::sent::Holders;
use crate::state::version::{Destination, Origin, Version, VersionFile};
use crate::store::{State, Store, StoreError};
use crate::types::{Digest, FindingKind, NodeName, ServiceName};

/// The files that the checkout has not fetched.
pub(crate) struct Unfetched<'a> {
    directory: &'a Utf8Path,
    loaded: &'a Loaded,
    /// By service, and then by destination.
    pointers: BTreeMap<&'a str, BTreeMap<&'a str, Pointer<'a>>>,
}

struct Pointer<'a> {
    path: &'a Utf8Path,
    digest: Digest,
}

/// The files of a service that a gap must not take away.
#[derive(Clone, Copy)]
struct Deployed<'s> {
    state: &'s State,
    today: Date,
    /// The version that ran last, if no machine has the service now, as during a recovery.
    last: Option<&'s Version>,
}

struct DeployedFile<'s> {
    node: &'s NodeName,
    destination: &'s str,
    sha256: Digest,
    size: u64,
}

/// The consequence of a gap for a service, with the remedy.
struct Loss {
    cause: String,
    remedy: String,
}

impl Loss {
    fn new(cause: String, fetch_command: &str) -> Self {
        let remedy = format!("run `{fetch_command}`");
        Self { cause, remedy }
    }
}

impl<'a> Unfetched<'a> {
    /// Preload `sources` first, so that no file is read twice.
    pub fn find(directory: &'a Utf8Path, loaded: &'a Loaded, sources: &FsSources) -> Self {
        let services = loaded.mesh.services.values();
        let services = services.map(|service| (service.name.as_str(), &service.files));
        let site = loaded.mesh.signals.iter();
        let mut pointers = BTreeMap::<_, BTreeMap<_, _>>::new();
        for (name, files) in services.chain(site.map(|site| (SITE_SERVICE, &site.files))) {
            for file in files {
                let (path, digest) = match &file.content {
                    FileContent::Source(path) => (path, sources.lfs_pointer(path)),
                    FileContent::Template(path) => (path, sources.lfs_template(path)),
                    FileContent::Inline(_) => continue,
                };
                if let Some(digest) = digest {
                    let of_service = pointers.entry(name).or_default();
                    of_service.insert(file.path.text(), Pointer { path, digest });
                }
            }
        }
        Self {
            directory,
            loaded,
            pointers,
        }
    }

    /// One warning for each command that fetches something.
    pub fn warnings(&self) -> Vec<String> {
        let submodules = self.loaded.empty_submodules.values().flatten();
        let mut submodules: BTreeSet<_> =
            submodules.map(|submodule| submodule.path.clone()).collect();
        let pointers = self.pointers.values().flat_map(BTreeMap::values);
        let mut pointers: BTreeSet<_> = pointers.map(|pointer| pointer.path.to_owned()).collect();
        for service in self.loaded.mesh.services.values() {
            if let Some(ImageSource::Build(context)) = &service.image_source {
                submodules.extend(context.empty_submodules.iter().cloned());
                pointers.extend(context.lfs_pointers.iter().cloned());
            }
        }
        let mut groups = BTreeMap::<_, Vec<Utf8PathBuf>>::new();
        for path in submodules {
            let command = fetch_submodule_command(self.directory, &path);
            let group = groups.entry(("empty submodules", command));
            group.or_default().push(path);
        }
        for path in pointers {
            let command = lfs::fetch_command(self.directory, &path).to_owned();
            let group = groups.entry(("Git LFS pointers", command));
            group.or_default().push(path);
        }
        let warnings = groups.iter().map(|((kind, command), paths)| {
            format!(
                "the checkout has {kind} in place of source files: {}; run `{command}`",
                short_list(paths.iter().map(|path| shown(path)))
            )
        });
        warnings.collect()
    }

    /// A refusal for each service that the push would deprive of a deployed file.
    pub fn refusals(
        &self,
        store: &mut dyn Store,
        state: &State,
        today: Date,
    ) -> Result<Vec<Refusal>, StoreError> {
        let mesh = &self.loaded.mesh;
        let assigned = mesh.services.values();
        let assigned = assigned.filter(|service| !service.nodes.is_empty());
        let site = mesh.site_service().map(|(_, name)| name);
        let (mut refusals, mut catalog) = (Vec::new(), None);
        let holders = Holders::new(&state.fleet);
        for name in assigned.map(|service| &service.name).chain(&site) {
            let mut last = None;
            if holders.of(name).next().is_none() {
                let catalog = match &catalog {
                    Some(catalog) => catalog,
                    None => &*catalog.insert(Catalog::load(store, state)?),
                };
                let entry = catalog.entries(name).iter().rfind(|one| !one.is_undone);
                last = Catalog::versions(store, entry)?.into_values().next();
            }
            let last = last.as_ref();
            let deployed = Deployed { state, today, last };
            let loss = self
                .replaced_file(store, name.as_str(), deployed)?
                .or_else(|| self.deleted_file(name, deployed))
                .or_else(|| self.ended_rollback(name.as_str(), state))
                .or_else(|| self.new_gap_in_context(name, state));
            refusals.extend(loss.map(|Loss { cause, remedy }| Refusal {
                service: name.clone(),
                effect: Effect::KeepsVersionWithCompanions,
                kind: FindingKind::Declaration,
                message: format!("{name} keeps its deployed version, because {cause}"),
                remedy,
            }));
        }
        Ok(refusals)
    }

    /// The first deployed file that lies in an empty submodule, or that a pointer would replace.
    fn replaced_file(
        &self,
        store: &mut dyn Store,
        name: &str,
        deployed: Deployed<'_>,
    ) -> Result<Option<Loss>, StoreError> {
        let pointers = self.pointers.get(name);
        if pointers.is_none() && !self.loaded.empty_submodules.contains_key(name) {
            return Ok(None);
        }
        let files = self.loaded.mesh.services.get(name).into_iter();
        let declared: HashSet<_> = files
            .flat_map(|service| service.files.iter().map(|file| file.path.text()))
            .collect();
        for file in self.deployed_files(name, deployed) {
            let (node, destination) = (file.node, file.destination);
            if let Some(submodule) = self.submodule_at(name, destination, &declared) {
                return Ok(Some(deletion(node, destination, submodule)));
            }
            if let Some(pointer) = pointers.and_then(|pointers| pointers.get(destination))
                && !is_pointer(store, &file, pointer)?
            {
                let cause = format!(
                    "{} is a Git LFS pointer, and would replace {destination} on {node}",
                    shown(pointer.path)
                );
                let command = lfs::fetch_command(self.directory, pointer.path);
                return Ok(Some(Loss::new(cause, command)));
            }
        }
        Ok(None)
    }

    /// The end of a rollback whose withdrawn version has a file that the checkout lacks.
    fn ended_rollback(&self, name: &str, state: &State) -> Option<Loss> {
        let deployment = state.deployments.services.get(name)?;
        let withdrawn = deployment.versions.get(&deployment.rollback?.declared)?;
        let submodules = self.loaded.empty_submodules.get(name).into_iter().flatten();
        let pointers = self
            .pointers
            .get(name)
            .into_iter()
            .flat_map(BTreeMap::values);
        let pointers: BTreeMap<_, _> = pointers
            .map(|pointer| (pointer.path, pointer.digest))
            .collect();
        withdrawn.sources().find_map(|(path, digest, _)| {
            let contains =
                |submodule: &&EmptySubmodule| shown(path).starts_with(shown(&submodule.path));
            let command = if let Some(submodule) = submodules.clone().find(contains) {
                submodule.fetch_command.as_str()
            } else {
                pointers.get(path).filter(|pointer| **pointer != digest)?;
                lfs::fetch_command(self.directory, path)
            };
            let cause = format!(
                "the checkout has not fetched {}, and would end the rollback",
                shown(path)
            );
            Some(Loss::new(cause, command))
        })
    }

    /// The service's files on the machines that the push may send to, or else the sources of its last version.
    fn deployed_files<'s>(&'s self, name: &str, deployed: Deployed<'s>) -> Vec<DeployedFile<'s>> {
        let Deployed { state, today, last } = deployed;
        let declared = self.loaded.mesh.services.get(name);
        let former_names = declared.map_or(&[][..], |service| &service.renamed_from);
        let mut files = Vec::new();
        if let Some((version, node)) = last.zip(declared.and_then(|one| one.nodes.first())) {
            for file in &version.definition.files {
                if let Origin::Source { sha256, size, .. } = file.content {
                    let destination = stored_destination(file);
                    files.push(DeployedFile {
                        node,
                        destination,
                        sha256,
                        size,
                    });
                }
            }
        }
        for (node, machine) in &state.fleet {
            let declared = self.loaded.mesh.nodes.get(node);
            if declared.is_some_and(|declared| declared.hold_in_force(today).is_some()) {
                continue;
            }
            let attempt = machine.attempt.iter().filter(|attempt| !attempt.is_refused);
            let attempted = attempt.flat_map(|attempt| &attempt.manifest.services);
            for (service, held) in machine.services().chain(attempted) {
                if service.as_str() == name || former_names.contains(service) {
                    files.extend(held.files.iter().filter_map(|file| {
                        Some(DeployedFile {
                            node,
                            destination: destination(service, file)?,
                            sha256: file.sha256,
                            size: file.size,
                        })
                    }));
                }
            }
        }
        files
    }

    /// The empty submodule that should have the file for `destination`, unless that is `declared` separately.
    fn submodule_at(
        &self,
        name: &str,
        destination: &str,
        declared: &HashSet<&str>,
    ) -> Option<&EmptySubmodule> {
        let mut submodules = self.loaded.empty_submodules.get(name)?.iter();
        let found = submodules.find(|submodule| submodule.provides(Utf8Path::new(destination)));
        found.filter(|_| !declared.contains(destination))
    }
}

fn deletion(node: &NodeName, destination: &str, submodule: &EmptySubmodule) -> Loss {
    Loss {
        cause: format!(
            "the submodule {} is empty, and {node} would lose its files, such as {destination}",
            shown(&submodule.path)
        ),
        remedy: format!(
            "run `{}`; to delete the files, add {:?} to the `exclude` of its source, or remove the submodule with `git rm`",
            submodule.fetch_command, submodule.exclude_pattern
        ),
    }
}

/// The `path` under which a file of a release was declared. `None` for commands.
fn destination<'a>(service: &ServiceName, file: &'a FileEntry) -> Option<&'a str> {
    if let Some(path) = &file.install {
        return Some(path.as_str());
    }
    let path = file.path.as_str().strip_prefix("services/")?;
    let path = path.strip_prefix(service.as_str())?.strip_prefix('/')?;
    let mounted = path.strip_prefix(MOUNTS_DIRECTORY);
    Some(mounted.filter(|path| path.starts_with('/')).unwrap_or(path))
}

fn stored_destination(file: &VersionFile) -> &str {
    match &file.path {
        Destination::Release(path) => path.as_str(),
        Destination::Absolute(path) => path.as_str(),
    }
}

/// Whether the deployed file is a pointer already, so that nothing is lost.
fn is_pointer(
    store: &mut dyn Store,
    deployed: &DeployedFile<'_>,
    new: &Pointer<'_>,
) -> Result<bool, StoreError> {
    Ok(deployed.sha256 == new.digest
        || (deployed.size < lfs::SIZE_LIMIT
            && (store.content(&deployed.sha256)?).is_some_and(|bytes| lfs::is_pointer(&bytes))))
}

fn shown(path: &Utf8Path) -> &Utf8Path {
    path.strip_prefix(".").unwrap_or(path)
}
