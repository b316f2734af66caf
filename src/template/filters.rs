//! Filters and tests that templates written for Ansible expect.

mod collections;
mod comment;
mod encodings;
mod paths;
mod patterns;
mod scalars;
mod versions;

use std::fmt::Write as _;

use base64::Engine as _;
use base64::engine::general_purpose::{STANDARD, URL_SAFE};
use minijinja::value::{Kwargs, Rest, ValueKind, ValueOrKwargs};
use minijinja::{Error, ErrorKind, State, Value};

use self::encodings::with_defaults;
use super::error::TemplateError;
use super::explain::safe_error;
use super::limits::{BYTES_PER_STEP, Limit, MAX_BYTES};
use super::registry::{Registry, Undefined};
use crate::types::{shell, yaml};

type Filter = fn(&mut State<'_, '_>, &Value, &Kwargs) -> Result<Value, Error>;

/// Filters or tests, with the names of their positional parameters. A last parameter `*` gets a list of the remaining ones.
type Table = &'static [(&'static str, &'static [&'static str], Filter)];

const FILTERS: Table = &[
    ("b64decode", &[], b64decode),
    ("b64encode", &[], b64encode),
    ("bool", &[], to_bool),
    ("quote", &[], quote),
    (
        "regex_replace",
        &["pattern", "replacement", "ignorecase", "multiline", "count"],
        regex_replace,
    ),
    ("to_json", &[], to_json),
    ("to_yaml", &[], to_yaml),
    (
        "truncate",
        &["length", "killwords", "end", "leeway"],
        truncate,
    ),
    (
        "wordwrap",
        &[
            "width",
            "break_long_words",
            "wrapstring",
            "break_on_hyphens",
        ],
        wordwrap,
    ),
];

const MAX_INDENT: usize = 64;

pub(super) fn register(registry: &mut Registry) {
    let filters = [
        FILTERS,
        collections::FILTERS,
        comment::FILTERS,
        encodings::FILTERS,
        paths::FILTERS,
        patterns::FILTERS,
        scalars::FILTERS,
    ];
    for &(name, parameters, filter) in filters.into_iter().flatten() {
        registry.add_filter(Undefined::Refused, name, callable(parameters, filter));
    }
    let tests = [
        collections::TESTS,
        paths::TESTS,
        patterns::TESTS,
        scalars::TESTS,
        versions::TESTS,
    ];
    for &(name, parameters, test) in tests.into_iter().flatten() {
        registry.add_test(Undefined::Refused, name, callable(parameters, test));
    }
    registry.add_filter(Undefined::Allowed, "ternary", scalars::ternary);
    registry
        .engine
        .add_global("ansible_managed", "Managed by grid");
}

fn callable(
    parameters: &'static [&'static str],
    filter: Filter,
) -> impl Fn(&mut State<'_, '_>, &Value, Rest<ValueOrKwargs>) -> Result<Value, Error> + Send + Sync
{
    move |state, value, arguments| {
        let arguments = by_name(parameters, arguments.0)?;
        let result = filter(state, defined(value)?, &arguments)?;
        arguments.assert_all_used()?;
        let texts = [value, &result].into_iter().filter_map(Value::as_str);
        charge(state, texts.map(str::len).sum())?;
        Ok(result)
    }
}

/// Counts the processing of `bytes` towards the step limit.
fn charge(state: &State<'_, '_>, bytes: usize) -> Result<(), Error> {
    state.consume_fuel((bytes / BYTES_PER_STEP) as u64)
}

/// Names the positional arguments, since Python accepts each argument in either form.
fn by_name(parameters: &[&str], arguments: Vec<ValueOrKwargs>) -> Result<Kwargs, Error> {
    let mut named: Vec<(String, Value)> = Vec::new();
    let mut rest = parameters.contains(&"*").then(Vec::new);
    let mut parameters = parameters.iter().filter(|name| **name != "*");
    for argument in arguments {
        let argument = argument.into_value();
        if argument.is_kwargs() {
            for key in argument.try_iter()? {
                named.push((key.to_string(), defined(&argument.get_item(&key)?)?.clone()));
            }
        } else if let Some(name) = parameters.next() {
            named.push(((*name).to_owned(), defined(&argument)?.clone()));
        } else {
            rest.as_mut()
                .ok_or(ErrorKind::TooManyArguments)?
                .push(argument);
        }
    }
    named.extend(rest.map(|rest| ("*".to_owned(), rest.into())));
    Ok(named.into_iter().collect())
}

fn defined(value: &Value) -> Result<&Value, Error> {
    if value.is_undefined() {
        Err(ErrorKind::UndefinedError.into())
    } else {
        Ok(value)
    }
}

