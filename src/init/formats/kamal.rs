//! Kamal's `config/deploy.yml`, merged with its production overlay. The files of its secrets are never opened.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::Value;

use super::compose::Build;
use super::document::{self, Document as _};
use super::erb;
use crate::init::pattern::Search as _;
use crate::init::project::{Project, file_name, join};
use crate::mesh::engine_option::Mount;
use crate::types::yaml_reader::Dialect;

pub(crate) const FILE: &str = "config/deploy.yml";
const OVERLAYS: &str = "config/deploy.production.yml config/deploy.prod.yml";
/// The values in the templates of Rails and Kamal.
const PLACEHOLDER_HOST: &str = "192.168.0.1";
const PLACEHOLDER_DOMAIN: &str = "app.example.com";

pub(crate) struct Kamal {
    pub files: Vec<String>,
    pub document: Value,
    /// Whether ERB may add or remove lines.
    pub has_logic: bool,
    has_placeholder_host: bool,
    /// The primary role.
    pub web: Container,
    pub other_roles: Vec<Container>,
    pub accessories: Vec<Container>,
    /// The proxy's settings for the primary role.
    pub proxy: Value,
}

/// A role or an accessory.
#[derive(Default)]
pub(crate) struct Container {
    pub name: String,
    pub hosts: Vec<String>,
    pub table: Value,
}

#[derive(Clone, PartialEq)]
pub(crate) enum Assignment {
    Clear(String),
    Secret(String),
}

/// An accessory that grid has a provider for.
#[derive(Clone, Copy, PartialEq)]
pub(crate) enum AccessoryKind {
    Database,
    Redis,
    Rabbitmq,
}

impl AccessoryKind {
    /// The provider's name in the declaration.
    pub fn service(self) -> &'static str {
        match self {
            Self::Database => "db",
            Self::Redis => "redis",
            Self::Rabbitmq => "broker",
        }
    }
}

/// Whether neither ERB nor the host's shell computes a part of `text`.
pub(crate) fn is_literal(text: &str) -> bool {
    !text.contains(erb::EXPRESSION) && !text.contains("${")
}

/// Whether a volume suits `persist`.
pub(crate) fn is_data_directory(mount: &Mount<'_>) -> bool {
    let is_file = mount.source.contains('/')
        && mount
            .target
            .has_match(r"\w\.[a-z]\w+$|/\.env$|^/etc/(?:localtime|timezone)$");
    mount.may_have_data() && !is_file
}

impl Kamal {
    /// `None` without a readable file, and for an untouched template.
    pub fn read(project: &Project) -> Option<Self> {
        let mut files = vec![FILE.to_owned()];
        files.extend(project.on_disk(OVERLAYS).into_iter().take(1));
        let (mut document, mut has_logic) = (Value::Null, false);
        for file in &files {
            let (text, is_dynamic) = erb::strip(&project.read(file));
            // Without its overlay, the base file may describe staging.
            if !project.shares(file) {
                return None;
            }
            // Ruby reads YAML 1.1 too.
            let layer = document::parse_yaml(&text, Dialect::Ansible);
            let layer = layer.inspect_err(|cause| project.fail(file, cause)).ok()?;
            if layer.is_object() {
                merge(&mut document, layer);
            }
            has_logic |= is_dynamic;
        }
        document.get("service").or(document.get("servers"))?;
        let mut other_roles = containers(&document, "/servers");
        let primary = document
            .text("/primary_role")
            .unwrap_or_else(|| "web".to_owned());
        let mut web = match other_roles.iter().position(|role| role.name == primary) {
            Some(index) => other_roles.remove(index),
            None => Container::new(
                &primary,
                &document
                    .get("servers")
                    .and_then(Value::as_array)
                    .into_iter()
                    .flatten()
                    .cloned()
                    .collect::<Value>(),
            ),
        };
        let has_placeholder_host = web.hosts == [PLACEHOLDER_HOST];
        if has_placeholder_host {
            web.hosts.clear();
        }
        let mut proxy = document.get("proxy").cloned().unwrap_or_default();
        if let Some(own) = web.table.get("proxy").filter(|own| own.is_object()) {
            merge(&mut proxy, own.clone());
        }
        let accessories = containers(&document, "/accessories");
        Some(Self {
            files,
            document,
            has_logic,
            has_placeholder_host,
            web,
            other_roles,
            accessories,
            proxy,
        })
        .filter(|kamal| !kamal.is_template())
    }

