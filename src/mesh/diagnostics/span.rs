//! Source spans, and the values and problems attached to them.

use serde::de::{Deserialize, Deserializer, SeqAccess, Visitor};

use super::DiagnosticKind;

/// A range of bytes in one of the declaration's files.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) struct Span {
    /// The index of the file, in load order.
    pub file: usize,
    pub start: usize,
    /// Exclusive.
    pub end: usize,
}

/// The index of the environment's file, if an environment is selected.
pub(crate) const OVERLAY_FILE: usize = 1;
/// Larger than any file.
const OVERLAY_OFFSET: usize = 1 << 30;

/// Shifts a range of the environment's file so that [`Span::new`] recognizes it in any table. Parsed TOML has no other
/// place to record a value's file.
pub(crate) fn overlay_range(range: std::ops::Range<usize>) -> std::ops::Range<usize> {
    range.start + OVERLAY_OFFSET..range.end + OVERLAY_OFFSET
}

impl Span {
    pub fn new(file: usize, span: std::ops::Range<usize>) -> Self {
        Self {
            file: if span.start < OVERLAY_OFFSET {
                file
            } else {
                OVERLAY_FILE
            },
            start: span.start % OVERLAY_OFFSET,
            end: span.end % OVERLAY_OFFSET,
        }
    }
}

/// A value with its span.
#[derive(Debug, Clone)]
pub(crate) struct At<T> {
    pub span: Span,
    pub value: T,
}

/// An error whose span has not yet been resolved to a line and excerpt.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Problem {
    pub kind: DiagnosticKind,
    pub span: Span,
    pub message: String,
    /// A suggested fix.
    pub help: Option<String>,
    /// Gives the hint if `help` has none.
    pub unknown_key: Option<Box<UnknownKey>>,
    /// Whether `help` repeats the value.
    pub has_correction: bool,
    /// Whether to mask the values in the excerpt, because they may include a secret.
    pub hidden: bool,
    /// Whether the mesh can still be built for further checks: the error only concerns a referenced file or a
    /// placeholder.
    pub is_recoverable: bool,
    /// Whether the checkout lacks a file that only a release needs.
    pub is_missing_source: bool,
}

/// The search for a similar key is slow, so it is left to the problems that are shown.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct UnknownKey {
    pub name: String,
    pub known: [&'static [&'static str]; 2],
}

impl Problem {
    /// A problem with a hint.
    pub fn new(span: Span, message: impl Into<String>, help: impl Into<String>) -> Self {
        Self {
            help: Some(help.into()),
            ..Self::bare(span, message)
        }
    }

    /// Replaces the hint with the corrected value, if there is one that suits a line of a terminal.
    pub fn corrected(mut self, correction: Option<String>) -> Self {
        const MAX_BYTES: usize = 400;
        if let Some(text) =
            correction.filter(|text| text.len() <= MAX_BYTES && !text.contains(char::is_control))
        {
            self.help = Some(format!("write `{}`", super::without_secret_keys(&text)));
            self.has_correction = true;
        }
        self
    }

    /// A problem without a hint.
    pub fn bare(span: Span, message: impl Into<String>) -> Self {
        Self {
            kind: DiagnosticKind::Declaration,
            span,
            message: message.into(),
            help: None,
            unknown_key: None,
            has_correction: false,
            hidden: false,
            is_recoverable: false,
            is_missing_source: false,
        }
    }

    /// Lets the hint name the one of the `known` keys that resembles `name`.
    pub fn with_known_keys(self, name: &str, known: [&'static [&'static str]; 2]) -> Self {
        let name = name.to_owned();
        Self {
            unknown_key: Some(Box::new(UnknownKey { name, known })),
            ..self
        }
    }

    /// Whether the problem starts inside `span`.
    pub fn is_in(&self, span: Span) -> bool {
        self.span.file == span.file && (span.start..span.end).contains(&self.span.start)
    }

    /// Sets `is_recoverable`.
    pub fn recoverable(self) -> Self {
        Self {
            is_recoverable: true,
            ..self
        }
    }

    /// Sets `is_missing_source`. Such a problem is recoverable.
    pub fn missing_source(self) -> Self {
        Self {
            is_missing_source: true,
            ..self.recoverable()
        }
    }

    pub fn with_kind(self, kind: DiagnosticKind) -> Self {
        Self { kind, ..self }
    }
}

/// The newtype name that makes the declaration's deserializer supply a span. [`At`] works with no other deserializer.
pub(crate) const AT: &str = "grid::At";

impl<'de, T: Deserialize<'de>> Deserialize<'de> for At<T> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        struct SpanVisitor<T>(std::marker::PhantomData<T>);
        impl<'de, T: Deserialize<'de>> Visitor<'de> for SpanVisitor<T> {
            type Value = At<T>;
            fn expecting(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                f.write_str("a value with its span")
            }
            fn visit_seq<A: SeqAccess<'de>>(self, mut parts: A) -> Result<At<T>, A::Error> {
                let missing = || serde::de::Error::custom("the value has no span");
                let mut number = || parts.next_element()?.ok_or_else(missing);
                let (file, start, end) = (number()?, number()?, number()?);
                Ok(At {
                    span: Span { file, start, end },
                    value: parts.next_element()?.ok_or_else(missing)?,
                })
            }
        }
        deserializer.deserialize_newtype_struct(AT, SpanVisitor(std::marker::PhantomData))
    }
}

impl<T: schemars::JsonSchema> schemars::JsonSchema for At<T> {
    fn inline_schema() -> bool {
        T::inline_schema()
    }
    fn schema_name() -> std::borrow::Cow<'static, str> {
        T::schema_name()
    }
    fn schema_id() -> std::borrow::Cow<'static, str> {
        T::schema_id()
    }
    fn json_schema(generator: &mut schemars::SchemaGenerator) -> schemars::Schema {
        T::json_schema(generator)
    }
}
