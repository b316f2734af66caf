//! Parses `caches`.

use crate::mesh::diagnostics::span::{At, Problem};
use crate::mesh::model::caches::CachePattern;
use crate::types::ReleasePath;

/// The valid entries.
pub(super) fn read(entries: &[At<String>], problems: &mut Vec<Problem>) -> Vec<CachePattern> {
    let mut patterns = Vec::new();
    for entry in entries {
        match parse(&entry.value) {
            Ok(pattern) => patterns.push(pattern),
            Err(cause) => problems.push(Problem::bare(
                entry.span,
                format!("invalid pattern in `caches`: {cause}"),
            )),
        }
    }
    patterns
}

/// The syntax of `exclude`, less what the machine's shell cannot match.
fn parse(text: &str) -> Result<CachePattern, String> {
    if text.starts_with('!') {
        return Err("negation with `!` is not supported".to_owned());
    }
    if text.contains("**") {
        return Err(
            "`**` is not supported; a name without a slash matches at any depth".to_owned(),
        );
    }
    let body = text.trim_end_matches('/');
    let glob = body.trim_start_matches("./").trim_start_matches('/');
    glob::Pattern::new(glob).map_err(|error| error.msg)?;
    Ok(CachePattern {
        glob: ReleasePath::new(glob).map_err(|error| error.to_string())?,
        is_anchored: body.contains('/'),
        directories_only: text.ends_with('/'),
    })
}
