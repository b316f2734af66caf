//! Detects a stale declaration, as in a rerun CI job, an unpulled clone or a copy. Pushing it would undo later pushes.
//!
//! A deliberate revert also repeats an earlier declaration. Git history tells the two apart; without git, the test is
//! whether the declaration was modified after the last push.

mod divergence;

pub(crate) use divergence::{History, Repository, compare_checkout};

use jiff::Timestamp;
use semver::Version;

use crate::store::{Entry, GitCommit, JournalRecord};
use crate::types::{Digest, SecretName};

/// The declaration to push and the grid version pushing it.
#[derive(Debug, Clone)]
pub struct Origin {
    pub declaration: Digest,
    /// The checked-out commit, or `None` outside git.
    pub commit: Option<GitCommit>,
    /// The latest modification time of the declaration's files, if known.
    pub edited: Option<Timestamp>,
    /// The running grid version.
    pub version: Version,
}

/// The relation of the checked-out commit to the deployed one.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum CommitRelation {
    /// An ancestor of the deployed commit.
    Older,
    /// A descendant of the deployed commit.
    Newer,
    /// The commits have diverged.
    Apart,
    /// The other commit is not in our history, which is known to be up to date only until this time.
    Unpulled(Timestamp),
}

/// The push that superseded the declaration.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Later {
    pub push: u64,
    /// The unauthenticated `user@host` that ran it.
    pub who: String,
}

impl std::fmt::Display for Later {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "push {} of {}", self.push, self.who)
    }
}

/// The reason a push is refused as stale, unless the operator overrides the check.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum Superseded {
    /// The checked-out commit is an ancestor of the one pushed last.
    #[error(
        "{later} deployed commit {theirs}, which is newer than this checkout ({ours}): pushing would undo the later changes"
    )]
    Commit {
        later: Later,
        /// The commit that was pushed last, shortened.
        theirs: String,
        /// The checked-out commit, shortened.
        ours: String,
    },
    /// The checkout lacks the commit that was pushed last.
    #[error(
        "{later} deployed commit {theirs}, which is missing from this checkout ({ours}): pushing could undo its changes"
    )]
    Unpulled {
        later: Later,
        /// The commit that was pushed last, shortened.
        theirs: String,
        /// The checked-out commit, shortened.
        ours: String,
    },
    /// A shallow clone does not reach the commit that was pushed last, which is of another branch.
    #[error(
        "{later} deployed commit {theirs} of branch {branch}, which is missing from this shallow clone of {ours}: pushing could undo its changes"
    )]
    OtherBranch {
        later: Later,
        /// The commit that was pushed last, shortened.
        theirs: String,
        /// The branch that was pushed last.
        branch: String,
        /// The checked-out branch.
        ours: String,
    },
    /// The declaration, or a file that it reads, is an earlier version of the one pushed last.
    #[error(
        "this declaration is an earlier version, and {later} deployed a different one: pushing would undo the later changes"
    )]
    Declaration { later: Later },
    /// A push has replaced a secret through an edit that is in no commit.
    #[error(
        "{later} replaced the secret {name}, and this checkout lacks that edit: pushing would bring the former value back"
    )]
    Secret { later: Later, name: SecretName },
    /// The last push used a newer grid, which may compose machines differently.
    #[error(
        "{later} was made with grid {theirs}, and this is grid {ours}: pushing could undo changes made by the newer version"
    )]
    Version {
        later: Later,
        theirs: Version,
        ours: Version,
    },
}

