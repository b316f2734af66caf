//! Reads only `store` from `[mesh]`, because recovery commands must work while the declaration is invalid.

use camino::Utf8Path;

use super::diagnostics::Diagnostics;
use super::parse::items::Items;
use super::parse::reader::read;
use super::parse::source::Sources;
use super::parse::{raw, syntax};
use crate::types::{EnvironmentName, StoreUrl};

/// The declared shared store. Fails only on errors that may hide one.
pub(crate) fn declared_store(
    directory: &Utf8Path,
    environment: Option<&EnvironmentName>,
) -> Result<Option<StoreUrl>, Diagnostics> {
    let Ok(sources) = Sources::read(directory, environment) else {
        return Ok(None);
    };
    let any_line = |matches: &dyn Fn(&str) -> bool| {
        let mut lines = sources.files.iter().flat_map(|file| file.text.lines());
        lines.any(|line| matches(&line.to_ascii_lowercase()))
    };
    let has_etcd_url = any_line(&|line| line.contains("etcd:") || line.contains("etcds:"));
    if !has_etcd_url && !any_line(&|line| line.contains("s3:")) {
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
        // Services have S3 URLs of their own.
        None if !has_etcd_url
            && !any_line(&|line| line.contains("store") && line.contains("s3:")) =>
        {
            Ok(None)
        }
        None => Err(sources.diagnostics(problems)),
    }
}
