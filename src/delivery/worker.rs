//! One machine: reached over its courier, with retries, and the conversation within the time of the send.
//!
//! Retried is only what failed before the machine side was started, and of that only what a moment can change:
//! from then on a second try could meet the first one.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::sync::{Arc, Mutex, PoisonError};
use std::thread;
use std::time::{Duration, Instant};

use rand::RngExt as _;

use super::courier::{Parcel, Progress, Question, Target};
use super::ear::failure;
use super::link::{Courier, Link};
use super::local::Local;
use super::manifests;
use super::openssh::OpenSsh;
use super::prepared::{self, Prepared};
use super::receipt::{Answer, FailedStep, Failure, Outcome};
use super::script::Launch;
use super::settings::CourierSettings;
use super::ssh::{Fallback, HandshakeLimiter, Permit, Ssh};
use super::{exchange, question};
use crate::mesh::CourierKind;
use crate::words::NodeName;

/// The first pause before a connection is tried again; each further one is twice as long, give or take a half.
const FIRST_PAUSE: Duration = Duration::from_millis(300);
/// How long a send waits for the machine's lock.
const SEND_WAITS: Duration = Duration::from_secs(5);

/// How long to wait after so many attempts (the first is 1), by a `chance` from 0 to 1: machines that one fault hit at once are
/// not all tried again at once.
fn pause_after(attempts: u32, chance: f64) -> Duration {
    let doubled = FIRST_PAUSE.saturating_mul(1 << attempts.saturating_sub(1).min(5));
    doubled.mul_f64(0.5 + chance)
}

/// The duration of each machine's latest send, without its time in the queue. Clones share the data.
#[derive(Debug, Clone, Default)]
pub(super) struct SendTimes(Arc<Mutex<BTreeMap<NodeName, Duration>>>);

impl SendTimes {
    pub(super) fn get(&self, node: &NodeName) -> Option<Duration> {
        let times = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        times.get(node).copied()
    }

    fn record(&self, node: &NodeName, time: Duration) {
        let mut times = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        times.insert(node.clone(), time);
    }
}

/// What reaches one machine after the other.
#[derive(Debug, Clone)]
pub(super) struct Worker {
    settings: Arc<CourierSettings>,
    ssh: Arc<Ssh>,
    openssh: Arc<OpenSsh>,
    local: Arc<Local>,
    fallback: Arc<Fallback>,
    handshakes: Arc<HandshakeLimiter>,
    pub times: SendTimes,
}

impl Worker {
    /// Who reaches machines with these settings.
    pub(super) fn new(settings: CourierSettings) -> Self {
        Self {
            ssh: Arc::new(Ssh::new(&settings)),
            openssh: Arc::new(OpenSsh {
                settings: settings.clone(),
            }),
            local: Arc::new(Local {
                shell: settings.local_shell.clone(),
            }),
            settings: Arc::new(settings),
            fallback: Arc::default(),
            handshakes: Arc::default(),
            times: SendTimes::default(),
        }
    }

    pub(super) fn allow_fallback(&mut self, nodes: BTreeSet<NodeName>) {
        self.fallback = Arc::new(Fallback::new(nodes));
    }

    pub(super) fn fallback_notes(&self) -> Vec<String> {
        self.fallback.notes()
    }

