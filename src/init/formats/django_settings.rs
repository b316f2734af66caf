//! The settings module that a Django project uses in production, with the settings that it imports.

use std::collections::BTreeSet;

use super::code::{Language, SourceFile};
use super::python_paths;
use crate::init::pattern::Search as _;
use crate::init::project::{Project, is_auxiliary, join, parent};

const MAX_MODULES: usize = 64;
const NAMED_MODULE: &str = r#"DJANGO_SETTINGS_MODULE['"]\]?\s*[,=]\s*['"]([\w.]+)['"]"#;
const NOT_FOR_PRODUCTION: &str =
    r"[./_](?:tests?|testing|ci|dev|development|local)(?:[._/]|$)|^test_";

pub(crate) struct Settings {
    pub module: String,
    /// Whether the project names this module or its package.
    pub is_named: bool,
    /// Without comments. A module precedes those that it imports.
    pub code: String,
    /// The version of Django in the header that `startproject` writes.
    pub generator: Option<String>,
    /// The other modules that production may use.
    pub rivals: Vec<String>,
    files: Vec<SourceFile>,
}

impl Settings {
    /// `stated` is the value of `DJANGO_SETTINGS_MODULE` in the project's own deployment.
    pub fn read(project: &Project, stated: Option<&str>) -> Option<Self> {
        project.first("manage.py")?;
        let stated = stated.filter(|module| module.has_match(r"\A[\w.]+\z"));
        let named = stated.map_or_else(
            || named_modules(project),
            |module| vec![module.replace('.', "/")],
        );
        let is_named = !named.is_empty();
        let mut candidates = if is_named {
            named
        } else {
            unnamed_modules(project)
        };
        if candidates
            .iter()
            .any(|path| !path.has_match(NOT_FOR_PRODUCTION))
        {
            candidates.retain(|path| !path.has_match(NOT_FOR_PRODUCTION));
        }
        candidates.sort_by_key(|path| path.contains("test"));
        let path = candidates.first()?;
        let package = package_of(path);
        let rivals: BTreeSet<_> = candidates.iter().filter(|other| *other != path).collect();
        let mut settings = Self {
            module: path.replace('/', "."),
            is_named,
            rivals: rivals.iter().map(|path| path.replace('/', ".")).collect(),
            code: String::new(),
            generator: None,
            files: Vec::new(),
        };
        for path in [
            path,
            &format!("{package}/base"),
            &format!("{package}/common"),
        ] {
            settings.import(project, path);
        }
        Some(settings)
    }

    fn import(&mut self, project: &Project, path: &str) {
        let file = [format!("{path}.py"), format!("{path}/__init__.py")]
            .into_iter()
            .find(|file| project.has(file));
        let Some(file) = file.filter(|file| !self.has_file(file) && self.files.len() < MAX_MODULES)
        else {
            return;
        };
        if let Some(version) = project.read(&file).capture(r"using Django (\d+\.\d+)") {
            self.generator = Some(version.to_owned());
        }
        let code = project.code(&file);
        self.code.extend([&code, "\n"]);
        self.files.push(SourceFile {
            path: file.clone(),
            language: Language::Python,
            code: code.clone(),
        });
        for module in code.captures(r"^\s*from ([\w.]+) import \*") {
            let directory = if module.starts_with('.') {
                parent(&file)
            } else {
                ""
            };
            if let Some(path) = join(directory, &module.trim_start_matches('.').replace('.', "/")) {
                self.import(project, &path);
            }
        }
    }

    /// Whether `file` has the settings of another environment.
    pub fn is_alternative(&self, file: &str) -> bool {
        let is_sibling = self
            .files
            .first()
            .is_some_and(|own| parent(&own.path) == parent(file));
        is_sibling && file.contains("settings") && !self.has_file(file)
    }

    fn has_file(&self, path: &str) -> bool {
        self.files.iter().any(|file| file.path == path)
    }

    pub fn is_for_development(&self) -> bool {
        self.module.has_match(NOT_FOR_PRODUCTION)
    }

    /// The first expression that is assigned to a setting.
    pub fn value(&self, name: &str) -> Option<&str> {
        python_paths::assignments(name, &self.code)
            .next()
            .map(str::trim)
    }

    /// The path in a setting, if it can be evaluated: absolute, or relative to the project.
    pub fn directory(&self, name: &str) -> Option<String> {
        python_paths::evaluate(name, &self.files)
    }
}

/// A server's entry point is better evidence than manage.py.
fn named_modules(project: &Project) -> Vec<String> {
    let mut paths = Vec::new();
    for file in project
        .delivered("*/wsgi.py wsgi.py */asgi.py manage.py")
        .iter()
        .filter(|file| !is_auxiliary(file))
    {
        let code = project.code(file);
        paths.extend(
            code.captures(NAMED_MODULE)
                .iter()
                .map(|module| production_variant(project, &module.replace('.', "/"))),
        );
    }
    paths
}

fn unnamed_modules(project: &Project) -> Vec<String> {
    let mut files =
        project.delivered("*/settings.py settings.py */settings/base.py */settings/__init__.py");
    files.retain(|file| is_module(file) && project.code(file).contains("INSTALLED_APPS"));
    let paths = files
        .iter()
        .map(|file| file.trim_end_matches(".py").trim_end_matches("/__init__"));
    paths
        .map(|path| production_variant(project, path))
        .collect()
}

fn package_of(path: &str) -> &str {
    path.capture("^(.*settings)(?:[/_]|$)").unwrap_or(path)
}

fn production_variant(project: &Project, path: &str) -> String {
    let variants = ["/production", "/prod", "_production", "_prod"]
        .map(|name| format!("{}{name}", package_of(path)));
    variants
        .into_iter()
        .find(|path| project.has(&format!("{path}.py")))
        .unwrap_or_else(|| path.to_owned())
}

fn is_module(file: &str) -> bool {
    file.has_match(r"\A[\w/]+\.py\z") && !is_auxiliary(file)
}
