//! Reads an inventory file, and the `group_vars` and `host_vars` beside it.

use camino::{Utf8Path, Utf8PathBuf};
use walkdir::WalkDir;

use super::{Inventory, InventoryError, Variables, structured};
use crate::types::file::{decode, read_up_to};
use crate::types::yaml_reader::Data;

const MAX_BYTES: usize = 64 * 1024 * 1024;
const EXTENSIONS: [&str; 4] = ["", "yml", "yaml", "json"];
const VAULT_HEADER: &str = "$ANSIBLE_VAULT;";
pub(super) const USE_LISTING: &str =
    "convert the output of `ansible-inventory -i SOURCE --list` instead";

pub(super) fn read(path: &Utf8Path) -> Result<String, String> {
    if path.is_dir() {
        return Err(format!("is a directory; {USE_LISTING}"));
    }
    let text = read_text(path)?;
    if text.starts_with("#!") {
        Err(format!("is a script; {USE_LISTING}"))
    } else if text.starts_with(VAULT_HEADER) {
        Err(format!("is encrypted with Ansible Vault; {USE_LISTING}"))
    } else {
        Ok(text)
    }
}

/// Invalid bytes become U+FFFD, which only comments may contain.
fn read_text(path: &Utf8Path) -> Result<String, String> {
    let bytes = if path == "-" {
        read_up_to(std::io::stdin(), MAX_BYTES + 1)
    } else {
        std::fs::File::open(path).and_then(|file| read_up_to(file, MAX_BYTES + 1))
    };
    let bytes = bytes.map_err(|error| format!("cannot be read: {error}"))?;
    if bytes.len() > MAX_BYTES {
        return Err(format!("exceeds the limit of {MAX_BYTES} bytes"));
    }
    let text = decode(&bytes).replace("\r\n", "\n").replace('\r', "\n");
    let is_damaged = |line: &str| {
        line.contains(['\u{fffd}', '\0']) && !line.trim_start().starts_with(['#', ';'])
    };
    match text.lines().position(is_damaged) {
        Some(index) => Err(format!("line {}: not valid UTF-8 text", index + 1)),
        None => Ok(text),
    }
}

pub(super) fn read_variables(
    directory: &Utf8Path,
    inventory: &mut Inventory,
) -> Result<(), InventoryError> {
    let groups = inventory.groups.iter_mut();
    let groups = groups.map(|(name, group)| ("group_vars", name, &mut group.file_variables));
    let hosts = inventory.hosts.iter_mut();
    let hosts = hosts.map(|(name, host)| ("host_vars", name, &mut host.variables));
    for (kind, name, variables) in groups.chain(hosts) {
        for path in variable_files(&directory.join(kind), name)? {
            let error = |cause| InventoryError {
                file: path.to_string(),
                cause,
            };
            let text = read_text(&path).map_err(error)?;
            if text.starts_with(VAULT_HEADER) {
                inventory
                    .skipped
                    .insert(format!("{path}: encrypted with Ansible Vault"));
            } else {
                variables.extend(parse_variables(&text).map_err(error)?);
            }
        }
    }
    Ok(())
}

fn parse_variables(text: &str) -> Result<Variables, String> {
    match structured::parse(text, Some("yml"))? {
        Some(Data::Map(entries)) => Ok(entries.into_iter().collect()),
        Some(Data::Null) | None => Ok(Variables::new()),
        Some(_) => Err("expected a map of variables".to_owned()),
    }
}

/// The first of `NAME`, `NAME.yml` and so on that exists, or its files if it is a directory.
fn variable_files(directory: &Utf8Path, name: &str) -> Result<Vec<Utf8PathBuf>, InventoryError> {
    let mut candidates = EXTENSIONS.iter().map(|extension| {
        let dot = if extension.is_empty() { "" } else { "." };
        directory.join(format!("{name}{dot}{extension}"))
    });
    let Some(found) = candidates.find(|path| !name.contains('/') && path.exists()) else {
        return Ok(Vec::new());
    };
    let walk = WalkDir::new(&found)
        .follow_links(true)
        .sort_by_file_name()
        .into_iter();
    let mut files = Vec::new();
    for entry in walk.filter_entry(|entry| {
        let name = entry.file_name().to_string_lossy();
        let extension = name.rsplit_once('.').map_or("", |(_, extension)| extension);
        entry.depth() == 0
            || !(name.starts_with('.') || name.ends_with('~')) && EXTENSIONS.contains(&extension)
    }) {
        let entry = entry.map_err(|error| InventoryError {
            file: found.to_string(),
            cause: format!("cannot be read: {error}"),
        })?;
        if entry.file_type().is_file() {
            files.extend(Utf8PathBuf::from_path_buf(entry.into_path()));
        }
    }
    Ok(files)
}
