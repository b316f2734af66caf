//! JSON values printed as YAML.
//!
//! Libraries write YAML 1.2 but `kubectl` reads 1.1, and the difference affects real values: a site named `no`, or a
//! fingerprint of digits with one `e`. This writer is safe for both. A string is unquoted only if it starts with a
//! letter, contains only letters, digits and `_ . - /`, and is not a boolean or null keyword. Everything else is
//! quoted and escaped to ASCII. Keys are sorted, so the output is deterministic.

use std::fmt::Write as _;

use serde_json::Value;

/// Boolean and null keywords of YAML 1.1 and 1.2. Those that do not start with a letter are quoted anyway.
const KEYWORDS: [&str; 9] = ["y", "n", "yes", "no", "on", "off", "true", "false", "null"];

/// Formats a value as a YAML document.
pub fn document(value: &Value) -> String {
    let mut out = String::new();
    block(&mut out, value, 0, false);
    out
}

/// Formats values as a multi-document stream.
pub fn documents<'a>(values: impl IntoIterator<Item = &'a Value>) -> String {
    let documents: Vec<String> = values.into_iter().map(document).collect();
    documents.join("---\n")
}

/// Whether `value` contains no list or map.
pub(crate) fn is_flat(value: &Value) -> bool {
    let members = value
        .as_object()
        .into_iter()
        .flat_map(|object| object.values());
    let mut inner = members.chain(value.as_array().into_iter().flatten());
    !inner.any(|item| item.is_array() || item.is_object())
}

/// Formats a value in flow style, on one line.
pub(crate) fn flow(value: &Value) -> String {
    match value {
        Value::Object(object) => {
            let members = object
                .iter()
                .map(|(key, member)| format!("{}: {}", scalar(key), flow(member)));
            format!("{{{}}}", members.collect::<Vec<_>>().join(", "))
        }
        Value::Array(items) => format!(
            "[{}]",
            items.iter().map(flow).collect::<Vec<_>>().join(", ")
        ),
        Value::String(text) => scalar(text),
        other => other.to_string(),
    }
}

/// Writes `value` in block style. `begun` means that the first line is already indented.
fn block(out: &mut String, value: &Value, indent: usize, begun: bool) {
    let mut begun = begun;
    let mut start = |out: &mut String| {
        if !std::mem::take(&mut begun) {
            out.extend(std::iter::repeat_n(' ', indent));
        }
    };
    match value {
        Value::Object(object) if !object.is_empty() => {
            let mut members: Vec<_> = object.iter().collect();
            members.sort_unstable_by_key(|(key, _)| key.as_str());
            for (key, member) in members {
                start(out);
                out.push_str(&scalar(key));
                out.push(':');
                match member {
                    Value::Object(inner) if !inner.is_empty() => {
                        out.push('\n');
                        block(out, member, indent.saturating_add(2), false);
                    }
                    Value::Array(inner) if !inner.is_empty() => {
                        out.push('\n');
                        block(out, member, indent, false);
                    }
                    _ => {
                        out.push(' ');
                        block(out, member, indent, true);
                    }
                }
            }
        }
        Value::Array(items) if !items.is_empty() => {
            for item in items {
                start(out);
                out.push_str("- ");
                block(out, item, indent.saturating_add(2), true);
            }
        }
        single => {
            start(out);
            match single {
                Value::String(text) => out.push_str(&scalar(text)),
                Value::Object(_) => out.push_str("{}"),
                Value::Array(_) => out.push_str("[]"),
                // Null, booleans and numbers are written as in JSON.
                other => {
                    let _ = write!(out, "{other}");
                }
            }
            out.push('\n');
        }
    }
}

/// Quotes a string if necessary.
pub(crate) fn scalar(text: &str) -> String {
    if is_plain(text) {
        return text.to_owned();
    }
    let mut quoted = String::with_capacity(text.len().saturating_add(2));
    quoted.push('"');
    for character in text.chars() {
        match character {
            '"' => quoted.push_str("\\\""),
            '\\' => quoted.push_str("\\\\"),
            '\n' => quoted.push_str("\\n"),
            '\t' => quoted.push_str("\\t"),
            ' '..='~' => quoted.push(character),
            other => {
                let code = u32::from(other);
                // Writing to a String does not fail.
                let _ = if code <= 0xffff {
                    write!(quoted, "\\u{code:04x}")
                } else {
                    write!(quoted, "\\U{code:08x}")
                };
            }
        }
    }
    quoted.push('"');
    quoted
}

