//! Describes unclosed blocks and unmatched end tags, which the engine's errors do not name.

use minijinja::Error;

/// Tags that need an end tag; `set` needs one only without `=`.
const BLOCKS: [&str; 9] = [
    "autoescape",
    "block",
    "call",
    "filter",
    "for",
    "if",
    "macro",
    "set",
    "with",
];

/// Describes a syntax error caused by mismatched block tags.
pub fn describe_block_error(error: &Error) -> Option<String> {
    let (detail, source) = (error.detail()?, error.template_source()?);
    let Some(unknown) = detail.strip_prefix("unknown statement ") else {
        let is_at_end = detail.starts_with("unexpected end of input, expected end of block");
        return is_at_end.then(|| describe_unclosed(source)).flatten();
    };
    if ["elseif", "elsif"].contains(&unknown) {
        return Some(format!("unknown tag `{unknown}`: use `{{% elif … %}}`"));
    }
    let before = source.get(..error.range()?.start)?;
    let is_end = unknown.starts_with("end");
    is_end.then(|| {
        describe_unclosed(before)
            .unwrap_or_else(|| format!("`{{% {unknown} %}}` has no matching opening tag"))
    })
}

/// Describes the innermost block still open at the end of `text`.
fn describe_unclosed(text: &str) -> Option<String> {
    let Block { name, at, .. } = open_blocks(text)?.pop()?;
    let line = text.get(..at)?.matches('\n').count().saturating_add(1);
    Some(format!(
        "`{{% {name} %}}` on line {line} is missing its `{{% end{name} %}}`"
    ))
}

/// The loop variables in scope at byte offset `at`.
pub(crate) fn loop_variables(text: &str, at: usize) -> Vec<String> {
    let open = text.get(..at).and_then(open_blocks).unwrap_or_default();
    let loops = open.iter().filter(|block| block.name == "for");
    let names = loops.filter_map(|block| {
        let (names, _) = block.inside.strip_prefix("for")?.split_once(" in ")?;
        Some(names.split(',').map(|name| name.trim().to_owned()))
    });
    names.flatten().collect()
}

/// A block that is open.
struct Block<'a> {
    name: &'a str,
    /// Byte offset of the opening tag.
    at: usize,
    /// The tag without its delimiters.
    inside: &'a str,
}

/// The blocks that are open at the end of a text, the innermost last.
fn open_blocks(text: &str) -> Option<Vec<Block<'_>>> {
    let mut open = Vec::new();
    let mut end = 0_usize;
    while let Some((at, tag)) = next_tag(text, end) {
        end = at.saturating_add(tag.len());
        let inside = tag.trim_matches(|c: char| "{%-+}".contains(c) || c.is_whitespace());
        let name = inside.split(|c: char| !c.is_ascii_alphanumeric()).next()?;
        if name == "raw" {
            end = end.saturating_add(text.get(end..)?.find("endraw")?);
        } else if name.starts_with("end") {
            open.pop();
        } else if BLOCKS.contains(&name) && !(name == "set" && inside.contains('=')) {
            open.push(Block { name, at, inside });
        }
    }
    Some(open)
}

/// The next complete block tag from offset `at`, skipping comments.
fn next_tag(text: &str, mut at: usize) -> Option<(usize, &str)> {
    loop {
        let rest = text.get(at..)?;
        let start = rest.find("{%")?;
        match rest.find("{#").filter(|comment| *comment < start) {
            Some(comment) => {
                let end = rest.get(comment..)?.find("#}")?;
                at = at.saturating_add(comment).saturating_add(end);
            }
            None => {
                let end = rest.get(start..)?.find("%}")?.saturating_add(2);
                let tag = rest.get(start..start.saturating_add(end))?;
                return Some((at.saturating_add(start), tag));
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::{describe_block_error, loop_variables};

    #[test]
    fn loop_variables_are_scoped_to_their_loop() {
        let text = "{% for a in x %}{% for key, value in a|items %}1{% endfor %}2{% endfor %}3";
        let names = |at: char| loop_variables(text, text.find(at).unwrap()).join(" ");
        assert_eq!(
            ["1", "2", "3"].map(|at| names(at.chars().next().unwrap())),
            ["a key value", "a", ""]
        );
    }

    #[test]
    fn an_unclosed_block_is_reported_with_its_line() {
        let messages = [
            "\n{% for a in [1] %}\n{{ a }}\n",
            "{% if a %}\n{%- for b in a -%}\nx{% end %}",
            "{% for a in [1] %}\n{% if a %}x{% endfor %}",
            "{# {% if a %} #}{% raw %}{% if b %}{% endraw %}{% if c %}{% endif %}\n{% if d %}",
            "{% set a = 1 %}{% set b %}x",
            "{% endfor %}",
            "{% if a %}{% elseif b %}{% endif %}",
            "{% foreach a %}",
            "{{ a",
            "{% if a",
        ]
        .map(|source| {
            let engine = minijinja::Environment::new();
            let error = engine.template_from_str(source).unwrap_err();
            describe_block_error(&error).unwrap_or_else(|| "-".to_owned())
        });
        insta::assert_snapshot!(messages.join("\n"), @"
        `{% for %}` on line 2 is missing its `{% endfor %}`
        `{% for %}` on line 2 is missing its `{% endfor %}`
        `{% if %}` on line 2 is missing its `{% endif %}`
        `{% if %}` on line 2 is missing its `{% endif %}`
        `{% set %}` on line 1 is missing its `{% endset %}`
        `{% endfor %}` has no matching opening tag
        unknown tag `elseif`: use `{% elif … %}`
        -
        -
        -
        ");
    }
}
