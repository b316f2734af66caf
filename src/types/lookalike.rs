//! Characters that word processors, chat programs and input methods substitute for ASCII punctuation.

const DOUBLE_QUOTES: &str = "“”„‟«»″＂";
const SINGLE_QUOTES: &str = "‘’‚‛′´＇";

pub(crate) fn is_quote(c: char) -> bool {
    DOUBLE_QUOTES.contains(c) || SINGLE_QUOTES.contains(c)
}

/// Names `c` and its replacement, if it is such a character.
pub(crate) fn describe(c: char) -> Option<String> {
    let (name, fix) = match c {
        _ if DOUBLE_QUOTES.contains(c) => ("a curly quote", "use `\"`"),
        _ if SINGLE_QUOTES.contains(c) => ("a curly quote", "use `'`"),
        '‐'..='―' | '−' => ("a typographic dash", "use `-`"),
        '\u{a0}' | '\u{2000}'..='\u{200a}' | '\u{202f}' | '\u{3000}' => {
            ("a non-ASCII space", "use an ordinary space")
        }
        '\u{ad}' | '\u{200b}'..='\u{200f}' | '\u{2060}' | '\u{feff}' => {
            ("an invisible character", "delete it")
        }
        '！'..='～' => ("a full-width character", "use its ASCII form"),
        _ => return None,
    };
    Some(format!("U+{:04X} is {name}: {fix}", u32::from(c)))
}
