//! Writes an inventory as a declaration in which each machine has the variables that Ansible gives its host.

use std::collections::{BTreeMap, BTreeSet};

use toml_edit::{Array, DocumentMut, InlineTable, Item, Table, Value};

use super::settings::Connection;
use super::{ALL, Group, Inventory, UNGROUPED};
use crate::types::yaml_reader::Data;
use crate::types::{MeshName, NodeName};

/// Leaves room for a number after a name.
const MAX_LABEL_BYTES: usize = 56;
/// The endings of the names of variables that usually hold secrets.
const SECRET_ENDINGS: [&str; 11] = [
    "_pass",
    "_pw",
    "access_key",
    "api_key",
    "apikey",
    "passphrase",
    "passwd",
    "password",
    "private_key",
    "secret",
    "token",
];

pub(crate) struct Converted {
    pub toml: String,
    pub machines: usize,
    pub tags: usize,
    /// The groups and hosts whose names are not DNS labels, as `group OLD to NEW`.
    pub renamed: Vec<String>,
    pub skipped: Vec<String>,
}

type Layer<'a> = BTreeMap<&'a str, &'a Data>;

pub(super) fn convert(inventory: &Inventory, mesh: &MeshName) -> Result<Converted, String> {
    let depths = inventory.depths()?;
    let node_names = labels(inventory.hosts.keys(), first_label);
    let is_tag = |name: &&String| ![ALL, UNGROUPED].contains(&name.as_str());
    let tag_names = labels(inventory.groups.keys().filter(is_tag), |name| name);
    let mut skipped = inventory.skipped.clone();
    // The hosts that each problem affects.
    let mut problems: BTreeMap<String, Vec<&str>> = BTreeMap::new();
    let own: BTreeMap<&str, Layer<'_>> = inventory
        .groups
        .iter()
        .map(|(name, group)| (name.as_str(), own_variables(group)))
        .collect();
    let global = own.get(ALL).cloned().unwrap_or_default();
    let mut destinations = BTreeSet::new();
    let (mut nodes, mut used) = (implicit_table(), BTreeSet::new());
    for ((host_name, host), name) in inventory
        .hosts
        .iter()
        .filter_map(|host| Some((host, node_names.get(host.0.as_str())?)))
    {
        let member_of = inventory.groups_of(host);
        let mut groups: Vec<_> = member_of
            .iter()
            .filter_map(|name| inventory.groups.get_key_value(*name))
            .collect();
        groups.sort_by_key(|(name, group)| (depths.get(name.as_str()), priority(group)));
        let layers = groups.iter().map(|(_, group)| &group.variables);
        let layers = layers
            .chain(groups.iter().map(|(_, group)| &group.file_variables))
            .chain([&host.variables]);
        let all: Layer<'_> = layers
            .flatten()
            .map(|(name, data)| (name.as_str(), data))
            .collect();
        let (mut connection, mut variables): (Layer<'_>, Layer<'_>) = all
            .into_iter()
            .partition(|(name, _)| name.starts_with("ansible_"));
        connection.remove("ansible_group_priority");
        let mut unused = BTreeSet::new();
        let mut table = match Connection(connection).convert(host_name, name, &mut unused) {
            Ok(table) => table,
            Err(cause) => {
                skipped.insert(format!("host {host_name}: {cause}"));
                continue;
            }
        };
        // Aliases of one host would overwrite each other's releases.
        if !destinations.insert(destination(name, &table)) {
            table.insert("root", format!("/var/lib/grid/{mesh}.{name}").into());
        }
        let tags: Vec<_> = member_of
            .iter()
            .filter_map(|group| tag_names.get_key_value(group))
            .collect();
        used.extend(tags.iter().copied());
        if !tags.is_empty() {
            table.insert(
                "tags",
                tags.iter()
                    .map(|(_, tag)| tag.as_str())
                    .collect::<Array>()
                    .into(),
            );
        }
        // Tags have no order, so the machine sets every variable on which they disagree.
        let tagged: Vec<&Layer<'_>> = tags
            .iter()
            .filter_map(|(group, _)| own.get(*group))
            .collect();
        variables.retain(|name, data| {
            let inherited: Vec<&Data> = tagged
                .iter()
                .filter_map(|layer| layer.get(name).copied())
                .collect();
            let is_inherited = match inherited.as_slice() {
                [] => global.get(name) == Some(data),
                values => values.iter().all(|value| value == data),
            };
            match to_toml(name, data) {
                Ok(_) => !is_inherited,
                Err(cause) => {
                    unused.insert(format!("{name}: {cause}"));
                    false
                }
            }
        });
        insert_variables(&mut table, &variables);
        nodes.insert(name, table.into());
        for problem in unused {
            problems.entry(problem).or_default().push(host_name);
        }
    }
    let mut document = DocumentMut::new();
    insert_variables(&mut document, &global);
    let mut tags = implicit_table();
    for (group, tag) in &used {
        let mut table = implicit_table();
        insert_variables(&mut table, own.get(*group).unwrap_or(&Layer::new()));
        tags.insert(tag, table.into());
    }
    let empty = tag_names.iter().filter(|entry| !used.contains(entry));
    skipped.extend(empty.map(|(group, _)| format!("group {group}: no machines")));
    skipped.extend(
        problems
            .iter()
            .map(|(problem, hosts)| match hosts.as_slice() {
                [first, rest @ ..] if !rest.is_empty() => {
                    format!("{problem} (on {first} and {} more)", rest.len())
                }
                hosts => format!("{problem} (on {})", hosts.concat()),
            }),
    );
    let renamed_hosts = node_names
        .iter()
        .filter(|(old, new)| **old != *new && nodes.contains_key(new));
    let renamed_groups = used.iter().filter(|(old, new)| **old != *new);
    let renamed = renamed_groups.map(|(old, new)| format!("group {old} to @{new}"));
    let renamed = renamed
        .chain(renamed_hosts.map(|(old, new)| format!("host {old} to {new}")))
        .collect();
    let machines = nodes.len();
    document.insert("tags", tags.into());
    document.insert("nodes", nodes.into());
    Ok(Converted {
        toml: document.to_string(),
        machines,
        tags: used.len(),
        renamed,
        skipped: skipped.into_iter().collect(),
    })
}