    /// Waits until the machine's jump host, if it has one, can take another handshake.
    fn queue(&self, target: &Target) -> Option<Permit<'_>> {
        let uses_ssh = matches!(target.node.courier, CourierKind::Ssh | CourierKind::Openssh);
        if !uses_ssh || self.settings.gate.is_shut() {
            return None;
        }
        let hop = self.ssh.first_hop(target, &self.openssh)?;
        Some(self.handshakes.acquire(hop))
    }

    fn courier(&self, target: &Target) -> Result<&dyn Courier, Failure> {
        let node = &target.node;
        match node.courier {
            CourierKind::Ssh => {
                if let Some(certificate) = self.ssh.certificate(target) {
                    self.fallback.activate(&node.name, certificate);
                }
                match self.fallback.is_active(&node.name) {
                    true => Ok(&*self.openssh),
                    false => Ok(&*self.ssh),
                }
            }
            CourierKind::Openssh => Ok(&*self.openssh),
            CourierKind::Local => Ok(&*self.local),
            CourierKind::Manifests => Err(failure(
                FailedStep::Start,
                "the manifests courier cannot run commands",
            )),
        }
    }

    /// How many machines at a time.
    pub(super) fn parallel(&self) -> usize {
        self.settings.parallel
    }

    /// Reaches a machine, starts its side and has `talk` speak with it, with retries. A courier that knows only at the end that it
    /// had no connection has `talk` try each time; what it says of the last one counts.
    ///
    /// # Errors
    /// When its side was not started.
    pub(super) fn speak<T>(
        &self,
        target: &Target,
        launch: &Launch,
        end: Option<Instant>,
        hear: &mut dyn FnMut(Progress),
        talk: impl FnMut(&mut dyn Link, &mut dyn FnMut(Progress)) -> T,
    ) -> Result<T, Failure> {
        self.connect(target, launch, self.queue(target), end, hear, talk)
    }

    /// [`Self::speak`] after the wait in the queue.
    fn connect<T>(
        &self,
        target: &Target,
        launch: &Launch,
        mut permit: Option<Permit<'_>>,
        end: Option<Instant>,
        hear: &mut dyn FnMut(Progress),
        mut talk: impl FnMut(&mut dyn Link, &mut dyn FnMut(Progress)) -> T,
    ) -> Result<T, Failure> {
        let mut attempt = 1;
        loop {
            let now = Instant::now();
            let deadline = end.map_or(now + self.settings.timeout, |end| {
                end.min(now + self.settings.timeout)
            });
            let (told, why) = match self.courier(target)?.start(target, launch, deadline) {
                Ok(link) => {
                    let mut link = Limited {
                        link,
                        end,
                        permit: permit.take(),
                    };
                    let told = talk(&mut link, hear);
                    permit = link.permit.take();
                    match link.was_not_connected() {
                        Some(why) => (Ok(told), why),
                        None => return Ok(told),
                    }
                }
                Err(error) if error.a_retry_can_help() => {
                    let why = error.to_string();
                    (Err(error.into()), why)
                }
                Err(error) => {
                    let switch = |feature| self.fallback.activate(&target.node.name, feature);
                    if error.missing_feature().is_some_and(switch) {
                        continue;
                    }
                    return Err(error.into());
                }
            };
            let is_over = end.is_some_and(|end| end <= Instant::now());
            if attempt >= self.settings.attempts || is_over || self.settings.gate.is_shut() {
                return told;
            }
            let pause = pause_after(attempt, rand::rng().random_range(0.0..1.0));
            attempt = attempt.saturating_add(1);
            hear(Progress::Retrying { attempt, why });
            thread::sleep(pause);
            if self.settings.gate.is_shut() {
                return told;
            }
        }
    }

    pub(super) fn send(&self, parcel: &Parcel, hear: &mut dyn FnMut(Progress)) -> Outcome {
        let permit = self.queue(&parcel.target);
        if !self.settings.gate.admits(parcel.awaited) {
            return Outcome::KeptBack;
        }
        let started = Instant::now();
        let outcome = self.deliver(parcel, permit, hear);
        self.times
            .record(&parcel.target.node.name, started.elapsed());
        outcome
    }

    fn deliver(
        &self,
        parcel: &Parcel,
        permit: Option<Permit<'_>>,
        hear: &mut dyn FnMut(Progress),
    ) -> Outcome {
        if parcel.target.node.courier == CourierKind::Manifests {
            return manifests::send(parcel);
        }
        let end = self.end();
        let mut outcome = self.send_until(parcel, permit, end, hear);
        if let Outcome::NotReached(failure)
        | Outcome::Refused(failure)
        | Outcome::Uncertain(failure) = &mut outcome
        {
            self.name_the_limit(failure, end);
        }
        outcome
    }

    /// When the time is up that a machine has for all that is said to it now.
    fn end(&self) -> Option<Instant> {
        self.settings.limit.map(|limit| Instant::now() + limit)
    }

    /// Has a failure say that it was the limit that ended it, where it was.
    fn name_the_limit(&self, failure: &mut Failure, end: Option<Instant>) {
        if let (Some(limit), Some(end)) = (self.settings.limit, end)
            && Instant::now() >= end
            && failure.service.is_none()
        {
            failure.cause = format!("it was not done within {} s (--timeout)", limit.as_secs());
        }
    }

    fn send_until(
        &self,
        parcel: &Parcel,
        permit: Option<Permit<'_>>,
        end: Option<Instant>,
        hear: &mut dyn FnMut(Progress),
    ) -> Outcome {
        let prepared = match Prepared::new(parcel, &chance(), SEND_WAITS) {
            Ok(prepared) => prepared,
            Err(failure) => return Outcome::NotReached(failure),
        };
        let (target, launch, timeout) = (&parcel.target, prepared.launch(), self.settings.timeout);
        self.connect(target, launch, permit, end, hear, |link, hear| {
            let outcome = exchange::send(link, parcel, &prepared, timeout, hear);
            match outcome {
                Outcome::Refused(failure) if failure.step == FailedStep::Start => link
                    .failed_itself()
                    .map_or(Outcome::Refused(failure), Outcome::NotReached),
                outcome => outcome,
            }
        })
        .unwrap_or_else(Outcome::NotReached)
    }

    pub(super) fn ask(&self, question: &Question, hear: &mut dyn FnMut(Progress)) -> Answer {
        let permit = self.queue(&question.target);
        if self.settings.gate.is_shut() {
            return Answer::KeptBack;
        }
        if question.target.node.courier == CourierKind::Manifests {
            return manifests::ask(question);
        }
        let waits = self.settings.ask_waits;
        let sender = super::message::clean(&self.settings.sender);
        let launch = match prepared::question(question, &chance(), &sender, waits) {
            Ok(launch) => launch,
            Err(failure) => return Answer::Unknown(failure),
        };
        let waits = waits.saturating_add(prepared::hashing(&question.manner));
        let (target, timeout) = (&question.target, self.settings.timeout);
        let end = self.end();
        let answer = self.connect(target, &launch, permit, end, hear, |link, hear| {
            let answer = question::ask(link, question, timeout, waits, hear);
            match answer {
                Answer::Unknown(failure) if failure.step == FailedStep::Start => {
                    Answer::Unknown(link.failed_itself().unwrap_or(failure))
                }
                answer => answer,
            }
        });
        let mut answer = answer.unwrap_or_else(Answer::Unknown);
        if let Answer::Unknown(failure) = &mut answer {
            self.name_the_limit(failure, end);
        }
        answer
    }
}

