//! Reads a YAML inventory, or the JSON of `ansible-inventory --list`.

use super::files::USE_LISTING;
use super::{Inventory, UNGROUPED, Variables};
use crate::types::yaml_reader::{self, Data};

/// `None` if the text is INI.
pub(super) fn parse(text: &str, extension: Option<&str>) -> Result<Option<Data>, String> {
    if extension == Some("ini") {
        return Ok(None);
    }
    let mut lines = text.lines().map(str::trim);
    let first = lines
        .find(|line| !line.is_empty() && !line.starts_with(['#', ';']))
        .unwrap_or("");
    if first.starts_with('{') {
        match serde_json::from_str(text) {
            Ok(data) => return Ok(Some(data)),
            Err(error) if extension == Some("json") => {
                return Err(format!("invalid JSON: {error}"));
            }
            Err(_) => {}
        }
    }
    let is_yaml = matches!(extension, Some("yml" | "yaml" | "json"))
        || first.starts_with(['{', '%'])
        || first.starts_with("---")
        || first
            .split_whitespace()
            .next()
            .is_some_and(|word| word.ends_with(':') && !word.ends_with("::"));
    let data = is_yaml.then(|| yaml_reader::read(text));
    data.transpose().map_err(|error| error.to_string())
}

/// Returns whether the data is a listing.
pub(super) fn read(data: Data, inventory: &mut Inventory) -> Result<bool, String> {
    let mut listed = None;
    for (name, group) in entries(data, "the inventory")? {
        match (name.as_str(), &group) {
            ("plugin", Data::Text(_)) => {
                return Err(format!("configures an inventory plugin; {USE_LISTING}"));
            }
            ("_meta", _) => listed = Some(entries(group, "_meta")?),
            _ => read_group(&name, group, inventory)?,
        }
    }
    let is_listing = listed.is_some();
    for (_, hosts) in listed
        .into_iter()
        .flatten()
        .filter(|(key, _)| key == "hostvars")
    {
        read_hosts(UNGROUPED, hosts, inventory)?;
    }
    Ok(is_listing)
}

fn read_group(name: &str, data: Data, inventory: &mut Inventory) -> Result<(), String> {
    inventory.group(name);
    // An inventory script may print only a group's hosts.
    if let Data::List(_) = data {
        return read_hosts(name, data, inventory);
    }
    for (key, value) in entries(data, &format!("group {name}"))? {
        match key.as_str() {
            "hosts" => read_hosts(name, value, inventory)?,
            "vars" => {
                let variables = entries(value, &format!("`vars` of group {name}"))?;
                inventory.group(name).variables.extend(variables);
            }
            "children" => {
                for (child, data) in members(value, &format!("`children` of group {name}"))? {
                    inventory.add_child(name, &child);
                    read_group(&child, data, inventory)?;
                }
            }
            _ => {
                _ = inventory.skipped.insert(format!(
                    "`{key}` of group {name}: expected `hosts`, `children` or `vars`"
                ))
            }
        }
    }
    Ok(())
}

fn read_hosts(group: &str, hosts: Data, inventory: &mut Inventory) -> Result<(), String> {
    let subject = format!("`hosts` of group {group}");
    for (pattern, variables) in members(hosts, &subject)? {
        let variables = entries(variables, &format!("host {pattern}"))?;
        inventory
            .add_hosts(
                group,
                &pattern,
                &variables.into_iter().collect::<Variables>(),
            )
            .map_err(|cause| format!("{subject}: {cause}"))?;
    }
    Ok(())
}

fn entries(data: Data, subject: &str) -> Result<Vec<(String, Data)>, String> {
    match data {
        Data::Map(entries) => Ok(entries),
        Data::Null => Ok(Vec::new()),
        _ => Err(format!("{subject} must be a map")),
    }
}

/// The entries of a map, or the names in a list or a string.
fn members(data: Data, subject: &str) -> Result<Vec<(String, Data)>, String> {
    let names = match data {
        Data::List(names) => names,
        Data::Text(_) => vec![data],
        _ => return entries(data, subject),
    };
    let members = names.iter().map(|name| Some((name.to_text()?, Data::Null)));
    members
        .collect::<Option<_>>()
        .ok_or_else(|| format!("{subject} must be a map or a list of names"))
}
