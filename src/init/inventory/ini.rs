//! Reads an INI inventory. Errors do not quote the line, which may contain a password.

use std::collections::{BTreeMap, BTreeSet};

use super::{ALL, Inventory, UNGROUPED, Variables, python};

#[derive(Clone, Copy, PartialEq, Eq)]
enum Section {
    Hosts,
    Children,
    Variables,
}

pub(super) fn read(text: &str, inventory: &mut Inventory) -> Result<(), String> {
    let (mut group, mut section) = (UNGROUPED, Section::Hosts);
    let mut declared = BTreeSet::from([ALL, UNGROUPED]);
    // The first line that refers to each group.
    let mut references = BTreeMap::new();
    for (line, number) in text.lines().map(str::trim).zip(1..) {
        if line.is_empty() || line.starts_with(['#', ';']) {
            continue;
        }
        let error = |cause: &str| format!("line {number}: {cause}");
        let code = line.split('#').next().unwrap_or(line).trim_end();
        if let Some(title) = code
            .strip_prefix('[')
            .and_then(|rest| rest.strip_suffix(']'))
            .filter(|title| !title.contains(']'))
        {
            (group, section) = header(title)
                .ok_or_else(|| error("expected [GROUP], [GROUP:children] or [GROUP:vars]"))?;
            inventory.group(group);
            match section {
                Section::Variables => _ = references.entry(group).or_insert(number),
                _ => _ = declared.insert(group),
            }
            continue;
        }
        match section {
            Section::Hosts => {
                let (pattern, variables) = host(line).map_err(error)?;
                inventory
                    .add_hosts(group, &pattern, &variables)
                    .map_err(|cause| error(&cause))?;
            }
            Section::Children if is_group_name(code) => {
                inventory.add_child(group, code);
                references.entry(code).or_insert(number);
            }
            Section::Children => return Err(error("expected a group name")),
            Section::Variables => {
                let (name, value) = line
                    .split_once('=')
                    .ok_or_else(|| error("expected NAME=VALUE"))?;
                inventory
                    .group(group)
                    .variables
                    .insert(name.trim().to_owned(), python::value(value.trim()));
            }
        }
    }
    match references
        .iter()
        .find(|(name, _)| !declared.contains(*name))
    {
        Some((name, number)) => Err(format!(
            "line {number}: group {name} has no [{name}] or [{name}:children] section"
        )),
        None => Ok(()),
    }
}

fn is_group_name(text: &str) -> bool {
    !text.is_empty() && !text.contains(|c: char| c.is_whitespace() || c == ':' || c == ']')
}

fn header(title: &str) -> Option<(&str, Section)> {
    let (name, section) = match title.split_once(':').unwrap_or((title, "hosts")) {
        (name, "hosts") => (name, Section::Hosts),
        (name, "children") => (name, Section::Children),
        (name, "vars") => (name, Section::Variables),
        _ => return None,
    };
    is_group_name(name).then_some((name, section))
}

fn host(line: &str) -> Result<(String, Variables), &'static str> {
    let mut words = words(line).ok_or("a quotation is not closed")?.into_iter();
    let pattern = words.next().unwrap_or_default();
    let variables = words.map(|word| {
        let (name, value) = word.split_once('=').filter(|(name, _)| !name.is_empty())?;
        Some((name.to_owned(), python::value(value)))
    });
    let variables = variables.collect::<Option<_>>();
    Ok((
        pattern,
        variables.ok_or("expected NAME=VALUE after the host; put a value with spaces in quotes")?,
    ))
}

/// Splits as Python's `shlex` does. Unlike in a shell, `#` starts a comment even inside a word.
fn words(line: &str) -> Option<Vec<String>> {
    let (mut words, mut word, mut quote) = (Vec::new(), None::<String>, None);
    let mut chars = line.chars().peekable();
    while let Some(c) = chars.next() {
        match (c, quote) {
            ('#', None) => break,
            (' ' | '\t', None) => words.extend(word.take()),
            ('\'' | '"', None) => quote = Some(c),
            _ if quote == Some(c) => quote = None,
            ('\\', None) => word.get_or_insert_default().push(chars.next()?),
            ('\\', Some('"')) => {
                let escaped = chars.next_if(|next| matches!(next, '"' | '\\'));
                word.get_or_insert_default().push(escaped.unwrap_or(c));
            }
            _ => word.get_or_insert_default().push(c),
        }
    }
    words.extend(word);
    quote.is_none().then_some(words)
}
