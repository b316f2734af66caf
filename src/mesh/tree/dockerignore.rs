//! The patterns of `.dockerignore`. Unlike git's, all are anchored, and `!` brings back a file below an ignored directory.

use camino::Utf8Path;
use glob::{MatchOptions, Pattern};

use super::Exclusions;

/// Each pattern, and whether it is an exception. The last one that matches decides.
pub(in crate::mesh) struct DockerIgnore(Vec<(Pattern, bool)>);

impl DockerIgnore {
    pub fn parse(text: &str) -> Result<Self, String> {
        let lines = text
            .trim_start_matches('\u{feff}')
            .lines()
            .filter(|line| !line.starts_with('#'));
        let patterns = lines
            .map(str::trim)
            .filter(|line| !line.is_empty())
            .map(|line| {
                let parts = line
                    .trim_start_matches('!')
                    .trim()
                    .split('/')
                    .filter(|part| !["", "."].contains(part));
                // Docker also accepts `**` inside a name.
                let parts = parts.map(|part| match part.strip_prefix("**") {
                    Some("") => part.to_owned(),
                    Some(rest) => format!("**/*{rest}"),
                    None => part.replace("**", "*"),
                });
                let pattern = Pattern::new(&Vec::from_iter(parts).join("/").replace("[^", "[!"));
                Ok((
                    pattern.map_err(|error| {
                        format!("invalid pattern {line:?} in .dockerignore: {}", error.msg)
                    })?,
                    line.starts_with('!'),
                ))
            });
        patterns.collect::<Result<_, _>>().map(Self)
    }

    pub fn matches(&self, path: &str) -> bool {
        let options = MatchOptions {
            require_literal_separator: true,
            ..MatchOptions::new()
        };
        let applies = |pattern: &Pattern| {
            Utf8Path::new(path)
                .ancestors()
                .any(|path| path != "" && pattern.matches_with(path.as_str(), options))
        };
        self.0
            .iter()
            .rev()
            .find(|(pattern, _)| applies(pattern))
            .is_some_and(|(_, is_exception)| !is_exception)
    }

    /// The patterns that no exception can undo, whose directories need no walk.
    pub fn certain(&self) -> Exclusions {
        let top = |pattern: &Pattern| {
            pattern
                .as_str()
                .split('/')
                .next()
                .filter(|top| !top.contains(['*', '?', '[']))
                .map(str::to_owned)
        };
        let mut exclusions = Exclusions::new();
        for (pattern, _) in self.0.iter().filter(|(_, is_exception)| !is_exception) {
            let mut exceptions = self.0.iter().filter(|(_, is_exception)| *is_exception);
            if exceptions.all(|(other, _)| {
                top(pattern)
                    .zip(top(other))
                    .is_some_and(|(one, other)| one != other)
            }) {
                // `matches` applies a pattern that is invalid here.
                let _ = exclusions.add(&format!("/{pattern}"));
            }
        }
        exclusions
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn patterns_are_anchored_and_exceptions_reach_into_directories() {
        let ignored = DockerIgnore::parse(
            "# logs\n*.md\n/log/*\n!log/.keep\n**/*.pyc\ndocs/\n!docs/api/index.html\n**.tmp",
        )
        .unwrap();
        for path in [
            "README.md",
            "log/a",
            "a/b.pyc",
            "b.pyc",
            "docs/api/other",
            "a/b.tmp",
        ] {
            assert!(ignored.matches(path), "{path}");
        }
        for path in [
            "app/README.md",
            "log/.keep",
            "app/log/a",
            "docs/api/index.html",
        ] {
            assert!(!ignored.matches(path), "{path}");
        }
    }
}
