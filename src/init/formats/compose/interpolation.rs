//! Compose's `${NAME:-default}` and its relatives, when no variable is set.

use std::collections::BTreeMap;

use serde_json::Value;

const MAX_NESTING: usize = 16;

/// A variable without a default stays as `${NAME}`. It is added to `unresolved`, with `true` if it is mandatory.
pub(super) fn apply(value: &mut Value, unresolved: &mut BTreeMap<String, bool>) {
    match value {
        Value::String(text) => *text = expand(text, 0, unresolved),
        Value::Array(items) => items.iter_mut().for_each(|item| apply(item, unresolved)),
        Value::Object(entries) => entries
            .values_mut()
            .for_each(|item| apply(item, unresolved)),
        _ => {}
    }
}

fn expand(text: &str, depth: usize, unresolved: &mut BTreeMap<String, bool>) -> String {
    let (mut expanded, mut rest) = (String::new(), text);
    while let Some((plain, tail)) = rest.split_once('$') {
        expanded.push_str(plain);
        if !tail.starts_with(|c: char| c.is_ascii_alphabetic() || "_{".contains(c)) {
            expanded.push('$');
            rest = tail.strip_prefix('$').unwrap_or(tail);
            continue;
        }
        let (reference, after) = tail
            .strip_prefix('{')
            .map_or_else(|| split_name(tail), split_at_brace);
        rest = after;
        let (name, modifier) = split_name(reference);
        match modifier.trim_start_matches(':').split_at_checked(1) {
            Some(("-", default)) if depth < MAX_NESTING => {
                expanded.push_str(&expand(default, depth + 1, unresolved))
            }
            Some(("+", _)) => {}
            other => {
                *unresolved.entry(name.to_owned()).or_default() |= matches!(other, Some(("?", _)));
                expanded.extend(["${", name, "}"]);
            }
        }
    }
    expanded + rest
}

fn split_name(text: &str) -> (&str, &str) {
    let end = text.find(|c: char| !c.is_ascii_alphanumeric() && c != '_');
    text.split_at(end.unwrap_or(text.len()))
}

fn split_at_brace(text: &str) -> (&str, &str) {
    let mut depth = 0;
    let is_closing = |c: char| {
        depth += i32::from(c == '{') - i32::from(c == '}');
        depth < 0
    };
    text.split_once(is_closing).unwrap_or((text, ""))
}
