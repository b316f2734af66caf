//! Cuts deeply nested values out of JSON responses. The API server stores objects that are deeper than serde_json's
//! limit of 128 levels, and one of them would make its whole list or watch unreadable.

use serde_json::Value;

/// The depth of a response, including the list or event around an object.
pub(crate) const MAX_DEPTH: usize = 120;

/// The string that replaces a value below [`MAX_DEPTH`].
const PLACEHOLDER: &str = "grid.internal/nested-too-deeply";

/// Filters a stream of JSON documents, which may be split anywhere.
#[derive(Default)]
pub(super) struct DepthFilter {
    depth: usize,
    in_string: bool,
    is_escaped: bool,
}

impl DepthFilter {
    pub(super) fn filter(&mut self, chunk: &[u8]) -> Vec<u8> {
        let mut kept = Vec::with_capacity(chunk.len());
        for &byte in chunk {
            let before = self.depth;
            match byte {
                _ if self.is_escaped => self.is_escaped = false,
                b'\\' if self.in_string => self.is_escaped = true,
                b'"' => self.in_string = !self.in_string,
                b'{' | b'[' if !self.in_string => self.depth += 1,
                b'}' | b']' if !self.in_string => self.depth = self.depth.saturating_sub(1),
                _ => {}
            }
            match (before <= MAX_DEPTH, self.depth <= MAX_DEPTH) {
                (true, true) => kept.push(byte),
                (true, false) => kept.extend(format!("\"{PLACEHOLDER}\"").bytes()),
                (false, _) => {}
            }
        }
        kept
    }
}

/// Whether a part of `value` was cut out.
pub(crate) fn is_truncated(value: &Value) -> bool {
    match value {
        Value::String(text) => text == PLACEHOLDER,
        Value::Array(items) => items.iter().any(is_truncated),
        Value::Object(fields) => fields.values().any(is_truncated),
        _ => false,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_deep_values_are_cut_wherever_the_stream_is_split() {
        let brackets = format!(r#""\\\"{}\\""#, "[".repeat(200));
        for (depth, is_cut) in [(MAX_DEPTH - 1, false), (MAX_DEPTH, true), (10_000, true)] {
            let (open, close) = ("[".repeat(depth), "]".repeat(depth));
            let text = format!(r#"{{"a":{brackets},"b":{open}{brackets}{close},"c":1}}"#);
            for size in [1, 7, text.len()] {
                let mut filter = DepthFilter::default();
                let chunks = text.as_bytes().chunks(size);
                let kept: Vec<u8> = chunks.flat_map(|chunk| filter.filter(chunk)).collect();
                let value: Value = serde_json::from_slice(&kept).unwrap();
                assert_eq!(is_truncated(&value), is_cut);
                assert_eq!(kept != text.as_bytes(), is_cut);
                assert_eq!(value.get("c"), Some(&1.into()));
            }
        }
    }
}
