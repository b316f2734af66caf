//! Overlays the declaration with `env/NAME.toml`.
//!
//! Tables merge key by key, other values are replaced, and `false` removes a key. The merge happens on parsed TOML, so
//! it covers every key and validation sees only the result.

use camino::{Utf8Path, Utf8PathBuf};
use toml::Spanned;
use toml::de::{DeString, DeTable, DeValue};

use crate::mesh::diagnostics::span::{OVERLAY_FILE, Problem, Span, overlay_range};
use crate::mesh::model::UnnamedEnvironment;
use crate::types::{EnvironmentName, ServiceName, is_loopback, nearest};

const DIRECTORY: &str = "env";
const MAX_LISTED: usize = 100;
/// The top-level tables whose entries may be spread over several files.
const SECTIONS: [&str; 5] = ["nodes", "secrets", "services", "tags", "vars"];

type Entry<'a> = (Spanned<DeString<'a>>, Spanned<DeValue<'a>>);

/// The environment's file, relative to the declaration's directory.
pub(crate) fn path(name: &EnvironmentName) -> Utf8PathBuf {
    format!("{DIRECTORY}/{name}.toml").into()
}

/// The environments of the declaration in `directory`, sorted by name.
pub(crate) fn list(directory: &Utf8Path) -> Vec<EnvironmentName> {
    let entries = directory.join(DIRECTORY).read_dir_utf8();
    let entries = entries.into_iter().flatten().flatten();
    let mut names: Vec<EnvironmentName> = entries
        .filter_map(|entry| entry.file_name().strip_suffix(".toml")?.parse().ok())
        .take(MAX_LISTED)
        .collect();
    names.sort();
    names
}

/// The hint for an environment that has no file.
pub(super) fn unknown_hint(directory: &Utf8Path, name: &EnvironmentName) -> String {
    let known = list(directory);
    let known: Vec<&str> = known.iter().map(EnvironmentName::as_str).collect();
    match nearest(name.as_str(), known.iter().copied()) {
        Some(similar) => format!("did you mean {similar}?"),
        None if known.is_empty() => format!("create {}", path(name)),
        None => format!("the environments of this mesh: {}", known.join(", ")),
    }
}

/// Merges the table at [`OVERLAY_FILE`] into the others. It keeps only the entries that they lack.
pub(super) fn overlay(files: &mut [Spanned<DeTable<'_>>], problems: &mut Vec<Problem>) {
    let Some(file) = files.get_mut(OVERLAY_FILE) else {
        return;
    };
    let mut added = DeTable::new();
    for (key, mut value) in relocate_table(std::mem::take(file.get_mut())) {
        let section = key.get_ref().as_ref();
        if SECTIONS.contains(&section)
            && let DeValue::Table(entries) = value.get_mut()
        {
            for entry in std::mem::take(entries) {
                let tables = files.iter_mut().filter_map(|file| {
                    match file.get_mut().get_mut(section)?.get_mut() {
                        DeValue::Table(table) => Some(table),
                        _ => None,
                    }
                });
                match merge_where_declared(tables, entry, &[section]) {
                    Some((name, value))
                        if section != "vars" && value.get_ref().as_bool() == Some(false) =>
                    {
                        problems.push(nothing_to_remove(files, section, &name))
                    }
                    added => entries.extend(added),
                }
            }
            added.insert(key, value);
        } else {
            let tables = files.iter_mut().map(Spanned::get_mut);
            added.extend(merge_where_declared(tables, (key, value), &[]));
        }
    }
    if let Some(file) = files.get_mut(OVERLAY_FILE) {
        *file.get_mut() = added;
    }
}

/// This is an error, because the entry that was meant would stay in the environment.
fn nothing_to_remove(
    files: &[Spanned<DeTable<'_>>],
    section: &str,
    name: &Spanned<DeString<'_>>,
) -> Problem {
    let tables = files
        .iter()
        .filter_map(|file| file.get_ref().get(section)?.get_ref().as_table());
    let similar = nearest(
        name.get_ref(),
        tables
            .flat_map(DeTable::keys)
            .map(|key| key.get_ref().as_ref()),
    );
    Problem::new(
        Span::new(OVERLAY_FILE, name.span()),
        format!(
            "`false` removes an entry, but the base declaration has no `{section}.{}`",
            name.get_ref()
        ),
        similar.map_or_else(
            || "delete this line".to_owned(),
            |similar| format!("did you mean {similar}?"),
        ),
    )
}

/// `None` if the environment's file states `mesh.name`. `files` are merged already.
pub(crate) fn unnamed(
    name: &EnvironmentName,
    files: &[Spanned<DeTable<'_>>],
) -> Option<UnnamedEnvironment> {
    let sections = |name: &'static str| {
        let files = files.iter();
        files.filter_map(move |table| table.get_ref().get(name)?.get_ref().as_table())
    };
    let is_overridden =
        |value: &Spanned<DeValue<'_>>| Span::new(0, value.span()).file == OVERLAY_FILE;
    if sections("mesh").any(|mesh| mesh.get("name").is_some_and(is_overridden)) {
        return None;
    }
    let inherited = sections("services")
        .flatten()
        .filter_map(|(name, service)| {
            let provides = service.get_ref().get("provides")?.get_ref();
            let admin = provides.get("admin")?.get_ref();
            let host = admin.get("host").or_else(|| provides.get("host"))?;
            let is_inherited = !is_overridden(host) && !is_loopback(host.get_ref().as_str()?);
            ServiceName::new(name.get_ref())
                .ok()
                .filter(|_| is_inherited)
        });
    Some(UnnamedEnvironment {
        name: name.clone(),
        inherited_servers: inherited.collect(),
    })
}

/// Merges `entry` into the first table that has its key. Returns the entry if none has.
fn merge_where_declared<'t, 'a: 't>(
    mut tables: impl Iterator<Item = &'t mut DeTable<'a>>,
    entry: Entry<'a>,
    parents: &[&str],
) -> Option<Entry<'a>> {
    let Some(table) = tables.find(|table| table.contains_key(&entry.0)) else {
        return Some(entry);
    };
    merge(table, entry, parents);
    None
}

