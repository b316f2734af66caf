//! The protocol of a send.
//!
//! The script leaves the current release untouched until it has received and verified every file. So a disconnect
//! during the transfer counts as a refusal. An earlier disconnect does too, unless the machine may already have this
//! release, which it repairs without a transfer. Any other disconnect leaves the machine *uncertain*.

use std::collections::BTreeSet;
use std::io;
use std::time::{Duration, Instant};

use super::hints::PRINTED_NOTHING;
use super::message::{ArchiveKind, FinalStatus, Message};
use super::prepared::PreparedSend;
use super::reader::{MessageReader, ReadError};
use super::tar::{StreamError, TRAILER_BYTES, Tar};
use crate::delivery::compression::FrameCache;
use crate::delivery::courier::{Progress, SendRequest};
use crate::delivery::link::Link;
use crate::delivery::receipt::{Applied, Failure, Outcome, StepKind, failure};
use crate::delivery::traffic::assets::AssetReports;
use crate::types::excerpt::{MAX_LINES, excerpt, heading};
use crate::types::{ServiceName, Token};

/// The slowest accepted transfer, in bytes per second.
const MIN_TRANSFER_RATE: u64 = 16 * 1024;
/// The part of a failure's output that a failed rollback may take.
const MAX_ROLLBACK_LINES: usize = 9;

/// The results reported so far.
#[derive(Default)]
struct Received {
    applied: Applied,
    restored: Vec<String>,
    kept: BTreeSet<ServiceName>,
    failures: Vec<Failure>,
    fenced: Option<Option<String>>,
    log: Vec<String>,
    assets: AssetReports,
}

