//! The `version` test.

use std::cmp::Ordering;

use minijinja::value::Kwargs;
use minijinja::{Error, State, Value};

use super::{Table, flag, text};
use crate::template::explain::safe_error;

const PARAMETERS: &[&str] = &["version", "operator", "strict", "version_type"];

pub(super) const TESTS: Table = &[
    ("version", PARAMETERS, version),
    ("version_compare", PARAMETERS, version),
];

fn version(_: &mut State<'_, '_>, value: &Value, arguments: &Kwargs) -> Result<Value, Error> {
    let (own, other) = (text(value)?, text(&arguments.get("version")?)?);
    let default = if flag(arguments, "strict")? {
        "strict"
    } else {
        "loose"
    };
    let order = match arguments
        .get::<Option<&str>>("version_type")?
        .unwrap_or(default)
    {
        _ if own.is_empty() || other.is_empty() => {
            return Err(safe_error("`version`: a version is empty"));
        }
        "loose" => compare_loose(&own, &other),
        "strict" => strict(&own)
            .zip(strict(&other))
            .map(|(own, other)| own.cmp(&other)),
        "semver" | "semantic" => {
            let [own, other] = [own, other].map(|text| semver::Version::parse(&text).ok());
            own.zip(other)
                .map(|(own, other)| own.cmp_precedence(&other))
        }
        _ => {
            return Err(safe_error(
                "`version`: `version_type` must be loose, strict or semver",
            ));
        }
    };
    let order = order.ok_or_else(|| {
        safe_error("`version`: a version is invalid, or has letters where the other has a number")
    })?;
    Ok(Value::from(
        match arguments.get::<Option<&str>>("operator")?.unwrap_or("eq") {
            "==" | "=" | "eq" => order.is_eq(),
            "!=" | "<>" | "ne" => order.is_ne(),
            "<" | "lt" => order.is_lt(),
            "<=" | "le" => order.is_le(),
            ">" | "gt" => order.is_gt(),
            ">=" | "ge" => order.is_ge(),
            _ => {
                return Err(safe_error(
                    "`version`: the operator must be <, <=, ==, !=, >= or >",
                ));
            }
        },
    ))
}

/// Compares runs of digits as numbers, and other runs as text. `None` if a number meets text.
fn compare_loose(own: &str, other: &str) -> Option<Ordering> {
    fn runs(version: &str) -> impl Iterator<Item = &[u8]> {
        let class = |byte: &u8| (byte.is_ascii_digit(), byte.is_ascii_lowercase());
        let parts = version.as_bytes().split(|byte| *byte == b'.');
        parts.flat_map(move |part| part.chunk_by(move |one, next| class(one) == class(next)))
    }
    let number = |run| std::str::from_utf8(run).ok()?.parse::<u128>().ok();
    for (own, other) in runs(own).zip(runs(other)) {
        let order = match (number(own), number(other)) {
            (Some(own), Some(other)) => own.cmp(&other),
            (None, None) => own.cmp(other),
            _ => return None,
        };
        if order.is_ne() {
            return Some(order);
        }
    }
    Some(runs(own).count().cmp(&runs(other).count()))
}

/// The sort key of `MAJOR.MINOR[.PATCH][aN|bN]`.
fn strict(version: &str) -> Option<([u64; 3], char, u64)> {
    let (release, stage, serial) = match version.split_once(['a', 'b']) {
        Some((release, serial)) => (
            release,
            if version.contains('a') { 'a' } else { 'b' },
            serial.parse().ok()?,
        ),
        None => (version, 'z', 0),
    };
    let numbers: Option<Vec<u64>> = release.split('.').map(|part| part.parse().ok()).collect();
    match *numbers?.as_slice() {
        [major, minor] => Some(([major, minor, 0], stage, serial)),
        [major, minor, patch] => Some(([major, minor, patch], stage, serial)),
        _ => None,
    }
}
