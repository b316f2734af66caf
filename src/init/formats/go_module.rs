//! A Go module: its programs, and the packages that each of them imports.

use std::collections::{BTreeMap, BTreeSet};

use super::code::SourceFile;
use crate::init::pattern::Search as _;
use crate::init::project::{Project, file_name, parent};

const MAX_PROGRAMS: usize = 200;
const IMPORTS: &str = r#"^import\s*(?:\([^)]*\)|.*)"#;
/// A build constraint that no ordinary build on a server meets.
const EXCLUDED: &str =
    r"^//(?:go:build| \+build) \(?(?:ignore|tools?|generate|mage|js|wasm|windows|darwin)\b[^|\n]*$";

pub(crate) struct Program<'a> {
    /// Empty for the root.
    pub directory: &'a str,
    /// The name that `go install` gives it.
    pub name: String,
    /// Its own files, and those of the module's packages that it imports.
    pub files: Vec<&'a SourceFile>,
}

/// The main packages of the module in the root of `project`.
pub(crate) fn programs<'a>(project: &Project, sources: &'a [SourceFile]) -> Vec<Program<'a>> {
    let manifest = project.read("go.mod");
    let module = manifest
        .capture(r#"^module\s+"?([^\s"]+)"#)
        .unwrap_or_default();
    let mut packages = BTreeMap::<_, Vec<_>>::new();
    for file in sources.iter().filter(|file| file.is_go()) {
        packages.entry(parent(&file.path)).or_default().push(file);
    }
    let is_entry = |file: &&SourceFile| {
        file.code.has_match(r"^package main\b")
            && file.code.has_match(r"^func main\(")
            && !project.read(&file.path).has_match(EXCLUDED)
    };
    let mains = packages.iter().filter(|(directory, files)| {
        is_in_module(project, directory) && files.iter().any(is_entry)
    });
    let programs = mains.take(MAX_PROGRAMS).map(|(&directory, _)| {
        let path = if directory.is_empty() {
            module
        } else {
            directory
        };
        let name = file_name(path.capture(r"^(.*)/v\d+$").unwrap_or(path));
        Program {
            directory,
            name: name.capture(r"^\w[\w.-]*$").unwrap_or("app").to_owned(),
            files: imported(directory, module, &packages),
        }
    });
    programs.collect()
}

/// Go skips some names, and a directory with a `go.mod` is another module.
fn is_in_module(project: &Project, directory: &str) -> bool {
    let above = std::iter::successors(Some(directory), |path| Some(parent(path)));
    !directory.has_match("(?:^|/)(?:_|testdata(?:/|$))")
        && !above
            .take_while(|path| !path.is_empty())
            .any(|path| project.has(&format!("{path}/go.mod")))
}

fn imported<'a>(
    directory: &'a str,
    module: &str,
    packages: &BTreeMap<&'a str, Vec<&'a SourceFile>>,
) -> Vec<&'a SourceFile> {
    let (mut pending, mut seen, mut files) = (vec![directory], BTreeSet::new(), Vec::new());
    while let Some(directory) = pending.pop() {
        let Some(package) = packages.get(directory).filter(|_| seen.insert(directory)) else {
            continue;
        };
        for &file in package {
            // Imports come before the functions, which are most of a file.
            let head = file.code.split("\nfunc ").next().unwrap_or_default();
            let paths = head.captures(IMPORTS).into_iter();
            let paths = paths.flat_map(|block| block.captures(r#""([^"]+)""#));
            pending.extend(paths.filter_map(|path| match path.strip_prefix(module)? {
                "" => Some(""),
                rest => rest.strip_prefix('/'),
            }));
            files.push(file);
        }
    }
    files
}