/// Checks whether the last push in `journal` (oldest first) supersedes `ours`. `relation` compares the checked-out
/// commit with the given hash, if git can.
pub fn superseded(
    journal: &[JournalRecord],
    ours: &Origin,
    relation: impl FnOnce(&str) -> Option<CommitRelation>,
) -> Option<Superseded> {
    let mut pushes = journal.iter().rev().map(|record| &record.entry);
    let (last, push) = pushes.find_map(|entry| Some((entry, entry.push?)))?;
    let later = Later {
        push,
        who: last.who.clone(),
    };
    if let Ok(theirs) = Version::parse(&last.version)
        && theirs > ours.version
    {
        let ours = ours.version.clone();
        return Some(Superseded::Version {
            later,
            theirs,
            ours,
        });
    }
    let mut earlier = pushes.filter(|entry| entry.push.is_some_and(|number| number != push));
    let commits = ours.commit.as_ref().zip(last.commit.as_ref());
    let was_pushed = match commits.filter(|(ours, theirs)| ours.hash != theirs.hash) {
        Some((commit, theirs)) => match relation(&theirs.hash) {
            Some(CommitRelation::Newer) => false,
            Some(CommitRelation::Older) => {
                let (theirs, ours) = (theirs.short(), commit.short());
                return Some(Superseded::Commit {
                    later,
                    theirs,
                    ours,
                });
            }
            Some(CommitRelation::Unpulled(committed)) if committed < last.started => {
                let (theirs, ours) = (theirs.short(), commit.short());
                return Some(Superseded::Unpulled {
                    later,
                    theirs,
                    ours,
                });
            }
            Some(CommitRelation::Unpulled(_)) => false, // history was rewritten, for example by a squash merge
            Some(CommitRelation::Apart) | None => {
                let is_ours = |entry: &Entry| entry.commit.as_ref() == Some(commit);
                !commit.dirty && earlier.any(is_ours)
            }
        },
        None => {
            let is_touched = ours.edited.is_none_or(|edited| edited > last.started);
            let declaration = Some(ours.declaration);
            !is_touched
                && last.declaration != declaration
                && earlier.any(|entry| entry.declaration == declaration)
        }
    };
    was_pushed.then_some(Superseded::Declaration { later })
}

/// The refusal for a copy outside git that holds content which the push `last` replaced.
pub(crate) fn superseded_copy(last: &Entry) -> Option<Superseded> {
    let later = Later {
        push: last.push?,
        who: last.who.clone(),
    };
    Some(Superseded::Declaration { later })
}

/// The refusal for a checkout that lacks the edit by which `push` replaced the secret `name`.
pub(crate) fn superseded_secret(push: &Entry, name: &SecretName) -> Option<Superseded> {
    let later = Later {
        push: push.push?,
        who: push.who.clone(),
    };
    let name = name.clone();
    Some(Superseded::Secret { later, name })
}