/// A link on which nothing waits past the end of the whole send.
struct Limited<'a> {
    /// Held until the machine's first output, which proves that the handshake is over.
    permit: Option<Permit<'a>>,
    link: Box<dyn Link>,
    end: Option<Instant>,
}

impl Limited<'_> {
    fn within(&self, deadline: Instant) -> Instant {
        self.end.map_or(deadline, |end| end.min(deadline))
    }
}

impl Link for Limited<'_> {
    fn read(&mut self, buffer: &mut [u8], deadline: Instant) -> io::Result<usize> {
        let deadline = self.within(deadline);
        let count = self.link.read(buffer, deadline)?;
        if count > 0 {
            self.permit = None;
        }
        Ok(count)
    }

    fn said(&self) -> &[u8] {
        self.link.said()
    }

    fn write(&mut self, bytes: &[u8], deadline: Instant) -> io::Result<()> {
        let deadline = self.within(deadline);
        self.link.write(bytes, deadline)
    }

    fn ended(&mut self, deadline: Instant) -> Option<String> {
        let deadline = self.within(deadline);
        self.link.ended(deadline)
    }

    fn failed_itself(&mut self) -> Option<Failure> {
        self.link.failed_itself()
    }

    fn was_not_connected(&mut self) -> Option<String> {
        self.link.was_not_connected()
    }
}

/// Sixteen hexadecimal digits that nobody guesses, for the names of what a send puts beside other files.
fn chance() -> String {
    format!("{:016x}", rand::random::<u64>())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_pause_is_twice_as_long_as_the_one_before_give_or_take_a_half_and_none_is_endless() {
        let pause = |attempts, chance| pause_after(attempts, chance).as_millis();
        let least = [1, 2, 3, 6, 7, 100].map(|attempts| pause(attempts, 0.0));
        assert_eq!(least, [150, 300, 600, 4800, 4800, 4800]);
        let most = [1, 2, 3, 6, 7, 100].map(|attempts| pause(attempts, 1.0));
        assert_eq!(most, [450, 900, 1800, 14400, 14400, 14400]);
    }
}
