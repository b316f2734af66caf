//! Filters that hash, parse and pretty-print data.

use minijinja::value::Kwargs;
use minijinja::{Error, State, Value};
use ring::digest;

use super::{Table, text, to_json, to_yaml};
use crate::template::explain::safe_error;
use crate::types::yaml_reader::{self, Data};

/// The namespace of Ansible's `to_uuid`.
const UUID_NAMESPACE: &str = "361e6d51-faec-444a-9079-341386da8e2e";

pub(super) const FILTERS: Table = &[
    ("checksum", &[], |_, value, _| hash(value, "sha1")),
    ("from_json", &[], from_json),
    ("from_yaml", &[], from_yaml),
    ("hash", &["hashtype"], |_, value, arguments| {
        hash(
            value,
            arguments.get::<Option<&str>>("hashtype")?.unwrap_or("sha1"),
        )
    }),
    ("md5", &[], |_, value, _| hash(value, "md5")),
    ("sha1", &[], |_, value, _| hash(value, "sha1")),
    (
        "to_nice_json",
        &["indent", "sort_keys"],
        |state, value, arguments| {
            let arguments = with_defaults(
                arguments,
                [("indent", 4.into()), ("sort_keys", true.into())],
            )?;
            let json = to_json(state, value, &arguments)?;
            arguments.assert_all_used().map(|()| json)
        },
    ),
    ("to_nice_yaml", &["indent"], |state, value, arguments| {
        let arguments = with_defaults(arguments, [("default_flow_style", false.into())])?;
        let yaml = to_yaml(state, value, &arguments)?;
        arguments.assert_all_used().map(|()| yaml)
    }),
    ("to_uuid", &["namespace"], to_uuid),
];

pub(super) fn with_defaults<const N: usize>(
    arguments: &Kwargs,
    defaults: [(&str, Value); N],
) -> Result<Kwargs, Error> {
    let given = arguments
        .args()
        .map(|name| Ok((name, arguments.get::<Value>(name)?)));
    defaults.into_iter().map(Ok).chain(given).collect()
}

fn hash(value: &Value, algorithm: &str) -> Result<Value, Error> {
    let text = text(value)?;
    let algorithm = match algorithm.to_ascii_lowercase().as_str() {
        "md5" => return Ok(hex::encode(md5::compute(text).0).into()),
        "sha1" => &digest::SHA1_FOR_LEGACY_USE_ONLY,
        "sha256" => &digest::SHA256,
        "sha384" => &digest::SHA384,
        "sha512" => &digest::SHA512,
        _ => {
            return Err(safe_error(
                "`hash`: the algorithm must be md5, sha1, sha256, sha384 or sha512",
            ));
        }
    };
    Ok(hex::encode(digest::digest(algorithm, text.as_bytes())).into())
}

/// A version 5 UUID (RFC 9562).
fn to_uuid(_: &mut State<'_, '_>, value: &Value, arguments: &Kwargs) -> Result<Value, Error> {
    let namespace = arguments
        .get::<Option<&str>>("namespace")?
        .unwrap_or(UUID_NAMESPACE);
    let namespace = hex::decode(namespace.replace('-', ""))
        .ok()
        .filter(|bytes| bytes.len() == 16);
    let namespace =
        namespace.ok_or_else(|| safe_error("`to_uuid`: the namespace is not a UUID"))?;
    let hash = digest::digest(
        &digest::SHA1_FOR_LEGACY_USE_ONLY,
        &[namespace, text(value)?.into_bytes()].concat(),
    );
    let parts = hash
        .as_ref()
        .iter()
        .take(16)
        .enumerate()
        .map(|(index, byte)| match index {
            6 => format!("-{:02x}", (byte & 0x0f) | 0x50),
            8 => format!("-{:02x}", (byte & 0x3f) | 0x80),
            4 | 10 => format!("-{byte:02x}"),
            _ => format!("{byte:02x}"),
        });
    Ok(parts.collect::<String>().into())
}

fn from_json(_: &mut State<'_, '_>, value: &Value, _: &Kwargs) -> Result<Value, Error> {
    let data = serde_json::from_str(&text(value)?);
    to_value(data.map_err(|_| safe_error("`from_json`: the value is not valid JSON"))?)
}

fn from_yaml(_: &mut State<'_, '_>, value: &Value, _: &Kwargs) -> Result<Value, Error> {
    let Some(text) = value.as_str() else {
        return Ok(value.clone());
    };
    to_value(
        yaml_reader::read(text)
            .map_err(|_| safe_error("`from_yaml`: the value is not valid YAML"))?,
    )
}

fn to_value(data: Data) -> Result<Value, Error> {
    Ok(match data {
        Data::Null => ().into(),
        Data::Bool(flag) => flag.into(),
        Data::Integer(number) => number.into(),
        Data::Float(number) => number.into(),
        Data::Text(text) | Data::Literal(text) => text.into(),
        Data::Encrypted => return Err(safe_error("a value is encrypted with Ansible Vault")),
        Data::List(items) => items
            .into_iter()
            .map(to_value)
            .collect::<Result<Vec<_>, _>>()?
            .into(),
        Data::Map(entries) => {
            let entries = entries
                .into_iter()
                .map(|(key, data)| Ok((key, to_value(data)?)));
            Value::from_pairs(entries.collect::<Result<Vec<_>, Error>>()?)
        }
    })
}
