//! Ansible's `#jinja2:` first line, which sets the delimiters and whitespace handling of one template.
//!
//! An engine has one syntax for all its templates, so such a template is translated to the default syntax. The translation
//! keeps line numbers, and a comment before each tag records the tag's original offset.

use std::borrow::Cow;
use std::ops::Range;

use minijinja::machinery::{Token, tokenize};
use minijinja::syntax::SyntaxConfig;

const PREFIX: &str = "#jinja2:";
/// Appended to a template to give it the defaults of a `#jinja2:` line. As part of the text, the setting is stored with a
/// version; at the end, it moves no position.
pub(crate) const ANSIBLE_DEFAULTS: &str = "\n{# whitespace = \"ansible\" in [mesh] #}";
/// Starts a translation, followed by the number of newlines that end the original.
const TRANSLATED: &str = "{#_translated ";
const OFFSET: &str = "{#_offset ";

/// An invalid header, or a body that cannot be read with its syntax.
#[derive(Debug, thiserror::Error)]
#[error("{cause}")]
pub(crate) struct HeaderError {
    pub line: usize,
    pub range: Option<Range<usize>>,
    pub cause: String,
}

/// Checks the delimiters of the part of `source` that starts at `base`.
fn check_delimiters(source: &str, base: usize, syntax: &SyntaxConfig) -> Result<(), HeaderError> {
    super::delimiters::check(source.get(base..).unwrap_or(""), syntax).map_err(|error| {
        let range = base + error.range.start..base + error.range.end;
        HeaderError {
            line: source
                .get(..range.start)
                .unwrap_or("")
                .matches('\n')
                .count()
                + 1,
            range: Some(range),
            cause: format!("syntax error: {}", error.cause),
        }
    })
}

struct Options {
    syntax: SyntaxConfig,
    crlf: bool,
}

fn parse(header: &str) -> Result<Options, String> {
    let (mut block, mut variable, mut comment) = (("{%", "%}"), ("{{", "}}"), ("{#", "#}"));
    let mut crlf = false;
    let mut builder = SyntaxConfig::builder();
    // Ansible's default.
    builder.trim_blocks(true);
    for pair in header.split(',').filter(|pair| !pair.trim().is_empty()) {
        let (key, value) = pair
            .split_once(':')
            .ok_or("expected `option: value` pairs, separated by commas")?;
        let (key, value) = (key.trim(), value.trim());
        let quoted = |quote: char| value.strip_prefix(quote)?.strip_suffix(quote);
        let string = quoted('"').or_else(|| quoted('\''));
        let text = || {
            let valid = string.filter(|text| !text.is_empty() && !text.contains('\\'));
            valid.ok_or_else(|| format!("`{key}` must be a quoted string without backslashes"))
        };
        let flag = || match string.unwrap_or(value) {
            "True" | "true" => Ok(true),
            "False" | "false" => Ok(false),
            _ => Err(format!("`{key}` must be True or False")),
        };
        match key {
            "block_start_string" => block.0 = text()?,
            "block_end_string" => block.1 = text()?,
            "variable_start_string" => variable.0 = text()?,
            "variable_end_string" => variable.1 = text()?,
            "comment_start_string" => comment.0 = text()?,
            "comment_end_string" => comment.1 = text()?,
            "line_statement_prefix" => _ = builder.line_statement_prefix(text()?.to_owned()),
            "trim_blocks" => _ = builder.trim_blocks(flag()?),
            "lstrip_blocks" => _ = builder.lstrip_blocks(flag()?),
            "keep_trailing_newline" => _ = builder.keep_trailing_newline(flag()?),
            "newline_sequence" => {
                crlf = match string {
                    Some(r"\n") => false,
                    Some(r"\r\n") => true,
                    _ => return Err(format!(r"`{key}` must be '\n' or '\r\n'")),
                }
            }
            _ => return Err(format!("unsupported option `{key:.40}`")),
        }
    }
    let syntax = builder
        .block_delimiters(block.0.to_owned(), block.1.to_owned())
        .variable_delimiters(variable.0.to_owned(), variable.1.to_owned())
        .comment_delimiters(comment.0.to_owned(), comment.1.to_owned())
        .build()
        .map_err(|_| "the start strings must differ from each other")?;
    Ok(Options { syntax, crlf })
}

