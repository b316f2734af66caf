//! The values of an INI inventory: a Python literal, or else plain text.

use crate::types::yaml_reader::{Data, MAX_DEPTH};

pub(super) fn value(text: &str) -> Data {
    let mut reader = Reader(text);
    reader
        .tuple()
        .unwrap_or_else(|| Data::Text(text.to_owned()))
}

/// The unread text.
struct Reader<'a>(&'a str);

impl Reader<'_> {
    /// The whole text, in which `1,2` is a tuple.
    fn tuple(&mut self) -> Option<Data> {
        let (mut items, mut has_comma) = (vec![self.literal(0)?], false);
        while self.takes(',') {
            has_comma = true;
            if !self.is_done() {
                items.push(self.literal(0)?);
            }
        }
        let value = if has_comma {
            Data::List(items)
        } else {
            items.pop()?
        };
        self.is_done().then_some(value)
    }

    fn is_done(&self) -> bool {
        self.0.trim_start().chars().next().is_none_or(|c| c == '#')
    }

    fn takes(&mut self, c: char) -> bool {
        let rest = self.0.trim_start().strip_prefix(c);
        self.0 = rest.unwrap_or(self.0);
        rest.is_some()
    }

    fn literal(&mut self, depth: usize) -> Option<Data> {
        if depth > MAX_DEPTH {
            return None;
        }
        for (open, close) in [('[', ']'), ('(', ')'), ('{', '}')] {
            if self.takes(open) {
                return self.collection(close, depth + 1);
            }
        }
        for quote in ['\'', '"'] {
            // Python 2 printed strings as `u'text'`.
            let prefixed = self.0.trim_start().strip_prefix('u');
            self.0 = prefixed
                .filter(|rest| rest.starts_with(quote))
                .unwrap_or(self.0);
            if self.takes(quote) {
                return self.string(quote).map(Data::Text);
            }
        }
        let text = self.0.trim_start();
        let end = text.find(|c: char| c.is_whitespace() || ",:)]}#".contains(c));
        let (word, rest) = text.split_at(end.unwrap_or(text.len()));
        self.0 = rest;
        match word {
            "True" | "False" => Some(Data::Bool(word == "True")),
            "None" => Some(Data::Null),
            _ => number(word),
        }
    }

    fn collection(&mut self, close: char, depth: usize) -> Option<Data> {
        let (mut items, mut entries, mut has_comma) = (Vec::new(), Vec::new(), false);
        while !self.takes(close) {
            let item = self.literal(depth)?;
            if close == '}' && self.takes(':') {
                entries.push((item.to_text()?, self.literal(depth)?))
            } else {
                items.push(item)
            }
            if !self.takes(',') {
                self.takes(close).then_some(())?;
                break;
            }
            has_comma = true;
        }
        match close {
            '}' if items.is_empty() => Some(Data::map(entries)),
            ')' if items.len() == 1 && !has_comma => items.pop(),
            _ => entries.is_empty().then_some(Data::List(items)),
        }
    }

    fn string(&mut self, quote: char) -> Option<String> {
        let (mut text, mut chars) = (String::new(), self.0.chars());
        loop {
            match chars.next()? {
                c if c == quote => break,
                '\\' => match chars.next()? {
                    c @ ('\\' | '\'' | '"') => text.push(c),
                    c @ ('x' | 'u' | 'U' | '0'..='7') => {
                        let (radix, most) = match c {
                            'x' => (16, 2),
                            'u' => (16, 4),
                            'U' => (16, 8),
                            _ => (8, 2),
                        };
                        let mut code = c.to_digit(8).unwrap_or(0);
                        for _ in 0..most {
                            match chars.clone().next()?.to_digit(radix) {
                                Some(digit) => code = code * radix + digit,
                                None if radix == 8 => break,
                                None => return None,
                            }
                            chars.next();
                        }
                        text.push(char::from_u32(code)?);
                    }
                    c => match "abtnvfr"
                        .chars()
                        .zip('\x07'..='\r')
                        .find(|(letter, _)| *letter == c)
                    {
                        Some((_, control)) => text.push(control),
                        None => text.extend(['\\', c]),
                    },
                },
                c => text.push(c),
            }
        }
        self.0 = chars.as_str();
        Some(text)
    }
}

fn number(word: &str) -> Option<Data> {
    let unsigned = word.strip_prefix(['-', '+']).unwrap_or(word);
    if !unsigned.starts_with(|c: char| c.is_ascii_digit() || c == '.')
        || word.ends_with('_')
        || word.contains("__")
    {
        return None;
    }
    let digits = unsigned.replace('_', "").to_ascii_lowercase();
    let (radix, digits) = match digits.split_at_checked(2) {
        Some(("0x", rest)) => (16, rest),
        Some(("0o", rest)) => (8, rest),
        Some(("0b", rest)) => (2, rest),
        _ if digits.contains(['.', 'e']) => {
            return word.replace('_', "").parse().ok().map(Data::Float);
        }
        // Python rejects `0644`, so it stays text.
        _ if digits.starts_with('0') && digits.contains(|c| c != '0') => return None,
        _ => (10, digits.as_str()),
    };
    let magnitude = i64::from_str_radix(digits, radix)
        .ok()
        .filter(|_| !digits.starts_with(['-', '+']))?;
    Some(Data::Integer(if word.starts_with('-') {
        -magnitude
    } else {
        magnitude
    }))
}
