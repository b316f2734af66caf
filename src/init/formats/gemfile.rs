//! A Gemfile, as far as it consists of plain statements.

use std::collections::BTreeSet;

use super::code::Language;
use crate::init::pattern::Search as _;
use crate::init::project::{Project, join};

#[derive(Default)]
pub(crate) struct Gemfile {
    /// The gems of production.
    pub gems: BTreeSet<String>,
    /// The project's files and directories that Bundler reads, for any group.
    pub paths: Vec<String>,
    /// The arguments of the `ruby` statement.
    pub ruby: Option<String>,
}

impl Gemfile {
    pub fn read(project: &Project) -> Self {
        let code = Language::Ruby
            .strip_comments(&project.read("Gemfile"))
            .replace(",\n", ",");
        let mut gemfile = Self::default();
        // Whether production leaves out each open block.
        let mut blocks = Vec::new();
        for line in code.lines().map(str::trim) {
            let is_left_out = blocks.last() == Some(&true)
                || (line.has_match(r"\bgroups?\b.*(?:development|test)")
                    && !line.contains("production"));
            if line == "end" {
                blocks.pop();
            } else if line.has_match(r"\bdo(?: *\|.*\|)?$|^(?:if|unless|case|begin)\b") {
                blocks.push(is_left_out);
            } else if !is_left_out {
                gemfile
                    .gems
                    .extend(line.capture(r#"^gem[ (]+['"]([\w-]+)"#).map(str::to_owned));
            }
        }
        let paths = code.captures(
            r#"\b(?:path|file|eval_gemfile|require_relative|File\.read)[:=> (]+['"]([^'"]+)"#,
        );
        let paths = paths
            .iter()
            .filter_map(|path| join("", path))
            .flat_map(|path| [format!("{path}.rb"), path]);
        gemfile.paths = paths
            .filter(|path| !path.is_empty() && project.has(path))
            .collect();
        if code.has_match(r"^\s*gemspec\b") {
            gemfile.paths.extend(project.delivered("*.gemspec lib"));
        }
        gemfile.ruby = code.capture(r"^ruby[ (](.*)").map(str::to_owned);
        gemfile
    }
}
