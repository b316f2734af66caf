//! Warns about template expressions in settings that are not rendered.

use std::collections::BTreeSet;

use camino::Utf8Path;
use toml::Value;

use crate::compose::templates::{looks_like_template, uses_template_variables};
use crate::mesh::Loaded;
use crate::ops::text::short_list;

/// One note for all settings. The files are read as plain TOML, so that every key is covered.
pub(super) fn run(directory: &Utf8Path, loaded: &Loaded) -> Option<String> {
    let texts = loaded
        .files
        .iter()
        .filter_map(|file| std::fs::read_to_string(directory.join(file)).ok());
    let mut found = BTreeSet::new();
    for table in texts
        .filter(|text| text.contains("{{"))
        .filter_map(|text| text.parse().ok())
    {
        search(&Value::Table(table), &[], &mut found);
    }
    (!found.is_empty()).then(|| {
        format!(
            "these settings are not rendered, so their template expressions stay as text: {}",
            short_list(found)
        )
    })
}

fn search(value: &Value, path: &[&str], found: &mut BTreeSet<String>) {
    let text = match (value, path) {
        // These have their own notes, or are rendered.
        (
            _,
            [
                "services",
                _,
                "test" | "apply" | "check" | "remove" | "setup" | "build" | "dependencies" | "run"
                | "env" | "provides",
            ]
            | ["services", _, "files", "content" | "link"],
        ) => return,
        (Value::Table(table), _) => {
            return table
                .iter()
                .for_each(|(key, value)| search(value, &[path, &[key.as_str()]].concat(), found));
        }
        (Value::Array(items), _) => return items.iter().for_each(|item| search(item, path, found)),
        (Value::String(text), _) if text.contains("{{") => text,
        _ => return,
    };
    // Ansible renders one variable inside another. Other settings may hold the templates of other programs.
    if uses_template_variables(text) || (path.contains(&"vars") && looks_like_template(text)) {
        found.insert(format!("`{}`", path.join(".")));
    }
}
