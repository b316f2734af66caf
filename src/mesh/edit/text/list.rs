//! Edits a list while preserving its formatting.

use toml_edit::{Array, Value};

/// Formats `new` like `old`. Retained elements keep their order and comments.
pub(super) fn merged(old: &str, new: Array) -> Array {
    let Ok(Value::Array(mut list)) = old.parse::<Value>() else {
        return new;
    };
    let wanted: Vec<&str> = new.iter().filter_map(Value::as_str).collect();
    let mut at = 0;
    while let Some(value) = list.get(at) {
        if value.as_str().is_some_and(|text| wanted.contains(&text)) {
            at = at.saturating_add(1);
            continue;
        }
        // `toml_edit` stores an element's trailing comment in the next element's prefix. Keep the comment in this
        // element's prefix and drop the one in the next.
        let before = prefix(value).to_owned();
        list.remove(at);
        let joined = |next: &str| match (before.rfind('\n'), next.find('\n')) {
            (Some(line), Some(rest)) => {
                let (line, rest) = (before.get(..line), next.get(rest..));
                line.zip(rest).map(|(line, rest)| format!("{line}{rest}"))
            }
            _ => None,
        };
        if let Some(next) = list.get_mut(at) {
            if let Some(joined) = joined(prefix(next)) {
                next.decor_mut().set_prefix(joined);
            }
        } else if let Some(joined) = joined(list.trailing().as_str().unwrap_or("")) {
            list.set_trailing(joined);
        }
    }
    let line = list
        .iter()
        .map(prefix)
        .find_map(|prefix| prefix.rfind('\n').and_then(|at| prefix.get(at..)))
        .map(str::to_owned);
    for text in wanted {
        if list.iter().any(|known| known.as_str() == Some(text)) {
            continue;
        }
        let Some(line) = &line else {
            list.push(text);
            continue;
        };
        let last = list.len().saturating_sub(1);
        if !list.trailing_comma()
            && let Some(last) = list.get_mut(last)
        {
            let after = last.decor().suffix().and_then(|suffix| suffix.as_str());
            let after = after.unwrap_or("").to_owned();
            last.decor_mut().set_suffix("");
            list.set_trailing(after);
        }
        // A comment on the line of the last element stays on that line.
        let trailing = list.trailing().as_str().unwrap_or("").to_owned();
        let end = trailing.find('\n').unwrap_or(trailing.len());
        let (comment, rest) = trailing.split_at_checked(end).unwrap_or(("", "\n"));
        let mut value = Value::from(text);
        value.decor_mut().set_prefix(format!("{comment}{line}"));
        list.push_formatted(value);
        list.set_trailing(rest);
    }
    list
}

fn prefix(value: &Value) -> &str {
    let prefix = value.decor().prefix();
    prefix.and_then(|prefix| prefix.as_str()).unwrap_or("")
}