/// Performs a send over an open link. An error from `pauses` makes the machine refuse it, or roll back.
pub(in crate::delivery) fn send(
    link: &mut dyn Link,
    request: &SendRequest,
    prepared: &PreparedSend<'_>,
    timeout: Duration,
    mut pauses: crate::delivery::pauses::Pauses<'_, '_>,
    on_progress: &mut dyn FnMut(Progress),
) -> Outcome {
    let end = Instant::now() + prepared.steps + timeout.saturating_mul(4);
    let idle_timeout = timeout.saturating_add(prepared.hashing());
    let mut reader = MessageReader::new(
        link,
        &prepared.script,
        idle_timeout,
        end,
        &request.secrets,
        on_progress,
    );
    reader.wanted = Some(&request.bundle.manifest);
    let expected = prepared.expected.as_ref();
    reader.early = expected.filter(|_| prepared.is_early).map(|(_, tar)| tar);
    let mut received = Received::default();
    // Whether the machine can make changes without requesting more files.
    let mut may_act = request
        .base
        .as_deref()
        .is_none_or(|base| base.digest() == request.bundle.digest);
    let mut wants = Vec::new();
    // The controller's causes, by the service that the machine names in its failure.
    let mut vetoes = std::collections::BTreeMap::new();
    loop {
        let next = reader.next();
        may_act |= reader.unsent.as_ref().is_some_and(|rest| rest.is_empty());
        let message = match next {
            Ok(message) => message,
            Err(read_error) => {
                let is_over = matches!(read_error, ReadError::Ended);
                let failure = reader.read_failure(read_error);
                let never_began = is_over && failure.step.kind == StepKind::Start;
                return if may_act && !never_began {
                    Outcome::Uncertain(failure)
                } else {
                    Outcome::Refused(failure)
                };
            }
        };
        match message {
            Message::ArchiveKind(want) => {
                if wants.contains(&want) || wants.contains(&ArchiveKind::All) {
                    return protocol_failure(
                        &mut reader,
                        may_act,
                        "the machine requested the same files twice",
                    );
                }
                wants.push(want);
                let is_expected = expected.is_some_and(|(kind, _)| *kind == want);
                let frames = prepared.frames.as_deref();
                let mut send = |tar: &Tar<'_>| {
                    transfer(&mut reader, tar, frames, timeout).map(|()| (tar.content, tar.files))
                };
                let sent = match expected.filter(|_| is_expected) {
                    Some((_, tar)) => send(tar),
                    None => (prepared.payload.archive(want))
                        .map_err(|error| TransferError::Source(error.to_string()))
                        .and_then(|tar| send(&tar)),
                };
                match sent {
                    Ok((bytes, files)) => {
                        received.applied.bytes = received.applied.bytes.saturating_add(bytes);
                        received.applied.files = received.applied.files.saturating_add(files);
                        may_act = true;
                    }
                    // A rollback asks for files too.
                    Err(error) if reader.has_committed => {
                        let cause = match error {
                            TransferError::Source(cause) => cause,
                            TransferError::Link { error, .. } => {
                                format!("connection lost: {error}")
                            }
                        };
                        return Outcome::Uncertain(failure(StepKind::Receipt, cause));
                    }
                    Err(TransferError::Source(cause)) => {
                        return Outcome::Refused(failure(StepKind::Source, cause));
                    }
                    // The script may have reported why it stopped reading.
                    Err(TransferError::Link { error, at_the_end }) => {
                        let response = reader.next();
                        return stopped(&mut reader, response, &error, at_the_end);
                    }
                }
            }
            Message::Assets(name, line) => received
                .assets
                .entry(name)
                .or_default()
                .extend([&line, "\n"]),
            Message::Prepared(services) => {
                let assets = std::mem::take(&mut received.assets);
                let veto = pauses
                    .on_prepared(&services.into_iter().collect::<BTreeSet<_>>(), assets)
                    .err();
                let word = veto.as_ref().map_or("activate\n", |_| "abort\n");
                vetoes.extend(veto.map(|cause| (None, cause)));
                // After a failed write, the next read reports how the script ended.
                let _ = reader.link.write(word.as_bytes(), Instant::now() + timeout);
            }
            Message::Hold(web_service) => {
                let word = match pauses.on_hold(web_service) {
                    None => "wait\n",
                    Some(Ok(())) => "activate\n",
                    Some(Err(cause)) => {
                        vetoes.entry(None).or_insert(cause);
                        "abort\n"
                    }
                };
                let _ = reader.link.write(word.as_bytes(), Instant::now() + timeout);
            }
            Message::Started(service) => {
                let result = pauses.on_started(&service);
                let word = if result.is_ok() { "keep\n" } else { "abort\n" };
                vetoes.extend(result.err().map(|cause| (Some(service), cause)));
                let _ = reader.link.write(word.as_bytes(), Instant::now() + timeout);
            }
            Message::Repaired(line) => received.applied.mended.push(line),
            Message::Restored(file) => {
                received.applied.mended.push(format!("{file} had drifted"));
                received.restored.push(file);
            }
            Message::Note(line) => received.applied.notes.push(line),
            Message::Loaded(name) => received.applied.loaded.push(name),
            Message::Applied(name) => received.applied.applied.push(name),
            Message::Scaled(name) => received.applied.scaled.push(name),
            Message::Removed(name) => received.applied.removed.push(name),
            Message::Kept(name) => {
                received.kept.insert(name);
            }
            Message::Directory {
                service,
                is_private,
            } => {
                received.applied.is_private.insert(service, is_private);
            }
            Message::Listener(port) => {
                received.applied.earlier_listeners.insert(port);
            }
            Message::Fail {
                step,
                service,
                cause,
            } => {
                let cause = vetoes.remove(&service).unwrap_or(cause);
                let failure = reader.reported(&step, service, cause);
                received.failures.push(failure);
            }
            Message::Fenced(held) => received.fenced = Some(held),
            Message::Log(line) => received.log.push(line),
            Message::End(ending) => {
                return final_outcome(request, ending, received).unwrap_or_else(|| {
                    protocol_failure(&mut reader, may_act, "the machine's result is inconsistent")
                });
            }
            _ => {
                return protocol_failure(
                    &mut reader,
                    may_act,
                    "unexpected message from the machine",
                );
            }
        }
    }
}

fn protocol_failure(reader: &mut MessageReader<'_>, may_act: bool, cause: &str) -> Outcome {
    let failure = reader.read_failure(ReadError::Protocol(cause.to_owned()));
    if may_act {
        Outcome::Uncertain(failure)
    } else {
        Outcome::Refused(failure)
    }
}

enum TransferError {
    /// A source file changed after it was composed, or is unreadable.
    Source(String),
    /// A write failed. On the last write the machine may still have every file, since tar does not need the trailer.
    Link { error: io::Error, at_the_end: bool },
}

