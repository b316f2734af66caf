//! Shell quoting, and the builder of all generated scripts.

use crate::shell_library::PRELUDE;

/// Single-quotes `text` for a POSIX shell. The result is part of release digests.
pub(crate) fn quote(text: &str) -> String {
    format!("'{}'", text.replace('\'', "'\\''"))
}

/// A script under construction. Many scripts enter release digests, so the output of a method must not change.
#[derive(Debug, Default)]
pub(crate) struct ShellScript(String);

impl ShellScript {
    /// Appends `text` as it is.
    pub fn text(&mut self, text: &str) -> &mut Self {
        self.0.push_str(text);
        self
    }

    pub fn line(&mut self, line: impl AsRef<str>) -> &mut Self {
        self.text(line.as_ref()).text("\n")
    }

    pub fn set(&mut self, variable: &str, value: &str) -> &mut Self {
        self.line(format!("{variable}={}", quote(value)))
    }

    /// Appends `source` without its comments, empty lines and indentation.
    pub fn include(&mut self, source: &str) -> &mut Self {
        let lines = source.lines().map(str::trim_start);
        for line in lines.filter(|line| !line.is_empty() && !line.starts_with('#')) {
            self.line(line);
        }
        self
    }

    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub fn finish(&mut self) -> String {
        std::mem::take(&mut self.0)
    }

    /// The script, after the functions of [`PRELUDE`].
    pub fn with_prelude(&self) -> String {
        Self::default().include(PRELUDE).text(&self.0).finish()
    }
}
