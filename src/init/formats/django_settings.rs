//! The settings module that a Django project uses in production, with the settings that it imports.

use crate::init::pattern::Search as _;
use crate::init::project::{Project, is_auxiliary, join, parent};

const MAX_MODULES: usize = 64;
const NAMED_MODULE: &str = r#"DJANGO_SETTINGS_MODULE['"]\]?\s*[,=]\s*['"]([\w.]+)['"]"#;

pub(crate) struct Settings {
    pub module: String,
    /// Whether the project names this module or its package.
    pub is_named: bool,
    /// Without comments. A module precedes those that it imports.
    pub code: String,
    /// The version of Django in the header that `startproject` writes.
    pub generator: Option<String>,
    files: Vec<String>,
}

impl Settings {
    pub fn read(project: &Project) -> Option<Self> {
        project.first("manage.py")?;
        let entry_points = project.find("manage.py */wsgi.py */asgi.py");
        let named = entry_points
            .iter()
            .find_map(|file| Some(project.code(file).capture(NAMED_MODULE)?.replace('.', "/")));
        let default = named.clone().or_else(|| {
            let files = project
                .delivered("*/settings.py settings.py */settings/base.py */settings/__init__.py");
            let file = files
                .iter()
                .find(|file| is_module(file) && project.code(file).contains("INSTALLED_APPS"))?;
            Some(
                file.trim_end_matches(".py")
                    .trim_end_matches("/__init__")
                    .to_owned(),
            )
        })?;
        let package = default.capture("^(.*settings)(?:/|$)").unwrap_or(&default);
        let production =
            ["/production", "/prod", "_production", "_prod"].map(|name| format!("{package}{name}"));
        let path = production
            .iter()
            .find(|path| project.has(&format!("{path}.py")))
            .unwrap_or(&default);
        let mut settings = Self {
            module: path.replace('/', "."),
            is_named: named.is_some(),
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
        let Some(file) =
            file.filter(|file| !self.files.contains(file) && self.files.len() < MAX_MODULES)
        else {
            return;
        };
        if let Some(version) = project.read(&file).capture(r"using Django (\d+\.\d+)") {
            self.generator = Some(version.to_owned());
        }
        let code = project.code(&file);
        self.code.extend([&code, "\n"]);
        self.files.push(file.clone());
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
            .is_some_and(|own| parent(own) == parent(file));
        is_sibling && file.contains("settings") && !self.files.iter().any(|own| own == file)
    }

    /// The first line of the expression that is assigned to a setting.
    pub fn value(&self, name: &str) -> Option<&str> {
        self.code.lines().find_map(|line| {
            Some(
                line.trim()
                    .strip_prefix(name)?
                    .trim()
                    .strip_prefix('=')?
                    .trim(),
            )
        })
    }

    /// The path that the strings of a setting form, like `a/b` for `BASE_DIR / "a" / "b"`.
    pub fn directory(&self, name: &str) -> Option<String> {
        let mut parts = self.value(name)?.captures(r#"['"]([^'"]*)['"]"#);
        parts.retain(|part| !part.ends_with(name));
        join("", &parts.join("/")).filter(|path| path.has_match(r"^[\w./-]+$"))
    }
}

fn is_module(file: &str) -> bool {
    file.has_match(r"\A[\w/]+\.py\z") && !is_auxiliary(file)
}
