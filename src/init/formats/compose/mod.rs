//! The Compose file, as `docker compose -f BASE -f PRODUCTION config` reads it in an empty environment.

mod interpolation;
mod merge;
mod words;

use std::collections::{BTreeMap, BTreeSet};

use camino::Utf8PathBuf;
use serde_json::Value;

use super::dockerfile::resolve;
use super::document::Document as _;
use crate::init::pattern::Search as _;
use crate::init::project::{Project, join};
use crate::mesh::DockerIgnore;

/// In Compose's order of preference.
const BASE_FILES: &str = "compose.yaml compose.yml docker-compose.yml docker-compose.yaml";
const PRODUCTION_FILES: &str = "compose[.-]prod*.y*ml docker-compose[.-]prod*.y*ml";
/// Without a Dockerfile, such a file would replace the project's code by a published image.
const EXAMPLE_FILES: &str = "compose.example.y*ml docker-compose.example.y*ml";
const ROUTE: &str = r#""(?:traefik\.(?:http\.|frontend|enable["=:]+true)|caddy|VIRTUAL_HOST)"#;
const MAX_SERVICES: usize = 200;

#[derive(Default)]
pub(crate) struct Compose {
    pub services: Vec<Service>,
    pub files: Vec<String>,
    pub unread_files: Vec<String>,
    pub has_include: bool,
    /// The operator's choice.
    pub web_service: Option<String>,
}

#[derive(Debug, Clone, PartialEq)]
pub(crate) struct Build {
    /// Both paths are relative to the project.
    pub context: String,
    pub file: String,
    pub target: Option<String>,
}

#[derive(Clone)]
pub(crate) struct Service {
    pub name: String,
    pub has_profile: bool,
    pub has_extends: bool,
    pub is_in_production_file: bool,
    /// Whether the service is in an example file, whose values suit only a trial.
    pub is_example: bool,
    /// Whether the service is meant to exit.
    pub is_job: bool,
    pub image: String,
    pub build: Option<Build>,
    pub build_arguments: BTreeMap<String, String>,
    pub replicas: Option<String>,
    pub entrypoint: Option<Vec<String>>,
    pub command: Option<Vec<String>>,
    /// Compose drops the rest of a command line after a shell operator.
    pub has_truncated_command: bool,
    pub environment: BTreeMap<String, String>,
    pub environment_files: Vec<String>,
    pub mounts: Vec<Mount>,
    /// In the container.
    pub ports: Vec<u16>,
    pub is_published: bool,
    /// Whether every published port is on the loopback interface.
    pub is_local: bool,
    /// Whether labels or a variable ask a proxy for a route.
    pub is_routed: bool,
    pub health_path: Option<String>,
    /// The variables without a default, and whether Compose insists on each. They stay in the text as `${NAME}`.
    pub unresolved: BTreeMap<String, bool>,
}

#[derive(Clone)]
pub(crate) struct Mount {
    /// A path, the name of a volume, or nothing.
    pub source: String,
    pub target: String,
    pub is_writable: bool,
    pub is_tmpfs: bool,
}

impl Compose {
    pub fn read(project: &Project) -> Self {
        let mut files =
            [BASE_FILES, PRODUCTION_FILES].map(|patterns| project.shared(patterns).next());
        let is_example = files == [None, None] && project.shares("Dockerfile");
        if is_example {
            files = [project.shared(EXAMPLE_FILES).next(), None];
        }
        let [base, production] = files
            .clone()
            .map(|file| file.map(|file| project.document(&file)).unwrap_or_default());
        let document = merge::merge([base, production.clone()]);
        let tables = document.entries("/services");
        if tables.len() > MAX_SERVICES {
            project.fail(
                "all Compose services",
                format!("the limit is {MAX_SERVICES}"),
            );
        }
        let dependencies = tables
            .iter()
            .flat_map(|(_, table)| table.entries("/depends_on"));
        let awaited: BTreeSet<_> = dependencies
            .filter_map(|(name, options)| {
                (options.text("/condition")? == "service_completed_successfully").then_some(name)
            })
            .collect();
        let services = tables.iter().take(MAX_SERVICES).map(|&(name, table)| {
            let mut service = Service::read(name, table);
            service.is_example = is_example;
            service.is_job |= awaited.contains(name);
            service.is_in_production_file =
                production.pointer(&format!("/services/{name}")).is_some();
            service
        });
        let files: Vec<_> = files.into_iter().flatten().collect();
        let mut unread_files: Vec<_> = project
            .shared("compose[.-]*y*ml docker-compose[.-]*y*ml")
            .collect();
        unread_files.retain(|file| !files.contains(file));
        Self {
            services: services.collect(),
            files,
            unread_files,
            has_include: document.get("include").is_some(),
            web_service: None,
        }
    }
}

impl Build {
    pub fn is_for_development(&self) -> bool {
        let target = self.target.as_deref().unwrap_or_default();
        target.has_match(r"dev|test|\$")
    }

    /// The file whose patterns filter the context. It need not exist.
    pub fn ignore_file(&self, root: &Project) -> Utf8PathBuf {
        let [own, container, usual] =
            DockerIgnore::files(self.context.as_str().into(), self.file.as_str().into());
        let mut files = [own, container].into_iter();
        files
            .find(|path| root.exists(path.as_str()))
            .unwrap_or(usual)
    }
}

