//! Turns the output of `redis-cli --csv` into that of `--raw`, and counts the commands that have failed.
//!
//! redis-cli exits with 0 whatever becomes of the commands on its standard input, and its raw output does not tell an
//! error from a value.

use std::cell::Cell;
use std::io::{self, Write};
use std::rc::Rc;

/// No number or keyword is longer.
const MAX_WORD_BYTES: usize = 32;
/// The messages on standard error after which redis-cli goes on to the next command.
const CONNECTION_ERRORS: [&str; 5] = [
    "Could not connect",
    "Error: ",
    "I/O error",
    "AUTH failed",
    "SELECT ",
];

pub(super) fn is_connection_error(line: &str) -> bool {
    let mut starts = CONNECTION_ERRORS.iter();
    starts.any(|start| line.starts_with(start))
}

#[derive(Clone, Copy)]
enum Position {
    /// Outside quotes, in a number, a keyword or the first word of a text.
    Word,
    /// In a line that redis-cli does not encode: its own message, or the reply to a command such as `INFO`.
    Text,
    Quoted,
    Escape,
    /// After `\x`, with the first digit once it has arrived.
    Hexadecimal(Option<u8>),
}

pub(super) struct RedisReplies<W: Write> {
    output: W,
    failures: Rc<Cell<usize>>,
    position: Position,
    word: Vec<u8>,
    is_in_error: bool,
}

impl<W: Write> RedisReplies<W> {
    pub fn new(output: W, failures: Rc<Cell<usize>>) -> Self {
        Self {
            output,
            failures,
            position: Position::Word,
            word: Vec::new(),
            is_in_error: false,
        }
    }

    fn decode(&mut self, byte: u8, raw: &mut Vec<u8>) -> Position {
        match (self.position, byte) {
            (Position::Word, b'"') if self.word.is_empty() => Position::Quoted,
            (Position::Word, _) => self.decode_word(byte, raw),
            (Position::Text, _) => text(byte, raw),
            (Position::Quoted, b'\\') => Position::Escape,
            (Position::Quoted, b'"') => {
                raw.extend(std::mem::take(&mut self.is_in_error).then_some(b'\n'));
                Position::Word
            }
            (Position::Quoted, _) => quoted(byte, raw),
            (Position::Escape, b'x') => Position::Hexadecimal(None),
            (Position::Escape, _) => quoted(unescaped(byte), raw),
            (Position::Hexadecimal(None), _) => Position::Hexadecimal(Some(digit(byte))),
            (Position::Hexadecimal(Some(first)), _) => quoted((first << 4) | digit(byte), raw),
        }
    }

    fn decode_word(&mut self, byte: u8, raw: &mut Vec<u8>) -> Position {
        if !b", \n".contains(&byte) && self.word.len() < MAX_WORD_BYTES {
            self.word.push(byte);
            return Position::Word;
        }
        let word = std::mem::take(&mut self.word);
        match (word.as_slice(), byte) {
            (b"ERROR", b',') => {
                self.is_in_error = true;
                self.failures.update(|count| count + 1);
            }
            (b"NULL", b',' | b'\n') => raw.push(b'\n'),
            (word, b',') if is_scalar(word) => raw.extend(word.iter().chain(b"\n")),
            (word, _) => {
                if byte == b' ' && starts_error(word) {
                    self.failures.update(|count| count + 1);
                }
                raw.extend(word);
                return text(byte, raw);
            }
        }
        Position::Word
    }
}

fn text(byte: u8, raw: &mut Vec<u8>) -> Position {
    raw.push(byte);
    match byte {
        b'\n' => Position::Word,
        _ => Position::Text,
    }
}

fn quoted(byte: u8, raw: &mut Vec<u8>) -> Position {
    raw.push(byte);
    Position::Quoted
}

fn unescaped(letter: u8) -> u8 {
    match letter {
        b'n' => b'\n',
        b'r' => b'\r',
        b't' => b'\t',
        b'a' => 7,
        b'b' => 8,
        other => other,
    }
}

fn digit(byte: u8) -> u8 {
    let value = char::from(byte).to_digit(16).unwrap_or_default();
    u8::try_from(value).unwrap_or_default()
}

/// The word is empty after a quoted string.
fn is_scalar(word: &[u8]) -> bool {
    matches!(word, b"" | b"true" | b"false")
        || str::from_utf8(word).is_ok_and(|word| word.parse::<f64>().is_ok())
}

/// The error code of a command with a text reply, or the client's "Invalid argument(s)" for a line that it cannot split.
fn starts_error(word: &[u8]) -> bool {
    const WORDS: [&str; 9] = [
        "Invalid",
        "ERR",
        "NOPERM",
        "NOAUTH",
        "BUSY",
        "LOADING",
        "MASTERDOWN",
        "MISCONF",
        "OOM",
    ];
    WORDS.iter().any(|known| known.as_bytes() == word)
}

impl<W: Write> Write for RedisReplies<W> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        let mut raw = Vec::with_capacity(bytes.len());
        for &byte in bytes {
            self.position = self.decode(byte, &mut raw);
        }
        self.output.write_all(&raw)?;
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        self.output.flush()
    }
}
