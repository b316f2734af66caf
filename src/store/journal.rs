//! The journal: an audit log of commands with their operator, machines, commit and outcome.
//!
//! Records form a hash chain. Each holds the SHA-256 of the previous record's stored bytes, and the first holds a hash
//! of the store id, so changing, removing or inserting an entry breaks a link. The store also keeps the last record's
//! number and digest to detect truncation.
//!
//! Entries contain untrusted text from operators and machines, which is truncated and stripped of control characters.

use std::collections::BTreeMap;

use jiff::Timestamp;
use serde::{Deserialize, Serialize};

use crate::types::excerpt::{MAX_LINES, excerpt};
use crate::types::{Digest, NodeName, StoreId, Token};

/// The record format. Only optional fields may be added to it.
pub const FORMAT: u32 = 1;

const MAX_TEXT_CHARS: usize = 500;
/// The length of a line of output.
const MAX_LINE_CHARS: usize = 2000;

/// The outcome of a command.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, schemars::JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum Outcome {
    /// The push started; written before anything is sent. A later entry with the same push number records its end.
    /// Without one, the push is still running or its controller was killed or lost.
    Begun,
    /// The command ended with this exit code.
    Exit(u8),
}

/// The effect of a command on a machine.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, schemars::JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum Touch {
    /// The bundle was activated.
    Applied,
    /// The machine was verified to have its bundle.
    Verified,
    /// The machine was unreachable.
    NotReached,
    /// Composing the bundle failed, so nothing was sent.
    Uncomposed,
    /// The machine rejected the bundle before changing anything.
    Refused,
    /// The machine was rolled back to its previous release.
    RolledBack,
    /// The machine's state is unknown.
    Uncertain,
    /// The fence stopped the send because the machine had accepted a different one.
    Fenced,
    /// `grid retire` or `grid forget`.
    Forgotten,
    /// `grid evidence clear`.
    Cleared,
}

/// The result of a command on one machine.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, schemars::JsonSchema)]
pub struct Touched {
    /// The effect on the machine.
    pub how: Touch,
    /// The digest of the bundle intended for the machine.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub digest: Option<Digest>,
    /// Whether verification found and repaired drift.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub mended: bool,
    /// The cause of a failure, or the part of the machine that was forgotten; at most 500 characters.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub why: Option<String>,
    /// The suggested next step after a failure; at most 500 characters.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub hint: Option<String>,
    /// An excerpt of the failed step's output; at most 25 lines of 2,000 characters.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub output: Vec<String>,
    /// The state found on a fenced machine.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub fence: Option<Fence>,
}

impl Touched {
    /// A result without details.
    pub const fn new(how: Touch) -> Self {
        Self {
            how,
            digest: None,
            mended: false,
            why: None,
            hint: None,
            output: Vec::new(),
            fence: None,
        }
    }

    /// Whether the entire machine was forgotten. If only a service or a former location was, `why` names it and the
    /// machine's recorded state remains valid.
    pub fn is_forgotten_whole(&self) -> bool {
        self.how == Touch::Forgotten && self.why.is_none()
    }

    /// Adds an excerpt of the failed step's output.
    pub fn printed(mut self, lines: &[String]) -> Self {
        self.output = excerpt(lines, MAX_LINES);
        self
    }
}

/// The state found on a fenced machine.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, schemars::JsonSchema)]
pub struct Fence {
    /// The token of the last send that the machine accepted, if any.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub held: Option<Token>,
    /// The last line of the machine's log, which identifies the sender; at most 500 characters.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub log: Option<String>,
}

/// The commit that a declaration was read from.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, schemars::JsonSchema)]
pub struct GitCommit {
    /// The commit hash, in hexadecimal.
    pub hash: String,
    /// Whether the working tree had uncommitted changes.
    pub dirty: bool,
}

impl GitCommit {
    /// The hash abbreviated to seven characters.
    pub fn short(&self) -> String {
        self.hash.chars().take(7).collect()
    }
}

/// The journal entry of one command.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, schemars::JsonSchema)]
pub struct Entry {
    /// The start time.
    #[schemars(with = "String")]
    pub started: Timestamp,
    /// The end time.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(with = "Option<String>")]
    pub ended: Option<Timestamp>,
    /// The operator as `user@host`; not authenticated.
    pub who: String,
    /// The public key that decrypted the store.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub identity: Option<String>,
    /// The names and public keys of recipients removed from the store because they are no longer declared.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub taken_out: Vec<String>,
    /// The CI job that ran the command.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub ci: Option<String>,
    /// The command line, including flags such as `--take-over` and `--show-secrets`.
    pub command: String,
    /// The push number, if the command was a push. Links the start and end entries.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub push: Option<u64>,
    /// The result on each affected machine.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub machines: BTreeMap<NodeName, Touched>,
    /// The digest of the declaration.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub declaration: Option<Digest>,
    /// The commit that the declaration was read from.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub commit: Option<GitCommit>,
    /// The branch of that commit: the checked-out one, or else the one that the CI system names.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub branch: Option<String>,
    /// Whether the push took no version from the checkout, so that later checkouts are not compared with it.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub keeps_versions: bool,
    /// The version of grid.
    pub version: String,
    /// The command's outcome.
    pub outcome: Outcome,
}

