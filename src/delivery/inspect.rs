//! Queries that return more than [`ProbeResult`](super::ProbeResult) can carry. `receive/inspect.sh` answers them with
//! `detail` frames, whose first line names their content.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use schemars::JsonSchema;
use serde::Serialize;
use zeroize::Zeroizing;

use super::courier::{DeliveryEvent, QueryRequest};
use super::dispatch::Couriers;
use super::protocol::message::sanitize;
use super::receipt::Answer;
use crate::types::{NodeName, ServiceName};

/// Ends a file's record in a listing. No path contains it.
const RECORD_END: &str = "//\n";

/// Work that a probe does besides comparing files.
#[derive(Debug, Clone)]
pub(crate) enum Inspection {
    None,
    /// The details of `grid status --probe`.
    Status,
    /// Lists the set-aside files, of one service if given.
    SetAside(Option<ServiceName>),
    /// Deletes these directories under the machine's lock, unless their number of files has changed.
    RemoveSetAside(Vec<SetAside>),
    /// Describes the files that differ. Reads those that are world-readable or listed here.
    Edits(Vec<String>),
}

/// The set-aside files on one machine.
#[derive(Debug, Default, serde::Serialize, schemars::JsonSchema)]
pub(crate) struct MachineSetAside {
    /// The number of files.
    pub count: u64,
    /// The total size of the files.
    pub bytes: u64,
    /// One entry for each service and push.
    pub directories: Vec<SetAside>,
    /// The reason that the list is incomplete.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub incomplete: Option<String>,
}

impl MachineSetAside {
    /// Takes the listing from `details`. `None` if nothing is set aside.
    pub fn take(details: &mut ProbeDetails) -> Option<Self> {
        let directories = std::mem::take(&mut details.set_aside);
        let incomplete = details.set_aside_error.take();
        let sum =
            |of: fn(&SetAside) -> u64| directories.iter().map(of).fold(0, u64::saturating_add);
        let (count, bytes) = (sum(|one| one.count), sum(|one| one.bytes));
        (!directories.is_empty() || incomplete.is_some()).then_some(Self {
            count,
            bytes,
            directories,
            incomplete,
        })
    }
}

impl Inspection {
    /// The request's fields `inspection` and `subjects`.
    pub(super) fn fields(&self) -> (&'static str, Vec<String>) {
        match self {
            Self::None => ("none", Vec::new()),
            Self::Status => ("status", Vec::new()),
            Self::SetAside(service) => (
                "set-aside",
                service.iter().map(ToString::to_string).collect(),
            ),
            Self::RemoveSetAside(directories) => {
                let line = |one: &SetAside| format!("{}/{} {}", one.service, one.stamp, one.count);
                ("remove", directories.iter().map(line).collect())
            }
            Self::Edits(private) => ("edits", private.clone()),
        }
    }

    /// The time allowed on top of a probe's.
    pub(super) const fn extra_time(&self) -> Duration {
        match self {
            Self::RemoveSetAside(_) => Duration::from_secs(300),
            _ => Duration::ZERO,
        }
    }
}

/// The results of an [`Inspection`].
#[derive(Debug, Default)]
pub(crate) struct ProbeDetails {
    /// The directories that were listed, or deleted.
    pub set_aside: Vec<SetAside>,
    /// The reason that `set_aside` is incomplete.
    pub set_aside_error: Option<String>,
    /// By path in the release, or absolute path.
    pub edited: BTreeMap<String, EditedFile>,
    pub runtimes: Vec<RuntimeStatus>,
}

/// An interpreter of a service's `runtime`.
#[derive(Debug, Clone, Serialize, JsonSchema)]
pub(crate) struct RuntimeStatus {
    /// The service.
    pub service: ServiceName,
    /// "python" or "node".
    pub interpreter: String,
    /// The exact version, as the interpreter reports it.
    pub version: String,
    /// Whether the interpreter is the system's own.
    pub system: bool,
}

/// The files of a service that one push set aside.
#[derive(Debug, Clone, Serialize, JsonSchema)]
pub(crate) struct SetAside {
    /// The service.
    pub service: ServiceName,
    /// The directory's name in `ROOT/set-aside/SERVICE/`.
    pub stamp: String,
    /// The number of files.
    pub count: u64,
    /// The total size of the files.
    pub bytes: u64,
    /// At most 100 of the files.
    pub files: Vec<SetAsideFile>,
}

/// A file that was set aside.
#[derive(Debug, Clone, Serialize, JsonSchema)]
pub(crate) struct SetAsideFile {
    /// The path in the directory.
    pub path: String,
    /// The size.
    pub bytes: u64,
}

/// The state of a file that differs from its release.
#[derive(Debug)]
pub(crate) enum EditedFile {
    Missing,
    /// A parent directory is a link that is not safe to follow.
    BehindLink,
    Found(FoundFile),
}

#[derive(Debug)]
pub(crate) struct FoundFile {
    /// The type and permission bits, as in `st_mode`.
    pub mode: u16,
    /// The mode and owner that an installed file kept from the file that it replaced.
    pub kept_mode: Option<u16>,
    pub kept_owner: Option<String>,
    /// `UID:GID` of the files that declare no owner.
    pub default_owner: String,
    /// `UID:GID`.
    pub owner_ids: String,
    /// `USER:GROUP`.
    pub owner_names: String,
    pub size: u64,
    /// The content or link target, if it was read. A NUL byte arrives as 0xFF.
    pub content: Option<Zeroizing<Vec<u8>>>,
}

