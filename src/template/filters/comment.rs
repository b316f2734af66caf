//! The `comment` filter.

use minijinja::value::Kwargs;
use minijinja::{Error, State, Value};

use super::{Table, charge, text};
use crate::template::explain::safe_error;

pub(super) const FILTERS: Table = &[("comment", &["style"], comment)];

fn comment(state: &mut State<'_, '_>, value: &Value, arguments: &Kwargs) -> Result<Value, Error> {
    let option = |name: &'static str, default: &str| {
        Ok::<_, Error>(
            arguments
                .get::<Option<String>>(name)?
                .unwrap_or_else(|| default.to_owned()),
        )
    };
    let (beginning, decoration, end) = match option("style", "plain")?.as_str() {
        "plain" => ("", "# ", ""),
        "erlang" => ("", "% ", ""),
        "c" => ("", "// ", ""),
        "cblock" => ("/*", " * ", " */"),
        "xml" => ("<!--", " - ", "-->"),
        _ => {
            return Err(safe_error(
                "`comment`: the style must be plain, erlang, c, cblock or xml",
            ));
        }
    };
    let (newline, decoration) = (option("newline", "\n")?, option("decoration", decoration)?);
    let (beginning, end) = (option("beginning", beginning)?, option("end", end)?);
    let bare = decoration.trim_end();
    let (prefix, postfix) = (option("prefix", bare)?, option("postfix", bare)?);
    let count =
        |name: &'static str| Ok::<_, Error>(arguments.get::<Option<u16>>(name)?.unwrap_or(1));
    let (prefixes, postfixes) = (count("prefix_count")?, count("postfix_count")?);

    let mut lines: Vec<(&str, &str)> = Vec::new();
    lines.extend((!beginning.is_empty()).then_some((beginning.as_str(), "")));
    if !prefix.is_empty() {
        let line = if prefix == newline { "" } else { &prefix };
        lines.extend((0..prefixes).map(|_| (line, "")));
    }
    let body = text(value)?;
    let mut body = body.split(&newline).peekable();
    while let Some(line) = body.next() {
        let is_blank = line.is_empty() && body.peek().is_some();
        lines.push((if is_blank { bare } else { &decoration }, line));
    }
    lines.extend((0..postfixes).map(|_| (postfix.as_str(), "")));
    lines.extend((!end.is_empty()).then_some((end.as_str(), "")));
    charge(
        state,
        lines
            .iter()
            .map(|(start, line)| start.len() + line.len() + newline.len())
            .sum(),
    )?;
    let lines: Vec<String> = lines
        .iter()
        .map(|(start, line)| format!("{start}{line}"))
        .collect();
    Ok(lines.join(&newline).into())
}
