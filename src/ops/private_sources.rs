//! Refuses the files that are private in the checkout, and that every user could read on a machine.
//!
//! The local mode is not copied, because digests would then depend on the checkout's umask.

use std::collections::BTreeSet;

use camino::Utf8Path;

use super::sources::privacy::{Restriction, Restrictions};
use super::text::short_list;
use crate::compose::World;
use crate::compose::render::private_directories::is_private;
use crate::compose::sources::Sources;
use crate::mesh::{FileContent, FileDeclaration, FilePath, Loaded, Service};
use crate::push::refusals::{Effect, Refusal};
use crate::types::FindingKind;
use crate::types::shell::quote;

/// A source without a `mode`, and the reason that other users cannot read it in the checkout.
struct PrivateSource<'a> {
    file: &'a FileDeclaration,
    path: &'a Utf8Path,
    restriction: Restriction,
}

/// Whether the modes of the checkout show an intention. Under a strict umask, even the declaration is private.
pub(super) fn has_telling_modes(directory: &Utf8Path, loaded: &Loaded) -> bool {
    let mut declarations = loaded.files.iter().take(1);
    declarations.all(|path| Restrictions::default().on(directory, path).is_none())
}

/// Whether every user of a machine can reach the destination of `file`.
pub(super) fn is_reachable(is_in_private_service: bool, file: &FileDeclaration) -> bool {
    !is_in_private_service || matches!(file.path, FilePath::Absolute(_))
}

pub(crate) fn refusals(
    (directory, loaded): (&Utf8Path, &Loaded),
    sources: &dyn Sources,
    world: &World<'_>,
) -> Vec<Refusal> {
    if !has_telling_modes(directory, loaded) {
        return Vec::new();
    }
    let (mut restrictions, mut refusals) = (Restrictions::default(), Vec::new());
    for service in loaded.mesh.services.values() {
        let (is_closed, mut found) = (is_private(world, service), Vec::new());
        for file in service.files.iter().filter(|_| !service.nodes.is_empty()) {
            if let (FileContent::Source(path), None) = (&file.content, file.mode)
                && is_reachable(is_closed, file)
                && sources.is_private(path)
                && let Some(restriction) = restrictions.on(directory, path)
            {
                found.push(PrivateSource {
                    file,
                    path,
                    restriction,
                });
            }
        }
        let (deployed, new): (Vec<_>, Vec<_>) =
            (found.into_iter()).partition(|source| source.is_deployed(service, sources, world));
        refusals.extend(refusal(loaded, service, &new, Effect::KeepsVersion));
        refusals.extend(refusal(loaded, service, &deployed, Effect::Delivers));
    }
    refusals
}

/// The refusals of a first push, for `grid check`.
pub(crate) fn of_declaration(
    declaration: (&Utf8Path, &Loaded),
    sources: &dyn Sources,
) -> Vec<Refusal> {
    let (provisions, fleet) = Default::default();
    refusals(
        declaration,
        sources,
        &World::new(&declaration.1.mesh, &provisions, &fleet),
    )
}

fn refusal(
    loaded: &Loaded,
    service: &Service,
    found: &[PrivateSource<'_>],
    effect: Effect,
) -> Option<Refusal> {
    let (name, first) = (&service.name, found.first()?);
    let restrictions: BTreeSet<_> = found.iter().map(|source| &source.restriction).collect();
    let paths = restrictions.iter();
    let paths = short_list(paths.map(|one| format!("{} (mode {:04o})", one.path, one.mode)));
    let result = if effect == Effect::Delivers {
        format!("private source files of {name} are")
    } else {
        format!("the change of {name} waits, because private source files would be")
    };
    let chmod = if first.restriction.path == first.path {
        "chmod o+r"
    } else {
        "chmod -R o+rX"
    };
    Some(Refusal {
        service: name.clone(),
        effect,
        kind: FindingKind::Declaration,
        message: format!("{result} readable by every user of its machines: {paths}"),
        remedy: format!(
            "{}; or, if it is no secret, run `{chmod} {}`",
            first.private_entry(loaded, service),
            quote(first.restriction.path.as_str())
        ),
    })
}

impl PrivateSource<'_> {
    /// Whether a machine has this content in a world-readable file of the service already.
    fn is_deployed(&self, service: &Service, sources: &dyn Sources, world: &World<'_>) -> bool {
        let digest = sources.file(self.path).ok().map(|file| file.digest);
        let machines = world.fleet.values();
        let held = machines.filter_map(|machine| machine.holds(&service.name));
        held.flat_map(|held| held.files.iter())
            .any(|file| Some(file.sha256) == digest && file.mode & 0o004 != 0)
    }

    /// The edit of `files` that keeps this file private on the machines.
    fn private_entry(&self, loaded: &Loaded, service: &Service) -> String {
        let destination = self.file.path.text();
        let directories = loaded.source_directories.get(&service.name).into_iter();
        let inside = directories.flatten().find_map(|directory| {
            let relative = Utf8Path::new(destination)
                .strip_prefix(&directory.destination)
                .ok()?;
            (loaded.directory_files.contains(self.path) && self.path.ends_with(relative))
                .then_some((&directory.path, relative))
        });
        let Some((directory, relative)) = inside else {
            return format!("give the entry of {} `mode = \"0600\"`", self.path);
        };
        let [pattern, destination, source] =
            [&format!("/{relative}"), destination, self.path.as_str()]
                .map(|text| toml::Value::from(text).to_string());
        format!(
            "add {pattern} to `exclude` of the source {directory}, and add the entry \
             `{{ path = {destination}, source = {source}, mode = \"0600\" }}`"
        )
    }
}