/// Returns `source` in the default syntax.
pub(crate) fn translate(source: &str) -> Result<Cow<'_, str>, HeaderError> {
    let marked = source.strip_suffix(ANSIBLE_DEFAULTS);
    let source = marked.unwrap_or(source);
    let (header, body) = match source.trim_start_matches('\u{feff}').strip_prefix(PREFIX) {
        Some(rest) => rest.split_once('\n').unwrap_or((rest, "")),
        None if marked.is_some() => ("", source),
        None => {
            check_delimiters(source, 0, &SyntaxConfig::default())?;
            return Ok(Cow::Borrowed(source));
        }
    };
    let options = parse(header).map_err(|cause| HeaderError {
        line: 1,
        range: None,
        cause: format!("invalid `{PREFIX}` line: {cause}"),
    })?;
    let base = source.len() - body.len();
    check_delimiters(source, base, &options.syntax)?;
    let newlines = trailing_newlines(body);
    let header_end = if base > 0 { "\n" } else { "" };
    let mut out = format!("{TRANSLATED}{newlines}#}}{{#{header_end}#}}");
    let mut copied = 0;
    for token in tokenize(body, false, options.syntax) {
        let (token, span) = token.map_err(|error| HeaderError {
            line: error.line().unwrap_or(1) + header_end.len(),
            range: None,
            cause: format!(
                "{}: {}",
                error.kind(),
                error.detail().unwrap_or("invalid token")
            ),
        })?;
        let (start, end) = (span.start_offset as usize, span.end_offset as usize);
        let skipped = body.get(copied..start).unwrap_or("");
        copied = end;
        match token {
            Token::TemplateData(text) => {
                push_lines(&mut out, skipped);
                push_text(&mut out, text, options.crlf);
            }
            Token::VariableStart | Token::BlockStart => {
                push_lines(&mut out, skipped);
                let open = if matches!(token, Token::BlockStart) {
                    "{% "
                } else {
                    "{{ "
                };
                out.extend([OFFSET, &(base + end).to_string(), "#}", open]);
            }
            Token::VariableEnd => out.extend([skipped, " }}"]),
            Token::BlockEnd => {
                out.extend([skipped, " %}"]);
                // A line statement ends with its newline.
                push_lines(&mut out, body.get(start..end).unwrap_or(""));
            }
            _ => out.extend([skipped, body.get(start..end).unwrap_or("")]),
        }
    }
    Ok(Cow::Owned(out))
}

/// Adds a comment with as many newlines as `skipped` has.
fn push_lines(out: &mut String, skipped: &str) {
    out.push_str("{# ");
    out.extend(skipped.matches('\n'));
    out.push_str("#}");
}

/// Adds literal text, escaping each brace that could start a tag.
fn push_text(out: &mut String, text: &str, crlf: bool) {
    let mut chars = text.chars().peekable();
    while let Some(c) = chars.next() {
        match (c, chars.peek()) {
            ('{', None | Some('{' | '%' | '#')) => out.push_str("{{'{'}}"),
            ('\r', Some('\n')) => {}
            ('\n', _) if crlf => out.push_str("\r\n"),
            _ => out.push(c),
        }
    }
}

fn trailing_newlines(text: &str) -> usize {
    text.len() - text.trim_end_matches('\n').len()
}

/// Like Ansible, ends `output` with at least as many newlines as its template, even if `trim_blocks` removed one.
pub(super) fn restore_newlines(translated: &str, output: &mut String) {
    let count = translated
        .strip_prefix(TRANSLATED)
        .and_then(|rest| rest.split_once('#'));
    let count: u16 = count.and_then(|(count, _)| count.parse().ok()).unwrap_or(0);
    let missing = usize::from(count).saturating_sub(trailing_newlines(output));
    output.push_str(&"\n".repeat(missing));
}

/// Maps a range inside a tag of a translation to the original. `None` if `translated` is not a translation.
pub(crate) fn original_range(translated: &str, range: &Range<usize>) -> Option<Range<usize>> {
    let before = translated.get(..range.start)?.strip_prefix(TRANSLATED)?;
    let (offset, tag) = before.rsplit_once(OFFSET)?.1.split_once("#}")?;
    let start = offset
        .parse::<usize>()
        .ok()?
        .checked_add(tag.len())?
        .checked_sub("{{ ".len())?;
    Some(start..start.saturating_add(range.len()))
}
