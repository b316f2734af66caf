//! The patterns of `exclude` and of `.gitignore` files.

use std::collections::HashMap;
use std::io::{self, Read as _};
use std::path::{Path, PathBuf};

use ignore::gitignore::{Gitignore, GitignoreBuilder};

use crate::types::file::{decode, is_utf16};

const MAX_GITIGNORE_BYTES: u64 = 1024 * 1024;

/// The patterns of `exclude`. The last one that matches decides.
pub(in crate::mesh) struct Exclusions(GitignoreBuilder);

impl Exclusions {
    pub fn new() -> Self {
        let mut builder = GitignoreBuilder::new(".");
        builder.allow_unclosed_class(false);
        Self(builder)
    }

    pub fn add(&mut self, text: &str) -> Result<(), String> {
        let (negation, pattern) = text.split_at(usize::from(text.starts_with('!')));
        let relative = pattern.trim_start_matches("./").trim_start_matches('/');
        if relative.is_empty() {
            return Err("the pattern is empty".to_owned());
        }
        let prefix = if relative.len() < pattern.len() {
            "/"
        } else if pattern.starts_with('#') {
            // A list has no comments.
            "\\"
        } else {
            ""
        };
        let line = format!("{negation}{prefix}{}", escape_braces(relative));
        match self.0.add_line(None, &line) {
            Ok(_) => Ok(()),
            Err(ignore::Error::Glob { err, .. }) => Err(err),
            Err(error) => Err(error.to_string()),
        }
    }
}

/// git matches braces literally, while the crate reads them as alternatives.
fn escape_braces(pattern: &str) -> String {
    let mut escaped = String::new();
    let (mut in_class, mut is_escaped) = (false, false);
    for c in pattern.chars() {
        match c {
            _ if is_escaped => {}
            '[' | ']' => in_class = c == '[',
            '{' | '}' if !in_class => escaped.push('\\'),
            _ => {}
        }
        is_escaped = c == '\\' && !is_escaped;
        escaped.push(c);
    }
    escaped
}

/// Decides which entries of a source to skip. `exclude` overrides `.gitignore` files, and a deeper file those above it.
pub(super) struct Matcher<'a> {
    exclusions: Gitignore,
    root: &'a Path,
    /// The highest directory whose `.gitignore` applies, if any does.
    project: Option<&'a Path>,
    gitignores: HashMap<PathBuf, Gitignore>,
}

impl<'a> Matcher<'a> {
    pub fn new(
        exclusions: &Exclusions,
        root: &'a Path,
        project: Option<&'a Path>,
    ) -> Result<Self, String> {
        Ok(Self {
            exclusions: exclusions.0.build().map_err(|error| error.to_string())?,
            root,
            project,
            gitignores: HashMap::new(),
        })
    }

    /// Whether `exclude` skips everything in a directory, as `NAME/*` does. The path is relative to the source.
    pub fn skips_contents(&self, directory: &str) -> bool {
        let file = Path::new(directory).join(super::ANY_NAME);
        self.exclusions.num_whitelists() == 0 && self.exclusions.matched(file, false).is_ignore()
    }

    /// Fails if a `.gitignore` cannot be read, since skipping it could send private files.
    pub fn skips(&mut self, path: &Path, is_directory: bool) -> Result<bool, String> {
        let decide = |patterns: &Gitignore, base: &Path| {
            let patterns = Some(patterns).filter(|patterns| !patterns.is_empty())?;
            let found = patterns.matched(path.strip_prefix(base).ok()?, is_directory);
            (!found.is_none()).then(|| found.is_ignore())
        };
        if let Some(is_skipped) = decide(&self.exclusions, self.root) {
            return Ok(is_skipped);
        }
        let Some(project) = self.project else {
            return Ok(false);
        };
        let parents = path.ancestors().skip(1);
        for parent in parents.take_while(|parent| parent.starts_with(project)) {
            if !self.gitignores.contains_key(parent) {
                let file = parent.join(".gitignore");
                let patterns = read_gitignore(&file).map_err(|cause| {
                    let file = file.strip_prefix(project).unwrap_or(&file);
                    format!("failed to read {file:?}: {cause}")
                })?;
                self.gitignores.insert(parent.to_owned(), patterns);
            }
            let patterns = self.gitignores.get(parent);
            if let Some(is_skipped) = patterns.and_then(|patterns| decide(patterns, parent)) {
                return Ok(is_skipped);
            }
        }
        Ok(false)
    }
}

fn read_gitignore(file: &Path) -> io::Result<Gitignore> {
    match file.metadata() {
        Ok(found) if found.len() > MAX_GITIGNORE_BYTES => {
            let cause = format!("file exceeds the limit of {MAX_GITIGNORE_BYTES} bytes");
            return Err(io::Error::other(cause));
        }
        Ok(found) if found.is_file() => {}
        Err(error) if error.kind() != io::ErrorKind::NotFound => return Err(error),
        _ => return Ok(Gitignore::empty()),
    }
    let mut bytes = Vec::new();
    let mut reader = std::fs::File::open(file)?.take(MAX_GITIGNORE_BYTES);
    reader.read_to_end(&mut bytes)?;
    // Windows PowerShell writes UTF-16, of which no pattern would match.
    if is_utf16(&bytes) {
        return Err(io::Error::other("the file is UTF-16; save it as UTF-8"));
    }
    let mut builder = GitignoreBuilder::new(".");
    for line in decode(&bytes).lines() {
        // As in git, an invalid pattern matches nothing.
        let _ = builder.add_line(None, &escape_braces(line));
    }
    builder.build().map_err(io::Error::other)
}