fn transfer(
    reader: &mut MessageReader<'_>,
    tar: &Tar<'_>,
    frames: Option<&FrameCache>,
    timeout: Duration,
) -> Result<(), TransferError> {
    let seconds = tar.size / MIN_TRANSFER_RATE;
    let begun = Instant::now();
    let end = begun + timeout + Duration::from_secs(seconds);
    let mut sent = 0_u64;
    let (link, on_progress) = (&mut *reader.link, &mut *reader.on_progress);
    let mut write = |bytes: &[u8], position: u64| -> io::Result<()> {
        sent = position;
        link.write(bytes, end.min(Instant::now() + timeout))?;
        on_progress(Progress::Sent {
            bytes: sent,
            of: tar.size,
        });
        Ok(())
    };
    let streamed = match reader.unsent.take() {
        Some(rest) => write(&rest, tar.size).map_err(StreamError::Link),
        None => tar.stream(reader.codec, frames, &mut write),
    };
    reader.end += begun.elapsed();
    streamed.map_err(|error| match error {
        StreamError::Source(cause) => TransferError::Source(cause),
        StreamError::Link(error) => TransferError::Link {
            error,
            at_the_end: sent.saturating_add(TRAILER_BYTES) >= tar.size,
        },
    })
}

/// The outcome after a failed write. An incomplete transfer changes nothing on the machine.
fn stopped(
    reader: &mut MessageReader<'_>,
    response: Result<Message, ReadError>,
    error: &io::Error,
    at_the_end: bool,
) -> Outcome {
    match response {
        Ok(Message::Fail {
            step,
            service,
            cause,
        }) => Outcome::Refused(reader.reported(&step, service, cause)),
        _ if at_the_end => Outcome::Uncertain(failure(
            StepKind::Receipt,
            format!("connection lost at the end of the transfer: {error}"),
        )),
        _ => Outcome::Refused(Failure {
            hint: Some("the machine is unchanged; push again".to_owned()),
            ..failure(
                StepKind::Unpack,
                format!("connection lost during the transfer: {error}"),
            )
        }),
    }
}

/// A repair that fails does not undo its earlier steps, which may have replaced an operator's edit.
fn with_restored_files(mut failure: Failure, files: &[String]) -> Failure {
    let mut files = files.iter();
    if let Some(first) = files.next() {
        let others = if files.next().is_some() {
            " and others"
        } else {
            ""
        };
        failure.cause.push_str(&format!(
            "; the repair had already restored {first}{others}"
        ));
    }
    failure
}

fn final_outcome(
    request: &SendRequest,
    ending: FinalStatus,
    received: Received,
) -> Option<Outcome> {
    let mut failures = received.failures.into_iter();
    let first = match (failures.next(), failures.next()) {
        (Some(failure), Some(rollback)) => Some(with_rollback(failure, rollback)),
        (first, _) => first,
    };
    let manifest = &request.bundle.manifest;
    let provides = |name: &ServiceName| {
        manifest
            .services
            .get(name)
            .is_some_and(|service| service.grants.is_some())
    };
    Some(match (ending, first) {
        (FinalStatus::Applied, None) => Outcome::Applied(received.applied),
        (FinalStatus::Refused, Some(failure)) => {
            Outcome::Refused(with_restored_files(failure, &received.restored))
        }
        (FinalStatus::RolledBack, Some(failure)) => {
            if !received.kept.iter().all(provides) {
                return None;
            }
            Outcome::RolledBack {
                failure,
                lists: received.kept,
            }
        }
        (FinalStatus::RollBackFailed | FinalStatus::Uncertain, Some(failure)) => {
            Outcome::Uncertain(failure)
        }
        (FinalStatus::Fenced, None) => {
            let held = received.fenced?;
            let mut log = received.log;
            let token = held.as_deref().map(str::parse::<Token>);
            if let (Some(Err(_)), Some(text)) = (&token, &held) {
                log.push(format!("invalid token on the machine: {text}"));
            }
            Outcome::Fenced {
                held: token.and_then(Result::ok),
                log,
            }
        }
        _ => return None,
    })
}

