//! Environment files, such as `.env.example`.

pub(crate) const MAX_NAME_BYTES: usize = 128;

pub(crate) fn is_variable_name(name: &str) -> bool {
    name.len() <= MAX_NAME_BYTES
        && name.starts_with(|c: char| c.is_ascii_alphabetic())
        && name.chars().all(|c| c.is_ascii_alphanumeric() || c == '_')
}

/// The names and values. References to other variables are not expanded.
pub(crate) fn parse(text: &str) -> Vec<(&str, String)> {
    let mut entries = Vec::new();
    let mut lines = text.lines();
    while let Some(line) = lines.next() {
        let assignment = line.trim().trim_start_matches("export ").split_once('=');
        let Some((name, value)) = assignment.filter(|(name, _)| is_variable_name(name.trim()))
        else {
            continue;
        };
        let (bare, _comment) = value.split_once(" #").unwrap_or((value, ""));
        let value = match value.trim().split_at_checked(1) {
            Some((quote @ ("\"" | "'"), rest)) => unquote(rest, quote).unwrap_or_else(|| {
                // A value of several lines is a key or a certificate, which no declaration copies.
                lines.find(|line| unquote(line, quote).is_some());
                String::new()
            }),
            _ => bare.trim().to_owned(),
        };
        entries.push((name.trim(), value));
    }
    entries
}

/// The text before the closing `quote`. Only double quotes have escapes.
fn unquote(text: &str, quote: &str) -> Option<String> {
    let (mut value, mut characters) = (String::new(), text.chars());
    loop {
        match characters.next()? {
            character if quote.starts_with(character) => return Some(value),
            '\\' if quote == "\"" => match characters.next()? {
                escaped @ ('"' | '\\' | '$') => value.push(escaped),
                other => value.extend(['\\', other]),
            },
            character => value.push(character),
        }
    }
}
