//! Resource limits for one rendering.
//!
//! Limits count steps and bytes, never time, so a template passes or fails on every controller alike. They stop mistakes; they
//! are not a sandbox, since the author of a declaration can already run commands.

use std::borrow::Cow;
use std::io;

use minijinja::{Environment, Error, ErrorKind, Template, Value};

use super::error::TemplateError;
use super::explain::explain;
use super::missing::innermost;
use super::{depth, guards, header, memory};

/// Steps that every rendering may take. A step is one instruction or 64 bytes of data.
const BASE_STEPS: u64 = 4_000_000;
pub(super) const BYTES_PER_STEP: usize = 64;
/// Further steps for each node, service or account in the context.
const STEPS_PER_ITEM: u64 = 5_000;
/// The largest output, and the largest string in a namespace.
pub(super) const MAX_BYTES: usize = 64 << 20;
/// The longest list or map in a namespace.
pub(super) const MAX_ITEMS: usize = 1_000_000;
/// The deepest nesting of lists and maps in a namespace.
pub(super) const MAX_VALUE_DEPTH: usize = 100;
/// The longest chain of operators, or of `elif` branches.
pub(super) const MAX_CHAIN: usize = 1_000;

/// The start of every message about a limit.
pub(super) const EXCEEDED: &str = "template limit exceeded";

/// A limit that a template exceeded. Messages contain no template values.
#[derive(Debug, Clone, Copy, thiserror::Error)]
pub(super) enum Limit {
    #[error("{EXCEEDED}: rendering takes more than {0} steps")]
    Steps(u64),
    #[error("{EXCEEDED}: output is larger than {} MiB", MAX_BYTES >> 20)]
    Output,
    #[error("{EXCEEDED}: a string is larger than {} MiB", MAX_BYTES >> 20)]
    StringSize,
    #[error("{EXCEEDED}: a list or map has more than {MAX_ITEMS} items")]
    Items,
    #[error("{EXCEEDED}: a value is nested more than {MAX_VALUE_DEPTH} levels deep")]
    ValueDepth,
    #[error("{EXCEEDED}: an expression chains more than {MAX_CHAIN} operators")]
    Operators,
    #[error("{EXCEEDED}: more than {MAX_CHAIN} `elif` branches")]
    Branches,
    #[error("{EXCEEDED}: macros, includes or loops recurse too deeply")]
    Recursion,
    #[error("{EXCEEDED}: rendering uses more than {} MiB of memory", memory::MAX_MEMORY >> 20)]
    Memory,
}

impl From<Limit> for Error {
    fn from(limit: Limit) -> Self {
        Self::from(ErrorKind::InvalidOperation).with_source(limit)
    }
}

/// A template refused before compilation. The engine would report the location of the `include` instead.
#[derive(Debug, thiserror::Error)]
#[error("{name}: {cause}")]
struct Refused {
    name: String,
    line: usize,
    cause: String,
}

/// Sets the step budget for a context of `items` nodes, services or accounts.
pub(crate) fn set_budget(engine: &mut Environment<'_>, items: usize) {
    let extra = STEPS_PER_ITEM.saturating_mul(items as u64);
    engine.set_fuel(Some(BASE_STEPS.saturating_add(extra)));
}

/// Checks the depth of a template and returns the source to compile for rendering.
pub(crate) fn prepare<'a>(name: &str, source: &'a str) -> Result<Cow<'a, str>, Error> {
    let refuse = |line, cause| {
        let name = name.to_owned();
        Error::from(ErrorKind::SyntaxError).with_source(Refused { name, line, cause })
    };
    let source = header::translate(source).map_err(|error| refuse(error.line, error.cause))?;
    depth::check(&source).map_err(|error| refuse(error.line, error.to_string()))?;
    Ok(match source {
        Cow::Borrowed(source) => guards::insert(source),
        Cow::Owned(source) => guards::insert(&source).into_owned().into(),
    })
}

/// Renders a template within the limits on output and memory.
pub(crate) fn render(template: &Template<'_, '_>, context: Value) -> Result<String, Error> {
    let mut output = BoundedOutput::default();
    let result = memory::bounded(template.name(), || {
        template.render_captured_to(context, &mut output).map(drop)
    });
    if output.overflowed {
        return Err(Limit::Output.into());
    }
    result?;
    let mut text = String::from_utf8(output.bytes).map_err(|_| ErrorKind::WriteFailure)?;
    header::restore_newlines(template.source(), &mut text);
    Ok(text)
}

/// The error to report if the template `name` exceeded a limit or failed another of grid's own checks.
pub(crate) fn exceeded(
    engine: &Environment<'_>,
    name: &str,
    error: &Error,
) -> Option<TemplateError> {
    let error = innermost(error);
    let source = std::error::Error::source(error);
    if let Some(Refused { name, line, cause }) = source.and_then(|source| source.downcast_ref()) {
        return Some(TemplateError::new(name, Some(*line), cause.to_string()));
    }
    let name = error.name().unwrap_or(name);
    if let Some(message) = explain(error) {
        return Some(TemplateError::new(name, error.line(), message));
    }
    let limit = match (error.kind(), error.detail()) {
        (ErrorKind::OutOfFuel, _) => Limit::Steps(engine.fuel()?),
        (_, Some("recursion limit exceeded")) => Limit::Recursion,
        _ => *source?.downcast_ref()?,
    };
    Some(TemplateError::new(name, error.line(), limit.to_string()))
}

impl TemplateError {
    /// Whether the template exceeded a limit, which makes another attempt expensive.
    pub(crate) fn is_limit(&self) -> bool {
        self.why.starts_with(EXCEEDED)
    }
}

#[derive(Default)]
struct BoundedOutput {
    bytes: Vec<u8>,
    overflowed: bool,
}

impl io::Write for BoundedOutput {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        if self.bytes.len().saturating_add(bytes.len()) > MAX_BYTES {
            self.overflowed = true;
            return Err(io::ErrorKind::FileTooLarge.into());
        }
        self.bytes.write(bytes)
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}
