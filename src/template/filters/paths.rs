//! Filters for paths and URLs. The path filters follow Python's `posixpath` and read no file system.

use minijinja::value::Kwargs;
use minijinja::{Error, State, Value};

use super::collections::{is_list, items};
use super::{Table, text};
use crate::template::explain::safe_error;

pub(super) const FILTERS: Table = &[
    ("basename", &[], |_, value, _| {
        Ok(split(&text(value)?).1.into())
    }),
    ("dirname", &[], |_, value, _| {
        Ok(split(&text(value)?).0.into())
    }),
    ("normpath", &[], |_, value, _| {
        Ok(normalize(&text(value)?).into())
    }),
    ("path_join", &[], path_join),
    ("relpath", &["start"], relpath),
    ("splitext", &[], splitext),
    ("urlsplit", &["query"], urlsplit),
];

pub(super) const TESTS: Table = &[("abs", &[], |_, value, _| {
    Ok(text(value)?.starts_with('/').into())
})];

fn split(path: &str) -> (&str, &str) {
    let (head, name) = path.split_at(path.rfind('/').map_or(0, |at| at + 1));
    match head.trim_end_matches('/') {
        "" => (head, name),
        directory => (directory, name),
    }
}

fn components(path: &str) -> Vec<&str> {
    let mut parts = Vec::new();
    for part in path.split('/').filter(|part| !matches!(*part, "" | ".")) {
        match (part, parts.last()) {
            ("..", Some(last)) if *last != ".." => _ = parts.pop(),
            ("..", None) if path.starts_with('/') => {}
            _ => parts.push(part),
        }
    }
    parts
}

fn normalize(path: &str) -> String {
    let parts = components(path).join("/");
    // POSIX gives exactly two leading slashes a meaning of their own.
    match path.len() - path.trim_start_matches('/').len() {
        0 if parts.is_empty() => ".".to_owned(),
        0 => parts,
        2 => format!("//{parts}"),
        _ => format!("/{parts}"),
    }
}

fn path_join(state: &mut State<'_, '_>, value: &Value, _: &Kwargs) -> Result<Value, Error> {
    if !is_list(value) {
        return Ok(text(value)?.into());
    }
    let mut path = camino::Utf8PathBuf::new();
    for part in items(state, value)? {
        let part = text(&part)?;
        super::charge(state, part.len())?;
        path.push(part);
    }
    Ok(path.into_string().into())
}

fn relpath(_: &mut State<'_, '_>, value: &Value, arguments: &Kwargs) -> Result<Value, Error> {
    let (path, start) = (text(value)?, arguments.get::<&str>("start")?);
    let (to, from) = (components(&path), components(start));
    let common = to
        .iter()
        .zip(&from)
        .take_while(|(one, other)| one == other)
        .count();
    if path.starts_with('/') != start.starts_with('/') || from.get(common) == Some(&"..") {
        return Err(safe_error(
            "`relpath`: the result would depend on the working directory; use absolute paths",
        ));
    }
    let up = from.iter().skip(common).map(|_| "..");
    Ok(normalize(
        &up.chain(to.into_iter().skip(common))
            .collect::<Vec<_>>()
            .join("/"),
    )
    .into())
}

fn splitext(_: &mut State<'_, '_>, value: &Value, _: &Kwargs) -> Result<Value, Error> {
    let path = text(value)?;
    let name = split(&path).1.trim_start_matches('.');
    let (stem, extension) =
        path.split_at(path.len() - name.rfind('.').map_or(0, |at| name.len() - at));
    Ok(vec![Value::from(stem), Value::from(extension)].into())
}

fn urlsplit(_: &mut State<'_, '_>, value: &Value, arguments: &Kwargs) -> Result<Value, Error> {
    let url = text(value)?;
    let (rest, fragment) = url.split_once('#').unwrap_or((&url, ""));
    let (rest, query) = rest.split_once('?').unwrap_or((rest, ""));
    let is_scheme = |name: &str| {
        name.starts_with(|c: char| c.is_ascii_alphabetic())
            && name
                .chars()
                .all(|c| c.is_ascii_alphanumeric() || "+-.".contains(c))
    };
    let (scheme, rest) = rest
        .split_once(':')
        .filter(|(name, _)| is_scheme(name))
        .unwrap_or(("", rest));
    let (netloc, path) = match rest.strip_prefix("//") {
        Some(rest) => rest.split_at(rest.find('/').unwrap_or(rest.len())),
        None => ("", rest),
    };
    let (login, address) = netloc
        .rsplit_once('@')
        .map_or((None, netloc), |(login, address)| (Some(login), address));
    let (host, port) = match address
        .strip_prefix('[')
        .and_then(|rest| rest.split_once(']'))
    {
        Some((host, rest)) => (host, rest.trim_start_matches(':')),
        None => address.split_once(':').unwrap_or((address, "")),
    };
    let port = (!port.is_empty()).then(|| port.parse::<u16>()).transpose();
    let port = port.map_err(|_| safe_error("`urlsplit`: the port is invalid"))?;
    let parts = Value::from_pairs([
        ("fragment", Value::from(fragment)),
        (
            "hostname",
            (!host.is_empty()).then(|| host.to_lowercase()).into(),
        ),
        ("netloc", netloc.into()),
        (
            "password",
            login
                .and_then(|login| Some(login.split_once(':')?.1))
                .into(),
        ),
        ("path", path.into()),
        ("port", port.into()),
        ("query", query.into()),
        ("scheme", scheme.to_lowercase().into()),
        (
            "username",
            login.and_then(|login| login.split(':').next()).into(),
        ),
    ]);
    match arguments.get::<Option<&str>>("query")? {
        None | Some("") => Ok(parts),
        Some(name) => Some(parts.get_attr(name)?)
            .filter(|part| !part.is_undefined())
            .ok_or_else(|| safe_error("`urlsplit`: unknown URL component")),
    }
}
