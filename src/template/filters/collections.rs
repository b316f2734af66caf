//! Filters and tests for lists and maps. Set operations keep the order of their inputs, so a rendering is reproducible.

use std::collections::BTreeSet;

use minijinja::value::{Kwargs, ValueKind};
use minijinja::{Error, State, Value};

use super::{Table, flag, is_collection};
use crate::template::explain::safe_error;
use crate::template::limits::{Limit, MAX_ITEMS, MAX_VALUE_DEPTH};

pub(super) const FILTERS: Table = &[
    ("combine", &["*"], combine),
    ("dict2items", &["key_name", "value_name"], dict2items),
    ("difference", &["other"], |state, value, arguments| {
        select(state, value, arguments, |own, other| own && !other)
    }),
    ("extract", &["container", "morekeys"], extract),
    ("flatten", &["levels", "skip_nulls"], flatten),
    ("intersect", &["other"], |state, value, arguments| {
        select(state, value, arguments, |own, other| own && other)
    }),
    ("items2dict", &["key_name", "value_name"], items2dict),
    ("product", &["*"], product),
    ("subelements", &["subelements", "skip_missing"], subelements),
    (
        "symmetric_difference",
        &["other"],
        |state, value, arguments| select(state, value, arguments, |own, other| own != other),
    ),
    ("union", &["other"], |state, value, arguments| {
        select(state, value, arguments, |_, _| true)
    }),
];

pub(super) const TESTS: Table = &[
    ("all", &[], |state, value, _| {
        Ok(items(state, value)?.iter().all(Value::is_true).into())
    }),
    ("any", &[], |state, value, _| {
        Ok(items(state, value)?.iter().any(Value::is_true).into())
    }),
    ("contains", &["value"], |state, value, arguments| {
        Ok(state
            .perform_test("in", &[arguments.get("value")?, value.clone()])?
            .into())
    }),
    ("issubset", &["other"], is_subset),
    ("issuperset", &["other"], is_superset),
    ("subset", &["other"], is_subset),
    ("superset", &["other"], is_superset),
];

/// The items of a list, or the keys of a map.
pub(super) fn items(state: &State<'_, '_>, value: &Value) -> Result<Vec<Value>, Error> {
    if !is_collection(value) {
        return Err(safe_error("this filter or test takes a list"));
    }
    let items: Vec<Value> = value.try_iter()?.take(MAX_ITEMS + 1).collect();
    state.consume_fuel(items.len() as u64)?;
    if items.len() > MAX_ITEMS {
        Err(Limit::Items.into())
    } else {
        Ok(items)
    }
}

fn entries(state: &State<'_, '_>, value: &Value) -> Result<Vec<(Value, Value)>, Error> {
    if value.kind() != ValueKind::Map {
        return Err(safe_error("this filter takes a map"));
    }
    let keys = items(state, value)?.into_iter();
    keys.map(|key| Ok((key.clone(), value.get_item(&key)?)))
        .collect()
}

pub(super) fn is_list(value: &Value) -> bool {
    matches!(value.kind(), ValueKind::Seq | ValueKind::Iterable)
}

/// The distinct items of both lists that `keep` accepts, given the lists that contain each.
fn select(
    state: &State<'_, '_>,
    value: &Value,
    arguments: &Kwargs,
    keep: fn(bool, bool) -> bool,
) -> Result<Value, Error> {
    let (own, other) = (
        items(state, value)?,
        items(state, &arguments.get("other")?)?,
    );
    let (in_own, in_other) = (
        own.iter().collect::<BTreeSet<_>>(),
        other.iter().collect::<BTreeSet<_>>(),
    );
    let mut seen = BTreeSet::new();
    let kept = own
        .iter()
        .chain(&other)
        .filter(|item| keep(in_own.contains(item), in_other.contains(item)) && seen.insert(*item));
    Ok(kept.cloned().collect::<Vec<_>>().into())
}

