//! Filters and tests for numbers, truth values and types.

use minijinja::value::{Kwargs, ValueKind};
use minijinja::{Error, State, Value};

use super::{Table, flag, text};
use crate::template::explain::safe_error;
use crate::template::registry::defined;

/// Each unit is 1,024 times the one before.
const UNITS: &str = "BKMGTPEZY";

pub(super) const FILTERS: Table = &[
    ("human_readable", &[], human_readable),
    ("human_to_bytes", &["default_unit"], human_to_bytes),
    ("log", &["base"], |_, value, arguments| {
        let value = number(value)?;
        finite(match arguments.get::<Option<f64>>("base")? {
            None => value.ln(),
            Some(10.0) => value.log10(),
            Some(base) => value.log(base),
        })
    }),
    // Every filter refuses an undefined value, and the usual error names it.
    ("mandatory", &["msg"], |_, value, arguments| {
        arguments.get::<Option<&str>>("msg").map(|_| value.clone())
    }),
    ("pow", &["y"], |_, value, arguments| {
        finite(number(value)?.powf(arguments.get("y")?))
    }),
    ("root", &["base"], |_, value, arguments| {
        finite(number(value)?.powf(arguments.get::<Option<f64>>("base")?.unwrap_or(2.0).recip()))
    }),
    ("type_debug", &[], |_, value, _| {
        Ok(python_type(value).into())
    }),
];

pub(super) const TESTS: Table = &[
    ("falsy", &["convert_bool"], |_, value, arguments| {
        Ok((!is_truthy(value, arguments)?).into())
    }),
    ("truthy", &["convert_bool"], |_, value, arguments| {
        Ok(is_truthy(value, arguments)?.into())
    }),
];

/// The branch that is not chosen may be undefined.
pub(super) fn ternary(
    state: &mut State<'_, '_>,
    condition: Value,
    yes: Value,
    no: Value,
    none: Option<Value>,
) -> Result<Value, Error> {
    defined(state, &condition)?;
    Ok(match none {
        Some(none) if condition.is_none() => none,
        _ if condition.is_true() => yes,
        _ => no,
    })
}

fn is_truthy(value: &Value, arguments: &Kwargs) -> Result<bool, Error> {
    let is_no = |text: &str| {
        ["n", "no", "off", "0", "false", "f"].contains(&text.trim().to_lowercase().as_str())
    };
    let is_converted = flag(arguments, "convert_bool")? && value.as_str().is_some_and(is_no);
    Ok(value.is_true() && !is_converted)
}

fn python_type(value: &Value) -> &'static str {
    match value.kind() {
        ValueKind::None => "NoneType",
        ValueKind::Bool => "bool",
        ValueKind::Number if value.is_integer() => "int",
        ValueKind::Number => "float",
        ValueKind::Seq | ValueKind::Iterable => "list",
        ValueKind::Map => "dict",
        _ => "str",
    }
}

fn number(value: &Value) -> Result<f64, Error> {
    f64::try_from(value.clone()).map_err(|_| safe_error("this filter takes a number"))
}

fn finite(result: f64) -> Result<Value, Error> {
    if result.is_finite() {
        Ok(result.into())
    } else {
        Err(safe_error("the result is not a finite number"))
    }
}

fn human_readable(
    _: &mut State<'_, '_>,
    value: &Value,
    arguments: &Kwargs,
) -> Result<Value, Error> {
    let (size, wanted) = (
        number(value)?,
        arguments
            .get::<Option<&str>>("unit")?
            .map(str::to_uppercase),
    );
    let units = UNITS
        .chars()
        .zip(0..)
        .map(|(unit, power)| (unit, 1024_f64.powi(power)));
    let fitting = units.filter(|(unit, factor)| {
        wanted
            .as_ref()
            .map_or(size >= *factor, |wanted| wanted.starts_with(*unit))
    });
    Ok(Value::from(
        match (
            fitting.last().unwrap_or(('B', 1.0)),
            flag(arguments, "isbits")?,
        ) {
            (('B', _), true) => format!("{size:.2} bits"),
            (('B', _), false) => format!("{size:.2} Bytes"),
            ((unit, factor), true) => format!("{:.2} {unit}b", size / factor),
            ((unit, factor), false) => format!("{:.2} {unit}B", size / factor),
        },
    ))
}

fn human_to_bytes(
    _: &mut State<'_, '_>,
    value: &Value,
    arguments: &Kwargs,
) -> Result<Value, Error> {
    let invalid = || safe_error("`human_to_bytes`: expected a size like 512, 1.5G or 10 MB");
    let (text, default) = (
        text(value)?,
        arguments
            .get::<Option<&str>>("default_unit")?
            .unwrap_or("B"),
    );
    let (digits, unit) = text.split_at(
        text.find(|c: char| !c.is_ascii_digit() && c != '.')
            .unwrap_or(text.len()),
    );
    let mut unit = Some(unit.trim())
        .filter(|unit| !unit.is_empty())
        .unwrap_or(default)
        .chars();
    let prefix = unit.next().ok_or_else(invalid)?.to_ascii_uppercase();
    let (_, power) = UNITS
        .chars()
        .zip(0..)
        .find(|(known, _)| *known == prefix)
        .ok_or_else(invalid)?;
    let (letter, word) = if flag(arguments, "isbits")? {
        ("b", "bit")
    } else {
        ("B", "byte")
    };
    let rest = unit.as_str();
    let is_spelled_out = format!("{prefix}{rest}").to_lowercase().ends_with(word);
    if !(rest.is_empty() || rest == letter || is_spelled_out) {
        return Err(invalid());
    }
    let size = digits.parse::<f64>().map_err(|_| invalid())? * 1024_f64.powi(power);
    Ok(format!("{size:.0}")
        .parse::<i128>()
        .map_err(|_| invalid())?
        .into())
}
