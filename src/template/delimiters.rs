//! Finds delimiters that are never closed, which the engine reports at the end of the file, and text that opens a comment
//! by accident.

use std::ops::Range;

use minijinja::machinery::{Token, tokenize};
use minijinja::syntax::SyntaxConfig;

use crate::types::lookalike;

/// A misplaced delimiter or character.
pub(super) struct Misplaced {
    pub range: Range<usize>,
    pub cause: String,
}

/// Checks `source`. Other syntax errors are left to the parser.
pub(super) fn check(source: &str, syntax: &SyntaxConfig) -> Result<(), Misplaced> {
    let (mut end, mut tag) = (0, None);
    let (mut failure, mut has_brace) = (None, false);
    for token in tokenize(source, false, syntax.clone()) {
        let (token, span) = match token {
            Ok(token) => token,
            Err(error) => {
                failure = Some(error);
                break;
            }
        };
        let range = span.start_offset as usize..span.end_offset as usize;
        if range.start > end {
            shell_length(source, end, syntax)?;
        }
        end = range.end;
        match token {
            Token::VariableStart | Token::BlockStart => (tag, has_brace) = (Some(range), false),
            Token::BraceClose => has_brace = true,
            Token::VariableEnd | Token::BlockEnd => tag = None,
            _ => {}
        }
    }
    let rest = source
        .get(end..)
        .unwrap_or("")
        .trim_start_matches([' ', '\t', '\r', '\n']);
    let detail = failure.as_ref().map(|error| error.detail().unwrap_or(""));
    let is_at_end = detail.is_some_and(|detail| detail.starts_with("unexpected end of"));
    let Some(tag) = tag else {
        shell_length(source, end, syntax)?;
        return if is_at_end {
            Err(unclosed_text(source, rest, syntax))
        } else {
            Ok(())
        };
    };
    let first = rest.chars().next();
    if let Some((first, cause)) = first.and_then(|c| Some((c, lookalike::describe(c)?))) {
        let start = source.len() - rest.len();
        let range = start..start + first.len_utf8();
        return Err(Misplaced { range, cause });
    }
    let text = source.get(tag.start..).unwrap_or("");
    // The parser reports half of a closing delimiter in its place.
    if !has_brace && text.trim_end().contains('\n') && (is_at_end || failure.is_none()) {
        let opener = source.get(tag.clone()).unwrap_or("");
        let cause = if is_at_end {
            format!("`{opener}`, or a string after it, is never closed")
        } else {
            format!("`{opener}` is never closed")
        };
        return Err(Misplaced { range: tag, cause });
    }
    Ok(())
}

/// The comment or raw block that `rest`, the end of `source`, leaves open.
fn unclosed_text(source: &str, mut rest: &str, syntax: &SyntaxConfig) -> Misplaced {
    let (open, close) = syntax.comment_delimiters();
    while let Some((_, after)) = rest
        .strip_prefix(open)
        .and_then(|rest| rest.split_once(close))
    {
        rest = after.trim_start();
    }
    let start = source.len() - rest.len();
    let (length, cause) = if rest.starts_with(open) {
        (
            open.len(),
            format!("`{open}` starts a comment that has no `{close}`"),
        )
    } else {
        (2, "`{% raw %}` is missing its `{% endraw %}`".to_owned())
    };
    let range = start..start + length;
    Misplaced { range, cause }
}

/// Refuses a shell's `${#name}` at offset `at`. A later `#}` would close the comment and silently drop the text between.
fn shell_length(source: &str, at: usize, syntax: &SyntaxConfig) -> Result<(), Misplaced> {
    let after = at.checked_sub(1).and_then(|dollar| source.get(dollar..));
    let inside = after
        .filter(|_| syntax.comment_delimiters().0 == "{#")
        .and_then(|text| Some(text.strip_prefix("${#")?.split_once('}')?.0));
    let is_expansion = |inside: &&str| {
        // `${##}` is the length of `$#`, although it also forms an empty comment.
        let is_comment = inside.ends_with('#') && inside.contains(|c: char| c != '#');
        // Only a subscript has spaces.
        let parameter = inside.split('[').next().unwrap_or("");
        !is_comment && !parameter.contains(char::is_whitespace)
    };
    match inside.filter(is_expansion) {
        None => Ok(()),
        Some(_) => Err(Misplaced {
            range: at..at + 2,
            cause: "`{#` in the shell's `${#…}` starts a template comment; put the expression between `{% raw %}` and \
                    `{% endraw %}`"
                .to_owned(),
        }),
    }
}
