//! The Compose file. A file for production overlays the default one.

use serde_json::Value;

use super::document::Document as _;
use crate::init::pattern::Search as _;
use crate::init::project::{Project, join};

#[derive(Debug, Clone, PartialEq)]
pub(crate) struct Build {
    /// Both paths are relative to the project.
    pub context: String,
    pub file: String,
    pub target: Option<String>,
}

pub(crate) struct Service {
    pub name: String,
    pub has_profile: bool,
    pub image: String,
    pub build: Option<Build>,
    pub command: Option<String>,
    pub environment: Vec<(String, String)>,
    pub mounts: Vec<Mount>,
    /// In the container.
    pub ports: Vec<u16>,
    pub health_path: Option<String>,
}

pub(crate) struct Mount {
    /// A path, or the name of a volume.
    pub source: String,
    pub target: String,
}

/// The services that start without a profile.
pub(crate) fn read(project: &Project) -> Vec<Service> {
    let mut services = read_all(project);
    services.retain(|service| !service.has_profile);
    services
}

pub(crate) fn read_all(project: &Project) -> Vec<Service> {
    let mut document = Value::Null;
    for patterns in [
        "compose.y*ml docker-compose.y*ml",
        "compose[.-]prod*.y*ml docker-compose[.-]prod*.y*ml",
    ] {
        if let Some(file) = project.first(patterns) {
            overlay(&mut document, project.document(&file));
        }
    }
    let services = document.entries("/services").into_iter();
    services.map(|(name, table)| service(name, table)).collect()
}

fn overlay(base: &mut Value, upper: Value) {
    match (base, upper) {
        (Value::Object(base), Value::Object(upper)) => {
            for (key, value) in upper {
                overlay(base.entry(key).or_insert(Value::Null), value);
            }
        }
        (_, Value::Null) => {}
        (base, upper) => *base = upper,
    }
}

fn service(name: &str, table: &Value) -> Service {
    let mut environment = table.text_entries("/environment");
    for entry in table.texts("/environment") {
        let (name, value) = entry.split_once('=').unwrap_or((&entry, ""));
        environment.push((name.to_owned(), value.to_owned()));
    }
    let health = table.texts("/healthcheck/test").join(" ");
    let health_port = health
        .capture(r"http://[\w.]+:(\d+)")
        .and_then(|port| port.parse().ok());
    let ports = table
        .items("/ports")
        .iter()
        .chain(table.items("/expose"))
        .filter_map(port);
    let words = table.texts("/command");
    let command = table
        .text("/command")
        .or_else(|| shlex::try_join(words.iter().map(String::as_str)).ok());
    Service {
        name: name.to_owned(),
        has_profile: !table.items("/profiles").is_empty(),
        image: table.text("/image").unwrap_or_default(),
        build: table.get("build").and_then(build),
        command: command
            .filter(|line| !line.is_empty())
            .map(|line| line.replace("$$", "$")),
        environment,
        mounts: table
            .items("/volumes")
            .iter()
            .filter_map(writable_mount)
            .collect(),
        ports: health_port.into_iter().chain(ports).collect(),
        health_path: health
            .capture(r"http://[\w.:]+(/[\w./-]*)")
            .map(str::to_owned),
    }
}

fn build(value: &Value) -> Option<Build> {
    let context = join(
        "",
        &value
            .text("")
            .or(value.text("/context"))
            .unwrap_or_default(),
    )?;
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

fn port(value: &Value) -> Option<u16> {
    let text = value.text("").or(value.text("/target"))?;
    text.trim_end_matches("/tcp")
        .rsplit(':')
        .next()?
        .parse()
        .ok()
}

fn writable_mount(value: &Value) -> Option<Mount> {
    let Some(text) = value.as_str() else {
        let mount = Mount {
            source: value.text("/source")?,
            target: value.text("/target")?,
        };
        return (value.get("read_only") != Some(&Value::Bool(true))).then_some(mount);
    };
    let (source, rest) = text.rsplit_once(":/")?;
    let (target, options) = rest.split_once(':').unwrap_or((rest, ""));
    let is_writable = options.split(',').all(|option| option != "ro");
    is_writable.then(|| Mount {
        source: source.to_owned(),
        target: format!("/{target}"),
    })
}

impl Service {
    /// Whether the service builds a stage for development, or mounts the project's code.
    pub fn is_for_development(&self, project: &Project) -> bool {
        let target = self.build.as_ref().and_then(|build| build.target.as_ref());
        let local = self
            .mounts
            .iter()
            .filter(|mount| mount.source.starts_with('.'));
        target.is_some_and(|target| target.has_match(r"dev|test|\$"))
            || local
                .filter_map(|mount| join("", &mount.source))
                .any(|path| path.is_empty() || project.has_code_in(&path))
    }
}
