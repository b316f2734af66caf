//! Imports point down the table of modules in docs/architecture.md.

use std::fs;
use std::path::Path;

use regex::Regex;

/// The top-level modules that a file names, outside its comments and its tests.
/// `depth` is the number of `super`s that lead from the file to the crate's root.
fn imports(source: &str, depth: usize) -> Vec<String> {
    let mut code = String::new();
    let mut lines = source.lines().peekable();
    while let Some(line) = lines.next() {
        if line == "#[cfg(test)]" && lines.peek().is_some_and(|next| next.ends_with('{')) {
            lines.find(|line| *line == "}");
        } else if !line.trim_start().starts_with("//") {
            code.extend([line, "\n"]);
        }
    }
    let code = code.replace(
        &format!("\nuse {}", "super::".repeat(depth)),
        "\nuse crate::",
    );
    let module = |path: &str| {
        path.chars()
            .take_while(|c| c.is_alphanumeric() || *c == '_')
            .collect()
    };
    code.split("crate::").skip(1).map(module).collect()
}

#[test]
fn imports_point_down() {
    let manual = include_str!("../docs/architecture.md");
    let table = manual
        .split("\n## ")
        .find(|section| section.starts_with("Modules"))
        .unwrap();
    let row = Regex::new(r"(?m)^\| `(\w+)` \|").unwrap();
    let layers: Vec<_> = row
        .captures_iter(table)
        .map(|row| row[1].to_owned())
        .collect();
    let level = |module: &str| layers.iter().position(|layer| layer == module);

    let root = Path::new(env!("CARGO_MANIFEST_DIR")).join("src");
    let mut faults = Vec::new();
    for entry in walkdir::WalkDir::new(&root) {
        let path = entry.unwrap().into_path();
        let name = path.strip_prefix(&root).unwrap().to_str().unwrap();
        let Some(stem) = name.strip_suffix(".rs") else {
            continue;
        };
        let parts: Vec<_> = stem.trim_end_matches("/mod").split('/').collect();
        if matches!(stem, "lib" | "main") || parts.contains(&"tests") {
            continue;
        }
        let own = level(parts[0]).unwrap_or_else(|| panic!("the table lacks the module of {name}"));
        for import in imports(&fs::read_to_string(&path).unwrap(), parts.len()) {
            if level(&import).is_none_or(|imported| imported < own) {
                faults.push(format!("src/{name} imports crate::{import}"));
            }
        }
    }
    assert!(
        faults.is_empty(),
        "expected one lower module in each path: {faults:#?}"
    );
}

#[test]
fn only_comments_and_tests_are_exempt() {
    let source = "//! [`crate::cli`]
use super::sibling;
use super::super::ops::text;
pub use crate::kube;

#[cfg(test)]
mod tests {
    use crate::compose;
}
fn run() { crate::push::run() }";
    assert_eq!(imports(source, 2), ["ops", "kube", "push"]);
}
