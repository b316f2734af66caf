//! Warns about template expressions in settings, commands and files that are not rendered.
//!
//! An expression that names a declared secret or a consumed provider is a fault instead, except in a setting.

use std::collections::BTreeSet;

use camino::Utf8Path;
use toml::Value;

use super::declared_commands::DeclaredCommand;
use super::declared_files::{path_text, small_text};
use crate::compose::templates::{looks_like_template, uses_template_variables};
use crate::mesh::faults::references::named_in_expression;
use crate::mesh::{FileContent, FileDeclaration, FileMode, Loaded, Mesh, Service};
use crate::ops::text::short_list;

const TEMPLATE_EXTENSIONS: [&str; 3] = ["j2", "jinja", "jinja2"];

/// One note for all settings. The files are read as plain TOML, so that every key is covered.
pub(super) fn settings(directory: &Utf8Path, loaded: &Loaded) -> Option<String> {
    let texts = loaded
        .files
        .iter()
        .filter_map(|file| std::fs::read_to_string(directory.join(file)).ok());
    let mut found = BTreeSet::new();
    for table in texts
        .filter(|text| text.contains("{{"))
        .filter_map(|text| text.parse().ok())
    {
        search(&loaded.mesh, &Value::Table(table), &[], &mut found);
    }
    (!found.is_empty()).then(|| {
        format!(
            "these settings are not rendered, so their template expressions stay as text: {}",
            short_list(found)
        )
    })
}

fn search(mesh: &Mesh, value: &Value, path: &[&str], found: &mut BTreeSet<String>) {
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
            | ["services", _, "files", "content" | "link"]
            | ["notify", _]
            | ["backup", "key"],
        ) => return,
        (Value::Table(table), _) => {
            return table.iter().for_each(|(key, value)| {
                search(mesh, value, &[path, &[key.as_str()]].concat(), found)
            });
        }
        (Value::Array(items), _) => {
            return items
                .iter()
                .for_each(|item| search(mesh, item, path, found));
        }
        (Value::String(text), _) if text.contains("{{") => text,
        _ => return,
    };
    let mut services = mesh.services.values();
    if path.contains(&"vars") && services.any(|one| named_in_expression(mesh, one, text).is_some())
    {
        return;
    }
    // Ansible renders one variable inside another. Other settings may hold the templates of other programs.
    if uses_template_variables(text) || (path.contains(&"vars") && looks_like_template(text)) {
        found.insert(format!("`{}`", path.join(".")));
    }
}

/// Commands that contain template expressions, which are not rendered.
pub(super) fn commands(
    mesh: &Mesh,
    service: &Service,
    commands: &[DeclaredCommand<'_>],
) -> Vec<String> {
    let templated = commands.iter().filter(|(_, _, command)| {
        command.words().iter().any(|argument| {
            uses_template_variables(argument)
                && named_in_expression(mesh, service, argument).is_none()
        })
    });
    templated.map(|(key, owner, _)| {
        format!(
            "`{key}` of {owner} contains a template expression, but commands are not rendered: read the value from a \
             template in `files`, or credentials from `bindings/`"
        )
    })
    .collect()
}

/// Files that look like templates, by content or extension, but are sent unrendered.
pub(super) fn files(directory: &Utf8Path, loaded: &Loaded, service: &Service) -> Vec<String> {
    let name = &service.name;
    let note = |file: &FileDeclaration| {
        match &file.content {
        FileContent::Inline(target) if file.mode == Some(FileMode::SYMLINK) => looks_like_template(target).then(|| format!(
            "`link` of {} of {name} is not rendered, so its template expression becomes part of the link's target",
            path_text(&file.path)
        )),
        FileContent::Inline(text) if named_in_expression(&loaded.mesh, service, text).is_some() => None,
        FileContent::Inline(text) if looks_like_template(text) => Some(format!(
            "`content` of {} of {name} contains a template expression but is not rendered: move the text to a file \
             and use `template`",
            path_text(&file.path)
        )),
        // An application's own templates.
        FileContent::Source(path) if loaded.directory_files.contains(path) => None,
        FileContent::Source(path)
            if path
                .extension()
                .is_some_and(|end| TEMPLATE_EXTENSIONS.contains(&end))
                || small_text(&directory.join(path))
                    .is_some_and(|text| uses_template_variables(&text)) =>
        {
            Some(format!(
                "`source = \"{path}\"` of {name} is not rendered: use `template = \"{path}\"` to render it"
            ))
        }
        FileContent::Inline(_) | FileContent::Source(_) | FileContent::Template(_) => None,
    }
    };
    service.files.iter().filter_map(note).collect()
}
