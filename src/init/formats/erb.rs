//! Removes the Ruby from an ERB template, without evaluating it.

/// Stands for the result of an expression. It is a plain YAML scalar, and no valid name, host or number.
pub(crate) const EXPRESSION: &str = "<ERB>";

/// The text with its line numbers intact, and whether Ruby may add or remove whole lines.
pub(crate) fn strip(template: &str) -> (String, bool) {
    let (mut text, mut rest, mut has_logic) = (String::new(), template, false);
    while let Some((before, tail)) = rest.split_once("<%") {
        text.push_str(before);
        if let Some(after) = tail.strip_prefix('%') {
            text.push_str("<%");
            rest = after;
            continue;
        }
        let (code, after) = tail.split_once("%>").unwrap_or((tail, ""));
        let earlier = text.trim_end_matches(' ');
        let starts_line = earlier.is_empty() || earlier.ends_with('\n');
        let is_alone = starts_line
            && after
                .trim_start_matches(' ')
                .chars()
                .next()
                .is_none_or(|c| c == '\n');
        if is_alone {
            has_logic |= !code.starts_with('#');
        } else if !code.starts_with('#') {
            text.push_str(EXPRESSION);
        }
        text.extend(code.matches('\n'));
        rest = after;
    }
    (text + rest, has_logic)
}
