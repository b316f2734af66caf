//! What a machine answers when it is asked what it holds: the same over every courier.

use std::sync::Arc;
use std::time::{Duration, Instant};

use super::courier::{Manner, Progress, Question};
use super::ear::{Broken, Ear, failure};
use super::link::Link;
use super::message::{Ending, Framed, Message};
use super::receipt::{Answer, FailedStep, Failure, Holding, Sight};
use super::script::receiving;
use crate::compose::Release;
use crate::compose::manifest::{Grants, Manifest};
use crate::words::{Digest, ServiceName};

/// Asks. Called once the machine side was started.
pub(super) fn ask(
    link: &mut dyn Link,
    question: &Question,
    timeout: Duration,
    lock_wait: Duration,
    hear: &mut dyn FnMut(Progress),
) -> Answer {
    let quiet = timeout.saturating_add(lock_wait);
    let end = Instant::now() + quiet.saturating_mul(2);
    let mut ear = Ear::new(link, receiving(), quiet, end, &question.secrets, hear);
    let mut holding = Holding::default();
    let mut current = None;
    let looks = matches!(question.manner, Manner::Look(_));
    let mut sight = Sight::default();
    let mut said: Option<Failure> = None;
    loop {
        let message = match ear.next() {
            Ok(message) => message,
            Err(broken) => return Answer::Unknown(ear.broken(broken)),
        };
        let taken = match message {
            Message::Token(None) => Ok(()),
            Message::Token(Some(text)) => {
                // One that is damaged is as good as none: the fence then asks whoever pushes.
                holding.token = text.parse().ok();
                if holding.token.is_none() {
                    holding
                        .log
                        .push(format!("what it holds is no token: {text}"));
                }
                Ok(())
            }
            Message::Current(digest) => {
                current = digest;
                Ok(())
            }
            Message::Busy if looks => {
                sight.busy = true;
                Ok(())
            }
            Message::Odd(what) if looks => {
                sight.odd = Some(what);
                Ok(())
            }
            Message::Differs(path) if looks => {
                if sight.differs.len() < Sight::DIFFERING {
                    sight.differs.push(path);
                }
                Ok(())
            }
            Message::Differing(many) if looks => {
                sight.differing = many;
                Ok(())
            }
            Message::Unknown(provider) => {
                holding.lists.insert(provider, Grants::new());
                Ok(())
            }
            Message::Frame(Framed::Manifest, bytes) => release(&bytes, current).map(|release| {
                holding.manifest = release.map(Arc::new);
            }),
            Message::Frame(Framed::List(provider), bytes) => {
                holding
                    .lists
                    .insert(provider.clone(), list(&bytes, &provider));
                Ok(())
            }
            Message::Log(line) => {
                holding.log.push(line);
                Ok(())
            }
            Message::Note(line) => {
                ear.keep(None, line);
                Ok(())
            }
            Message::Fail {
                step,
                service,
                cause,
            } => {
                said = Some(ear.reported(&step, service, cause));
                Ok(())
            }
            Message::End(Ending::Answered) if said.is_none() && looks => {
                (sight.token, sight.current) = (holding.token, current);
                return Answer::Seen(sight);
            }
            Message::End(Ending::Answered) if said.is_none() => {
                holding.damaged = current.filter(|_| holding.manifest.is_none());
                return Answer::Holds(holding);
            }
            Message::End(_) => {
                return Answer::Unknown(said.unwrap_or_else(|| {
                    failure(FailedStep::Receipt, "its answer contradicts itself")
                }));
            }
            _ => Err("it answers what was not asked".to_owned()),
        };
        if let Err(what) = taken {
            return Answer::Unknown(ear.broken(Broken::Garbage(what)));
        }
    }
}

/// The manifest of the current release; `None`: it is damaged there.
fn release(bytes: &[u8], current: Option<Digest>) -> Result<Option<Release>, String> {
    let digest = Digest::of(bytes);
    match current {
        None => Err("it has the manifest of a release, and no release".to_owned()),
        Some(current) if current != digest => Ok(None),
        Some(_) => serde_json::from_slice(bytes)
            .map(|manifest| Some(Release::named(manifest, digest)))
            .map_err(|error| format!("the manifest of its release cannot be read: {error}")),
    }
}

/// The list of `provider` by the manifest that was kept with it. Of a damaged one nobody knows whom it admits.
fn list(bytes: &[u8], provider: &ServiceName) -> Grants {
    let manifest: Option<Manifest> = serde_json::from_slice(bytes).ok();
    let service = manifest.and_then(|mut manifest| manifest.services.remove(provider));
    service
        .and_then(|service| service.grants)
        .unwrap_or_default()
}