/// Combines a failure with the failure of its rollback.
fn with_rollback(mut failure: Failure, rollback: Failure) -> Failure {
    let of = rollback
        .service
        .as_ref()
        .map(|s| format!("{s}: "))
        .unwrap_or_default();
    let cause = &rollback.cause;
    failure
        .cause
        .push_str(&format!("; and the rollback failed: {of}{cause}"));
    // The hint for `remove` is about unassigning a service, so it does not apply to rolling back a new one.
    let rollback_hint = rollback
        .hint
        .filter(|_| rollback.step.kind != StepKind::Remove)
        .filter(|hint| failure.output.is_empty() || !hint.ends_with(PRINTED_NOTHING));
    failure.hint = failure.hint.or(rollback_hint);
    if !rollback.output.is_empty() {
        let rollback = excerpt(&rollback.output, MAX_ROLLBACK_LINES);
        let room = MAX_LINES.saturating_sub(rollback.len() + 1);
        failure.output = excerpt(&failure.output, room);
        failure.output.push(heading("rollback output"));
        failure.output.extend(rollback);
    }
    failure
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;
    use std::sync::Arc;

    use super::*;
    use crate::compose::sample::{Sample, bound};
    use crate::delivery::protocol::plan::Plan;
    use crate::delivery::redact::Secrets;
    use crate::state::bundle::{Bundle, Content};
    use crate::state::manifest::{FileEntry, ServiceManifest};
    use crate::types::{Digest, ReleasePath};

    /// A link that disconnects after a number of writes.
    struct Takes(usize);

    impl Link for Takes {
        fn read(&mut self, _: &mut [u8], _: Instant) -> io::Result<usize> {
            Ok(0)
        }
        fn stderr(&self) -> &[u8] {
            &[]
        }
        fn write(&mut self, _: &[u8], _: Instant) -> io::Result<()> {
            self.0 = self.0.checked_sub(1).ok_or(io::ErrorKind::BrokenPipe)?;
            Ok(())
        }
        fn exit_status(&mut self, _: Instant) -> Option<String> {
            None
        }
    }

    /// One file of 100,000 bytes, which takes several writes.
    fn bundle() -> Bundle {
        let bytes = vec![b'x'; 100_000];
        let sha256 = Digest::of(&bytes);
        let file = FileEntry {
            path: ReleasePath::new("services/web/a").unwrap(),
            mode: 0o644,
            owner: None,
            sha256,
            size: 100_000,
            install: None,
        };
        let web = ServiceManifest {
            files: vec![file].into(),
            ..bound("broker:1@m0")
        };
        let sample = Sample::of(&[]).sent("m0", vec![("web", web)]);
        let manifest = Arc::clone(&sample.fleet["m0"].sent.as_ref().unwrap().manifest);
        Bundle {
            digest: manifest.digest(),
            contents: BTreeMap::from([(sha256, Content::Bytes(Arc::new(bytes.into())))]),
            manifest,
            goes_on: BTreeSet::new(),
            shut_out: BTreeSet::new(),
            said_gone: BTreeSet::new(),
            former_roots: BTreeSet::new(),
        }
    }

    #[test]
    fn broken_transfer_is_refused_except_on_last_write() {
        let bundle = bundle();
        let plan = Plan::of(&bundle.manifest).unwrap();
        let changes = super::super::directories::Changes::new(&bundle, None);
        let tar = Tar::lay_out(&bundle, &plan, &changes, ArchiveKind::All).unwrap();
        let minute = Duration::from_secs(60);
        let mut clone_socket = Vec::new();
        for pieces in 0.. {
            let (mut link, secrets) = (Takes(pieces), Secrets::default());
            let mut on_progress = |_| {};
            let end = Instant::now() + minute;
            let mut reader =
                MessageReader::new(&mut link, "", minute, end, &secrets, &mut on_progress);
            let Err(cut) = transfer(&mut reader, &tar, None, minute) else {
                break;
            };
            let TransferError::Link { error, at_the_end } = cut else {
                panic!("no source was changed");
            };
            let outcome = stopped(&mut reader, Err(ReadError::Ended), &error, at_the_end);
            clone_socket.push(matches!(outcome, Outcome::Refused(_)));
        }
        let last = clone_socket.pop();
        assert_eq!(last, Some(false));
        assert!(clone_socket.len() > 1 && clone_socket.iter().all(|refused| *refused));
    }
}