    fn is_template(&self) -> bool {
        !self.is_deployed()
            && self.other_roles.is_empty()
            && self.accessories.is_empty()
            && !self.web.table.is_object()
            && self
                .variables()
                .keys()
                .all(|name| name.has_match("^(?:RAILS_MASTER_KEY|SOLID_QUEUE_IN_PUMA)$"))
            && self
                .document
                .texts("/volumes")
                .iter()
                .all(|volume| volume.ends_with(":/rails/storage"))
    }

    /// Whether the file has a host or a domain of its own.
    pub fn is_deployed(&self) -> bool {
        !self.web.hosts.is_empty()
            || !self.domains().is_empty()
            || self.document.get("servers").is_none()
    }

    /// Whether the file may have a domain, but no machine to deploy to.
    pub fn lacks_host(&self) -> bool {
        self.has_placeholder_host || !self.is_deployed()
    }

    /// Without a context, Kamal builds from a clean clone.
    pub fn builds_from_clone(&self) -> bool {
        self.is_deployed() && self.document.text("/builder/context").is_none()
    }

    /// The first domain, if `--domain` is none of the file's.
    pub fn domain_replaced_by(&self, domain: &str) -> Option<String> {
        let stated = self.domains();
        let is_kept = stated.iter().any(|name| name == domain);
        stated.into_iter().next().filter(|_| !is_kept)
    }

    pub fn literal(&self, pointer: &str) -> Option<String> {
        self.document.text(pointer).filter(|text| is_literal(text))
    }

    pub fn port(&self, pointer: &str) -> Option<u16> {
        port(&self.document, pointer)
    }

    /// Kamal 1 has the port and the path in `healthcheck`.
    pub fn application_port(&self) -> Option<u16> {
        port(&self.proxy, "/app_port").or(self.port("/healthcheck/port"))
    }

    pub fn health_path(&self) -> String {
        let stated = [&self.proxy, &self.document]
            .into_iter()
            .find_map(|table| table.text("/healthcheck/path"));
        stated.unwrap_or_else(|| "/up".to_owned())
    }

    pub fn domains(&self) -> Vec<String> {
        let pointer = if self.proxy.texts("/hosts").is_empty() {
            "/host"
        } else {
            "/hosts"
        };
        let text = self.proxy.texts(pointer).join(",");
        let mut seen = BTreeSet::from(["", PLACEHOLDER_DOMAIN]);
        let domains = text.split(',').map(str::trim);
        domains
            .filter(|domain| seen.insert(domain))
            .map(str::to_owned)
            .collect()
    }

    pub fn build(&self) -> Option<Build> {
        let path = |pointer, default| join("", self.literal(pointer).as_deref().unwrap_or(default));
        Some(Build {
            context: path("/builder/context", ".")?,
            file: path("/builder/dockerfile", "Dockerfile")?,
            target: self.literal("/builder/target"),
        })
    }

    /// The variables of the primary role.
    pub fn variables(&self) -> BTreeMap<String, Assignment> {
        self.variables_of(&self.web)
    }

    pub fn variables_of(&self, role: &Container) -> BTreeMap<String, Assignment> {
        let tables = [&self.document, &role.table].into_iter();
        tables
            .filter_map(|table| table.get("env"))
            .flat_map(assignments)
            .collect()
    }