impl Entry {
    fn cleaned(mut self) -> Self {
        for text in [&mut self.who, &mut self.command, &mut self.version]
            .into_iter()
            .chain(&mut self.ci)
            .chain(&mut self.branch)
            .chain(&mut self.taken_out)
            .chain(&mut self.identity)
            .chain(self.commit.iter_mut().map(|commit| &mut commit.hash))
            .chain(self.machines.values_mut().flat_map(|touched| {
                let log = touched.fence.as_mut().and_then(|fence| fence.log.as_mut());
                let messages = touched.why.iter_mut().chain(&mut touched.hint);
                messages.chain(log)
            }))
        {
            *text = clean(text);
        }
        for line in self
            .machines
            .values_mut()
            .flat_map(|touched| &mut touched.output)
        {
            *line = clean_within(line, MAX_LINE_CHARS);
        }
        self
    }
}

/// Truncates untrusted text and replaces its control characters.
pub(super) fn clean(text: &str) -> String {
    clean_within(text, MAX_TEXT_CHARS)
}

fn clean_within(text: &str, limit: usize) -> String {
    text.chars()
        .take(limit)
        .map(|c| if c.is_control() { '\u{fffd}' } else { c })
        .collect()
}

/// A journal entry with its link in the hash chain.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, schemars::JsonSchema)]
pub struct JournalRecord {
    /// The format version, currently 1.
    pub format: u32,
    /// The sequence number, consecutive from 1.
    pub number: u64,
    /// The digest of the previous record's stored bytes.
    pub previous: Digest,
    /// The recorded command.
    pub entry: Entry,
}

impl JournalRecord {
    /// The maximum number of entries returned at once.
    pub const MAX_LISTED: usize = 10_000;
}

/// The end of the hash chain.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Head {
    /// The last record's number, or 0 for an empty journal.
    pub number: u64,
    pub digest: Digest,
}

impl Head {
    /// The head of an empty journal. Includes the store id so that a chain is valid in only one store.
    pub fn initial(store: StoreId) -> Self {
        Self {
            number: 0,
            digest: Digest::of(format!("grid journal {store}").as_bytes()),
        }
    }

    /// Appends an entry, returning the new head and the record's canonical bytes.
    pub fn chain(self, entry: Entry) -> (Self, Vec<u8>) {
        let record = JournalRecord {
            format: FORMAT,
            number: self.number.saturating_add(1),
            previous: self.digest,
            entry: entry.cleaned(),
        };
        // Cannot fail: all map keys are strings and no serializer returns an error.
        let bytes = serde_json::to_vec(&record).unwrap_or_default();
        let head = Self {
            number: record.number,
            digest: Digest::of(&bytes),
        };
        (head, bytes)
    }
}

/// A break in the journal's hash chain.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct BrokenLink {
    /// The number of the first entry that cannot be trusted.
    pub number: u64,
    /// The problem, worded to follow "entry N".
    pub why: &'static str,
}

/// Verifies the hash chain record by record, from the start.
#[derive(Debug)]
pub(super) struct ChainVerifier {
    at: Head,
}

impl ChainVerifier {
    pub fn of(store: StoreId) -> Self {
        Self {
            at: Head::initial(store),
        }
    }

    /// Checks the stored bytes of the next record.
    pub fn step(&mut self, bytes: &[u8]) -> Result<(), BrokenLink> {
        let number = self.at.number.saturating_add(1);
        let broken = |why| BrokenLink { number, why };
        let record: JournalRecord =
            serde_json::from_slice(bytes).map_err(|_| broken("cannot be read"))?;
        if record.number != number {
            return Err(broken("is missing"));
        }
        if record.previous != self.at.digest {
            return Err(broken(
                "does not match the previous entry's digest, so one of them was modified",
            ));
        }
        self.at = Head {
            number,
            digest: Digest::of(bytes),
        };
        Ok(())
    }

    /// Checks that the chain ends at the stored head.
    pub fn end(&self, head: Head) -> Option<BrokenLink> {
        if self.at == head {
            return None;
        }
        Some(BrokenLink {
            number: self.at.number.saturating_add(1).min(head.number),
            why: if self.at.number < head.number {
                "is missing, and so is everything after it"
            } else {
                "is not the entry that was written last"
            },
        })
    }
}
