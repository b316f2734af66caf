//! Filters and tests that search with regular expressions.

use minijinja::value::Kwargs;
use minijinja::{Error, State, Value};
use regex::{Match, Regex, RegexBuilder};

use super::collections::items;
use super::{Table, flag, text};
use crate::template::explain::safe_error;

/// The steps charged for compiling a pattern.
const REGEX_STEPS: u64 = 200;

pub(super) const FILTERS: Table = &[
    ("regex_escape", &["re_type"], escape),
    (
        "regex_findall",
        &["regex", "multiline", "ignorecase"],
        find_all,
    ),
    ("regex_search", &["regex", "*"], search),
];

pub(super) const TESTS: Table = &[
    (
        "match",
        &["pattern", "ignorecase", "multiline"],
        |state, value, arguments| matches(state, value, arguments, "match"),
    ),
    (
        "regex",
        &["pattern", "ignorecase", "multiline", "match_type"],
        |state, value, arguments| {
            matches(
                state,
                value,
                arguments,
                arguments
                    .get::<Option<&str>>("match_type")?
                    .unwrap_or("search"),
            )
        },
    ),
    (
        "search",
        &["pattern", "ignorecase", "multiline"],
        |state, value, arguments| matches(state, value, arguments, "search"),
    ),
];

pub(super) fn compile(
    state: &State<'_, '_>,
    pattern: &str,
    arguments: &Kwargs,
) -> Result<Regex, Error> {
    state.consume_fuel(REGEX_STEPS)?;
    RegexBuilder::new(pattern)
        .case_insensitive(flag(arguments, "ignorecase")?)
        .multi_line(flag(arguments, "multiline")?)
        .build()
        .map_err(|_| {
            safe_error("the pattern is invalid, too large, or uses look-around or a backreference")
        })
}

fn matches(
    state: &State<'_, '_>,
    value: &Value,
    arguments: &Kwargs,
    method: &str,
) -> Result<Value, Error> {
    let pattern: &str = arguments.get("pattern")?;
    let pattern = match method {
        "search" => pattern.to_owned(),
        "match" => format!(r"\A(?:{pattern})"),
        "fullmatch" => format!(r"\A(?:{pattern})\z"),
        _ => {
            return Err(safe_error(
                "`regex`: `match_type` must be search, match or fullmatch",
            ));
        }
    };
    Ok(compile(state, &pattern, arguments)?
        .is_match(&text(value)?)
        .into())
}

fn escape(_: &mut State<'_, '_>, value: &Value, arguments: &Kwargs) -> Result<Value, Error> {
    let special = match arguments.get::<Option<&str>>("re_type")? {
        None | Some("python") => "()[]{}?*+-|^$\\.&~# \t\n\r\x0b\x0c",
        Some("posix_basic") => "[].^$*\\",
        Some(_) => {
            return Err(safe_error(
                "`regex_escape`: `re_type` must be python or posix_basic",
            ));
        }
    };
    let text = text(value)?;
    let escaped = text
        .chars()
        .flat_map(|c| special.contains(c).then_some('\\').into_iter().chain([c]));
    Ok(escaped.collect::<String>().into())
}

fn find_all(state: &mut State<'_, '_>, value: &Value, arguments: &Kwargs) -> Result<Value, Error> {
    let regex = compile(state, arguments.get("regex")?, arguments)?;
    let group = |found: Option<Match<'_>>| Value::from(found.map_or("", |found| found.as_str()));
    let mut all = Vec::new();
    for groups in regex.captures_iter(&text(value)?) {
        state.consume_fuel(groups.len() as u64)?;
        all.push(match groups.len() {
            count @ (1 | 2) => group(groups.get(count - 1)),
            _ => groups.iter().skip(1).map(group).collect::<Vec<_>>().into(),
        });
    }
    Ok(all.into())
}

fn search(state: &mut State<'_, '_>, value: &Value, arguments: &Kwargs) -> Result<Value, Error> {
    let regex = compile(state, arguments.get("regex")?, arguments)?;
    let index = |reference: &Value| {
        let name = reference.as_str()?.strip_prefix('\\')?;
        match name
            .strip_prefix("g<")
            .and_then(|name| name.strip_suffix('>'))
        {
            Some(name) => regex.capture_names().position(|known| known == Some(name)),
            None => name
                .parse()
                .ok()
                .filter(|number| *number < regex.captures_len()),
        }
    };
    let wanted: Option<Vec<usize>> = items(state, &arguments.get("*")?)?
        .iter()
        .map(index)
        .collect();
    let wanted = wanted.ok_or_else(|| {
        safe_error(r"`regex_search`: unknown group; write the first group as '\\1'")
    })?;
    let text = text(value)?;
    let Some(groups) = regex.captures(&text) else {
        return Ok(Value::from(()));
    };
    let group = |index| Value::from(groups.get(index).map(|found| found.as_str()));
    Ok(if wanted.is_empty() {
        group(0)
    } else {
        wanted.into_iter().map(group).collect::<Vec<_>>().into()
    })
}
