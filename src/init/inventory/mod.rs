//! Converts an Ansible inventory into machines, tags and variables.

mod convert;
mod files;
mod ini;
mod pattern;
mod python;
mod settings;
mod structured;

use std::collections::{BTreeMap, BTreeSet};

use camino::Utf8Path;

pub(crate) use self::convert::Converted;
use crate::types::MeshName;
use crate::types::yaml_reader::Data;

const MAX_HOSTS: usize = 100_000;
const MAX_GROUP_DEPTH: usize = 64;
/// The group that contains every host.
const ALL: &str = "all";
const UNGROUPED: &str = "ungrouped";

type Variables = BTreeMap<String, Data>;

#[derive(Debug, thiserror::Error)]
#[error("{file}: {cause}")]
pub(crate) struct InventoryError {
    file: String,
    cause: String,
}

#[derive(Default)]
struct Inventory {
    groups: BTreeMap<String, Group>,
    hosts: BTreeMap<String, Host>,
    /// Descriptions of the parts that were not converted.
    skipped: BTreeSet<String>,
}

#[derive(Default)]
struct Group {
    parents: BTreeSet<String>,
    variables: Variables,
    /// From `group_vars`. These override the `variables` of every group.
    file_variables: Variables,
}

#[derive(Default)]
struct Host {
    groups: BTreeSet<String>,
    variables: Variables,
}

impl Inventory {
    fn group(&mut self, name: &str) -> &mut Group {
        self.groups.entry(name.to_owned()).or_default()
    }

    fn add_child(&mut self, parent: &str, child: &str) {
        self.group(child).parents.insert(parent.to_owned());
    }

    fn add_hosts(
        &mut self,
        group: &str,
        pattern: &str,
        variables: &Variables,
    ) -> Result<(), String> {
        let (names, port) = pattern::expand(pattern)?;
        self.group(group);
        for name in names {
            // Ansible reads the port only where it first sees the host.
            let host = self.hosts.entry(name).or_insert_with(|| {
                let port = port.map(|port| ("ansible_port".to_owned(), Data::Integer(port.into())));
                Host {
                    variables: port.into_iter().collect(),
                    ..Host::default()
                }
            });
            host.groups.insert(group.to_owned());
            host.variables.extend(variables.clone());
        }
        if self.hosts.len() > MAX_HOSTS {
            Err(format!("too many hosts (maximum {MAX_HOSTS})"))
        } else {
            Ok(())
        }
    }

    /// The longest distance of each group from `all`, by which a child's variables override its parent's.
    fn depths(&self) -> Result<BTreeMap<&str, usize>, String> {
        let names = self.groups.keys().map(String::as_str);
        let mut depths: BTreeMap<_, _> =
            names.map(|name| (name, usize::from(name != ALL))).collect();
        loop {
            let mut is_stable = true;
            for (name, group) in &self.groups {
                let parents = group
                    .parents
                    .iter()
                    .filter_map(|parent| depths.get(parent.as_str()));
                let Some(depth) = parents.max().map(|deepest| deepest + 1) else {
                    continue;
                };
                if depth > MAX_GROUP_DEPTH {
                    return Err(format!(
                        "the parents of group {name} form a cycle, or more than {MAX_GROUP_DEPTH} levels"
                    ));
                }
                is_stable &= depths.insert(name, depth) == Some(depth);
            }
            if is_stable {
                return Ok(depths);
            }
        }
    }

    /// The host's groups with their ancestors.
    fn groups_of<'a>(&'a self, host: &'a Host) -> BTreeSet<&'a str> {
        let mut found = BTreeSet::new();
        let mut pending: Vec<&str> = host
            .groups
            .iter()
            .map(String::as_str)
            .chain([ALL])
            .collect();
        while let Some(name) = pending.pop() {
            if let Some(group) = self.groups.get(name).filter(|_| found.insert(name)) {
                pending.extend(group.parents.iter().map(String::as_str));
            }
        }
        if found.iter().any(|name| ![ALL, UNGROUPED].contains(name)) {
            found.remove(UNGROUPED);
        } else {
            found.insert(UNGROUPED);
        }
        found
    }
}

/// Converts the inventory in `path`, or on standard input for `-`.
pub(crate) fn convert(path: &Utf8Path, mesh: &MeshName) -> Result<Converted, InventoryError> {
    let error = |cause| InventoryError {
        file: path.to_string(),
        cause,
    };
    let text = files::read(path).map_err(error)?;
    let mut inventory = Inventory::default();
    inventory.group(ALL);
    let is_listing = match structured::parse(&text, path.extension()).map_err(error)? {
        Some(data) => structured::read(data, &mut inventory),
        None => ini::read(&text, &mut inventory).map(|()| false),
    }
    .map_err(error)?;
    if inventory.hosts.is_empty() {
        return Err(error("the inventory has no hosts".to_owned()));
    }
    // A listing includes these variables already.
    if !is_listing && path != "-" {
        files::read_variables(path.parent().unwrap_or(path), &mut inventory)?;
    }
    convert::convert(&inventory, mesh).map_err(error)
}