    /// The other roles that take no requests, with their commands.
    pub fn workers(&self) -> impl Iterator<Item = (&Container, Vec<String>)> {
        let roles = self.other_roles.iter().filter(|role| {
            let mut proxies = ["proxy", "traefik"]
                .into_iter()
                .filter_map(|key| role.table.get(key));
            proxies.all(|proxy| matches!(proxy, Value::Null | Value::Bool(false)))
        });
        roles.filter_map(|role| Some((role, role.command()?)))
    }

    pub fn has_accessory(&self, kind: AccessoryKind) -> bool {
        self.accessories
            .iter()
            .any(|accessory| accessory.kind() == Some(kind))
    }
}

impl Container {
    fn new(name: &str, table: &Value) -> Self {
        let entries = match table.as_array() {
            Some(entries) => entries.clone(),
            None if table.is_string() => vec![table.clone()],
            None => [table.items("/hosts"), table.items("/host")].concat(),
        };
        // A host with tags is a table.
        let host = |entry: &Value| {
            entry
                .text("")
                .or_else(|| entry.as_object()?.keys().next().cloned())
        };
        Self {
            name: name.to_owned(),
            hosts: entries.iter().filter_map(host).collect(),
            table: table.clone(),
        }
    }

    /// The arguments for the image's entrypoint.
    pub fn command(&self) -> Option<Vec<String>> {
        let line = self
            .table
            .text("/cmd")
            .filter(|line| !line.contains(erb::EXPRESSION))?;
        let words = shlex::split(&line).filter(|words| !words.is_empty())?;
        if words
            .iter()
            .any(|word| word.has_match(r"\A(?:&&|\|\|?|\S*;|\S*\$\S+)\z"))
        {
            Some(vec!["sh".to_owned(), "-c".to_owned(), line])
        } else {
            Some(words)
        }
    }

    /// The names and values of the engine's options. A switch has no value.
    pub fn options(&self) -> Vec<(&str, Option<String>)> {
        let mut options = Vec::new();
        for (name, values) in self.table.entries("/options") {
            for value in values.items("") {
                options.push((
                    name.as_str(),
                    value.text("").filter(|_| value.as_bool() != Some(true)),
                ));
            }
        }
        options
    }

    pub fn image(&self) -> String {
        self.table.text("/image").unwrap_or_default()
    }

    pub fn kind(&self) -> Option<AccessoryKind> {
        match file_name(&self.image()).split([':', '@']).next()? {
            "postgres" | "postgresql" | "postgis" | "pgvector" | "mysql" | "mysql-server"
            | "mariadb" => Some(AccessoryKind::Database),
            "redis" | "valkey" => Some(AccessoryKind::Redis),
            "rabbitmq" => Some(AccessoryKind::Rabbitmq),
            _ => None,
        }
    }
}

fn port(table: &Value, pointer: &str) -> Option<u16> {
    table.text(pointer)?.parse().ok().filter(|port| *port != 0)
}

fn containers(document: &Value, pointer: &str) -> Vec<Container> {
    let entries = document.entries(pointer).into_iter();
    entries
        .map(|(name, table)| Container::new(name, table))
        .collect()
}

/// The variables of an `env` table, apart from those of its tags.
pub(crate) fn assignments(env: &Value) -> Vec<(String, Assignment)> {
    let has_sections = ["clear", "secret", "tags"]
        .iter()
        .any(|key| env.get(key).is_some());
    let clear = env
        .text_entries(if has_sections { "/clear" } else { "" })
        .into_iter();
    let secrets = env.texts("/secret").into_iter().map(|entry| {
        let (name, secret) = entry.split_once(':').unwrap_or((&entry, &entry));
        (name.to_owned(), Assignment::Secret(secret.to_owned()))
    });
    secrets
        .chain(clear.map(|(name, value)| (name, Assignment::Clear(value))))
        .collect()
}

/// Tables merge, and any other value replaces the earlier one.
fn merge(base: &mut Value, overlay: Value) {
    match (base, overlay) {
        (Value::Object(base), Value::Object(overlay)) => {
            for (key, value) in overlay {
                merge(base.entry(key).or_insert(Value::Null), value);
            }
        }
        (base, overlay) => *base = overlay,
    }
}
