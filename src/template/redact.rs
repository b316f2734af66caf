//! The parts of an engine error that are safe to show. The full detail may quote a secret.

/// The longest expression that an error quotes, in bytes.
const MAX_QUOTE: usize = 60;

/// The failing expression in a source that has guards, if it is short and contains no string literal.
pub(crate) fn written_expression(error: &minijinja::Error, guarded: &str) -> Option<String> {
    let (source, range) = super::guards::remove(guarded, &error.range()?);
    let text = source.get(range)?;
    (!text.is_empty() && is_quotable(text)).then(|| text.to_owned())
}

/// The error's detail, if it names only the types of an operator's operands.
pub fn type_mismatch(error: &minijinja::Error) -> Option<&str> {
    let is_type_mismatch = |detail: &&str| {
        detail.starts_with("tried to use ") && detail.contains(" operator on unsupported types ")
    };
    error.detail().filter(is_type_mismatch)
}

/// The error's detail, if it concerns an included file whose name is a literal in `source`.
pub fn include_failure<'a>(error: &'a minijinja::Error, source: &str) -> Option<&'a str> {
    let detail = error.detail()?;
    let (name, _) = detail.split_once(": ")?;
    let is_literal = |quote: char| source.contains(&format!("{quote}{name}{quote}"));
    (is_literal('"') || is_literal('\'')).then_some(detail)
}

/// Whether an expression is short and contains no string literal.
pub(super) fn is_quotable(text: &str) -> bool {
    let plain = |c: char| c.is_ascii_alphanumeric() || "_.|()[], ".contains(c);
    text.len() <= MAX_QUOTE && text.chars().all(plain)
}