fn is_subset(state: &mut State<'_, '_>, value: &Value, arguments: &Kwargs) -> Result<Value, Error> {
    Ok((!select(state, value, arguments, |own, other| own && !other)?.is_true()).into())
}

fn is_superset(
    state: &mut State<'_, '_>,
    value: &Value,
    arguments: &Kwargs,
) -> Result<Value, Error> {
    Ok((!select(state, value, arguments, |own, other| other && !own)?.is_true()).into())
}

fn combine(state: &mut State<'_, '_>, value: &Value, arguments: &Kwargs) -> Result<Value, Error> {
    let recursive = flag(arguments, "recursive")?;
    let lists = arguments
        .get::<Option<&str>>("list_merge")?
        .unwrap_or("replace");
    let terms = [vec![value.clone()], items(state, &arguments.get("*")?)?].concat();
    let maps = flattened(state, terms, 1, true, 0)?;
    let empty = Value::from_pairs(Vec::<(Value, Value)>::new());
    maps.iter().try_fold(empty, |base, patch| {
        merge(state, &base, patch, (recursive, lists), 0)
    })
}

fn merge(
    state: &State<'_, '_>,
    base: &Value,
    patch: &Value,
    options: (bool, &str),
    depth: usize,
) -> Result<Value, Error> {
    if depth > MAX_VALUE_DEPTH {
        return Err(Limit::ValueDepth.into());
    }
    let (recursive, lists) = options;
    // A repeated key keeps its first position and takes its last value.
    let mut merged = entries(state, base)?;
    for (key, new) in entries(state, patch)? {
        let old = base.get_item(&key)?;
        let value = if recursive && old.kind() == ValueKind::Map && new.kind() == ValueKind::Map {
            merge(state, &old, &new, options, depth + 1)?
        } else if is_list(&old) && is_list(&new) {
            merge_lists(items(state, &old)?, items(state, &new)?, lists)?.into()
        } else {
            new
        };
        merged.push((key, value));
    }
    Ok(Value::from_pairs(merged))
}

fn merge_lists(mut old: Vec<Value>, new: Vec<Value>, method: &str) -> Result<Vec<Value>, Error> {
    if method.ends_with("_rp") {
        let repeated: BTreeSet<_> = new.iter().collect();
        old.retain(|item| !repeated.contains(item));
    }
    match method {
        "replace" => Ok(new),
        "keep" => Ok(old),
        "append" | "append_rp" => Ok([old, new].concat()),
        "prepend" | "prepend_rp" => Ok([new, old].concat()),
        _ => Err(safe_error(
            "`combine`: `list_merge` must be replace, keep, append, prepend, append_rp or prepend_rp",
        )),
    }
}

fn entry_names(arguments: &Kwargs) -> Result<[Value; 2], Error> {
    let name = |argument, default: &str| {
        Ok::<_, Error>(
            arguments
                .get::<Option<Value>>(argument)?
                .unwrap_or_else(|| default.into()),
        )
    };
    Ok([name("key_name", "key")?, name("value_name", "value")?])
}

fn dict2items(
    state: &mut State<'_, '_>,
    value: &Value,
    arguments: &Kwargs,
) -> Result<Value, Error> {
    let names = entry_names(arguments)?;
    let item = |(key, value)| Value::from_pairs(names.clone().into_iter().zip([key, value]));
    Ok(entries(state, value)?
        .into_iter()
        .map(item)
        .collect::<Vec<_>>()
        .into())
}

fn items2dict(
    state: &mut State<'_, '_>,
    value: &Value,
    arguments: &Kwargs,
) -> Result<Value, Error> {
    let names = entry_names(arguments)?;
    let entry = |item: &Value| match names.each_ref().map(|name| {
        item.get_item(name)
            .ok()
            .filter(|found| !found.is_undefined())
    }) {
        [Some(key), Some(value)] => Ok((key, value)),
        _ => Err(safe_error(
            "`items2dict`: an item lacks its key or its value",
        )),
    };
    Ok(Value::from_pairs(
        items(state, value)?
            .iter()
            .map(entry)
            .collect::<Result<Vec<_>, _>>()?,
    ))
}