fn merge<'a>(base: &mut DeTable<'a>, (key, mut value): Entry<'a>, parents: &[&str]) {
    let name = key.get_ref().as_ref();
    let path = [parents, &[name]].concat();
    match path[..] {
        ["services", _, "node"] => _ = base.remove("nodes"),
        ["services", _, "nodes"] => _ = base.remove("node"),
        _ => {}
    }
    match (base.get_mut(name).map(Spanned::get_mut), value.get_mut()) {
        (Some(DeValue::Table(old)), DeValue::Table(new)) if !is_replaced(&path, old, new) => {
            for entry in std::mem::take(new) {
                merge(old, entry, &path);
            }
        }
        (Some(old), DeValue::Boolean(false)) if !old.is_bool() && !is_variable(&path) => {
            base.remove(name);
        }
        // `grid unhold` writes this, and may later end the base declaration's hold too.
        (None, DeValue::Boolean(false)) if matches!(path[..], ["nodes", _, "hold"]) => {}
        _ => {
            // Inserting alone would keep the old key and its span.
            base.remove(name);
            base.insert(key, value);
        }
    }
}

fn is_variable(path: &[&str]) -> bool {
    matches!(path, ["vars", _] | ["nodes" | "tags", _, "vars", _])
}

/// Whether the table at `path` is one value, whose keys cannot be combined with those of another.
fn is_replaced(path: &[&str], old: &DeTable<'_>, new: &DeTable<'_>) -> bool {
    fn kind<'t>(table: &'t DeTable<'_>) -> Option<&'t str> {
        table.get("kind")?.get_ref().as_str()
    }
    match path {
        ["secrets", _] | ["nodes", _, "hold"] | ["defaults", "hold"] => true,
        ["services", _, "provides"] => kind(new).is_some() && kind(new) != kind(old),
        _ => is_variable(path),
    }
}

/// Marks all spans as the overlay's, so that errors point to it from inside another file's table.
fn relocate_table(table: DeTable<'_>) -> DeTable<'_> {
    let entries = table.into_iter().map(|(key, value)| {
        let key = Spanned::new(overlay_range(key.span()), key.into_inner());
        (key, relocate(value))
    });
    entries.collect()
}

fn relocate(value: Spanned<DeValue<'_>>) -> Spanned<DeValue<'_>> {
    let span = overlay_range(value.span());
    let value = match value.into_inner() {
        DeValue::Table(table) => DeValue::Table(relocate_table(table)),
        DeValue::Array(items) => DeValue::Array(items.into_iter().map(relocate).collect()),
        scalar => scalar,
    };
    Spanned::new(span, value)
}