fn is_collection(value: &Value) -> bool {
    matches!(
        value.kind(),
        ValueKind::Map | ValueKind::Seq | ValueKind::Iterable
    )
}

fn text(value: &Value) -> Result<String, Error> {
    if is_collection(value) {
        return Err(safe_error("this filter takes a string, not a list or map"));
    }
    Ok(if value.is_none() {
        String::new()
    } else {
        value.to_string()
    })
}

fn flag(arguments: &Kwargs, name: &str) -> Result<bool, Error> {
    Ok(arguments.get::<Option<bool>>(name)?.unwrap_or(false))
}

fn b64encode(_: &mut State<'_, '_>, value: &Value, arguments: &Kwargs) -> Result<Value, Error> {
    let alphabet = if flag(arguments, "urlsafe")? {
        URL_SAFE
    } else {
        STANDARD
    };
    Ok(alphabet.encode(text(value)?).into())
}

fn b64decode(_: &mut State<'_, '_>, value: &Value, arguments: &Kwargs) -> Result<Value, Error> {
    let alphabet = if flag(arguments, "urlsafe")? {
        URL_SAFE
    } else {
        STANDARD
    };
    let encoded: String = text(value)?.split_ascii_whitespace().collect();
    let bytes = alphabet
        .decode(encoded)
        .map_err(|_| safe_error("`b64decode`: the value is not valid base64"))?;
    let decoded = String::from_utf8(bytes)
        .map_err(|_| safe_error("`b64decode`: the decoded value is not UTF-8 text"))?;
    Ok(decoded.into())
}

impl TemplateError {
    /// Whether a value could not be decoded, which is expected of a placeholder.
    pub(crate) fn is_decoding(&self) -> bool {
        ["`b64decode`", "`from_json`"]
            .iter()
            .any(|filter| self.why.starts_with(filter))
    }
}

/// Other non-empty strings stay true, as in 0.1.0.
fn to_bool(_: &mut State<'_, '_>, value: &Value, _: &Kwargs) -> Result<Value, Error> {
    let is_no = |text: &str| {
        ["no", "off", "false", "0"]
            .iter()
            .any(|no| text.eq_ignore_ascii_case(no))
    };
    Ok((value.is_true() && !value.as_str().is_some_and(is_no)).into())
}

fn quote(_: &mut State<'_, '_>, value: &Value, _: &Kwargs) -> Result<Value, Error> {
    let text = text(value)?;
    let is_plain = |c: char| c.is_ascii_alphanumeric() || "_@%+=:,./-".contains(c);
    Ok(if !text.is_empty() && text.chars().all(is_plain) {
        text.into()
    } else {
        shell::quote(&text).into()
    })
}

fn regex_replace(
    state: &mut State<'_, '_>,
    value: &Value,
    arguments: &Kwargs,
) -> Result<Value, Error> {
    let regex = patterns::compile(state, arguments.get("pattern")?, arguments)?;
    let replacement = arguments.get::<Option<&str>>("replacement")?.unwrap_or("");
    let replacement = python_replacement(replacement, &regex).ok_or_else(|| {
        safe_error(r"`regex_replace`: the replacement has an unknown group or escape; write the first group as '\\1'")
    })?;
    let count = arguments
        .get::<Option<usize>>("count")?
        .filter(|count| *count > 0);
    let (text, mut out, mut copied) = (text(value)?, String::new(), 0);
    for groups in regex.captures_iter(&text).take(count.unwrap_or(usize::MAX)) {
        let found = groups.get_match();
        out.push_str(text.get(copied..found.start()).unwrap_or(""));
        groups.expand(&replacement, &mut out);
        copied = found.end();
        if out.len() > MAX_BYTES {
            return Err(Limit::StringSize.into());
        }
    }
    out.push_str(text.get(copied..).unwrap_or(""));
    Ok(out.into())
}

/// Converts the replacement syntax of Python's `re.sub` to that of the regex crate.
fn python_replacement(python: &str, regex: &regex::Regex) -> Option<String> {
    let group = |name: String| {
        let exists = match name.parse::<usize>() {
            Ok(number) => number < regex.captures_len(),
            Err(_) => regex.capture_names().flatten().any(|known| known == name),
        };
        exists.then(|| format!("${{{name}}}"))
    };
    let mut out = String::new();
    let mut chars = python.chars().peekable();
    while let Some(c) = chars.next() {
        match c {
            '$' => out.push_str("$$"),
            // '\1' in a template is an octal escape, but is always meant as a group.
            '\u{1}'..='\u{7}' => return None,
            '\\' => match chars.next()? {
                first @ '1'..='9' => {
                    let second = chars.next_if(char::is_ascii_digit);
                    out += &group(std::iter::once(first).chain(second).collect())?;
                }
                'g' => {
                    chars.next_if_eq(&'<')?;
                    out += &group(chars.by_ref().take_while(|c| *c != '>').collect())?;
                }
                'n' => out.push('\n'),
                'r' => out.push('\r'),
                't' => out.push('\t'),
                '\\' => out.push('\\'),
                '$' => out.push_str("\\$$"),
                other if other.is_ascii_alphanumeric() => return None,
                other => out.extend(['\\', other]),
            },
            _ => out.push(c),
        }
    }
    Some(out)
}

