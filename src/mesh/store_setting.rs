//! Reads only `store` from `[mesh]`, because recovery commands must work while the declaration is invalid.

use camino::Utf8Path;

use super::diagnostics::Diagnostics;
use super::parse::items::Items;
use super::parse::reader::read;
use super::parse::source::Sources;
use super::parse::{raw, syntax};
use crate::types::{EnvironmentName, EtcdUrl};

/// The declared etcd store. Fails only on errors that may hide one.
pub(crate) fn declared_store(
    directory: &Utf8Path,
    environment: Option<&EnvironmentName>,
) -> Result<Option<EtcdUrl>, Diagnostics> {
    let Ok(sources) = Sources::read(directory, environment) else {
        return Ok(None);
    };
    let has_url = |text: String| text.contains("etcd:") || text.contains("etcds:");
    if !sources
        .files
        .iter()
        .any(|file| has_url(file.text.to_ascii_lowercase()))
    {
        return Ok(None);
    }
    let mut problems = Vec::new();
    let parsed = syntax::parse(&sources, &mut problems);
    let items = Items::merge(&sources, &parsed.tables, &mut problems);
    let table = items.mesh.and_then(|mesh| mesh.table("`mesh`").ok());
    let before = problems.len();
    let settings = table.and_then(|table| read::<raw::Mesh>(table.only(&["store"]), &mut problems));
    match settings.and_then(|settings| settings.store) {
        Some(store) => Ok(store.0),
        None if parsed.complete && problems.len() == before => Ok(None),
        None => Err(sources.diagnostics(problems)),
    }
}
