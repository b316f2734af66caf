//! The patterns of `.dockerignore`. Unlike git's, all are anchored, and `!` brings back a file below an ignored directory.

use camino::{Utf8Path, Utf8PathBuf};
use glob::{MatchOptions, Pattern};

/// Each pattern, and whether it is an exception. The last one that matches decides.
pub(crate) struct DockerIgnore(Vec<(Pattern, bool)>);

impl DockerIgnore {
    /// The files that may have the patterns for a build. The first that exists applies.
    pub fn files(context: &Utf8Path, instructions: &Utf8Path) -> [Utf8PathBuf; 3] {
        [
            format!("{instructions}.dockerignore").into(),
            context.join(".containerignore"),
            context.join(".dockerignore"),
        ]
    }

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
                let pattern =
                    Pattern::new(&parts.collect::<Vec<_>>().join("/").replace("[^", "[!"));
                Ok((
                    pattern.map_err(|error| {
                        format!("invalid pattern {line:?} in .dockerignore: {}", error.msg)
                    })?,
                    line.starts_with('!'),
                ))
            });
        patterns.collect::<Result<_, _>>().map(Self)
    }

    /// Whether a walk can leave out `path`, with everything below it.
    pub fn skips(&self, path: &str, is_directory: bool) -> bool {
        for (pattern, is_exception) in self.0.iter().rev() {
            if applies(pattern, path) {
                return !is_exception;
            }
            if *is_exception && is_directory && may_match_below(pattern, path) {
                return false;
            }
        }
        false
    }

    /// Whether everything in `directory` is left out, as with `NAME/*`.
    pub fn skips_contents(&self, directory: &str) -> bool {
        let file = Utf8Path::new(directory).join(super::ANY_NAME);
        let mut exceptions = self.0.iter().filter(|(_, is_exception)| *is_exception);
        self.skips(file.as_str(), false)
            && !exceptions.any(|(pattern, _)| may_match_below(pattern, directory))
    }
}

/// Whether `pattern` matches `path` or one of its parents.
fn applies(pattern: &Pattern, path: &str) -> bool {
    let options = MatchOptions {
        require_literal_separator: true,
        ..MatchOptions::new()
    };
    Utf8Path::new(path)
        .ancestors()
        .any(|path| path != "" && pattern.matches_with(path.as_str(), options))
}

fn may_match_below(pattern: &Pattern, directory: &str) -> bool {
    let mut parts = pattern.as_str().split('/');
    for name in directory.split('/') {
        match parts.next() {
            Some("**") => return true,
            Some(part)
                if Pattern::new(part)
                    .ok()
                    .is_none_or(|part| part.matches(name)) => {}
            _ => return false,
        }
    }
    parts.next().is_some()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_directory_is_walked_only_if_a_later_exception_may_reach_into_it() {
        for (text, directory, is_skipped) in [
            ("**/.venv\n!log/.keep", "api/.venv", true),
            (".venv\n!*.md", ".venv", true),
            ("!**/*.md\n.venv", ".venv", true),
            (".venv\n!**/*.md", ".venv", false),
            ("*\n!a*/src", "api", false),
            ("*\n!a*/src", "api/tests", true),
        ] {
            let ignored = DockerIgnore::parse(text).unwrap();
            assert_eq!(ignored.skips(directory, true), is_skipped, "{text}");
        }
    }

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
            assert!(ignored.skips(path, false), "{path}");
        }
        for path in [
            "app/README.md",
            "log/.keep",
            "app/log/a",
            "docs/api/index.html",
        ] {
            assert!(!ignored.skips(path, false), "{path}");
        }
    }
}