/// Copies a value for serialization, refusing undefined items, which would become `null`.
fn serializable(
    state: &State<'_, '_>,
    value: &Value,
    sort: bool,
    depth: usize,
) -> Result<Value, Error> {
    state.consume_fuel(1)?;
    if depth > super::limits::MAX_VALUE_DEPTH {
        return Err(Limit::ValueDepth.into());
    }
    let inner = |item: Value| serializable(state, &item, sort, depth + 1);
    if value.kind() == ValueKind::Map {
        let mut keys: Vec<Value> = value.try_iter()?.collect();
        if sort {
            keys.sort();
        }
        let pairs = keys
            .into_iter()
            .map(|key| Ok((key.clone(), inner(value.get_item(&key)?)?)));
        Ok(Value::from_pairs(pairs.collect::<Result<Vec<_>, Error>>()?))
    } else if is_collection(value) {
        Ok(value
            .try_iter()?
            .map(inner)
            .collect::<Result<Vec<_>, _>>()?
            .into())
    } else {
        defined(value).cloned()
    }
}

/// Unlike `tojson`, leaves HTML's special characters alone and escapes non-ASCII ones.
fn to_json(state: &mut State<'_, '_>, value: &Value, arguments: &Kwargs) -> Result<Value, Error> {
    let mut input = vec![serializable(
        state,
        value,
        flag(arguments, "sort_keys")?,
        0,
    )?];
    let indent = arguments.get::<Option<usize>>("indent")?;
    input.extend(indent.map(|indent| Value::from(indent.min(MAX_INDENT))));
    let ascii = arguments
        .get::<Option<bool>>("ensure_ascii")?
        .unwrap_or(true);
    let json = state.apply_filter("tojson", &input)?.to_string();
    let unescape = |part: &str| {
        let escapes =
            ['<', '>', '&', '\''].map(|c| (format!("\\u{:04x}", u32::from(c)), c.to_string()));
        escapes
            .iter()
            .fold(part.to_owned(), |part, (escape, c)| part.replace(escape, c))
    };
    let parts: Vec<String> = json.split(r"\\").map(unescape).collect();
    let mut out = String::new();
    for c in parts.join(r"\\").chars() {
        if c.is_ascii() || !ascii {
            out.push(c);
        } else {
            for unit in c.encode_utf16(&mut [0; 2]) {
                let _ = write!(out, "\\u{unit:04x}");
            }
        }
    }
    Ok(out.into())
}

/// A list or map of scalars takes one line, as in Ansible, so that it can follow `key: `.
fn to_yaml(state: &mut State<'_, '_>, value: &Value, arguments: &Kwargs) -> Result<Value, Error> {
    // These affect only the layout.
    for ignored in ["indent", "width"] {
        arguments.get::<Option<usize>>(ignored)?;
    }
    arguments.get::<Option<bool>>("sort_keys")?;
    let flow = arguments.get::<Option<bool>>("default_flow_style")?;
    let value = serializable(state, value, true, 0)?;
    let json = state.apply_filter("tojson", &[value])?.to_string();
    let data = serde_json::from_str(&json)
        .map_err(|_| safe_error("`to_yaml`: the value cannot be serialized"))?;
    Ok(if flow.unwrap_or_else(|| yaml::is_flat(&data)) {
        (yaml::flow(&data) + "\n").into()
    } else {
        yaml::document(&data).into()
    })
}

fn truncate(state: &mut State<'_, '_>, value: &Value, arguments: &Kwargs) -> Result<Value, Error> {
    // The library adds these without checking for overflow.
    for name in ["length", "leeway"] {
        arguments.get::<Option<i32>>(name)?;
    }
    minijinja_contrib::filters::truncate(state, &text(value)?.into(), with_defaults(arguments, [])?)
}

fn wordwrap(_: &mut State<'_, '_>, value: &Value, arguments: &Kwargs) -> Result<Value, Error> {
    let text = text(value)?;
    let separator = arguments
        .get::<Option<&str>>("wrapstring")?
        .map_or(1, str::len);
    if text.len().saturating_mul(separator) > MAX_BYTES {
        return Err(Limit::StringSize.into());
    }
    minijinja_contrib::filters::wordwrap(&text.into(), with_defaults(arguments, [])?)
}
