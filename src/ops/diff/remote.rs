//! Compares the files on a machine with the last release sent to it.

use std::collections::{BTreeMap, BTreeSet};

use super::edit_masking::EditMasker;
use super::{Attributes, FileDiff, Side, Withheld, text, unified};
use crate::compose::render::MAX_STORED_BYTES;
use crate::delivery::Secrets;
use crate::delivery::inspect::{EditedFile, FoundFile};
use crate::state::Release;
use crate::store::{Contents, Store, StoreError};
use crate::types::{Digest, Secret, ServiceName};

const TYPE_BITS: u16 = 0o170_000;
const DIRECTORY: u16 = 0o040_000;
const REGULAR_FILE: u16 = 0o100_000;
const SYMBOLIC_LINK: u16 = 0o120_000;
const WORLD_READABLE: u16 = 0o004;

/// The secrets that the controller knows.
pub(crate) struct KnownSecrets {
    /// From [`super::known_secrets`].
    pub values: Vec<Secret>,
    /// `None` if a declared secret cannot be read.
    pub index: Option<Secrets>,
}

/// The files of a release, by their path in it and by their installed path.
fn sides(release: &Release) -> impl Iterator<Item = (&str, &ServiceName, Side<'_>)> {
    release.services.iter().flat_map(move |(name, service)| {
        service.files.iter().flat_map(move |file| {
            let installed = file.install.as_ref().map(|path| path.as_str());
            let paths = installed.into_iter().chain([file.path.as_str()]);
            paths.map(move |path| (path, name, Side { release, file }))
        })
    })
}

/// Whether the file was rendered from a secret and has a masked copy.
fn is_masked(side: Side<'_>) -> bool {
    side.shown().is_ok_and(|shown| shown != side.file.sha256)
}

/// The paths that a machine reads although they are private, because their secrets can be masked.
pub(crate) fn maskable_paths(release: &Release) -> Vec<String> {
    let maskable = sides(release).filter(|(.., side)| is_masked(*side));
    maskable.map(|(path, ..)| path.to_owned()).collect()
}

/// The differences from `sent` to the `edited` files, in order of service and path.
pub(crate) fn edits(
    sent: &Release,
    edited: &BTreeMap<String, EditedFile>,
    secrets: &KnownSecrets,
    store: &mut impl Store,
) -> Result<Vec<FileDiff>, StoreError> {
    let mut changed: Vec<_> = sides(sent)
        .filter_map(|(path, service, side)| Some((service, path, side, edited.get(path)?)))
        .collect();
    if changed.is_empty() {
        return Ok(Vec::new());
    }
    changed.sort_by_key(|(service, path, ..)| (*service, *path));
    let sensitive = sides(sent).map(|(.., side)| side).filter(|side| {
        // Most entries of a binding are not secret, and the others are recognized by value or form.
        let is_binding = side.file.path.as_str().split('/').nth(2) == Some("bindings");
        is_masked(*side) || (matches!(side.shown(), Err(Withheld::Secret)) && !is_binding)
    });
    let sensitive: Vec<Side<'_>> = sensitive.collect();
    let needed = changed.iter().map(|(_, _, side, _)| side).chain(&sensitive);
    let needed = needed.flat_map(|side| side.shown().into_iter().chain([side.file.sha256]));
    let contents = store.contents(&needed.collect::<BTreeSet<_>>())?;

    let mut masker = EditMasker::new(secrets.index.as_ref());
    for side in sensitive {
        let masked = side.shown().ok().and_then(|one| stored(&contents, one));
        match (stored(&contents, side.file.sha256), masked) {
            (Some(sent), Some(masked)) => masker.add_template(sent, masked),
            (Some(sent), None) => masker.add_private(sent),
            (None, _) => {}
        }
    }
    let diffs = changed.into_iter().map(|(service, path, side, edited)| {
        let mut old = side.attributes();
        let has_content = !side.file.is_directory() && !side.file.is_absent();
        let (new, hunks) = match edited {
            EditedFile::Missing if !has_content => (None, Ok(String::new())),
            EditedFile::Missing => {
                let removed = text(side, &contents, &secrets.values);
                (None, removed.map(|old| unified(&old, "")))
            }
            EditedFile::BehindLink => (Some(side.attributes()), Err(Withheld::BehindLink)),
            EditedFile::Found(found) if !has_content => {
                let owner = old
                    .owner
                    .clone()
                    .map(|declared| changed_owner(side, found).unwrap_or(declared));
                let mode = permissions(found.mode);
                (Some(Attributes { mode, owner }), Ok(String::new()))
            }
            EditedFile::Found(found) => {
                old.mode = found.kept_mode.map_or(old.mode, permissions);
                let new = Attributes {
                    mode: permissions(found.mode),
                    owner: changed_owner(side, found).or_else(|| old.owner.clone()),
                };
                let hunks = hunks(side, found, &contents, &secrets.values, &masker);
                (Some(new), hunks)
            }
        };
        FileDiff {
            service: service.clone(),
            path: path.to_owned(),
            old: Some(old),
            new,
            withheld: hunks.as_ref().err().copied(),
            hunks: hunks.unwrap_or_default(),
        }
    });
    Ok(diffs.collect())
}

