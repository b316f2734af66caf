//! Fixed error messages, which are safe to show after a template has read a secret.

use minijinja::value::ValueKind;
use minijinja::{Error, ErrorKind, State, Value};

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
    match (value.kind(), method) {
        (ValueKind::Seq | ValueKind::Iterable, "append" | "extend" | "insert") => {
            Err(safe_error(LIST_MUTATION))
        }
        (ValueKind::Map, "update") => Err(safe_error(MAP_MUTATION)),
        _ => minijinja_contrib::pycompat::unknown_method_callback(state, value, method, arguments),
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
