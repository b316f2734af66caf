//! The protocol of a query.

use std::sync::Arc;
use std::time::{Duration, Instant};

use super::message::{FinalStatus, FrameKind, Message};
use super::reader::{MessageReader, ReadError};
use crate::delivery::courier::{Progress, QueryMode, QueryRequest};
use crate::delivery::inspect::ProbeDetails;
use crate::delivery::link::Link;
use crate::delivery::receipt::{Answer, Failure, ProbeResult, RemoteState, StepKind, failure};
use crate::state::Release;
use crate::state::manifest::{Grants, Manifest};
use crate::types::{Digest, ServiceName};

/// Performs a query over an open link.
pub(in crate::delivery) fn ask(
    link: &mut dyn Link,
    question: &QueryRequest,
    script: &str,
    timeout: Duration,
    lock_wait: Duration,
    details: &mut ProbeDetails,
    on_progress: &mut dyn FnMut(Progress),
) -> Answer {
    let idle_timeout = timeout.saturating_add(lock_wait);
    let end = Instant::now() + idle_timeout.saturating_mul(2);
    let mut reader = MessageReader::new(
        link,
        script,
        idle_timeout,
        end,
        &question.secrets,
        on_progress,
    );
    let mut state = RemoteState::default();
    let (mut current, mut is_broken) = (None, false);
    let is_probe = matches!(question.manner, QueryMode::Look(_));
    let mut probe = ProbeResult::default();
    let mut reported: Option<Failure> = None;
    loop {
        let message = match reader.next() {
            Ok(message) => message,
            Err(read_error) => return Answer::Unknown(reader.read_failure(read_error)),
        };
        let result = match message {
            Message::Token(None) => Ok(()),
            Message::Token(Some(text)) => {
                // A corrupt token counts as missing, so the next push stops at the fence.
                state.token = text.parse().ok();
                if state.token.is_none() {
                    state
                        .log
                        .push(format!("invalid token on the machine: {text}"));
                }
                Ok(())
            }
            Message::Current(digest) => {
                current = digest;
                Ok(())
            }
            Message::Broken => {
                is_broken = true;
                Ok(())
            }
            Message::Busy if is_probe => {
                probe.busy = true;
                Ok(())
            }
            Message::InvalidCurrent(cause) if is_probe => {
                probe.odd = Some(cause);
                Ok(())
            }
            Message::Differs(path) if is_probe => {
                if probe.differs.len() < ProbeResult::MAX_LISTED_FILES {
                    probe.differs.push(path);
                }
                Ok(())
            }
            Message::Differing(count) if is_probe => {
                probe.differing = count;
                Ok(())
            }
            Message::Unknown(provider) => {
                state.lists.insert(provider, Grants::new());
                Ok(())
            }
            Message::Frame(FrameKind::Manifest, bytes) => release(&bytes, current).map(|release| {
                state.manifest = release.map(Arc::new);
            }),
            Message::Frame(FrameKind::List(provider), bytes) => {
                state
                    .lists
                    .insert(provider.clone(), list(&bytes, &provider));
                Ok(())
            }
            Message::Frame(FrameKind::Detail, bytes) if is_probe => details
                .record(&bytes)
                .ok_or_else(|| "invalid frame from the machine".to_owned()),
            Message::Log(line) => {
                state.log.push(line);
                Ok(())
            }
            Message::Note(line) => {
                reader.login_output.push(line);
                Ok(())
            }
            Message::Fail {
                step,
                service,
                cause,
            } => {
                reported = Some(reader.reported(&step, service, cause));
                Ok(())
            }
            Message::End(FinalStatus::Answered) if reported.is_none() && is_probe => {
                (probe.token, probe.current) = (state.token, current);
                return Answer::Seen(probe);
            }
            Message::End(FinalStatus::Answered) if reported.is_none() => {
                state.damaged = current.filter(|_| is_broken || state.manifest.is_none());
                return Answer::Holds(state);
            }
            Message::End(_) => {
                return Answer::Unknown(reported.unwrap_or_else(|| {
                    failure(StepKind::Receipt, "the machine's result is inconsistent")
                }));
            }
            _ => Err("unexpected message from the machine".to_owned()),
        };
        if let Err(cause) = result {
            return Answer::Unknown(reader.read_failure(ReadError::Protocol(cause)));
        }
    }
}

/// Parses the current release's manifest; `None` if its digest does not match.
fn release(bytes: &[u8], current: Option<Digest>) -> Result<Option<Release>, String> {
    let digest = Digest::of(bytes);
    match current {
        None => Err("the machine sent a manifest but has no current release".to_owned()),
        Some(current) if current != digest => Ok(None),
        Some(_) => serde_json::from_slice(bytes)
            .map(|manifest| Some(Release::named(manifest, digest)))
            .map_err(|error| format!("failed to parse the machine's manifest: {error}")),
    }
}

/// The grant list of `provider` in a saved manifest. Empty if the manifest is corrupt, since no grant is then certain.
fn list(bytes: &[u8], provider: &ServiceName) -> Grants {
    let manifest: Option<Manifest> = serde_json::from_slice(bytes).ok();
    let service = manifest.and_then(|mut manifest| manifest.services.remove(provider));
    service
        .and_then(|service| service.grants)
        .unwrap_or_default()
}
