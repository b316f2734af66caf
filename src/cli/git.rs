//! Queries git for the declaration's branch and commit, and for the relation between two commits.

mod repository;

pub(super) use repository::{GitRepository, has_replaced_content};

use std::process::Command;
use std::time::Duration;

use camino::Utf8Path;
use jiff::Timestamp;

use super::child;
use crate::push::Kinship;
use crate::store::GitCommit;

/// After this time a push continues without git information.
const DEADLINE: Duration = Duration::from_secs(2);
const MOST: u64 = 1024 * 1024;

/// The checked-out branch and commit.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct GitPlace {
    /// The branch, or `None` for a detached HEAD.
    pub branch: Option<String>,
    /// The commit, and whether the declaration's directory has uncommitted changes.
    pub commit: GitCommit,
}

impl std::fmt::Display for GitPlace {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        if let Some(branch) = &self.branch {
            write!(f, "{branch}@")?;
        }
        f.write_str(&self.commit.short())?;
        if self.commit.dirty {
            f.write_str("+changes")?;
        }
        Ok(())
    }
}

/// The checkout that contains `folder`. `None` outside a repository, before the first commit, or if git fails.
#[must_use]
pub fn place(folder: &Utf8Path) -> Option<GitPlace> {
    let asked = [
        "status",
        "--porcelain=v2",
        "--branch",
        "--untracked-files=no",
        "--",
        ".",
    ];
    parse(&ask(folder, &asked)?)
}

/// The relation of commit `ours` to `theirs`, or `None` if git cannot determine it, as in a shallow clone.
#[must_use]
pub fn kinship(folder: &Utf8Path, ours: &str, theirs: &str) -> Option<Kinship> {
    let is_there = format!("{theirs}^{{commit}}");
    if ask(folder, &["cat-file", "-e", &is_there]).is_none() {
        let shallow = ask(folder, &["rev-parse", "--is-shallow-repository"])?;
        let made = ask(folder, &["show", "-s", "--format=%ct", ours, "--"])?;
        let made = Timestamp::from_second(made.trim().parse().ok()?).ok()?;
        return (shallow.trim() == "false").then_some(Kinship::Unpulled(made));
    }
    let both = format!("{ours}...{theirs}");
    let counted = ask(
        folder,
        &["rev-list", "--count", "--left-right", &both, "--"],
    )?;
    let (only_ours, only_theirs) = counted.trim().split_once('\t')?;
    Some(match (only_ours, only_theirs) {
        (_, "0") => Kinship::Newer,
        ("0", _) => Kinship::Older,
        _ => Kinship::Apart,
    })
}

fn ask(folder: &Utf8Path, asked: &[&str]) -> Option<String> {
    String::from_utf8(run(folder, asked, DEADLINE, MOST)?).ok()
}

fn run(
    folder: &Utf8Path,
    arguments: &[&str],
    timeout: Duration,
    max_bytes: u64,
) -> Option<Vec<u8>> {
    let mut git = Command::new("git");
    git.args(["-c", "core.fsmonitor=false", "-C", folder.as_str()])
        .args(arguments)
        .env("GIT_LITERAL_PATHSPECS", "1")
        .env("GIT_OPTIONAL_LOCKS", "0");
    let mut output = child::output(&mut git, timeout, max_bytes, drop).ok()?;
    Some(std::mem::take(&mut *output))
}

fn parse(said: &str) -> Option<GitPlace> {
    let head = |key| said.lines().find_map(|line| line.strip_prefix(key));
    let hash = head("# branch.oid ")?;
    if !(40..=64).contains(&hash.len()) || !hash.bytes().all(|b| b.is_ascii_hexdigit()) {
        return None; // "(initial)": nothing was committed yet
    }
    let branch = head("# branch.head ").filter(|branch| *branch != "(detached)");
    Some(GitPlace {
        branch: branch.map(str::to_owned),
        commit: GitCommit {
            hash: hash.to_owned(),
            dirty: said.lines().any(|line| !line.starts_with('#')),
        },
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    const OID: &str = "41ab2c7f00000000000000000000000000000000";

    #[test]
    fn a_branch_a_commit_and_changes_are_told() {
        let told = |said: &str| parse(said).map(|place| place.to_string());
        let clean = format!("# branch.oid {OID}\n# branch.head main\n");
        assert_eq!(told(&clean).as_deref(), Some("main@41ab2c7"));
        let dirty = format!("{clean}1 .M N... 100644 100644 100644 a a mesh.toml\n");
        assert_eq!(told(&dirty).as_deref(), Some("main@41ab2c7+changes"));
        let detached = format!("# branch.oid {OID}\n# branch.head (detached)\n");
        assert_eq!(told(&detached).as_deref(), Some("41ab2c7"));
        assert_eq!(told("# branch.oid (initial)\n# branch.head main\n"), None);
    }
}
