//! Parser for the Prometheus text format 0.0.4.
//!
//! The parser is strict and streaming. An invalid line is skipped and counted ([`LineError`]), so one bad line does
//! not affect other signals. Only an oversized body is rejected entirely ([`ExpositionError`]).
//!
//! The body is untrusted. No input makes the parser panic, store more than one line's labels, or take more than
//! linear time (it sorts at most 64 labels per line and converts at most 19 digits per value).
//!
//! Cases that the format leaves open:
//!
//! - A final line without a line feed is skipped, because its value may be truncated.
//! - Lines and samples that exceed the [`Limits`] are skipped.
//! - A sample with a duplicate label is skipped.
//! - A sample whose timestamp overflows `i64` is skipped. Negative timestamps are accepted.
//! - Labels are returned sorted by name, with `\\`, `\"` and `\n` unescaped. Other escapes are errors.
//! - A carriage return is not whitespace, so a body with CRLF line endings has no valid samples, as in Prometheus.
//! - Invalid UTF-8 affects only its own line, and is ignored in comments.

use std::borrow::Cow;

use super::clock::EpochMs;
use super::counts::Counts;
use super::number;
use crate::types::{MAX_METRIC_NAME_BYTES, is_label_byte, is_metric_byte};

/// Parser limits. The daemon's settings can override the defaults.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Limits {
    /// Maximum body size in bytes.
    pub body: usize,
    /// Maximum line length in bytes, excluding the line feed.
    pub line: usize,
    /// Maximum labels per sample.
    pub labels: usize,
    /// Maximum samples per body.
    pub samples: usize,
    /// Maximum length of a metric or label name in bytes.
    pub name: usize,
}

impl Limits {
    /// The defaults: 1 MiB per body, 16 KiB per line, 64 labels per sample, 100,000 samples, 256 bytes per name.
    pub const CONTRACT: Self = Self {
        body: 1024 * 1024,
        line: 16 * 1024,
        labels: 64,
        samples: 100_000,
        name: MAX_METRIC_NAME_BYTES,
    };
}

impl Default for Limits {
    fn default() -> Self {
        Self::CONTRACT
    }
}

/// Why an entire body is rejected.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum ExpositionError {
    /// The body exceeds the size limit.
    #[error("metrics body is too large: {bytes} bytes (limit {most})")]
    TooLarge {
        /// The actual size.
        bytes: usize,
        /// The limit.
        most: usize,
    },
}

/// Why a line is skipped.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum LineError {
    /// The last line has no line feed.
    Unterminated,
    /// The line is too long.
    LineTooLong,
    /// Invalid UTF-8.
    NotUtf8,
    /// A name is too long.
    NameTooLong,
    /// Too many labels.
    TooManyLabels,
    /// Duplicate label.
    RepeatedLabel,
    /// The value is not a number or overflows `f64`.
    Value,
    /// The timestamp is not an integer or overflows `i64`.
    Timestamp,
    /// Any other syntax error.
    Syntax,
    /// Malformed `TYPE` line.
    Type,
    /// The sample limit was reached.
    TooManySamples,
}

impl LineError {
    /// The value used in metric labels.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Unterminated => "unterminated",
            Self::LineTooLong => "line_too_long",
            Self::NotUtf8 => "not_utf8",
            Self::NameTooLong => "name_too_long",
            Self::TooManyLabels => "too_many_labels",
            Self::RepeatedLabel => "repeated_label",
            Self::Value => "value",
            Self::Timestamp => "timestamp",
            Self::Syntax => "syntax",
            Self::Type => "type",
            Self::TooManySamples => "too_many_samples",
        }
    }
}

/// The metric type declared by a `TYPE` line.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Kind {
    /// Only rises.
    Counter,
    /// Rises and falls.
    Gauge,
    /// Buckets, a sum and a count.
    Histogram,
    /// Quantiles, a sum and a count.
    Summary,
    /// No type given.
    Untyped,
    /// An unknown type.
    Other,
}

/// One label of a sample.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Label<'a> {
    /// A valid label name.
    pub name: &'a str,
    /// The unescaped value, which can be any text.
    pub value: Cow<'a, str>,
}

/// One sample. `'a` is the lifetime of the body; `'r` lasts until the next item is read.
#[derive(Debug, Clone, Copy, PartialEq)]
pub struct Sample<'r, 'a> {
    /// A valid metric name.
    pub name: &'a str,
    /// The labels, unique and sorted by name.
    pub labels: &'r [Label<'a>],
    /// The value, which may be NaN or infinite.
    pub value: f64,
    /// The timestamp, if present.
    pub stamp: Option<EpochMs>,
}

