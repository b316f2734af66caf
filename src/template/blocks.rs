//! The blocks of a template that are not ended, and ends of none: what the engine says of them names neither.

use minijinja::Error;

/// Tags that an end of their own follows; `set` has one where it gives no value itself.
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

/// What is wrong with the blocks of a template that does not parse, if it is that.
#[must_use]
pub fn of_blocks(error: &Error) -> Option<String> {
    let (detail, source) = (error.detail()?, error.template_source()?);
    let Some(unknown) = detail.strip_prefix("unknown statement ") else {
        let is_at_end = detail.starts_with("unexpected end of input, expected end of block");
        return is_at_end.then(|| needs_end(source)).flatten();
    };
    if ["elseif", "elsif"].contains(&unknown) {
        return Some(format!("there is no `{unknown}`: write `{{% elif … %}}`"));
    }
    let before = source.get(..error.range()?.start)?;
    let is_end = unknown.starts_with("end");
    is_end.then(|| {
        needs_end(before)
            .unwrap_or_else(|| format!("`{{% {unknown} %}}` ends nothing that begins before it"))
    })
}

/// That the last block which is open at the end of a text has no end.
fn needs_end(text: &str) -> Option<String> {
    let Block { name, at, .. } = open_blocks(text)?.pop()?;
    let line = text.get(..at)?.matches('\n').count().saturating_add(1);
    Some(format!(
        "the `{{% {name} %}}` of line {line} needs `{{% end{name} %}}`"
    ))
}

/// The names that the loops around a byte of a template give to what they go through.
pub(crate) fn names_of_loops(text: &str, at: usize) -> Vec<String> {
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
    /// Where it begins.
    at: usize,
    /// What stands in its tag.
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

/// The next tag that is closed, from a byte on; comments are left out.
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
    use super::{names_of_loops, of_blocks};

    #[test]
    fn the_names_of_a_loop_are_known_within_it() {
        let text = "{% for a in x %}{% for key, value in a|items %}1{% endfor %}2{% endfor %}3";
        let names = |at: char| names_of_loops(text, text.find(at).unwrap()).join(" ");
        assert_eq!(
            ["1", "2", "3"].map(|at| names(at.chars().next().unwrap())),
            ["a key value", "a", ""]
        );
    }

    #[test]
    fn the_block_without_an_end_is_named_with_its_line() {
        let said = [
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
            of_blocks(&error).unwrap_or_else(|| "-".to_owned())
        });
        insta::assert_snapshot!(said.join("\n"), @"
        the `{% for %}` of line 2 needs `{% endfor %}`
        the `{% for %}` of line 2 needs `{% endfor %}`
        the `{% if %}` of line 2 needs `{% endif %}`
        the `{% if %}` of line 2 needs `{% endif %}`
        the `{% set %}` of line 1 needs `{% endset %}`
        `{% endfor %}` ends nothing that begins before it
        there is no `elseif`: write `{% elif … %}`
        -
        -
        -
        ");
    }
}
