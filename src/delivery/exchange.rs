//! A send, as a conversation with the machine side: the same over every courier.
//!
//! What is certain when it breaks off. The machine side changes nothing of the current release before it has received
//! and verified everything it asked for. So a break while it still waited for bytes is a refusal; a break before
//! it asked is one too, unless it may hold this very release, which it then mends without asking. Every other break
//! leaves the machine *uncertain*.

use std::collections::BTreeSet;
use std::io;
use std::time::{Duration, Instant};

use super::courier::{Parcel, Progress};
use super::ear::{Broken, Ear, failure};
use super::link::Link;
use super::message::{Ending, Message, Want};
use super::prepared::Prepared;
use super::receipt::{Applied, FailedStep, Failure, Outcome};
use super::tar::{StreamError, Tar};
use crate::words::{ServiceName, Token};

/// No transfer needs to be slower, in bytes a second.
const SLOWEST: u64 = 16 * 1024;
/// Of what a failed step and the roll-back after it printed, so many lines each are told.
const SHOWN_OF_EACH: usize = 9;

/// What a send has come to.
#[derive(Default)]
struct Received {
    applied: Applied,
    kept: BTreeSet<ServiceName>,
    failures: Vec<Failure>,
    fenced: Option<Option<String>>,
    log: Vec<String>,
}

/// Sends. Called once the machine side was started.
pub(super) fn send(
    link: &mut dyn Link,
    parcel: &Parcel,
    prepared: &Prepared,
    timeout: Duration,
    hear: &mut dyn FnMut(Progress),
) -> Outcome {
    let end = Instant::now() + prepared.steps + timeout.saturating_mul(4);
    let quiet = timeout.saturating_add(prepared.hashing());
    let mut ear = Ear::new(link, &prepared.script, quiet, end, &parcel.secrets, hear);
    ear.wanted = Some(&parcel.bundle.manifest);
    let mut received = Received::default();
    // May it go ahead without asking for anything?
    let mut may_act = parcel
        .base
        .as_deref()
        .is_none_or(|base| base.digest() == parcel.bundle.digest);
    let mut wants = Vec::new();
    loop {
        let message = match ear.next() {
            Ok(message) => message,
            Err(broken) => {
                let is_over = matches!(broken, Broken::Ended);
                let failure = ear.broken(broken);
                let never_began = is_over && failure.step == FailedStep::Start;
                return if may_act && !never_began {
                    Outcome::Uncertain(failure)
                } else {
                    Outcome::Refused(failure)
                };
            }
        };
        match message {
            Message::Want(want) => {
                if wants.contains(&want) || wants.contains(&Want::All) {
                    return nonsense(&mut ear, may_act, "it asks for the same again");
                }
                wants.push(want);
                let tar = match want {
                    Want::Delta => &prepared.delta,
                    Want::All => &prepared.all,
                };
                match transfer(&mut ear, tar, timeout) {
                    Ok(()) => {
                        received.applied.bytes = received.applied.bytes.saturating_add(tar.content);
                        received.applied.files = received.applied.files.saturating_add(tar.files);
                        may_act = true;
                    }
                    Err(Cut::Source(cause)) => {
                        return Outcome::Refused(failure(FailedStep::Source, cause));
                    }
                    // Why it takes no more, it says itself, if it can.
                    Err(Cut::Link { error, at_the_end }) => {
                        let told = ear.next();
                        return stopped(&mut ear, told, &error, at_the_end);
                    }
                }
            }
            Message::Mended(line) => received.applied.mended.push(line),
            Message::Note(line) => received.applied.notes.push(line),
            Message::Loaded(name) => received.applied.loaded.push(name),
            Message::Applied(name) => received.applied.applied.push(name),
            Message::Removed(name) => received.applied.removed.push(name),
            Message::Kept(name) => {
                received.kept.insert(name);
            }
            Message::Fail {
                step,
                service,
                cause,
            } => {
                let failure = ear.reported(&step, service, cause);
                received.failures.push(failure);
            }
            Message::Fenced(held) => received.fenced = Some(held),
            Message::Log(line) => received.log.push(line),
            Message::End(ending) => {
                return settled(parcel, ending, received).unwrap_or_else(|| {
                    nonsense(&mut ear, may_act, "its receipt contradicts itself")
                });
            }
            _ => return nonsense(&mut ear, may_act, "it answers what was not asked"),
        }
    }
}

fn nonsense(ear: &mut Ear<'_>, may_act: bool, what: &str) -> Outcome {
    let failure = ear.broken(Broken::Garbage(what.to_owned()));
    if may_act {
        Outcome::Uncertain(failure)
    } else {
        Outcome::Refused(failure)
    }
}

/// Why not all was transferred.
enum Cut {
    /// A source is not what was composed.
    Source(String),
    /// The machine took no more. At the end it may have all that it needs: what tar closes with is not missed.
    Link { error: io::Error, at_the_end: bool },
}

fn transfer(ear: &mut Ear<'_>, tar: &Tar, timeout: Duration) -> Result<(), Cut> {
    let seconds = tar.size / SLOWEST;
    let begun = Instant::now();
    let end = begun + timeout + Duration::from_secs(seconds);
    let mut sent = 0_u64;
    let (link, hear) = (&mut *ear.link, &mut *ear.hear);
    let streamed = tar.stream(&mut |bytes| {
        sent = sent.saturating_add(u64::try_from(bytes.len()).unwrap_or(0));
        link.write(bytes, end.min(Instant::now() + timeout))?;
        hear(Progress::Sent {
            bytes: sent,
            of: tar.size,
        });
        Ok(())
    });
    ear.end += begun.elapsed();
    streamed.map_err(|error| match error {
        StreamError::Source(cause) => Cut::Source(cause),
        StreamError::Link(error) => Cut::Link {
            error,
            at_the_end: sent >= tar.size,
        },
    })
}