/// A parsed line.
#[derive(Debug, Clone, Copy, PartialEq)]
pub enum Item<'r, 'a> {
    /// A `TYPE` line. May come after the metric's samples.
    Type {
        /// The metric.
        name: &'a str,
        /// The metric type.
        kind: Kind,
    },
    /// A sample.
    Sample(Sample<'r, 'a>),
}

/// Streaming parser over a body. The module documentation lists the edge cases.
#[derive(Debug)]
pub struct Reader<'a> {
    rest: &'a [u8],
    limits: Limits,
    labels: Vec<Label<'a>>,
    samples: usize,
    /// The lines skipped so far, by reason.
    pub flaws: Counts<LineError>,
}

/// An item without its labels, which are stored in the reader.
enum ParsedLine<'a> {
    Type(&'a str, Kind),
    Sample(&'a str, f64, Option<EpochMs>),
}

impl<'a> Reader<'a> {
    /// Creates a reader for `body`.
    pub fn new(body: &'a [u8], limits: Limits) -> Result<Self, ExpositionError> {
        if body.len() > limits.body {
            return Err(ExpositionError::TooLarge {
                bytes: body.len(),
                most: limits.body,
            });
        }
        Ok(Self {
            rest: body,
            limits,
            labels: Vec::new(),
            samples: 0,
            flaws: Counts::default(),
        })
    }

    /// The next item, or `None` at the end of the body.
    pub fn next_item(&mut self) -> Option<Item<'_, 'a>> {
        let found = loop {
            let line = self.next_line()?;
            match self.read(line) {
                Ok(Some(found)) => break found,
                Ok(None) => {}
                Err(flaw) => self.flaws.add(flaw),
            }
        };
        Some(match found {
            ParsedLine::Type(name, kind) => Item::Type { name, kind },
            ParsedLine::Sample(name, value, stamp) => Item::Sample(Sample {
                name,
                labels: &self.labels,
                value,
                stamp,
            }),
        })
    }

    /// Consumes the reader and returns the counts of skipped lines.
    pub fn into_flaws(self) -> Counts<LineError> {
        self.flaws
    }

    /// The next line that is terminated and within the length limit.
    fn next_line(&mut self) -> Option<&'a [u8]> {
        loop {
            let Some(end) = self.rest.iter().position(|byte| *byte == b'\n') else {
                if !self.rest.trim_ascii().is_empty() {
                    self.flaws.add(LineError::Unterminated);
                }
                self.rest = &[];
                return None;
            };
            let (line, rest) = self.rest.split_at_checked(end)?;
            self.rest = rest.get(1..).unwrap_or_default();
            if line.len() > self.limits.line {
                self.flaws.add(LineError::LineTooLong);
                continue;
            }
            return Some(line);
        }
    }

    fn read(&mut self, line: &'a [u8]) -> Result<Option<ParsedLine<'a>>, LineError> {
        let Ok(text) = std::str::from_utf8(line) else {
            let start = line.iter().find(|byte| !is_blank(**byte));
            return match start {
                Some(b'#') => Ok(None),
                _ => Err(LineError::NotUtf8),
            };
        };
        let text = skip_blanks(text);
        if text.is_empty() {
            return Ok(None);
        }
        if let Some(comment) = text.strip_prefix('#') {
            return self.comment(comment);
        }
        let (name, value, stamp) = self.sample(text)?;
        if self.samples >= self.limits.samples {
            return Err(LineError::TooManySamples);
        }
        self.samples = self.samples.saturating_add(1);
        Ok(Some(ParsedLine::Sample(name, value, stamp)))
    }

    fn comment(&self, comment: &'a str) -> Result<Option<ParsedLine<'a>>, LineError> {
        let mut words = comment.split([' ', '\t']).filter(|word| !word.is_empty());
        // `#TYPE` without a space is an ordinary comment.
        if !comment.starts_with([' ', '\t']) || words.next() != Some("TYPE") {
            return Ok(None);
        }
        let (Some(name), Some(kind), None) = (words.next(), words.next(), words.next()) else {
            return Err(LineError::Type);
        };
        let (name, rest) = self.name(name, is_metric_byte)?;
        if !rest.is_empty() {
            return Err(LineError::Type);
        }
        let kind = match kind {
            "counter" => Kind::Counter,
            "gauge" => Kind::Gauge,
            "histogram" => Kind::Histogram,
            "summary" => Kind::Summary,
            "untyped" => Kind::Untyped,
            _ => Kind::Other,
        };
        Ok(Some(ParsedLine::Type(name, kind)))
    }

    fn sample(&mut self, text: &'a str) -> Result<(&'a str, f64, Option<EpochMs>), LineError> {
        self.labels.clear();
        let (name, rest) = self.name(text, is_metric_byte)?;
        let rest = match skip_blanks(rest).strip_prefix('{') {
            Some(inner) => self.labels(inner)?,
            None if rest.starts_with([' ', '\t']) => rest,
            None => return Err(LineError::Syntax),
        };
        let (value, rest) = token(rest);
        if value.is_empty() {
            return Err(LineError::Syntax);
        }
        let value = number::read(value).ok_or(LineError::Value)?;
        let (stamp, rest) = token(rest);
        let stamp = match stamp {
            "" => None,
            digits => Some(EpochMs::new(
                digits.parse().map_err(|_| LineError::Timestamp)?,
            )),
        };
        if !skip_blanks(rest).is_empty() {
            return Err(LineError::Syntax);
        }
        Ok((name, value, stamp))
    }

    /// Parses labels up to the closing brace and returns the remaining text.
    fn labels(&mut self, inner: &'a str) -> Result<&'a str, LineError> {
        let mut rest = skip_blanks(inner);
        let rest = loop {
            if let Some(after) = rest.strip_prefix('}') {
                break after;
            }
            let (name, after) = self.name(rest, is_label_byte)?;
            let after = skip_blanks(after)
                .strip_prefix('=')
                .ok_or(LineError::Syntax)?;
            let after = skip_blanks(after)
                .strip_prefix('"')
                .ok_or(LineError::Syntax)?;
            let (value, after) = label_value(after)?;
            if self.labels.len() >= self.limits.labels {
                return Err(LineError::TooManyLabels);
            }
            self.labels.push(Label { name, value });
            rest = skip_blanks(after);
            if let Some(after) = rest.strip_prefix(',') {
                rest = skip_blanks(after);
            } else if !rest.starts_with('}') {
                return Err(LineError::Syntax);
            }
        };
        self.labels.sort_unstable_by(|a, b| a.name.cmp(b.name));
        let mut pairs = self.labels.iter().zip(self.labels.iter().skip(1));
        if pairs.any(|(first, second)| first.name == second.name) {
            return Err(LineError::RepeatedLabel);
        }
        Ok(rest)
    }

    /// Splits a name off the start of `text`.
    fn name(
        &self,
        text: &'a str,
        allowed: fn(u8) -> bool,
    ) -> Result<(&'a str, &'a str), LineError> {
        let end = text
            .bytes()
            .position(|byte| !allowed(byte))
            .unwrap_or(text.len());
        let (name, rest) = text.split_at_checked(end).ok_or(LineError::Syntax)?;
        if name.is_empty() || name.starts_with(|first: char| first.is_ascii_digit()) {
            return Err(LineError::Syntax);
        }
        if name.len() > self.limits.name {
            return Err(LineError::NameTooLong);
        }
        Ok((name, rest))
    }
}

const fn is_blank(byte: u8) -> bool {
    byte == b' ' || byte == b'\t'
}

fn skip_blanks(text: &str) -> &str {
    text.trim_start_matches([' ', '\t'])
}

/// Splits off the next whitespace-delimited token.
fn token(text: &str) -> (&str, &str) {
    let text = skip_blanks(text);
    let end = text.bytes().position(is_blank).unwrap_or(text.len());
    text.split_at_checked(end).unwrap_or((text, ""))
}

/// Parses a label value and returns it with the text after the closing quote.
fn label_value(text: &str) -> Result<(Cow<'_, str>, &str), LineError> {
    let stop = |byte: u8| byte == b'"' || byte == b'\\';
    let end = text.bytes().position(stop).ok_or(LineError::Syntax)?;
    let (plain, mut rest) = text.split_at_checked(end).ok_or(LineError::Syntax)?;
    if let Some(after) = rest.strip_prefix('"') {
        return Ok((Cow::Borrowed(plain), after));
    }
    let mut value = plain.to_owned();
    loop {
        let mut characters = rest.chars();
        match (characters.next(), characters.clone().next()) {
            (Some('"'), _) => return Ok((Cow::Owned(value), characters.as_str())),
            (Some('\\'), Some(escaped)) => {
                value.push(match escaped {
                    '\\' => '\\',
                    '"' => '"',
                    'n' => '\n',
                    _ => return Err(LineError::Syntax),
                });
                characters.next();
                let after = characters.as_str();
                let end = after.bytes().position(stop).ok_or(LineError::Syntax)?;
                let (plain, next) = after.split_at_checked(end).ok_or(LineError::Syntax)?;
                value.push_str(plain);
                rest = next;
            }
            _ => return Err(LineError::Syntax),
        }
    }
}

#[cfg(test)]
mod tests;
