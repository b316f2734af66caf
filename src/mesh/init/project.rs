//! The functions with which a recipe inspects a project. They only read, and never run the project's code.

use std::fs::File;
use std::io::Read as _;

use camino::Utf8Path;
use minijinja::{Environment, Error, ErrorKind, Value};
use regex::RegexBuilder;

use super::dockerfile;
use crate::mesh::corrections;

/// A recipe sees this much of a file.
const MAX_FILE_BYTES: u64 = 1 << 20;
/// A recipe sees this many matches of a pattern.
const MAX_PATHS: usize = 200;

pub(super) fn register(engine: &mut Environment<'_>, directory: &Utf8Path) {
    let root = directory.to_owned();
    engine.add_function("paths", move |patterns: &str| paths(&root, patterns));
    let root = directory.to_owned();
    engine.add_function("read", move |patterns: &str| -> Result<String, Error> {
        let files = paths(&root, patterns)
            .into_iter()
            .map(|path| root.join(path));
        files
            .filter(|path| path.is_file())
            .map(|path| read(&path))
            .collect()
    });
    let root = directory.to_owned();
    engine.add_function("read_json", move |name: &str| -> Result<Value, Error> {
        let path = root.join(name);
        let text = if path.is_file() {
            read(&path)?
        } else {
            "{}".to_owned()
        };
        serde_json::from_str(&text)
            .map(from_json)
            .map_err(|cause| error(format!("invalid {name}: {cause}")))
    });
    engine.add_filter("dockerfile", |text: &str| {
        dockerfile::parse(text).map_err(error)
    });
    engine.add_filter("find", find);
    engine.add_filter("toml", toml);
}

fn error(cause: impl ToString) -> Error {
    Error::new(ErrorKind::InvalidOperation, cause.to_string())
}

/// The relative paths that match the space-separated glob patterns, in the order of the patterns.
fn paths(root: &Utf8Path, patterns: &str) -> Vec<String> {
    let Ok(root) = root.canonicalize_utf8() else {
        return Vec::new();
    };
    let prefix = glob::Pattern::escape(root.as_str());
    let matches = patterns
        .split_whitespace()
        .filter_map(|pattern| glob::glob(&format!("{prefix}/{pattern}")).ok());
    let relative = matches
        .flatten()
        .flatten()
        .filter_map(|path| Some(path.strip_prefix(&root).ok()?.to_str()?.to_owned()));
    relative.take(MAX_PATHS).collect()
}

/// The text with Unix line ends. Without its NUL bytes and mark, the UTF-16 that PowerShell writes is readable too.
fn read(path: &Utf8Path) -> Result<String, Error> {
    let mut bytes = Vec::new();
    File::open(path)
        .and_then(|file| file.take(MAX_FILE_BYTES).read_to_end(&mut bytes))
        .map_err(|cause| error(format!("failed to read {path}: {cause}")))?;
    Ok(String::from_utf8_lossy(&bytes).replace(['\r', '\0', '\u{feff}', '\u{fffd}'], "") + "\n")
}

/// Objects and strings, which is all that recipes read.
fn from_json(json: serde_json::Value) -> Value {
    match json {
        serde_json::Value::Object(entries) => {
            let entries = entries
                .into_iter()
                .map(|(key, value)| (key, from_json(value)));
            Value::from(std::collections::BTreeMap::from_iter(entries))
        }
        serde_json::Value::String(text) => Value::from(text),
        serde_json::Value::Null => Value::UNDEFINED,
        other => Value::from(other.to_string()),
    }
}

/// The first group of each match, or the whole match. `^` and `$` match at each line.
fn find(text: &str, pattern: &str) -> Result<Vec<String>, Error> {
    let regex = RegexBuilder::new(pattern)
        .multi_line(true)
        .build()
        .map_err(error)?;
    let groups = regex
        .captures_iter(text)
        .filter_map(|captures| captures.get(1).or(captures.get(0)));
    Ok(groups.map(|group| group.as_str().to_owned()).collect())
}

/// A string, or nested lists of strings.
fn toml(value: Value) -> Result<String, Error> {
    if let Some(text) = value.as_str() {
        return Ok(corrections::string(text));
    }
    let items: Result<Vec<_>, _> = value.try_iter()?.map(toml).collect();
    Ok(format!("[{}]", items?.join(", ")))
}
