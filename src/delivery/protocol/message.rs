//! The receiving script's messages, parsed from single lines.
//!
//! The machine is untrusted: unknown keywords and invalid values are rejected, and text is sanitized for terminals.

use super::redact::Secrets;
use crate::types::{Digest, ServiceName};

const MAX_TEXT_CHARS: usize = 500;
/// The length of a line that a process has logged. The receiver cuts the lines of a command at 500 bytes.
const MAX_LINE_CHARS: usize = 2000;

/// The final status of a send or query.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum FinalStatus {
    Applied,
    Refused,
    RolledBack,
    RollBackFailed,
    /// A sync failed, or an earlier rollback is still incomplete.
    Uncertain,
    Fenced,
    Answered,
}

/// The archive that the machine requests.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum ArchiveKind {
    Delta,
    All,
}

/// The content type of a frame.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum FrameKind {
    Manifest,
    List(ServiceName),
    /// A part of [`ProbeDetails`](crate::delivery::inspect::ProbeDetails).
    Detail,
}

/// An observed fact about a failure. Hints depend on these codes, never on the wording of the script's messages.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum ErrorCode {
    /// A required program is not installed.
    MissingTools,
    /// `/proc` cannot be read.
    MissingProc,
    /// A file operation under the machine's root failed.
    RootIo,
    /// The file system of the root has no free blocks.
    DiskFull,
    /// The kernel has killed a process for lack of memory during the send.
    OutOfMemory,
    /// The login has no write permission.
    Denied,
    /// Not even the superuser can write.
    ReadOnly,
    /// No program below the root can be run.
    NoExec,
    /// A file is where a directory is needed, or the reverse.
    Obstructed,
    /// A running process holds the lock.
    Locked,
    /// `current` is not a link to a release.
    BadCurrent,
    /// The new version would replace an SQLite database.
    WrittenDatabase,
    /// A new version would lack files that the service has written outside `persist`.
    WrittenFiles,
    /// The service has got the files that its previous directory had outside `persist`.
    CarriedFiles,
    /// A declared owner could not be set.
    Chown,
    /// The failed command was reading a grant list back.
    ReadBack,
    /// A new version has broken a home page.
    HomePage,
    /// A new provider's port had a listener before.
    EarlierListener,
    /// A service's command exceeded its time limit.
    Timeout,
    /// A service's command exited with this status.
    Exit(u8),
}