impl ProbeDetails {
    /// Adds the content of a frame. `None` if it is invalid.
    pub(super) fn record(&mut self, frame: &[u8]) -> Option<()> {
        let (header, body) = first_line(frame)?;
        match header.split_once(' ')? {
            ("set-aside", fields) => self.set_aside.push(set_aside(fields, body)?),
            ("set-aside-error", cause) => self.set_aside_error = Some(sanitize(cause)),
            ("runtime", fields) => self.runtimes.push(runtime(fields)?),
            ("edited", path) => _ = self.edited.insert(path.to_owned(), edited(body)?),
            _ => return None,
        }
        Some(())
    }
}

fn first_line(bytes: &[u8]) -> Option<(String, &[u8])> {
    let (line, rest) = bytes.split_at(memchr::memchr(b'\n', bytes)?);
    Some((String::from_utf8_lossy(line).into_owned(), rest.get(1..)?))
}

/// Parses `SERVICE INTERPRETER RELEASE DIRECTORY`.
fn runtime(fields: &str) -> Option<RuntimeStatus> {
    let mut fields = fields.splitn(4, ' ');
    Some(RuntimeStatus {
        service: ServiceName::new(fields.next()?).ok()?,
        interpreter: sanitize(fields.next()?),
        version: sanitize(fields.next()?),
        system: fields.next()?.contains("-system-"),
    })
}

/// Parses `SERVICE STAMP COUNT BYTES` and the records `BYTES ./PATH`, of which the last may be truncated.
fn set_aside(fields: &str, body: &[u8]) -> Option<SetAside> {
    let [service, stamp, count, bytes]: [&str; 4] =
        fields.split(' ').collect::<Vec<_>>().try_into().ok()?;
    // The stamp returns to the machine as part of a path to delete.
    let is_plain = |c: char| c.is_ascii_alphanumeric() || "-_.:".contains(c);
    if !stamp.starts_with(|c: char| c.is_ascii_alphanumeric()) || !stamp.chars().all(is_plain) {
        return None;
    }
    let file = |record: &str| {
        let (bytes, path) = record.strip_suffix(RECORD_END)?.split_once(" ./")?;
        Some(SetAsideFile {
            path: sanitize(path),
            bytes: bytes.parse().ok()?,
        })
    };
    let records = String::from_utf8_lossy(body);
    let mut files: Vec<_> = records
        .split_inclusive(RECORD_END)
        .filter_map(file)
        .collect();
    files.sort_by(|a, b| a.path.cmp(&b.path));
    Some(SetAside {
        service: ServiceName::new(service).ok()?,
        stamp: stamp.to_owned(),
        count: count.parse().ok()?,
        bytes: bytes.parse().ok()?,
        files,
    })
}

/// Parses `missing`, `behind-link`, or the line that `describe_file` prints and the content.
fn edited(body: &[u8]) -> Option<EditedFile> {
    let (line, content) = first_line(body)?;
    let mut fields = line.splitn(8, ' ');
    let content = match fields.next()? {
        "missing" => return Some(EditedFile::Missing),
        "behind-link" => return Some(EditedFile::BehindLink),
        "read" => Some(Zeroizing::new(content.to_vec())),
        "unread" => None,
        _ => return None,
    };
    Some(EditedFile::Found(FoundFile {
        mode: u16::from_str_radix(fields.next()?, 16).ok()?,
        size: fields.next()?.parse().ok()?,
        kept_mode: u16::from_str_radix(fields.next()?, 16).ok(),
        kept_owner: fields.next().filter(|owner| *owner != "-").map(sanitize),
        default_owner: sanitize(fields.next()?),
        owner_ids: sanitize(fields.next()?),
        owner_names: sanitize(fields.next()?),
        content,
    }))
}

impl Couriers {
    /// Queries the machines in parallel. `on_answer` runs on the caller's thread.
    pub(crate) fn inspect(
        &self,
        queries: Vec<(QueryRequest, Inspection)>,
        on_answer: &mut dyn FnMut(&NodeName, Answer, ProbeDetails),
    ) {
        let results = Arc::new(Mutex::new(BTreeMap::new()));
        let tasks = queries.into_iter();
        let tasks = tasks.map(|(query, inspection)| (query, inspection, Arc::clone(&results)));
        self.run(
            tasks.collect::<Vec<_>>(),
            |(query, ..)| &query.target.node.name,
            |failure| DeliveryEvent::Answered(Answer::Unknown(failure)),
            |worker, (query, inspection, results), on_progress| {
                let mut details = ProbeDetails::default();
                let answer = worker.ask(query, inspection, &mut details, on_progress);
                let mut results = results.lock().unwrap_or_else(PoisonError::into_inner);
                results.insert(query.target.node.name.clone(), details);
                DeliveryEvent::Answered(answer)
            },
            &mut |node, event| {
                if let DeliveryEvent::Answered(answer) = event {
                    let mut results = results.lock().unwrap_or_else(PoisonError::into_inner);
                    let details = results.remove(node).unwrap_or_default();
                    drop(results);
                    on_answer(node, answer, details);
                }
            },
        );
    }
}