/// The address and port of a machine; `None` for the controller.
fn destination(name: &str, table: &Table) -> Option<(String, i64)> {
    let address = table.get("address").and_then(Item::as_str).unwrap_or(name);
    let port = table.get("port").and_then(Item::as_integer).unwrap_or(22);
    (!table.contains_key("courier")).then(|| (address.to_lowercase(), port))
}

fn implicit_table() -> Table {
    let mut table = Table::new();
    table.set_implicit(true);
    table
}

fn priority(group: &Group) -> i64 {
    let declared = group
        .variables
        .get("ansible_group_priority")
        .and_then(Data::to_text);
    declared.and_then(|text| text.parse().ok()).unwrap_or(1)
}

/// The group's variables that a declaration can hold.
fn own_variables(group: &Group) -> Layer<'_> {
    let all = group.variables.iter().chain(&group.file_variables);
    let mut layer: Layer<'_> = all.map(|(name, data)| (name.as_str(), data)).collect();
    layer.retain(|name, data| !name.starts_with("ansible_") && to_toml(name, data).is_ok());
    layer
}

fn insert_variables(parent: &mut Table, variables: &Layer<'_>) {
    let values = variables
        .iter()
        .filter_map(|(name, data)| Some((*name, to_toml(name, data).ok()?)));
    let table: Table = values.collect();
    if !table.is_empty() {
        parent.insert("vars", Item::Table(table));
    }
}

/// Fails with the reason to skip the variable or map entry `name`.
fn to_toml(name: &str, data: &Data) -> Result<Value, &'static str> {
    let lower = name.to_lowercase();
    let is_secret = lower.starts_with("vault_")
        || lower.ends_with("secret_key")
        || SECRET_ENDINGS.iter().any(|end| lower.ends_with(end));
    Ok(match data {
        Data::Encrypted => return Err("encrypted with Ansible Vault; declare it in [secrets]"),
        Data::Text(text) if text.contains("{{") || text.contains("{%") => {
            return Err("a template; grid does not evaluate variables");
        }
        // A listing has the decrypted values of Vault files.
        _ if is_secret && data.to_text().is_some_and(|text| !text.is_empty()) => {
            return Err("looks like a secret; declare it in [secrets]");
        }
        Data::Null => return Err("TOML has no null"),
        Data::Float(number) if !number.is_finite() => return Err("not a finite number"),
        Data::Float(number) => (*number).into(),
        Data::Bool(flag) => (*flag).into(),
        Data::Integer(number) => (*number).into(),
        Data::Text(text) | Data::Literal(text) => text.into(),
        Data::List(items) => items
            .iter()
            .map(|item| to_toml(name, item))
            .collect::<Result<Array, _>>()?
            .into(),
        Data::Map(entries) => {
            let entries = entries
                .iter()
                .map(|(key, data)| Ok((key.as_str(), to_toml(key, data)?)));
            entries
                .collect::<Result<InlineTable, &'static str>>()?
                .into()
        }
    })
}

/// `web1` for `web1.example.com`.
fn first_label(host: &str) -> &str {
    match host.parse::<std::net::IpAddr>() {
        Ok(_) => host,
        Err(_) => host.split('.').next().unwrap_or(host),
    }
}

fn label(text: &str) -> String {
    let words: Vec<&str> = text
        .split(|c: char| !c.is_ascii_alphanumeric())
        .filter(|word| !word.is_empty())
        .collect();
    let mut label = words.join("-").to_ascii_lowercase();
    label.truncate(MAX_LABEL_BYTES);
    match label.trim_end_matches('-') {
        "" => "unnamed".to_owned(),
        label => label.to_owned(),
    }
}

/// Distinct valid names. A name that is valid already is kept, and others are shortened if that is unambiguous.
fn labels<'a>(
    names: impl Iterator<Item = &'a String>,
    shorten: fn(&str) -> &str,
) -> BTreeMap<&'a str, String> {
    let (valid, others): (Vec<&str>, Vec<&str>) = names
        .map(String::as_str)
        .partition(|name| NodeName::new(name).is_ok());
    let mut counts: BTreeMap<String, usize> = BTreeMap::new();
    for name in valid.iter().chain(&others) {
        *counts.entry(label(shorten(name))).or_default() += 1;
    }
    let mut labels: BTreeMap<_, _> = valid
        .iter()
        .map(|name| (*name, (*name).to_owned()))
        .collect();
    let mut taken: BTreeSet<String> = labels.values().cloned().collect();
    for name in others {
        let short = label(shorten(name));
        let base = if counts.get(&short) == Some(&1) {
            short
        } else {
            label(name)
        };
        let mut candidates = std::iter::once(base.clone())
            .chain((2..).map(|number: u32| format!("{base}-{number}")));
        labels.extend(
            candidates
                .find(|candidate| taken.insert(candidate.clone()))
                .map(|free| (name, free)),
        );
    }
    labels
}