/// The refusal for a checkout of the branch `ours`, if the push `last` came from another one. `is_cut_off` tells whether
/// the checkout is shallow and does not reach a commit. Commit times cannot order two branches.
pub(crate) fn superseded_branch(
    last: &Entry,
    ours: &str,
    is_cut_off: impl FnOnce(&str) -> bool,
) -> Option<Superseded> {
    let (push, commit) = (last.push?, last.commit.as_ref()?);
    let branch = last.branch.as_ref().filter(|branch| *branch != ours)?;
    is_cut_off(&commit.hash).then(|| Superseded::OtherBranch {
        later: Later {
            push,
            who: last.who.clone(),
        },
        theirs: commit.short(),
        branch: branch.clone(),
        ours: ours.to_owned(),
    })
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use super::*;
    use crate::store::Outcome;

    /// `"1 A c1"` is push 1 of declaration A at commit c1; a trailing `+` means dirty. Pushes start one second apart.
    fn journal(pushes: &[&str]) -> Vec<JournalRecord> {
        let record = |(at, text): (usize, &&str)| {
            let words: Vec<&str> = text.split(' ').collect();
            JournalRecord {
                format: 1,
                number: at as u64 + 1,
                previous: Digest::of(b""),
                entry: Entry {
                    started: second(i64::try_from(at).unwrap()),
                    ended: None,
                    who: "maria@lap3".to_owned(),
                    identity: None,
                    taken_out: Vec::new(),
                    keeps_versions: false,
                    branch: None,
                    ci: None,
                    command: String::new(),
                    push: words[0].parse().ok(),
                    machines: BTreeMap::new(),
                    declaration: Some(Digest::of(words[1].as_bytes())),
                    commit: words.get(2).map(|text| commit(text)),
                    version: words.get(3).unwrap_or(&"0.3.0").to_string(),
                    outcome: Outcome::Exit(0),
                },
            }
        };
        pushes.iter().enumerate().map(record).collect()
    }

    fn second(at: i64) -> Timestamp {
        Timestamp::from_second(1_000_000 + at).unwrap()
    }

    fn commit(text: &str) -> GitCommit {
        GitCommit {
            hash: text.trim_end_matches('+').to_owned(),
            dirty: text.ends_with('+'),
        }
    }

    fn origin(declaration: &str, at: Option<&str>, edited: i64) -> Origin {
        Origin {
            declaration: Digest::of(declaration.as_bytes()),
            commit: at.map(commit),
            edited: Some(second(edited)),
            version: Version::new(0, 3, 0),
        }
    }

    /// Commits with the same letter are ordered by number, and others have diverged. `x` commits are unknown to git.
    /// `u1` was made at second 1 in an unpulled clone.
    fn message(pushes: &[&str], ours: &Origin) -> Option<String> {
        let hash = ours.commit.as_ref().map(|commit| commit.hash.clone());
        let relation = |theirs: &str| {
            let ours = hash.unwrap();
            if theirs.starts_with('x') || ours.starts_with('x') {
                return None;
            }
            if let Some(committed) = ours.strip_prefix('u') {
                return Some(CommitRelation::Unpulled(second(committed.parse().unwrap())));
            }
            Some(if ours[..1] != theirs[..1] {
                CommitRelation::Apart
            } else if *ours < *theirs {
                CommitRelation::Older
            } else {
                CommitRelation::Newer
            })
        };
        let found = superseded(&journal(pushes), ours, relation);
        found.map(|found| found.to_string())
    }

    #[test]
    fn commit_older_than_last_pushed_is_superseded() {
        let pushes = ["1 A c1", "2 B c2"];
        insta::assert_snapshot!(message(&pushes, &origin("A", Some("c1"), 9)).unwrap(), @"push 2 of maria@lap3 deployed commit c2, which is newer than this checkout (c1): pushing would undo the later changes");
        assert!(message(&pushes, &origin("C", Some("c1+"), 9)).is_some());
        assert_eq!(message(&pushes, &origin("C", Some("c3"), 9)), None);
        // A revert commit is allowed.
        assert_eq!(message(&pushes, &origin("A", Some("c3"), 9)), None);
        assert_eq!(message(&pushes, &origin("B", Some("c2"), 0)), None);
    }

    #[test]
    fn previously_pushed_commit_is_superseded_when_ancestry_is_unknown() {
        let pushes = ["1 A x1", "2 B x2"];
        insta::assert_snapshot!(message(&pushes, &origin("A", Some("x1"), 9)).unwrap(), @"this declaration is an earlier version, and push 2 of maria@lap3 deployed a different one: pushing would undo the later changes");
        assert!(message(&["1 A a1", "2 B b1"], &origin("A", Some("a1"), 9)).is_some());
        assert_eq!(message(&pushes, &origin("A", Some("x3"), 9)), None);
        assert_eq!(message(&pushes, &origin("A", Some("x1+"), 9)), None);
    }

    #[test]
    fn clone_not_pulled_since_last_push_is_superseded() {
        let pushes = ["1 A c1", "2 B c2", "3 B c3"];
        insta::assert_snapshot!(message(&pushes, &origin("A", Some("u1"), 9)).unwrap(), @"push 3 of maria@lap3 deployed commit c3, which is missing from this checkout (u1): pushing could undo its changes");
        assert_eq!(message(&pushes, &origin("A", Some("u3"), 9)), None);
    }

    #[test]
    fn unmodified_earlier_declaration_is_superseded_without_git() {
        let pushes = ["1 A", "2 B"];
        assert!(message(&pushes, &origin("A", None, 0)).is_some());
        // A manual revert is allowed.
        assert_eq!(message(&pushes, &origin("A", None, 2)), None);
        assert_eq!(message(&pushes, &origin("B", None, 0)), None);
        assert_eq!(message(&pushes, &origin("C", None, 0)), None);
        assert_eq!(message(&["1 A", "- A"], &origin("A", None, 0)), None);
        assert_eq!(message(&[], &origin("A", None, 0)), None);
        // So is discarding uncommitted changes that were pushed.
        let pushes = ["1 A c1", "2 B c1+"];
        assert_eq!(message(&pushes, &origin("A", Some("c1"), 2)), None);
    }

    #[test]
    fn grid_version_older_than_last_push_is_superseded() {
        let ours = origin("A", Some("c1"), 9);
        insta::assert_snapshot!(message(&["1 A c1 0.10.0"], &ours).unwrap(), @"push 1 of maria@lap3 was made with grid 0.10.0, and this is grid 0.3.0: pushing could undo changes made by the newer version");
        assert_eq!(message(&["1 A c1 0.1.9"], &ours), None);
    }
}
