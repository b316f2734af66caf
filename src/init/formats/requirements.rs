//! The libraries that a Python project installs in production: requirements files, `pyproject.toml` and Pipfile.

use std::collections::BTreeMap;

use serde_json::Value;

use super::document::Document as _;
use crate::init::pattern::Search as _;
use crate::init::project::{Project, join, parent};

const MAX_INCLUDED_FILES: usize = 60;
/// In order of preference.
const SOURCES: &str = "uv.lock poetry.lock Pipfile.lock requirements/prod*.txt requirements[-_.]prod*.txt \
    requirements.txt requirements/base.txt Pipfile";

#[derive(Default)]
pub(crate) struct Requirements {
    /// The file to install from.
    pub source: Option<String>,
    /// The files that the installation reads.
    pub inputs: Vec<String>,
    /// Each normalised name, with its extras and versions.
    pub libraries: BTreeMap<String, String>,
    pub python_range: Option<String>,
    /// Whether a library is a directory of the project.
    pub has_local: bool,
    pub has_hashes: bool,
    pub needs_git: bool,
    pub uses_poetry: bool,
}

impl Requirements {
    /// `installed` has the files that the project's image installs.
    pub fn read(project: &Project, installed: &[&str]) -> Self {
        let pyproject = project.document("pyproject.toml");
        let uses_poetry = pyproject.pointer("/tool/poetry/dependencies").is_some();
        let has_libraries = uses_poetry || pyproject.pointer("/project/dependencies").is_some();
        let source = match installed {
            [file] if project.has(file) => Some((*file).to_owned()),
            _ => project.delivered(SOURCES).into_iter().next(),
        };
        let source = source.or(has_libraries.then(|| "pyproject.toml".to_owned()));
        let python_range = pyproject
            .text("/project/requires-python")
            .or(pyproject.text("/tool/poetry/dependencies/python"));
        let mut all = Self {
            source: source.clone(),
            python_range,
            uses_poetry,
            ..Self::default()
        };
        match source.as_deref() {
            None => {}
            Some("Pipfile" | "Pipfile.lock") => {
                all.inputs = project.delivered("Pipfile.lock Pipfile");
                all.add_table(&project.document("Pipfile"), "/packages");
            }
            Some(file) if file.ends_with(".txt") => {
                all.add_file(project, file);
                if all.has_local {
                    all.add_pyproject(&pyproject);
                }
            }
            Some(file) => {
                all.inputs = project.delivered(&format!("{file} pyproject.toml"));
                all.inputs.dedup();
                all.add_pyproject(&pyproject);
            }
        }
        all
    }

    pub fn has(&self, library: &str) -> bool {
        self.libraries.contains_key(library)
    }

    fn add_file(&mut self, project: &Project, file: &str) {
        if self.inputs.iter().any(|input| input == file) {
            return;
        } else if !project.has(file) {
            return project.fail(file, "the file is missing, or git ignores it");
        } else if self.inputs.len() == MAX_INCLUDED_FILES {
            return project.fail(
                file,
                format!("the limit is {MAX_INCLUDED_FILES} requirements files"),
            );
        }
        self.inputs.push(file.to_owned());
        for line in project
            .read(file)
            .lines()
            .map(str::trim)
            .filter(|line| !line.starts_with('#'))
        {
            let line = line.split(" #").next().unwrap_or(line);
            self.has_hashes |= line.contains("--hash");
            if line.starts_with("--hash") {
                continue;
            }
            let Some(name) = line.capture(r"^(?:-[rc]|--requirement|--constraint)[ =]*(\S+)")
            else {
                self.add_line(line);
                continue;
            };
            match join(parent(file), name) {
                _ if name.contains("://") => {}
                None => project.fail(name, "the file is outside the project"),
                Some(path) if line.has_match("^--?c") => self.add_constraints(project, &path),
                Some(path) => self.add_file(project, &path),
            }
        }
    }

    /// A constraint installs nothing.
    fn add_constraints(&mut self, project: &Project, file: &str) {
        let libraries = std::mem::take(&mut self.libraries);
        self.add_file(project, file);
        self.libraries = libraries;
    }

    fn add_line(&mut self, line: &str) {
        self.needs_git |= line.contains("git+");
        if line.has_match(r"^(?:-[ef]|--editable|--find-links)[^:]*$|^\.|^[\w-]+/|\bfile:") {
            self.has_local = true;
        } else if let Some(name) = line.capture(r"^\w[\w.-]*") {
            let details = line.trim_start_matches(name).split(';').next();
            self.libraries.insert(
                name.to_lowercase().replace(['_', '.'], "-"),
                details.unwrap_or_default().to_owned(),
            );
        }
    }

    fn add_pyproject(&mut self, pyproject: &Value) {
        self.add_table(pyproject, "/tool/uv/sources");
        self.add_table(pyproject, "/tool/poetry/dependencies");
        for line in pyproject.texts("/project/dependencies") {
            self.add_line(&line);
        }
    }

    fn add_table(&mut self, document: &Value, pointer: &str) {
        for (name, entry) in document.entries(pointer) {
            self.has_local |= entry.get("path").or(entry.get("workspace")).is_some();
            self.needs_git |= entry.get("git").is_some();
            let version = entry
                .text("")
                .or(entry.text("/version"))
                .unwrap_or_default();
            self.add_line(&format!(
                "{name}[{}]{version}",
                entry.texts("/extras").join(",")
            ));
        }
    }
}
