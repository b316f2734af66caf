//! Splits and escapes bash command lines.

/// Splits a line into words, allowing an unclosed quote. The last word is under the cursor, and empty after a space.
pub(super) fn words(line: &str) -> Vec<String> {
    let mut words = vec![String::new()];
    let mut quote = None;
    let mut is_blank = true;
    let mut letters = line.chars();
    while let Some(letter) = letters.next() {
        let (begins, literal) = match (letter, quote) {
            ('\'' | '"', None) => {
                quote = Some(letter);
                (true, None)
            }
            (_, Some(open)) if letter == open => {
                quote = None;
                (true, None)
            }
            ('\\', None | Some('"')) => (true, letters.next()),
            (' ' | '\t' | '\n', None) => (false, None),
            _ => (true, Some(letter)),
        };
        if begins && is_blank && words.last().is_some_and(|word| !word.is_empty()) {
            words.push(String::new());
        }
        is_blank = !begins;
        if let (Some(literal), Some(word)) = (literal, words.last_mut()) {
            word.push(literal);
        }
    }
    if is_blank && words.last().is_some_and(|word| !word.is_empty()) {
        words.push(String::new());
    }
    words
}

/// Escapes `word` so that bash reads it as one argument.
pub(super) fn escaped(word: &str) -> String {
    let is_plain = |letter: char| {
        letter.is_alphanumeric()
            || matches!(
                letter,
                '/' | '@' | '.' | ',' | '_' | '-' | '+' | '=' | ':' | '%' | '~'
            )
    };
    word.chars().fold(String::new(), |mut text, letter| {
        if !is_plain(letter) {
            text.push('\\');
        }
        text.push(letter);
        text
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn command_line_is_split_like_bash() {
        assert_eq!(words("grid push at"), ["grid", "push", "at"]);
        assert_eq!(words("grid  push "), ["grid", "push", ""]);
        assert_eq!(words("grid --mesh=a:b @e"), ["grid", "--mesh=a:b", "@e"]);
        assert_eq!(words(r#"grid push "at"#), ["grid", "push", "at"]);
        assert_eq!(
            words(r"grid --mesh a\ b 'c d'"),
            ["grid", "--mesh", "a b", "c d"]
        );
        assert_eq!(words(""), [""]);
    }

    #[test]
    fn special_characters_are_escaped() {
        assert_eq!(escaped("broker/billing"), "broker/billing");
        assert_eq!(escaped("@eu"), "@eu");
        assert_eq!(escaped("a b;c"), r"a\ b\;c");
    }
}
