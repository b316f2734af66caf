//! Finds and names the fields of resources that have no effect on the daemon.

use std::collections::BTreeMap;

use serde::de::DeserializeOwned;
use serde_ignored::Path;
use serde_json::Value;

use super::snapshot::{Object, Snapshot};
use crate::kube::{network, provider, site};

const MAX_WARNINGS: usize = 64;
const MAX_FIELD_CHARS: usize = 128;

/// References, and the descriptions that grid itself renders for other operators. `None` stands for any value.
const DESCRIPTIVE: [(&str, Option<&str>); 6] = [
    ("gridNetworkRef", None),
    ("gridId", None),
    ("gatewayEndpoint.tls", None),
    ("egress.tls", None),
    ("providerKind", Some("self_hosted")),
    ("backendKind", Some("local")),
];

/// Parses a `spec`, and lists the fields that it sets and `T` lacks, such as `auth.header`.
pub(super) fn parse<T: DeserializeOwned>(spec: &Value) -> serde_json::Result<(T, Vec<String>)> {
    let mut ignored = Vec::new();
    let parsed = serde_ignored::deserialize(spec, |path| {
        let (field, value) = locate(&path, spec);
        let value = value.unwrap_or(&Value::Null);
        let is_descriptive = DESCRIPTIVE.iter().any(|(name, text)| {
            *name == field && text.is_none_or(|text| value.as_str() == Some(text))
        });
        if !is_descriptive && !is_empty(value) && !ignored.contains(&field) {
            ignored.push(field);
        }
    })?;
    Ok((parsed, ignored))
}

/// The name of the field at `path`, without list indices, and its value.
fn locate<'a>(path: &Path<'_>, spec: &'a Value) -> (String, Option<&'a Value>) {
    match path {
        Path::Root => (String::new(), Some(spec)),
        Path::Seq { parent, index } => {
            let (name, list) = locate(parent, spec);
            (name + "[]", list.and_then(|list| list.get(*index)))
        }
        Path::Map { parent, key } => {
            let (name, object) = locate(parent, spec);
            let dot = if name.is_empty() { "" } else { "." };
            let value = object.and_then(|object| object.get(key.as_str()));
            (format!("{name}{dot}{key}"), value)
        }
        Path::Some { parent }
        | Path::NewtypeStruct { parent }
        | Path::NewtypeVariant { parent } => locate(parent, spec),
    }
}

/// Definitions fill in empty lists and objects as defaults.
fn is_empty(value: &Value) -> bool {
    match value {
        Value::Null => true,
        Value::Array(items) => items.is_empty(),
        Value::Object(fields) => fields.values().all(is_empty),
        _ => false,
    }
}

/// One warning for each ignored field of each kind.
pub(super) fn warnings(snapshot: &Snapshot) -> Vec<String> {
    let mut all = of_kind(network::KIND, snapshot.network.as_slice());
    all.extend(of_kind(provider::KIND, &snapshot.providers));
    all.extend(of_kind(site::KIND, &snapshot.sites));
    if all.len() > MAX_WARNINGS {
        let more = all.drain(MAX_WARNINGS..).count();
        all.push(format!("{more} more fields have no effect"));
    }
    all
}

fn of_kind<Name: std::fmt::Display, Spec>(
    kind: &str,
    objects: &[Object<Name, Spec>],
) -> Vec<String> {
    let mut fields = BTreeMap::new();
    for object in objects {
        for field in object.ignored.iter().take(MAX_WARNINGS) {
            let (_, count) = fields.entry(field).or_insert((&object.name, 0_usize));
            *count += 1;
        }
    }
    let warnings = fields.into_iter().map(|(field, (first, count))| {
        let others = match count - 1 {
            0 => String::new(),
            others => format!(" and {others} more"),
        };
        format!("spec.{field:.MAX_FIELD_CHARS$} of {kind} {first}{others} has no effect")
    });
    warnings.collect()
}