fn stored(contents: &Contents, digest: Digest) -> Option<&str> {
    std::str::from_utf8(contents.get(&digest)?.as_slice()).ok()
}

fn permissions(mode: u16) -> Option<String> {
    let bits = mode & !TYPE_BITS;
    match mode & TYPE_BITS {
        SYMBOLIC_LINK => None,
        DIRECTORY => Some(format!("directory {bits:04o}")),
        _ => Some(format!("{bits:04o}")),
    }
}

/// The file's owner, unless it is the expected one.
fn changed_owner(side: Side<'_>, found: &FoundFile) -> Option<String> {
    let expected = found.kept_owner.as_ref().or(side.file.owner.as_ref());
    let expected = expected.unwrap_or(&found.default_owner).split(':');
    let expected = expected.chain(found.default_owner.split(':').skip(1));
    let actual = found.owner_ids.split(':').zip(found.owner_names.split(':'));
    let mut parts = expected.zip(actual);
    let is_expected = parts.all(|(expected, (id, name))| expected == id || expected == name);
    let has_names = !found.owner_names.contains("UNKNOWN");
    let owner = if has_names {
        &found.owner_names
    } else {
        &found.owner_ids
    };
    (!is_expected).then(|| owner.clone())
}

fn hunks(
    side: Side<'_>,
    found: &FoundFile,
    contents: &Contents,
    secrets: &[Secret],
    masker: &EditMasker<'_>,
) -> Result<String, Withheld> {
    let kind = found.mode & TYPE_BITS;
    if kind != REGULAR_FILE && kind != SYMBOLIC_LINK {
        return Err(Withheld::NotAFile);
    }
    let content = found.content.as_ref().map(|bytes| bytes.as_slice());
    if content.is_some_and(|bytes| Digest::of(bytes) == side.file.sha256) {
        return Ok(String::new());
    }
    let masked = text(side, contents, secrets)?;
    // A template is private by default. Any other file that is private on the machine was made so on purpose.
    let is_private_template = is_masked(side) && side.file.mode & WORLD_READABLE == 0;
    if found.mode & WORLD_READABLE == 0 && !is_private_template {
        return Err(Withheld::Secret);
    }
    let size = content.and_then(|bytes| u64::try_from(bytes.len()).ok());
    if size.unwrap_or(found.size) > MAX_STORED_BYTES {
        return Err(Withheld::TooLarge);
    }
    let edited = std::str::from_utf8(content.ok_or(Withheld::NotRead)?);
    let edited = edited.map_err(|_| Withheld::Binary)?;
    let sent = stored(contents, side.file.sha256).ok_or(Withheld::NotRecorded)?;
    // A private template without a secret has no line by which to tell that it was replaced with another private file.
    if edited.contains("PRIVATE KEY-----")
        || (side.file.mode & WORLD_READABLE == 0 && sent == masked)
    {
        return Err(Withheld::Secret);
    }
    let line_end = |is_link| if is_link { "\n" } else { "" };
    let sent = format!("{sent}{}", line_end(side.file.is_link()));
    let edited = format!("{edited}{}", line_end(kind == SYMBOLIC_LINK));
    let edited = masker.mask(&sent, &masked, &edited);
    if edited == masked {
        return Err(Withheld::OnlySecrets);
    }
    Ok(unified(&masked, &edited))
}