fn is_plain(text: &str) -> bool {
    let allowed = |b: u8| b.is_ascii_alphanumeric() || matches!(b, b'_' | b'.' | b'-' | b'/');
    text.starts_with(|first: char| first.is_ascii_alphabetic())
        && text.bytes().all(allowed)
        && !KEYWORDS.iter().any(|word| text.eq_ignore_ascii_case(word))
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;
    use serde_json::json;

    use super::*;

    #[test]
    fn lists_and_tables_nest() {
        let value = json!({
            "b": [{ "y": 1, "x": [] }, [1, [2, {}]], "text", { "deep": { "er": [{}] } }],
            "a": { "no": true, "empty": {}, "nothing": null, "minus": -1.5 },
            "": "",
        });
        insta::assert_snapshot!(document(&value), @r#"
        "": ""
        a:
          empty: {}
          minus: -1.5
          "no": true
          nothing: null
        b:
        - x: []
          "y": 1
        - - 1
          - - 2
            - {}
        - text
        - deep:
            er:
            - {}
        "#);
        assert_eq!(document(&json!("x")), "x\n");
        assert_eq!(document(&json!([])), "[]\n");
        assert_eq!(
            documents([&json!({ "a": 1 }), &json!({ "b": 2 })]),
            "a: 1\n---\nb: 2\n"
        );
    }

    #[test]
    fn strings_ambiguous_in_any_yaml_version_are_quoted() {
        for text in [
            "",
            "no",
            "No",
            "NO",
            "y",
            "on",
            "off",
            "null",
            "True",
            "~",
            "1",
            "1e3",
            "0x1f",
            "0o7",
            "12:30:45",
            ".inf",
            "-1",
            "1_000",
            "2026-11-30",
            "123e4567",
            "=",
            "<<",
            "-",
            "?",
            "a: b",
            "a #b",
            "- a",
            "{a}",
            "[a]",
            "&a",
            "*a",
            "!a",
            "|",
            ">",
            "%",
            "@",
            "`",
            "'",
            " a",
            "a ",
            "a\nb",
            "a\tb",
            "é",
            "\u{feff}",
            "\u{2028}",
            "\u{1f600}",
            "\u{7f}",
            "---",
            "...",
            "a:",
        ] {
            let quoted = scalar(text);
            assert!(quoted.starts_with('"') && quoted.is_ascii(), "{text:?}");
        }
        for text in [
            "prod",
            "tls.crt",
            "kubernetes.io/tls",
            "v1alpha1",
            "e1",
            "nope",
            "a-b_c",
        ] {
            assert_eq!(scalar(text), text);
        }
        assert_eq!(
            scalar("a\"\\\n\u{1f600}é\u{0}"),
            "\"a\\\"\\\\\\n\\U0001f600\\u00e9\\u0000\""
        );
    }

    fn any_value() -> impl Strategy<Value = Value> {
        let leaf = prop_oneof![
            Just(Value::Null),
            any::<bool>().prop_map(Value::from),
            any::<i32>().prop_map(Value::from),
            "[a-z0-9:.~ -]{0,6}".prop_map(Value::from),
            any::<String>().prop_map(Value::from),
        ];
        leaf.prop_recursive(5, 40, 5, |inner| {
            prop_oneof![
                proptest::collection::vec(inner.clone(), 0..5).prop_map(Value::from),
                proptest::collection::btree_map("[a-z0-9:~ ]{0,5}", inner, 0..5)
                    .prop_map(|members| Value::Object(members.into_iter().collect())),
            ]
        })
    }

    proptest! {
        #[test]
        fn document_round_trips_through_yaml_parser(value in any_value()) {
            let read: Value = serde_yaml_ng::from_str(&document(&value)).unwrap();
            prop_assert_eq!(read, value);
        }
    }
}
