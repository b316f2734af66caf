//! Decides whether a checkout lacks the deployed commit's changes when that commit is not a known ancestor.
//!
//! A rebase, a squash merge and an unpulled clone all lack the deployed commit. Only the clone also lacks its changes.

use std::collections::BTreeSet;

use jiff::Timestamp;

use super::CommitRelation;
use crate::store::{CheckoutRecord, FileVersion, FileVersions};

/// A checkout that lacks deployed changes predates the push, however recent its own commits are.
const STALE: CommitRelation = CommitRelation::Unpulled(Timestamp::MIN);

/// The recent history of a commit.
#[derive(Debug)]
pub(crate) struct History {
    /// The committer time, in Unix seconds.
    pub time: i64,
    /// The commit, its ancestors from newest to oldest, then the parents that a shallow clone cut off.
    pub commits: Vec<String>,
}

/// Queries about the checkout. `None` means that git has no answer.
pub(crate) trait Repository {
    fn history(&self, commit: &str) -> Option<History>;
    /// The versions of `paths` in `commit`.
    fn files(&self, commit: &str, paths: &[&str]) -> Option<FileVersions>;
    /// The checkout's commits after `base` that changed `path`.
    fn commits_changing(&self, base: &str, path: &str) -> Option<Vec<String>>;
    /// The last commit pulled from upstream, if local commits follow it and `deployed` is not itself local work.
    fn last_pulled(&self, deployed: &str) -> Option<String>;
    /// Whether the current branch held `commit` and was then amended or rebased.
    fn has_rewritten(&self, commit: &str) -> bool;
    /// Whether a working file has content that the deployed commit's history replaced.
    fn has_replaced_content(&self, deployed: &CheckoutRecord) -> bool;
}

/// The relation of the commit `ours` to the deployed commit `theirs`, which `record` describes.
pub(crate) fn compare_checkout(
    repository: &impl Repository,
    ours: &str,
    theirs: &str,
    record: Option<&CheckoutRecord>,
) -> Option<CommitRelation> {
    let history = repository.history(ours)?;
    if history.commits.iter().any(|commit| commit == theirs) {
        return Some(CommitRelation::Newer);
    }
    let pulled = repository.last_pulled(theirs);
    let pulled_history = pulled
        .as_ref()
        .and_then(|commit| repository.history(commit));
    let pulled_time = pulled_history.map_or(history.time, |history| history.time);
    let Some(deployed) = record else {
        return Timestamp::from_second(pulled_time)
            .ok()
            .map(CommitRelation::Unpulled);
    };
    if deployed.ancestors.contains(ours) {
        return Some(STALE);
    }
    if repository.has_rewritten(theirs) {
        return Some(CommitRelation::Apart);
    }
    let fork = history
        .commits
        .iter()
        .find(|commit| deployed.ancestors.contains(*commit));
    let base = fork.or(pulled.as_ref().filter(|_| pulled_time <= deployed.time));
    let by_content =
        base.and_then(|base| lacks_changes(repository, base, deployed, pulled.is_some()));
    // Without a fork, replaced content proves nothing: a revert commit may lie beyond a shallow clone's history.
    let is_stale = by_content.unwrap_or_else(|| {
        history.time < deployed.time
            || (fork.is_some() && repository.has_replaced_content(deployed))
    });
    Some(if is_stale {
        STALE
    } else {
        CommitRelation::Apart
    })
}

/// Whether a file changed between `base` and the deployed commit in a way that no commit of the checkout repeats.
fn lacks_changes(
    repository: &impl Repository,
    base: &str,
    deployed: &CheckoutRecord,
    exact: bool,
) -> Option<bool> {
    let fragments = format!("{}mesh.d", deployed.prefix);
    let mut paths: Vec<&str> = deployed.files.keys().map(String::as_str).collect();
    paths.push(&fragments);
    let (original, current) = (
        repository.files(base, &paths)?,
        repository.files("HEAD", &paths)?,
    );
    let paths: BTreeSet<&String> = original.keys().chain(deployed.files.keys()).collect();
    for path in paths {
        let version = |files: &FileVersions| files.get(path).cloned().unwrap_or_default();
        let (before, after) = (version(&original), version(&deployed.files));
        let includes =
            |files: &FileVersions| includes_change(&version(files), &before, &after, exact);
        if before.blob == after.blob || includes(&current) {
            continue;
        }
        // The change may have been merged and then edited or reverted.
        let commits = repository.commits_changing(base, path)?;
        let mut earlier = commits
            .iter()
            .filter_map(|commit| repository.files(commit, &[path]));
        if !earlier.any(|files| includes(&files)) {
            return Some(true);
        }
    }
    Some(false)
}

/// Whether `candidate` includes the change from `before` to `after`. Unless `exact`, up to half of the changed lines
/// may have been edited again, as happens in review before a squash merge. A removed line may never remain.
fn includes_change(
    candidate: &FileVersion,
    before: &FileVersion,
    after: &FileVersion,
    exact: bool,
) -> bool {
    if candidate.blob == after.blob {
        return true;
    }
    if candidate.blob == before.blob {
        return false;
    }
    let count = |file: &FileVersion, line: &u32| file.lines.get(line).copied().unwrap_or(0);
    let lines: BTreeSet<&u32> = before.lines.keys().chain(after.lines.keys()).collect();
    let changed = lines.into_iter().map(|line| {
        (
            count(before, line),
            count(after, line),
            count(candidate, line),
        )
    });
    // Unrelated edits also change the counts of repeated lines, so those decide only when no other line does.
    let (distinct, repeated): (Vec<_>, Vec<_>) = changed
        .filter(|(old, new, _)| old != new)
        .partition(|(old, new, _)| *old == 0 || *new == 0);
    let decisive = if distinct.is_empty() {
        repeated
    } else {
        distinct
    };
    let keeps_removed = decisive
        .iter()
        .any(|(old, new, ours)| new < old && ours >= old);
    let missing = decisive
        .iter()
        .filter(|(old, new, ours)| new > old && ours <= old)
        .count();
    let tolerated = if exact { 0 } else { decisive.len() / 2 };
    !keeps_removed && missing <= tolerated
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_change_is_recognized_among_other_edits() {
        let file = |words: &str| FileVersion::new(words, words.replace(' ', "\n").as_bytes());
        for (before, after, candidate, included) in [
            ("a1 b1", "a2 b1", "a2 b2", true),
            ("a1 b1", "a2 b1", "a1 b2", false),
            ("a1 b1", "a2 b1", "a3 b1", true),
            ("a b", "a", "a b c", false),
            ("a x", "a x b x", "a x c x", false),
            ("a x", "a x b x", "a x b x c x", true),
            ("a x b x", "a x", "a x c x", true),
            ("x x y", "x y y", "x x y z", false),
            ("a b", "b a", "a b", false),
            ("", "a", "", false),
        ] {
            let found = includes_change(&file(candidate), &file(before), &file(after), false);
            assert_eq!(found, included, "{before} -> {after} in {candidate}");
        }
    }
}
