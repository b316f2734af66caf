//! The error type of template rendering.

use std::fmt;

use super::missing::{LocatedName, UndefinedName};

/// A failure to render a template.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct TemplateError {
    /// The template's path, relative to the declaration, or the setting that contains it.
    pub template: String,
    /// The line, counted from 1.
    pub line: Option<usize>,
    /// The cause. Contains no secret.
    pub why: String,
    /// The undefined name, if that is the cause.
    pub missing: Option<Box<UndefinedName>>,
    /// Further errors reported with this one; their own `more` is empty.
    pub more: Vec<TemplateError>,
    /// A hint, as a clause, when the cause is outside the template.
    pub remedy: Option<String>,
}

impl TemplateError {
    /// An error that is not about an undefined name.
    pub fn new(template: impl Into<String>, line: Option<usize>, why: impl Into<String>) -> Self {
        Self {
            template: template.into(),
            line,
            why: why.into(),
            missing: None,
            more: Vec::new(),
            remedy: None,
        }
    }

    /// An error for the undefined names in `found`, if any, with `remark` appended to each message.
    pub fn of_missing(
        found: Vec<LocatedName>,
        remark: impl Fn(&UndefinedName) -> String,
    ) -> Option<Self> {
        let all = found.into_iter().map(|found| {
            let missing = found.missing;
            let kind = missing.sort.error();
            let why = format!("{kind}: {missing}{}", remark(&missing));
            Self {
                missing: Some(Box::new(missing)),
                ..Self::new(found.template, found.line, why)
            }
        });
        Self::together(all)
    }

    /// Combines errors into one; `None` if there are none.
    pub fn together(all: impl IntoIterator<Item = Self>) -> Option<Self> {
        let mut all = all.into_iter().flat_map(Self::apart);
        let mut first = all.next()?;
        first.more = all.collect();
        Some(first)
    }

    /// Splits a combined error.
    pub fn apart(mut self) -> Vec<Self> {
        let more = std::mem::take(&mut self.more);
        std::iter::once(self).chain(more).collect()
    }

    /// The templates and lines to fix.
    pub fn place(&self) -> String {
        let mut locations: Vec<(&str, Vec<usize>)> = Vec::new();
        for error in std::iter::once(self).chain(&self.more) {
            let at = locations
                .iter()
                .position(|(template, _)| *template == error.template);
            match at.and_then(|at| locations.get_mut(at)) {
                Some((_, lines)) => lines.extend(error.line),
                None => locations.push((&error.template, error.line.into_iter().collect())),
            }
        }
        let locations = locations.into_iter().map(|(template, mut lines)| {
            lines.sort_unstable();
            lines.dedup();
            let word = match lines.len() {
                0 => return template.to_owned(),
                1 => "line",
                _ => "lines",
            };
            let lines: Vec<String> = lines.iter().map(usize::to_string).collect();
            format!("{template} ({word} {})", lines.join(", "))
        });
        locations.collect::<Vec<_>>().join(" and ")
    }
}

impl fmt::Display for TemplateError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.template)?;
        if let Some(line) = self.line {
            write!(f, ":{line}")?;
        }
        write!(f, ": {}", self.why)?;
        for more in &self.more {
            write!(f, "; and {more}")?;
        }
        Ok(())
    }
}

impl std::error::Error for TemplateError {}