/// It took no more. Before it had everything, nothing was changed.
fn stopped(
    ear: &mut Ear<'_>,
    told: Result<Message, Broken>,
    error: &io::Error,
    at_the_end: bool,
) -> Outcome {
    match told {
        Ok(Message::Fail {
            step,
            service,
            cause,
        }) => Outcome::Refused(ear.reported(&step, service, cause)),
        _ if at_the_end => Outcome::Uncertain(failure(
            FailedStep::Receipt,
            format!("the connection broke at the end of the files: {error}"),
        )),
        _ => Outcome::Refused(Failure {
            hint: Some("nothing was changed there; push again".to_owned()),
            ..failure(
                FailedStep::Unpack,
                format!("the connection broke in the middle of the files: {error}"),
            )
        }),
    }
}

fn settled(parcel: &Parcel, ending: Ending, received: Received) -> Option<Outcome> {
    let mut failures = received.failures.into_iter();
    let (first, second) = (failures.next(), failures.next());
    let manifest = &parcel.bundle.manifest;
    let provides = |name: &ServiceName| {
        manifest
            .services
            .get(name)
            .is_some_and(|service| service.grants.is_some())
    };
    Some(match (ending, first) {
        (Ending::Applied, None) => Outcome::Applied(received.applied),
        (Ending::Refused, Some(failure)) => Outcome::Refused(failure),
        (Ending::RolledBack, Some(failure)) => {
            if !received.kept.iter().all(provides) {
                return None;
            }
            Outcome::RolledBack {
                failure,
                lists: received.kept,
            }
        }
        (Ending::RollBackFailed, Some(failure)) => Outcome::Uncertain(match second {
            Some(back) => with_roll_back(failure, back),
            None => failure,
        }),
        (Ending::Fenced, None) => {
            let held = received.fenced?;
            let mut log = received.log;
            let token = held.as_deref().map(str::parse::<Token>);
            if let (Some(Err(_)), Some(text)) = (&token, &held) {
                log.push(format!("what it holds is no token: {text}"));
            }
            Outcome::Fenced {
                held: token.and_then(Result::ok),
                log,
            }
        }
        _ => return None,
    })
}

/// A failure after which the roll-back failed too, and what was printed by either.
fn with_roll_back(mut failure: Failure, back: Failure) -> Failure {
    let of = back.service.map(|s| format!("{s}: ")).unwrap_or_default();
    failure.cause = format!(
        "{}; and the roll-back failed: {of}{}",
        failure.cause, back.cause
    );
    // That of a `remove` speaks of a service that leaves; this one came, and what made it fail is to be mended.
    let of_back = back.hint.filter(|_| back.step != FailedStep::Remove);
    failure.hint = failure.hint.or(of_back);
    if !back.output.is_empty() {
        let last = |lines: &[String]| lines.len().saturating_sub(SHOWN_OF_EACH);
        failure.output.drain(..last(&failure.output));
        failure.output.push("[the roll-back printed:]".to_owned());
        let back = back.output.iter().skip(last(&back.output));
        failure.output.extend(back.cloned());
    }
    failure
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;
    use std::sync::Arc;

    use super::*;
    use crate::compose::bundle::{Bundle, Content};
    use crate::compose::manifest::{FileEntry, ServiceManifest};
    use crate::compose::sample::{Sample, bound};
    use crate::delivery::plan::Plan;
    use crate::delivery::redact::Secrets;
    use crate::words::{Digest, ReleasePath};

    /// A machine that takes so many pieces, and is gone.
    struct Takes(usize);

    impl Link for Takes {
        fn read(&mut self, _: &mut [u8], _: Instant) -> io::Result<usize> {
            Ok(0)
        }
        fn said(&self) -> &[u8] {
            &[]
        }
        fn write(&mut self, _: &[u8], _: Instant) -> io::Result<()> {
            self.0 = self.0.checked_sub(1).ok_or(io::ErrorKind::BrokenPipe)?;
            Ok(())
        }
        fn ended(&mut self, _: Instant) -> Option<String> {
            None
        }
    }

    /// One file of a hundred thousand bytes, which takes several pieces.
    fn tar() -> Tar {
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
        let bundle = Bundle {
            digest: manifest.digest(),
            contents: BTreeMap::from([(sha256, Content::Bytes(Arc::new(bytes.into())))]),
            manifest,
            goes_on: BTreeSet::new(),
            shut_out: BTreeSet::new(),
            said_gone: BTreeSet::new(),
            former_roots: BTreeSet::new(),
        };
        let plan = Plan::of(&bundle.manifest).unwrap();
        Tar::lay_out(&bundle, &plan, None, "new").unwrap()
    }

    #[test]
    fn a_break_is_certain_to_change_nothing_but_for_one_at_the_end_of_the_files() {
        let tar = tar();
        let minute = Duration::from_secs(60);
        let mut ends = Vec::new();
        for pieces in 0.. {
            let (mut link, secrets) = (Takes(pieces), Secrets::default());
            let mut hear = |_| {};
            let end = Instant::now() + minute;
            let mut ear = Ear::new(&mut link, "", minute, end, &secrets, &mut hear);
            let Err(cut) = transfer(&mut ear, &tar, minute) else {
                break;
            };
            let Cut::Link { error, at_the_end } = cut else {
                panic!("no source was changed");
            };
            let outcome = stopped(&mut ear, Err(Broken::Ended), &error, at_the_end);
            ends.push(matches!(outcome, Outcome::Refused(_)));
        }
        let last = ends.pop();
        assert_eq!(last, Some(false));
        assert!(ends.len() > 1 && ends.iter().all(|refused| *refused));
    }
}
