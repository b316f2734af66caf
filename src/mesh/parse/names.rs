//! Best-effort extraction of names for shell completion, from a declaration that may be incomplete.
//!
//! Names are validated because they are printed to a terminal. All other errors are ignored.

use std::collections::{BTreeMap, BTreeSet};

use camino::Utf8Path;
use toml::Spanned;
use toml::de::{DeTable, DeValue};

use super::source::Sources;
use super::strings::MachinesRef;
use super::syntax;
use crate::types::{EnvironmentName, NodeName, ServiceName, Tag};

/// The names in a declaration.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Names {
    /// The machines, and the tags of each.
    pub nodes: BTreeMap<NodeName, BTreeSet<Tag>>,
    pub services: BTreeMap<ServiceName, ServiceNames>,
}

/// The names that a service refers to.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct ServiceNames {
    /// The machines and @tags that the service is assigned to.
    pub assigned: Vec<String>,
    /// Whether the service is a provider.
    pub provides: bool,
    /// The providers that it consumes.
    pub consumes: BTreeSet<ServiceName>,
    /// Its processes that have a schedule.
    pub jobs: BTreeSet<ServiceName>,
}

impl Names {
    /// The number of machines with each tag.
    pub fn tags(&self) -> BTreeMap<&Tag, usize> {
        let mut tags = BTreeMap::new();
        for tag in self.nodes.values().flatten() {
            let count: &mut usize = tags.entry(tag).or_default();
            *count = count.saturating_add(1);
        }
        tags
    }
}

/// The names declared in `directory`. Empty if the declaration is unreadable.
pub(crate) fn names_in(directory: &Utf8Path, environment: Option<&EnvironmentName>) -> Names {
    let Ok(sources) = Sources::read(directory, environment) else {
        return Names::default();
    };
    let parsed = syntax::parse(&sources, &mut Vec::new());
    let tables = || parsed.tables.iter().map(Spanned::get_ref);
    // Machines without `tags` inherit them from `[defaults]`.
    let by_default: BTreeSet<Tag> = tables()
        .filter_map(|top| table(top, "defaults"))
        .flat_map(tags)
        .collect();
    let mut names = Names::default();
    for top in tables() {
        for (name, node) in named(top, "nodes") {
            let Ok(name) = NodeName::new(name) else {
                continue;
            };
            let tags = if node.contains_key("tags") {
                tags(node)
            } else {
                by_default.clone()
            };
            names.nodes.insert(name, tags);
        }
        for (name, service) in named(top, "services") {
            let Ok(name) = ServiceName::new(name) else {
                continue;
            };
            let assigned = [texts(service, "node"), texts(service, "nodes")].concat();
            let consumes = [texts(service, "consumes"), keys(service, "consumes")].concat();
            let service = ServiceNames {
                assigned: assigned
                    .into_iter()
                    // Only valid names are safe to print.
                    .filter(|text| MachinesRef::parse(text).is_ok())
                    .map(str::to_owned)
                    .collect(),
                jobs: named(service, "run")
                    .filter(|(_, process)| process.contains_key("schedule"))
                    .filter_map(|(job, _)| ServiceName::new(job).ok())
                    .collect(),
                provides: service.contains_key("provides"),
                consumes: consumes
                    .into_iter()
                    .filter_map(|provider| ServiceName::new(provider).ok())
                    .collect(),
            };
            names.services.insert(name, service);
        }
    }
    names
}

fn table<'a>(of: &'a DeTable<'a>, key: &str) -> Option<&'a DeTable<'a>> {
    match of.get(key)?.get_ref() {
        DeValue::Table(table) => Some(table),
        _ => None,
    }
}

/// The tables below a key, by name.
fn named<'a>(of: &'a DeTable<'a>, key: &str) -> impl Iterator<Item = (&'a str, &'a DeTable<'a>)> {
    let below = table(of, key).into_iter().flatten();
    below.filter_map(|(name, value)| match value.get_ref() {
        DeValue::Table(table) => Some((&**name.get_ref(), table)),
        _ => None,
    })
}

/// The value of a key that holds a string or a list of strings.
fn texts<'a>(of: &'a DeTable<'a>, key: &str) -> Vec<&'a str> {
    match of.get(key).map(Spanned::get_ref) {
        Some(DeValue::String(text)) => vec![text],
        Some(DeValue::Array(list)) => list
            .iter()
            .filter_map(|element| element.get_ref().as_str())
            .collect(),
        _ => Vec::new(),
    }
}

fn keys<'a>(of: &'a DeTable<'a>, key: &str) -> Vec<&'a str> {
    let table = table(of, key).into_iter().flatten();
    table.map(|(name, _)| &**name.get_ref()).collect()
}

fn tags(of: &DeTable<'_>) -> BTreeSet<Tag> {
    let texts = texts(of, "tags").into_iter();
    texts.filter_map(|tag| Tag::new(tag).ok()).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn of(text: &str) -> Names {
        let directory = tempfile::tempdir().unwrap();
        std::fs::write(directory.path().join("mesh.toml"), text).unwrap();
        names_in(Utf8Path::from_path(directory.path()).unwrap(), None)
    }

    #[test]
    fn names_are_extracted_from_incomplete_declaration() {
        let text = "[defaults]\ntags = [\"eu\"]\n[nodes.atlas]\n[nodes.borealis]\ntags = []\n[services.broker]\nnodes = [\"atlas\", \"@eu\", \"\\u001b[2J\"]\n\
            provides = { kind = \"rabbitmq\" }\n[services.billing]\nconsumes = { broker = {} }\n[services.report]\nconsumes = [\"broker\"]\n\
            [nodes.Wrong]\n[nodes.cygnus\n";
        let names = of(text);
        let nodes: Vec<_> = names.nodes.keys().map(NodeName::as_str).collect();
        assert_eq!(nodes, ["atlas", "borealis", "cygnus"]);
        assert_eq!(
            names.tags(),
            BTreeMap::from([(&Tag::new("eu").unwrap(), 2)])
        );
        let broker = ServiceName::new("broker").unwrap();
        assert!(names.services["broker"].provides);
        assert_eq!(names.services["broker"].assigned, ["atlas", "@eu"]);
        assert!(names.services["billing"].consumes.contains(&broker));
        assert!(names.services["report"].consumes.contains(&broker));
    }

    #[test]
    fn missing_declaration_yields_no_names() {
        assert_eq!(
            names_in(Utf8Path::new("/nonexistent"), None),
            Names::default()
        );
    }
}