impl ErrorCode {
    fn parse(word: &str) -> Option<Self> {
        Some(match word {
            "missing-tools" => Self::MissingTools,
            "missing-proc" => Self::MissingProc,
            "root-io" => Self::RootIo,
            "disk-full" => Self::DiskFull,
            "out-of-memory" => Self::OutOfMemory,
            "denied" => Self::Denied,
            "read-only" => Self::ReadOnly,
            "noexec" => Self::NoExec,
            "obstructed" => Self::Obstructed,
            "locked" => Self::Locked,
            "bad-current" => Self::BadCurrent,
            "written-files" => Self::WrittenFiles,
            "carried-files" => Self::CarriedFiles,
            "written-database" => Self::WrittenDatabase,
            "chown" => Self::Chown,
            "read-back" => Self::ReadBack,
            "home-page" => Self::HomePage,
            "earlier-listener" => Self::EarlierListener,
            "timeout" => Self::Timeout,
            // ksh93 reports a signal as 256 plus its number.
            _ => {
                let status: u16 = word.strip_prefix("exit-")?.parse().ok()?;
                Self::Exit(u8::try_from(status).unwrap_or(u8::MAX))
            }
        })
    }
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Message {
    /// Output of the login shell or sudo before the script started.
    Noise(String),
    Hello,
    /// The machine is recovering from an interrupted send.
    Recovering,
    ArchiveKind(ArchiveKind),
    /// A line that the script for the assets of a service has printed.
    Assets(ServiceName, String),
    /// The machine waits for the controller before it disturbs these services.
    Prepared(Vec<ServiceName>),
    /// The machine waits to hear whether the balancers reach the new version of this service.
    Started(ServiceName),
    /// A web service is about to restart, and waits for its drain.
    Hold(ServiceName),
    /// A rollback to the current release failed.
    Broken,
    Step {
        step: String,
        service: Option<ServiceName>,
        seconds: u64,
    },
    Out {
        service: ServiceName,
        line: String,
        /// The length of the line's earlier text, which a carriage return has overwritten.
        overwritten: usize,
    },
    Repaired(String),
    /// A file whose drift was repaired.
    Restored(String),
    Note(String),
    Loaded(ServiceName),
    Applied(ServiceName),
    Scaled(ServiceName),
    Removed(ServiceName),
    Kept(ServiceName),
    /// The mode that a service's directory has kept.
    Directory {
        service: ServiceName,
        is_private: bool,
    },
    /// A port that the firewall leaves open for an earlier listener.
    Listener(u16),
    /// Describes the next `Fail`.
    Code(ErrorCode),
    Fail {
        step: String,
        service: Option<ServiceName>,
        cause: String,
    },
    Fenced(Option<String>),
    Log(String),
    Token(Option<String>),
    Current(Option<Digest>),
    /// A probe found a send in progress.
    Busy,
    /// Describes an invalid `current` link.
    InvalidCurrent(String),
    /// The path of a modified or missing file.
    Differs(String),
    /// The total number of such files.
    Differing(u64),
    Unknown(ServiceName),
    Frame(FrameKind, Vec<u8>),
    End(FinalStatus),
}

impl Message {
    /// Removes secrets from displayed text.
    pub(super) fn redacted(mut self, secrets: &Secrets) -> Self {
        match &mut self {
            Self::Out {
                line, overwritten, ..
            } => *line = secrets.redact_after(*overwritten, std::mem::take(line)),
            Self::Noise(text)
            | Self::Assets(_, text)
            | Self::Repaired(text)
            | Self::Restored(text)
            | Self::Note(text)
            | Self::Fail { cause: text, .. }
            | Self::InvalidCurrent(text)
            | Self::Differs(text)
            | Self::Log(text) => *text = secrets.redact(std::mem::take(text)),
            _ => {}
        }
        self
    }
}

/// Parses a frame header into its content type and length.
pub(super) fn frame(rest: &str) -> Option<(FrameKind, usize)> {
    let mut words = rest.split(' ');
    let (kind, service, size) = (words.next()?, words.next()?, words.next()?);
    let framed = match (kind, service) {
        ("manifest", "-") => FrameKind::Manifest,
        ("detail", "-") => FrameKind::Detail,
        ("list", service) => FrameKind::List(ServiceName::new(service).ok()?),
        _ => return None,
    };
    (words.next().is_none()).then_some((framed, size.parse().ok()?))
}

/// Parses a line; `None` if it is invalid.
pub(super) fn message(line: &str) -> Option<Message> {
    let (word, rest) = line.split_once(' ').unwrap_or((line, ""));
    let service = |name: &str| ServiceName::new(name).ok();
    let maybe = |name: &str| match name {
        "-" => Some(None),
        name => service(name).map(Some),
    };
    let unless_none = |text: &str| (text != "-").then(|| sanitize(text));
    Some(match word {
        "settling" => Message::Recovering,
        "prepared" => Message::Prepared(
            rest.split_whitespace()
                .map(service)
                .collect::<Option<_>>()?,
        ),
        "assets" => {
            let (name, line) = rest.split_once(' ')?;
            Message::Assets(service(name)?, sanitize(line))
        }
        "hold" => Message::Hold(service(rest)?),
        "started" => Message::Started(service(rest)?),
        "broken" if rest.is_empty() => Message::Broken,
        "want" => Message::ArchiveKind(match rest {
            "delta" => ArchiveKind::Delta,
            "all" => ArchiveKind::All,
            _ => return None,
        }),
        "step" => {
            let mut words = rest.split(' ');
            let step = words.next().filter(|step| is_label(step))?.to_owned();
            Message::Step {
                step,
                service: maybe(words.next()?)?,
                seconds: words.next()?.parse().ok()?,
            }
        }
        "out" => {
            let (name, whole) = rest.split_once(' ')?;
            // A terminal shows only the text after a progress bar's last carriage return.
            let line = whole
                .rsplit('\r')
                .find(|part| !part.is_empty())
                .unwrap_or("");
            Message::Out {
                service: service(name)?,
                overwritten: whole.len() - line.len(),
                line: if line.starts_with("grid-note: ") {
                    sanitize_finding(line)
                } else {
                    sanitize_output(line)
                },
            }
        }
        "mended" => Message::Repaired(sanitize(rest)),
        "restored" => Message::Restored(sanitize(rest)),
        "note" => Message::Note(sanitize(rest)),
        "loaded" => Message::Loaded(service(rest)?),
        "applied" => Message::Applied(service(rest)?),
        "scaled" => Message::Scaled(service(rest)?),
        "removed" => Message::Removed(service(rest)?),
        "kept" => Message::Kept(service(rest)?),
        "directory" => {
            let (name, mode) = rest.split_once(' ')?;
            Message::Directory {
                service: service(name)?,
                is_private: mode == "private",
            }
        }
        "listener" => Message::Listener(rest.parse().ok()?),
        "unknown" => Message::Unknown(service(rest)?),
        "code" => Message::Code(ErrorCode::parse(rest)?),
        "fail" => {
            let (step, rest) = rest.split_once(' ')?;
            let (name, cause) = rest.split_once(' ')?;
            if !is_label(step) {
                return None;
            }
            Message::Fail {
                step: step.to_owned(),
                service: maybe(name)?,
                cause: sanitize(cause),
            }
        }
        "fenced" => Message::Fenced(unless_none(rest)),
        "token" => Message::Token(unless_none(rest)),
        "log" => Message::Log(sanitize(rest)),
        "busy" if rest.is_empty() => Message::Busy,
        "odd" => Message::InvalidCurrent(sanitize(rest)),
        "differs" => Message::Differs(sanitize(rest)),
        "differing" => Message::Differing(rest.parse().ok()?),
        "current" => Message::Current(match rest {
            "-" => None,
            digest => Some(digest.parse().ok()?),
        }),
        "end" => Message::End(match rest {
            "applied" => FinalStatus::Applied,
            "refused" => FinalStatus::Refused,
            "rolled-back" => FinalStatus::RolledBack,
            "roll-back-failed" => FinalStatus::RollBackFailed,
            "uncertain" => FinalStatus::Uncertain,
            "fenced" => FinalStatus::Fenced,
            "answered" => FinalStatus::Answered,
            _ => return None,
        }),
        _ => return None,
    })
}

fn is_label(text: &str) -> bool {
    (1..=32).contains(&text.len()) && text.bytes().all(|b| b.is_ascii_lowercase() || b == b'-')
}

/// Truncates `text` and replaces control and bidirectional characters, so that it is safe to print.
pub(crate) fn sanitize(text: &str) -> String {
    text.chars().take(MAX_TEXT_CHARS).map(printable).collect()
}

/// Like [`sanitize`], with room for a line that a process has logged.
pub(crate) fn sanitize_output(line: &str) -> String {
    line.chars().take(MAX_LINE_CHARS).map(printable).collect()
}

/// The character that sanitized text has in place of `c`.
pub(crate) fn printable(c: char) -> char {
    match c {
        '\t' => ' ',
        c if c.is_control() => '\u{fffd}',
        '\u{61c}' | '\u{200e}' | '\u{200f}' | '\u{2028}'..='\u{202e}' | '\u{2066}'..='\u{2069}' => {
            '\u{fffd}'
        }
        c => c,
    }
}

/// Like [`sanitize`], but keeps the separator of a remedy.
pub(crate) fn sanitize_finding(line: &str) -> String {
    let line: String = line.chars().take(MAX_TEXT_CHARS).collect();
    match line.rsplit_once(";\t") {
        Some((message, remedy)) => [sanitize(message), sanitize(remedy)].join(";\t"),
        None => sanitize(&line),
    }
}
