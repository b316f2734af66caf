//! The parts of an engine error that are safe to show. The full detail may quote a secret.

/// The longest expression that an error quotes, in bytes.
const LONGEST_QUOTE: usize = 60;

/// The expression of the template `source` that an error of rendering is about, if it is short and holds no quoted text.
#[must_use]
pub fn quoted<'a>(error: &minijinja::Error, source: &'a str) -> Option<&'a str> {
    error
        .range()
        .and_then(|range| source.get(range))
        .filter(|text| is_quotable(text))
}

/// What an error of rendering says of the types of values, and of no value.
#[must_use]
pub fn of_types(error: &minijinja::Error) -> Option<&str> {
    let of_an_operator = |detail: &&str| {
        detail.starts_with("tried to use ") && detail.contains(" operator on unsupported types ")
    };
    error.detail().filter(of_an_operator)
}

/// What an error of rendering says of a file that the template `source` includes by a name that stands in its text.
#[must_use]
pub fn of_include<'a>(error: &'a minijinja::Error, source: &str) -> Option<&'a str> {
    let detail = error.detail()?;
    let (name, _) = detail.split_once(": ")?;
    let is_written = |quote: char| source.contains(&format!("{quote}{name}{quote}"));
    (is_written('"') || is_written('\'')).then_some(detail)
}

/// Whether an expression of a template is short and holds no quoted text.
pub(super) fn is_quotable(text: &str) -> bool {
    let plain = |c: char| c.is_ascii_alphanumeric() || "_.|()[], ".contains(c);
    text.len() <= LONGEST_QUOTE && text.chars().all(plain)
}
