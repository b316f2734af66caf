//! Fixed error messages, which are safe to show after a template has read a secret.

use minijinja::value::ValueKind;
use minijinja::{Error, ErrorKind, State, Value};

use super::limits::{Limit, MAX_BYTES};
use super::undefined::{Undefined, defined};

const PERCENT_FORMAT: &str = r#"`%` does not format strings; use `"%s:%d" | format(a, b)`"#;
const LIST_MUTATION: &str = "lists cannot be modified; use `{% set ns = namespace(all=[]) %}`, then \
                             `{% set ns.all = ns.all + [item] %}`";
const MAP_MUTATION: &str = "maps cannot be modified; use `dict(map, key=value)`";

#[derive(Debug, thiserror::Error)]
#[error("{0}")]
struct SafeMessage(&'static str);

pub(super) fn safe_error(message: &'static str) -> Error {
    Error::from(ErrorKind::InvalidOperation).with_source(SafeMessage(message))
}

/// Calls a Python method, or names the equivalent of one that modifies its object.
pub(super) fn python_method(
    state: &mut State<'_, '_>,
    value: &Value,
    method: &str,
    arguments: &[Value],
) -> Result<Value, Error> {
    match (value.kind(), method, arguments) {
        // The default matters only if the key is absent.
        (ValueKind::Map, "get", [key, default]) if default.is_undefined() => {
            defined(state, key)?;
            let found = value.get_item(key)?;
            return Ok(if found.is_undefined() {
                default.clone()
            } else {
                found
            });
        }
        (ValueKind::Map, "get", _) => Undefined::Nested.check(state, arguments)?,
        _ => Undefined::Refused.check(state, arguments)?,
    }
    if let ("format", Some(format)) = (method, value.as_str()) {
        check_widths(format)?;
    }
    match (value.kind(), method) {
        (ValueKind::Seq | ValueKind::Iterable, "append" | "extend" | "insert") => {
            Err(safe_error(LIST_MUTATION))
        }
        (ValueKind::Map, "update") => Err(safe_error(MAP_MUTATION)),
        _ => minijinja_contrib::pycompat::unknown_method_callback(state, value, method, arguments),
    }
}

/// Bounds the padding of `str.format`, which the engine allocates before it charges for it.
fn check_widths(format: &str) -> Result<(), Error> {
    let format = format.replace("{{", "");
    let fields = format.split('{').skip(1);
    let specifications =
        fields.filter_map(|field| Some(field.split_once('}')?.0.split_once(':')?.1));
    let numbers = specifications.flat_map(|text| text.split(|c: char| !c.is_ascii_digit()));
    let total = numbers
        .filter(|number| !number.is_empty())
        .fold(0, |total: usize, number| {
            total.saturating_add(number.parse().unwrap_or(usize::MAX))
        });
    if total > MAX_BYTES {
        Err(Limit::StringSize.into())
    } else {
        Ok(())
    }
}

/// The fixed message for `error`, if it has one.
pub(super) fn explain(error: &Error) -> Option<&'static str> {
    let detail = error.detail().unwrap_or("");
    if detail.starts_with("tried to use % operator on unsupported types string ") {
        return Some(PERCENT_FORMAT);
    }
    let source = std::error::Error::source(error)?;
    Some(source.downcast_ref::<SafeMessage>()?.0)
}