fn extract(state: &mut State<'_, '_>, value: &Value, arguments: &Kwargs) -> Result<Value, Error> {
    let more = match arguments.get::<Option<Value>>("morekeys")? {
        Some(keys) if is_list(&keys) => items(state, &keys)?,
        key => key.into_iter().collect::<Vec<_>>(),
    };
    let mut keys = std::iter::once(value).chain(&more);
    keys.try_fold(arguments.get::<Value>("container")?, |container, key| {
        container.get_item(key)
    })
}

fn flatten(state: &mut State<'_, '_>, value: &Value, arguments: &Kwargs) -> Result<Value, Error> {
    let levels = arguments
        .get::<Option<usize>>("levels")?
        .unwrap_or(usize::MAX);
    let skips_nulls = arguments.get::<Option<bool>>("skip_nulls")?.unwrap_or(true);
    Ok(flattened(state, items(state, value)?, levels, skips_nulls, 0)?.into())
}

fn flattened(
    state: &State<'_, '_>,
    list: Vec<Value>,
    levels: usize,
    skips_nulls: bool,
    depth: usize,
) -> Result<Vec<Value>, Error> {
    if depth > MAX_VALUE_DEPTH {
        return Err(Limit::ValueDepth.into());
    }
    let mut flat = Vec::new();
    for item in list {
        if is_list(&item) && depth < levels {
            flat.extend(flattened(
                state,
                items(state, &item)?,
                levels,
                skips_nulls,
                depth + 1,
            )?);
        } else if !(skips_nulls
            && (item.is_none() || matches!(item.as_str(), Some("None" | "null"))))
        {
            flat.push(item);
        }
    }
    Ok(flat)
}

fn product(state: &mut State<'_, '_>, value: &Value, arguments: &Kwargs) -> Result<Value, Error> {
    let mut rows: Vec<Vec<Value>> = vec![Vec::new()];
    let others = items(state, &arguments.get("*")?)?;
    for (list, width) in std::iter::once(value).chain(&others).zip(1..) {
        let list = items(state, list)?;
        state.consume_fuel((rows.len().saturating_mul(list.len()) as u64).saturating_mul(width))?;
        let extended = rows.iter().flat_map(|row| {
            list.iter()
                .map(|item| [row.as_slice(), std::slice::from_ref(item)].concat())
        });
        rows = extended.collect();
    }
    Ok(rows.into_iter().map(Value::from).collect::<Vec<_>>().into())
}

fn subelements(
    state: &mut State<'_, '_>,
    value: &Value,
    arguments: &Kwargs,
) -> Result<Value, Error> {
    let parents = match value.kind() {
        ValueKind::Map => entries(state, value)?
            .into_iter()
            .map(|(_, value)| value)
            .collect(),
        _ => items(state, value)?,
    };
    let path: Value = arguments.get("subelements")?;
    let path = match path.as_str() {
        Some(dotted) => dotted.split('.').map(Value::from).collect(),
        None => items(state, &path)?,
    };
    let (skips_missing, mut pairs) = (flag(arguments, "skip_missing")?, Vec::new());
    for parent in parents {
        let found = path
            .iter()
            .try_fold(parent.clone(), |value, key| value.get_item(key))
            .unwrap_or_default();
        if is_list(&found) {
            pairs.extend(
                items(state, &found)?
                    .into_iter()
                    .map(|child| Value::from(vec![parent.clone(), child])),
            );
        } else if !(skips_missing && found.is_undefined()) {
            return Err(safe_error(
                "`subelements`: an item has no list under that key",
            ));
        }
    }
    Ok(pairs.into())
}
