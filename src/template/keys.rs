//! Finds the keys of an object that a template reads, without rendering it.

use minijinja::machinery::Token;

use super::depth::tokens;
use super::header::translate;

/// The keys that `source` reads of the global `object`. `None` if it computes a key, or uses the object as a whole.
pub(crate) fn keys_of(object: &str, source: &str) -> Option<Vec<String>> {
    let source = translate(source).ok()?;
    let tokens: Vec<_> = tokens(&source).map(|(token, _)| token).collect();
    let (mut keys, mut rest) = (Vec::new(), tokens.as_slice());
    loop {
        rest = match rest {
            [] => return Some(keys),
            // An attribute of another object, or the name of an argument.
            [Token::Dot, Token::Ident(_), rest @ ..]
            | [Token::Ident(_), Token::Assign, rest @ ..] => rest,
            [Token::Ident(name), rest @ ..] if *name == object => {
                keys.push(leading_key(rest)?.to_owned());
                rest
            }
            [_, rest @ ..] => rest,
        };
    }
}

/// The constant key in `.key`, `["key"]` or `.get("key")`.
fn leading_key<'a>(tokens: &'a [Token<'_>]) -> Option<&'a str> {
    match tokens {
        [
            Token::Dot,
            Token::Ident("get"),
            Token::ParenOpen,
            key,
            Token::Comma | Token::ParenClose,
            ..,
        ]
        | [Token::BracketOpen, key, Token::BracketClose, ..] => match key {
            Token::Str(text) => Some(text),
            Token::String(text) => Some(text),
            _ => None,
        },
        [Token::Dot, Token::Ident(_), Token::ParenOpen, ..] => None,
        [Token::Dot, Token::Ident(key), ..] => Some(key),
        _ => None,
    }
}
