//! Assertions about the `findings` of a JSON document.

use serde_json::Value;

#[track_caller]
pub fn finding<'a>(document: &'a Value, kind: &str, text: &str) -> &'a Value {
    let mut all = document["findings"].as_array().into_iter().flatten();
    all.find(|finding| {
        finding["kind"] == kind && finding["message"].as_str().unwrap().contains(text)
    })
    .unwrap_or_else(|| panic!("no {kind} with {text} in {document:#}"))
}

#[track_caller]
pub fn assert_data_warning(document: &Value, node: &str, text: &str) {
    let found = finding(document, "data", text);
    assert_eq!(
        [&found["severity"], &found["node"]],
        ["warning", node],
        "{found}"
    );
}
