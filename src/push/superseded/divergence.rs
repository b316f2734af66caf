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

/// Whether `candidate` includes the change from `before` to `after`. Unless `exact`, an added line may have been edited
/// again, as happens in review before a squash merge. A removed line may never remain.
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
    let count = |file: &FileVersion, line: u64| file.lines.get(&line).copied().unwrap_or(0);
    let lines: BTreeSet<u64> = before
        .lines
        .keys()
        .chain(after.lines.keys())
        .copied()
        .collect();
    // Unrelated edits also change the counts of repeated lines, so those decide only when no other line does.
    let (distinct, repeated): (Vec<_>, Vec<_>) = lines
        .into_iter()
        .filter(|&line| count(before, line) != count(after, line))
        .partition(|&line| count(before, line) == 0 || count(after, line) == 0);
    let decisive = if distinct.is_empty() {
        repeated
    } else {
        distinct
    };
    // Fingerprints cannot show a change of order, of indentation or in a binary file, so nothing proves it was merged.
    if decisive.is_empty() {
        return false;
    }
    let (added, removed): (Vec<_>, Vec<_>) = decisive
        .into_iter()
        .partition(|&line| count(after, line) > count(before, line));
    if removed
        .iter()
        .any(|&line| count(candidate, line) >= count(before, line))
    {
        return false;
    }
    let missing = added
        .into_iter()
        .filter(|&line| count(candidate, line) <= count(before, line));
    let mut own_keys: Vec<_> = candidate
        .lines
        .keys()
        .filter(|&&line| {
            !exact && count(candidate, line) > count(before, line).max(count(after, line))
        })
        .map(|&line| FileVersion::key_of(line))
        .collect();
    // An edit keeps the line's key. A line without a key counts as edited only if both sides replace a removed line.
    let mut replaced = removed.iter();
    missing.map(FileVersion::key_of).all(|key| {
        let edit = own_keys.iter().position(|own| *own == key);
        edit.map(|at| own_keys.swap_remove(at)).is_some()
            && (key.is_some() || replaced.next().is_some())
    })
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
            ("a b", "b a", "a b c", false),
            ("v=1", "v=2 new=1", "v=2", false),
            ("v=1", "v=2 new=1", "v=2 other=1", false),
            ("v=1", "v=1 t=5", "v=1 t=6", true),
            ("[a] p=1", "[a] p=1 [b] p=2", "[a] p=1 [c] p=3", false),
        ] {
            let found = includes_change(&file(candidate), &file(before), &file(after), false);
            assert_eq!(found, included, "{before} -> {after} in {candidate}");
        }
    }
}
