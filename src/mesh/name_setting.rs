//! Reads only `name` from `[mesh]`, because recovery commands must work while the declaration is invalid.

use camino::Utf8Path;

use super::parse::items::Items;
use super::parse::reader::read;
use super::parse::source::Sources;
use super::parse::{raw, syntax};
use crate::types::{EnvironmentName, MeshName};

/// The declared name, or `None` if an error hides it.
pub(crate) fn declared_name(
    directory: &Utf8Path,
    environment: Option<&EnvironmentName>,
) -> Option<MeshName> {
    let sources = Sources::read(directory, environment).ok()?;
    let mut problems = Vec::new();
    let parsed = syntax::parse(&sources, &mut problems);
    // A file with a syntax error may be the one that overrides the name.
    if environment.is_some() && !parsed.complete {
        return None;
    }
    let items = Items::merge(&sources, &parsed.tables, &mut problems);
    let table = items.mesh.and_then(|mesh| mesh.table("`mesh`").ok());
    let settings = table.and_then(|table| read::<raw::Mesh>(table.only(&["name"]), &mut problems));
    settings.and_then(|settings| settings.name)
}
