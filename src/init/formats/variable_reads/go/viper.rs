//! With `AutomaticEnv`, a variable overrides each key that viper knows.

use serde_json::Value;

use super::{Reads, constant};
use crate::init::formats::code::SourceFile;
use crate::init::formats::document::Document as _;
use crate::init::formats::dotenv;
use crate::init::formats::variable_reads::{Fallback, Read, literal};
use crate::init::pattern::Search as _;
use crate::init::project::{Project, join};

const MAX_PATHS: usize = 16;
const NAMED_KEY: &str =
    r#"\b(?:viper|v)\.(?:Get\w*|IsSet|BindEnv|BindPFlag)\("([\w.-]+)"(?:\)|, *[^"\s])"#;

pub(super) fn find(project: &Project, files: &[&SourceFile]) -> Reads {
    let users = files.iter().filter(|file| file.code.contains("viper"));
    let code: String = users.map(|file| file.code.as_str()).collect();
    let mut keys = Vec::new();
    // A loop may bind every key.
    if code.has_match(r#"\.AutomaticEnv\(|\.BindEnv\([^"]"#) {
        keys.extend(file_keys(project, &code));
        for call in code.captures(r#"\.SetDefault\(("[\w.-]+",.*)"#) {
            let (key, value) = call.split_once(',').unwrap_or_default();
            keys.push((key.trim_matches('"').to_owned(), Some(literal(value))));
        }
        let tags = code.captures(r#"\bmapstructure:"([A-Z][A-Z\d_]+)""#);
        let named = code.captures(NAMED_KEY).into_iter().chain(tags);
        keys.extend(named.map(|key| (key.to_owned(), None)));
    } else {
        let bound = code.captures(r#"\.BindEnv\("([\w.-]+)"\)"#).into_iter();
        keys.extend(bound.map(|key| (key.to_owned(), None)));
    }
    let prefix = match code.capture(r#"\.SetEnvPrefix\(([^)]*)"#) {
        None => String::new(),
        Some(name) => match name.capture(r#"^"(\w+)"$"#).or(constant(&code, name)) {
            Some(text) => format!("{}_", text.to_uppercase()),
            // No name is known without its prefix.
            None => return Reads::default(),
        },
    };
    let replacer = code
        .capture(r"(?s)NewReplacer\((.*?)\)")
        .unwrap_or_default();
    let pairs = replacer.captures(r#"["`]([^"`]*)["`]"#);
    let reads = keys.into_iter().map(|(key, fallback)| {
        let mut name = format!("{prefix}{}", key.to_uppercase());
        for [old, new] in pairs.as_chunks::<2>().0 {
            name = name.replacen(old, new, MAX_PATHS);
            name.truncate(name.floor_char_boundary(dotenv::MAX_NAME_BYTES + 1));
        }
        let read = Read {
            fallback,
            ..Read::default()
        };
        (name, read)
    });
    Reads {
        all: reads.collect(),
        prefix,
    }
}

/// The keys and values of the configuration file that the code loads, if a push delivers one.
fn file_keys(project: &Project, code: &str) -> Vec<(String, Option<Fallback>)> {
    let name = code.capture(r#"\.SetConfigName\("([\w.-]+)"\)"#);
    let directories = code.captures(r#"\.AddConfigPath\("([\w./-]+)"\)"#);
    let searched = directories
        .into_iter()
        .take(MAX_PATHS)
        .chain(["."])
        .flat_map(|directory| {
            ["json", "toml", "yaml", "yml", "env"]
                .map(|extension| format!("{}.{extension}", name.unwrap_or("config")))
                .map(|file| join(directory, &file))
        });
    let stated = code.capture(r#"\.SetConfigFile\("([\w./-]+\.(?:json|toml|ya?ml))"\)"#);
    let mut files = stated
        .map(|file| join("", file))
        .into_iter()
        .chain(searched)
        .flatten();
    let mut entries = Vec::new();
    match files.find(|file| project.has(file) && code.contains("ReadInConfig(")) {
        Some(file) if file.ends_with(".env") => {
            for (key, value) in dotenv::parse(&project.read(&file)) {
                entries.push((key.to_owned(), value));
            }
        }
        Some(file) => flatten("", &project.document(&file), &mut entries),
        None => {}
    }
    let entries = entries.into_iter();
    entries
        .map(|(key, value)| (key, Some(Fallback::Literal(value))))
        .collect()
}

fn flatten(prefix: &str, table: &Value, entries: &mut Vec<(String, String)>) {
    for (key, value) in table.entries("") {
        if value.is_object() {
            flatten(&format!("{prefix}{key}."), value, entries)
        } else {
            entries.push((format!("{prefix}{key}"), value.text("").unwrap_or_default()))
        }
    }
}
