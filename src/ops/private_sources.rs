//! Refuses the files that are private in the checkout, and that every user could read on a machine.
//!
//! The local mode is not copied, because digests would then depend on the checkout's umask.

use std::cell::LazyCell;
use std::collections::BTreeSet;

use camino::Utf8Path;

use super::sources::privacy::{Restriction, Restrictions};
use super::text::short_list;
use crate::compose::World;
use crate::compose::render::private_directories::is_private;
use crate::compose::sources::Sources;
use crate::mesh::{FileContent, FileDeclaration, FilePath, Loaded, Service, SourceDirectory};
use crate::push::refusals::{Effect, Refusal};
use crate::state::health::DirectoryMode;
use crate::types::shell::quote;
use crate::types::{Digest, FindingKind};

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

/// A take-over holds nothing back, because its store cannot tell what is deployed.
pub(crate) fn refusals(
    (directory, loaded): (&Utf8Path, &Loaded),
    sources: &dyn Sources,
    world: &World<'_>,
    takes_over: bool,
) -> Vec<Refusal> {
    if !has_telling_modes(directory, loaded) {
        return Vec::new();
    }
    let (mut restrictions, mut refusals) = (Restrictions::default(), Vec::new());
    for service in loaded.mesh.services.values() {
        let (is_closed, mut found) = (LazyCell::new(|| is_private(world, service)), Vec::new());
        for file in service.files.iter().filter(|_| !service.nodes.is_empty()) {
            if let FileContent::Source(path) = &file.content
                && sources.is_private(path)
                && is_reachable(*is_closed, file)
                && !has_declared_mode(loaded, service, file, path)
                && let Some(restriction) = restrictions.on(directory, path)
            {
                found.push(PrivateSource {
                    file,
                    path,
                    restriction,
                });
            }
        }
        let readable = LazyCell::new(|| readable_contents(service, world));
        let (deployed, new): (Vec<_>, Vec<_>) = found.into_iter().partition(|source| {
            takes_over
                || (sources.file(source.path)).is_ok_and(|file| readable.contains(&file.digest))
        });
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
        false,
    )
}

/// The contents of the world-readable files that the machines have of `service`.
fn readable_contents(service: &Service, world: &World<'_>) -> BTreeSet<Digest> {
    let machines = world.fleet.values();
    let held = machines.filter_map(|machine| machine.holds(&service.name));
    let files = held.flat_map(|held| held.files.iter());
    let mode = world.deployments.health.directories.get(&service.name);
    let is_closed = mode.is_some_and(|mode| *mode != DirectoryMode::Open);
    let readable =
        files.filter(|file| file.mode & 0o004 != 0 && (file.install.is_some() || !is_closed));
    readable.map(|file| file.sha256).collect()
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
    /// The edit of `files` that keeps this file, or its private directory, private on the machines.
    fn private_entry(&self, loaded: &Loaded, service: &Service) -> String {
        let (private, is_directory) = (
            without_dot(&self.restriction.path),
            self.restriction.path != self.path,
        );
        // In a directory, the `mode` adds the execute bits by itself.
        let is_program = !is_directory && self.restriction.mode & 0o100 != 0;
        let mode = format!("mode = \"{}\"", if is_program { "0700" } else { "0600" });

        let Some(around) = directory_of(loaded, service, self.file, self.path) else {
            return format!("give the entry of {} `{mode}`", self.path);
        };
        let relative = private.strip_prefix(without_dot(Utf8Path::new(&around.path)));
        let Some(relative) = relative.ok().filter(|path| !path.as_str().is_empty()) else {
            return format!("give the entry of {} `{mode}`", around.path);
        };
        let mut pattern = "/".to_owned();
        for character in relative.as_str().chars() {
            pattern.extend("*?[]{}\\".contains(character).then_some('\\'));
            pattern.push(character);
        }
        let source = format!("{private}{}", if is_directory { "/" } else { "" });
        let [pattern, destination, source] = [
            pattern,
            around.destination.join(relative).into_string(),
            source,
        ]
        .map(|text| toml::Value::from(text).to_string());
        format!(
            "add {pattern} to `exclude` of the source {}, and add the entry \
             `{{ path = {destination}, source = {source}, {mode} }}`",
            around.path
        )
    }
}

/// The directory source that has brought `file`, whose own source is `path`.
fn directory_of<'a>(
    loaded: &'a Loaded,
    service: &Service,
    file: &FileDeclaration,
    path: &Utf8Path,
) -> Option<&'a SourceDirectory> {
    let directories = loaded.source_directories.get(&service.name)?.iter();
    let around = directories.filter(|directory| {
        let relative = without_dot(path).strip_prefix(without_dot(Utf8Path::new(&directory.path)));
        loaded.directory_files.contains(path)
            && relative
                .is_ok_and(|relative| directory.destination.join(relative) == file.path.text())
    });
    // An outer source has to exclude an inner one.
    around.max_by_key(|directory| directory.destination.as_str().len())
}

/// An executable file in a directory has a mode even without the key.
pub(super) fn has_declared_mode(
    loaded: &Loaded,
    service: &Service,
    file: &FileDeclaration,
    path: &Utf8Path,
) -> bool {
    file.mode.is_some()
        && directory_of(loaded, service, file, path).is_none_or(|directory| directory.has_mode)
}

fn without_dot(path: &Utf8Path) -> &Utf8Path {
    path.strip_prefix(".").unwrap_or(path)
}
