//! The patterns of `exclude`, which follow `.gitignore` without negation.

use glob::{MatchOptions, Pattern};

pub(in crate::mesh) struct Exclusion {
    pattern: Pattern,
    /// Whether the pattern applies to the whole relative path instead of the file name.
    is_anchored: bool,
    directories_only: bool,
}

impl Exclusion {
    pub fn parse(text: &str) -> Result<Self, &'static str> {
        if text.starts_with('!') {
            return Err("negation with `!` is not supported");
        }
        let body = text.trim_end_matches('/');
        let pattern = body.trim_start_matches("./").trim_start_matches('/');
        if pattern.is_empty() {
            return Err("the pattern is empty");
        }
        Ok(Self {
            pattern: Pattern::new(pattern).map_err(|error| error.msg)?,
            is_anchored: body.contains('/'),
            directories_only: text.ends_with('/'),
        })
    }

    pub(super) fn matches(&self, path: &str, is_directory: bool) -> bool {
        let subject = match path.rsplit_once('/') {
            Some((_, name)) if !self.is_anchored => name,
            _ => path,
        };
        let options = MatchOptions {
            require_literal_separator: true,
            ..MatchOptions::new()
        };
        (is_directory || !self.directories_only) && self.pattern.matches_with(subject, options)
    }
}
