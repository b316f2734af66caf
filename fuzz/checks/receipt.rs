//! Checks the delivery protocol parser. The first input byte is the chunk size.

#[allow(dead_code, reason = "messages are only compared as a whole")]
#[path = "../../src/delivery/protocol/message.rs"]
mod message;
#[path = "../../src/delivery/protocol/parser.rs"]
mod parser;

/// Resolves the import in `message.rs`.
mod redact {
    pub use grid::testing::delivery::Secrets;
}

use message::Message;
use parser::{Parser, ProtocolError};

/// The parser's limits, repeated so that the check is independent of them.
const TEXT: usize = 500;
const OUTPUT: usize = 2000;
const NOISE: usize = 64 * 1024;
const LINES: usize = 1024 * 1024;
const FRAMES: usize = 16 * 1024 * 1024;

/// # Panics
/// If the result depends on the chunk size, a limit is exceeded, or text is not sanitized.
pub fn check(data: &[u8]) {
    let Some((first, input)) = data.split_first() else {
        return;
    };
    let whole = parse(input.chunks(input.len().max(1)));
    let pieces = parse(input.chunks(usize::from(*first).max(1)));
    assert_eq!(whole, pieces);

    let (messages, error) = whole;
    let (mut noise, mut framed, mut begun) = (0, 0, false);
    for message in &messages {
        match message {
            Message::Noise(text) => {
                assert!(!begun);
                noise += 1;
                assert_printable(text);
            }
            Message::Hello => {
                assert!(!begun);
                begun = true;
            }
            Message::Frame(_, bytes) => framed += bytes.len(),
            // One tab precedes the remedy of a note.
            Message::Out { line, .. } if line.starts_with("grid-note: ") => {
                assert_printable(&line.replacen(";\t", "; ", 1));
            }
            Message::Out { line, .. } => assert_printable_within(line, OUTPUT),
            Message::Repaired(text)
            | Message::Restored(text)
            | Message::Note(text)
            | Message::Log(text)
            | Message::Fail { cause: text, .. }
            | Message::Fenced(Some(text))
            | Message::Token(Some(text)) => assert_printable(text),
            Message::Step { step, .. } => {
                assert!((1..=32).contains(&step.len()));
                assert_printable(step);
            }
            _ => {}
        }
        assert!(begun || matches!(message, Message::Noise(_)));
    }
    // Each message takes at least one line, and frames cannot be larger than the input.
    assert!(noise <= NOISE && framed <= FRAMES.min(input.len()));
    assert!(messages.len() <= input.len().min(LINES));
    if let Some(error) = error {
        assert_printable(&error.to_string());
    }
}

fn assert_printable(text: &str) {
    assert_printable_within(text, TEXT + 100);
}

fn assert_printable_within(text: &str, limit: usize) {
    assert!(text.chars().count() <= limit, "{text}");
    assert!(!text.contains(char::is_control), "{text:?}");
    assert!(
        !text.contains(['\u{202e}', '\u{2066}', '\u{200f}']),
        "{text:?}"
    );
}

fn parse<'a>(pieces: impl Iterator<Item = &'a [u8]>) -> (Vec<Message>, Option<ProtocolError>) {
    let mut parser = Parser::default();
    let mut messages = Vec::new();
    for piece in pieces {
        parser.push(piece);
        loop {
            match parser.next() {
                Ok(Some(message)) => messages.push(message),
                Ok(None) => break,
                Err(error) => return (messages, Some(error)),
            }
        }
    }
    (messages, None)
}
