//! Queries git for the declaration's branch and commit, and for the relation between two commits.

mod ci_branch;
mod repository;
mod working_tree;

pub(crate) use repository::{GitRepository, has_replaced_content};
pub(crate) use working_tree::{Blobs, WorkingTree, blobs};

use std::time::Duration;

use camino::Utf8Path;
use jiff::Timestamp;

use crate::git::run;
use crate::push::{CommitRelation, Repository as _};
use crate::store::GitCommit;

/// After this time a push continues without git information.
const TIMEOUT: Duration = Duration::from_secs(2);
const MAX_OUTPUT_BYTES: u64 = 1024 * 1024;

/// The checked-out branch and commit.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct GitCheckout {
    /// The branch. For a detached HEAD, it is the one that the CI system names, if any.
    pub branch: Option<String>,
    /// The commit, and whether the declaration's directory has uncommitted changes.
    pub commit: GitCommit,
}

impl std::fmt::Display for GitCheckout {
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

/// The checkout that contains `directory`. `None` outside a repository, before the first commit, or if git fails.
pub fn checkout(directory: &Utf8Path) -> Option<GitCheckout> {
    let arguments = [
        "status",
        "--porcelain=v2",
        "--branch",
        "--untracked-files=no",
        "--",
        ".",
    ];
    let mut checkout = parse(&query(directory, &arguments)?)?;
    checkout.branch = checkout.branch.or_else(ci_branch::from_environment);
    Some(checkout)
}

/// The text of `file`, which is relative to `directory`, in the checked-out commit.
pub(crate) fn committed_text(directory: &Utf8Path, file: &Utf8Path) -> Option<String> {
    let arguments = ["cat-file", "blob", &format!("HEAD:./{file}")];
    let bytes = run(directory, &arguments, Duration::from_secs(10), 16 << 20)?;
    String::from_utf8(bytes).ok()
}

/// Whether all of `files` are regular files of the repository of `directory`, not links or parts of a submodule.
pub(crate) fn tracks_directly(directory: &Utf8Path, files: &[&Utf8Path]) -> bool {
    let listed = query_files(
        directory,
        &["ls-files", "--stage", "--error-unmatch"],
        files,
    );
    listed.is_some_and(|listed| listed.lines().all(|line| line.starts_with("100")))
}

/// Whether any repository tracks the file to which `path` leads.
pub(crate) fn is_versioned(path: &Utf8Path) -> bool {
    path.canonicalize_utf8().is_ok_and(|file| {
        let parts = file.parent().zip(file.file_name());
        parts.is_some_and(|(directory, name)| tracks_directly(directory, &[name.into()]))
    })
}

/// Whether `files` are as in `commit`, and no later commit of the checked-out history has changed them.
pub(crate) fn is_unchanged_since(directory: &Utf8Path, commit: &str, files: &[&Utf8Path]) -> bool {
    let later = format!("{commit}..HEAD");
    let changes = ["rev-list", "-1", "--full-history", "--no-merges", &later];
    query_files(directory, &["diff", "--quiet", commit], files).is_some()
        && query_files(directory, &changes, files).is_some_and(|found| found.is_empty())
}

/// Whether `directory` is in a shallow clone in which `theirs` is neither in the history of `ours` nor a parent of it.
pub(crate) fn is_cut_off(directory: &Utf8Path, ours: &str, theirs: &str) -> bool {
    let shallow = query(directory, &["rev-parse", "--is-shallow-repository"]);
    shallow.is_some_and(|answer| answer.trim() == "true")
        && commit_relation(directory, ours, theirs) != Some(CommitRelation::Newer)
        && !GitRepository::containing(directory)
            .and_then(|repository| repository.history(ours))
            .is_some_and(|history| history.commits.iter().any(|commit| commit == theirs))
}

/// Whether `directory` is in a repository with its whole history, and that lacks `commit`.
pub(crate) fn lacks_commit(directory: &Utf8Path, commit: &str) -> bool {
    let shallow = query(directory, &["rev-parse", "--is-shallow-repository"]);
    shallow.is_some_and(|answer| answer.trim() == "false")
        && query(
            directory,
            &["cat-file", "-e", &format!("{commit}^{{commit}}")],
        )
        .is_none()
}

/// The relation of commit `ours` to `theirs`, or `None` if git cannot determine it, as in a shallow clone.
pub fn commit_relation(directory: &Utf8Path, ours: &str, theirs: &str) -> Option<CommitRelation> {
    let revision = format!("{theirs}^{{commit}}");
    if query(directory, &["cat-file", "-e", &revision]).is_none() {
        let shallow = query(directory, &["rev-parse", "--is-shallow-repository"])?;
        let committed = query(directory, &["show", "-s", "--format=%ct", ours, "--"])?;
        let committed = Timestamp::from_second(committed.trim().parse().ok()?).ok()?;
        return (shallow.trim() == "false").then_some(CommitRelation::Unpulled(committed));
    }
    let both = format!("{ours}...{theirs}");
    let counted = query(
        directory,
        &["rev-list", "--count", "--left-right", &both, "--"],
    )?;
    let (only_ours, only_theirs) = counted.trim().split_once('\t')?;
    Some(match (only_ours, only_theirs) {
        (_, "0") => CommitRelation::Newer,
        ("0", _) => CommitRelation::Older,
        _ => CommitRelation::Apart,
    })
}

fn query(directory: &Utf8Path, arguments: &[&str]) -> Option<String> {
    String::from_utf8(run(directory, arguments, TIMEOUT, MAX_OUTPUT_BYTES)?).ok()
}

fn query_files(directory: &Utf8Path, arguments: &[&str], files: &[&Utf8Path]) -> Option<String> {
    let mut arguments = [arguments, &["--"]].concat();
    arguments.extend(files.iter().map(|file| file.as_str()));
    query(directory, &arguments)
}

fn parse(output: &str) -> Option<GitCheckout> {
    let head = |key| output.lines().find_map(|line| line.strip_prefix(key));
    let hash = head("# branch.oid ")?;
    if !(40..=64).contains(&hash.len()) || !hash.bytes().all(|b| b.is_ascii_hexdigit()) {
        return None; // "(initial)": nothing was committed yet
    }
    let branch = head("# branch.head ").filter(|branch| *branch != "(detached)");
    Some(GitCheckout {
        branch: branch.map(str::to_owned),
        commit: GitCommit {
            hash: hash.to_owned(),
            dirty: output.lines().any(|line| !line.starts_with('#')),
        },
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    const OID: &str = "41ab2c7f00000000000000000000000000000000";

    #[test]
    fn branch_commit_and_dirty_state_are_parsed() {
        let describe = |output: &str| parse(output).map(|checkout| checkout.to_string());
        let clean = format!("# branch.oid {OID}\n# branch.head main\n");
        assert_eq!(describe(&clean).as_deref(), Some("main@41ab2c7"));
        let dirty = format!("{clean}1 .M N... 100644 100644 100644 a a mesh.toml\n");
        assert_eq!(describe(&dirty).as_deref(), Some("main@41ab2c7+changes"));
        let detached = format!("# branch.oid {OID}\n# branch.head (detached)\n");
        assert_eq!(describe(&detached).as_deref(), Some("41ab2c7"));
        assert_eq!(
            describe("# branch.oid (initial)\n# branch.head main\n"),
            None
        );
    }
}