impl Service {
    fn read(name: &str, table: &Value) -> Self {
        let (mut table, mut unresolved) = (table.clone(), BTreeMap::new());
        for key in [
            "image",
            "build",
            "command",
            "entrypoint",
            "environment",
            "env_file",
            "ports",
            "expose",
            "volumes",
        ] {
            if let Some(value) = table.get_mut(key) {
                interpolation::apply(value, &mut unresolved);
            }
        }
        let health = table.texts("/healthcheck/test").join(" ");
        let health_port = health
            .capture(r"http://[\w.]+:(\d+)")
            .and_then(|port| port.parse().ok());
        let ports = table.items("/ports").iter().chain(table.items("/expose"));
        // The last mount at a target replaces the others.
        let mounts = table.items("/volumes").iter().filter_map(mount);
        let mounts: BTreeMap<_, _> = mounts.map(|mount| (mount.target.clone(), mount)).collect();
        let mut has_truncated_command = false;
        let [entrypoint, command] = ["entrypoint", "command"].map(|key| match table.get(key)? {
            Value::String(line) => {
                let (words, is_whole) = words::split(line);
                has_truncated_command |= !is_whole;
                Some(words)
            }
            list => list.is_array().then(|| list.texts("")),
        });
        let files = table.items("/env_file").iter();
        let published = table.items("/ports");
        let is_loopback = |port: &Value| {
            port.to_string()
                .has_match(r#""(?:127\.|\[?::1\b|localhost)"#)
        };
        let routes = ["/labels", "/deploy/labels", "/environment"].map(|key| table.pointer(key));
        Self {
            name: name.to_owned(),
            has_profile: !table.items("/profiles").is_empty(),
            has_extends: table.get("extends").is_some(),
            is_in_production_file: false,
            is_example: false,
            is_job: table.text("/restart").as_deref() == Some("no"),
            image: table.text("/image").unwrap_or_default(),
            build: table.get("build").and_then(build),
            build_arguments: table.text_entries("/build/args").into_iter().collect(),
            replicas: table.text("/deploy/replicas").or(table.text("/scale")),
            entrypoint,
            command,
            has_truncated_command,
            environment: table.text_entries("/environment").into_iter().collect(),
            environment_files: files
                .filter_map(|file| file.text("").or(file.text("/path")))
                .collect(),
            mounts: mounts.into_values().collect(),
            ports: health_port
                .into_iter()
                .chain(ports.filter_map(port))
                .collect(),
            is_published: !published.is_empty(),
            is_local: !published.is_empty() && published.iter().all(is_loopback),
            is_routed: routes
                .into_iter()
                .flatten()
                .any(|entries| entries.to_string().has_match(ROUTE)),
            health_path: health
                .capture(r"http://[\w.:]+(/[\w./-]*)")
                .map(str::to_owned),
            unresolved,
        }
    }

    /// Whether the service builds a stage for development, or mounts the project's code outside the production file.
    pub fn is_for_development(&self, project: &Project) -> bool {
        self.build.as_ref().is_some_and(Build::is_for_development)
            || (!self.is_in_production_file
                && self.mounts.iter().any(|mount| mount.has_code(project)))
    }

    /// The entries of `unresolved` that `text` refers to.
    pub fn unresolved_in(&self, text: &str) -> Vec<(&String, &bool)> {
        let names = text.captures(r"\$\{(\w+)\}").into_iter();
        names
            .filter_map(|name| self.unresolved.get_key_value(name))
            .collect()
    }

    /// The entrypoint and the command, for messages and searches.
    pub fn command_line(&self) -> String {
        let words = self.entrypoint.iter().chain(&self.command).flatten();
        words
            .flat_map(|word| word.split_whitespace())
            .collect::<Vec<_>>()
            .join(" ")
    }
}

impl Mount {
    /// The source, if it is a path in the project.
    pub fn local_path(&self) -> Option<String> {
        let source = self.source.replace("${PWD}", ".");
        join("", &source).filter(|_| source.starts_with('.'))
    }

    pub fn has_code(&self, project: &Project) -> bool {
        self.local_path()
            .is_some_and(|path| path.is_empty() || project.has_code_in(&path))
    }
}

fn build(value: &Value) -> Option<Build> {
    let context = join("", &value.text("/context").unwrap_or_default())?;
    let file = join(
        &context,
        value.text("/dockerfile").as_deref().unwrap_or("Dockerfile"),
    )?;
    Some(Build {
        context,
        file,
        target: value.text("/target"),
    })
}

/// A TCP port, or the first of a range.
fn port(value: &Value) -> Option<u16> {
    let text = value.text("").or(value.text("/target"))?;
    let port = text
        .capture(r"(?:^|:)([1-9]\d*)(?:-\d+)?(?:/tcp)?$")?
        .parse()
        .ok();
    port.filter(|_| {
        value
            .text("/protocol")
            .is_none_or(|protocol| protocol == "tcp")
    })
}

fn mount(value: &Value) -> Option<Mount> {
    let normal = |path: &str| {
        if path.starts_with('/') {
            resolve("", path)
        } else {
            path.to_owned()
        }
    };
    let Some(text) = value.as_str() else {
        return Some(Mount {
            source: value.text("/source").unwrap_or_default(),
            target: normal(&value.text("/target")?),
            is_writable: !value
                .text("/read_only")
                .is_some_and(|flag| flag.has_match("(?i)^(?:true|yes|on)$")),
            is_tmpfs: value.text("/type").as_deref() == Some("tmpfs"),
        });
    };
    let without_drive = text.capture(r"^[A-Z]:([\\/].*:/.*)").unwrap_or(text);
    let (source, rest) = without_drive.split_once(':').unwrap_or(("", text));
    let (target, options) = rest.split_once(':').unwrap_or((rest, ""));
    Some(Mount {
        source: source.to_owned(),
        target: normal(target),
        is_writable: options.split(',').all(|option| option != "ro"),
        is_tmpfs: false,
    })
}
