//! Delivery to one machine: courier selection, retries and the overall timeout.
//!
//! Only transient failures before the script starts are retried. A later retry could overlap with the first attempt.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::sync::{Arc, Mutex, PoisonError};
use std::thread;
use std::time::{Duration, Instant};

use rand::RngExt as _;

use super::activation::ActivationHook;
use super::activation::SendHook;
use super::compression::FrameCache;
use super::courier::{Progress, QueryMode, QueryRequest, SendRequest, Target};
use super::early_builds::{EarlyAction, EarlyBuilds};
use super::early_sessions::EarlySessions;
use super::error::DeliveryError;
use super::host_key_prompt::HostKeyPrompt;
use super::inspect::{Inspection, ProbeDetails};
use super::link::{Courier, Link};
use super::local::Local;
use super::manifests;
use super::openssh::{OpenSsh, UNKNOWN_HOST};
use super::pauses::Pauses;
use super::pool::{Pool, Session};
use super::protocol::prepared::{self, Exchange, Payload, PreparedSend};
use super::protocol::{query, send};
use super::receipt::{Answer, FailedStep, Failure, Outcome, failure};
use super::script::Launch;
use super::settings::CourierSettings;
use super::ssh::{Fallback, HandshakeLimiter, Permit, Ssh};
use super::sudo::{SudoLink, SudoPasswords};
use super::traffic::assets::AssetScript;
use crate::mesh::CourierKind;
use crate::mesh::extensions::Extensions;
use crate::types::NodeName;

/// The initial retry delay, which doubles with each attempt.
const INITIAL_BACKOFF: Duration = Duration::from_millis(300);
const SEND_LOCK_TIMEOUT: Duration = Duration::from_secs(5);

/// The backoff delay. `jitter`, from 0 to 1, spreads the retries of machines that failed together.
fn backoff(attempts: u32, jitter: f64) -> Duration {
    let doubled = INITIAL_BACKOFF.saturating_mul(1 << attempts.saturating_sub(1).min(5));
    doubled.mul_f64(0.5 + jitter)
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

/// Performs requests. Clones share the couriers.
#[derive(Debug, Clone)]
pub(super) struct Worker {
    settings: Arc<CourierSettings>,
    pub ssh: Arc<Ssh>,
    openssh: Arc<OpenSsh>,
    local: Arc<Local>,
    fallback: Arc<Fallback>,
    pub extensions: Arc<Extensions>,
    pub activation: Option<Arc<dyn ActivationHook>>,
    pub send_hook: Option<Arc<dyn SendHook>>,
    pub early_builds: Arc<EarlyBuilds>,
    /// Set if the sends are early builds.
    early_action: Option<EarlyAction>,
    pub early_sessions: Arc<EarlySessions>,
    /// Whether a script only opens a session for a later one.
    is_early_session: bool,
    pub(super) pool: Arc<Pool>,
    handshakes: Arc<HandshakeLimiter>,
    pub times: SendTimes,
    pub host_key_prompt: Option<Arc<HostKeyPrompt>>,
    pub sudo_passwords: Option<Arc<SudoPasswords>>,
    /// The machines on which a send verifies the files of unchanged services too. `None` means all.
    pub fully_verified: Option<Arc<BTreeSet<NodeName>>>,
    /// Set while several machines are sent to.
    pub frames: Option<Arc<FrameCache>>,
}

impl Worker {
    pub(super) fn new(settings: CourierSettings) -> Self {
        Self {
            ssh: Arc::new(Ssh::new(&settings)),
            openssh: Arc::new(OpenSsh {
                settings: settings.clone(),
            }),
            local: Arc::new(Local {
                shell: settings.local_shell.clone(),
            }),
            pool: Arc::new(Pool::new(settings.parallel)),
            send_hook: None,
            early_builds: Arc::default(),
            early_action: None,
            early_sessions: Arc::default(),
            is_early_session: false,
            settings: Arc::new(settings),
            fallback: Arc::default(),
            extensions: Arc::default(),
            activation: None,
            handshakes: Arc::default(),
            times: SendTimes::default(),
            sudo_passwords: None,
            host_key_prompt: None,
            fully_verified: None,
            frames: None,
        }
    }

    pub(super) fn for_early_build(&self, action: EarlyAction) -> Self {
        Self {
            early_action: Some(action),
            activation: None,
            send_hook: None,
            times: SendTimes::default(),
            ..self.clone()
        }
    }

    pub(super) fn for_early_session(&self) -> Self {
        Self {
            is_early_session: true,
            ..self.clone()
        }
    }

    pub(super) fn for_single_attempt(mut self) -> Self {
        let settings = Arc::make_mut(&mut self.settings);
        settings.attempts = 1;
        settings.timeout = settings
            .timeout
            .min(settings.limit.unwrap_or(Duration::MAX));
        self
    }

    /// Offers to trust the key of `target`, which known_hosts must lack. Does not log in.
    pub(super) fn ask_about_host_key(&self, target: &Target, max_timeout: Duration) {
        let _permit = self.queue(target);
        let mut settings = CourierSettings::clone(&self.settings);
        let limit = settings.limit.unwrap_or(Duration::MAX);
        settings.timeout = settings.timeout.min(limit).min(max_timeout);
        // An earlier answer may have added the host.
        if let Some(prompt) = &self.host_key_prompt
            && !self.is_interrupted()
            && self.may_lack_host_key(target)
        {
            prompt.trusts(target, &settings);
        }
    }

    pub(super) fn may_lack_host_key(&self, target: &Target) -> bool {
        uses_ssh(target) && self.ssh.is_known_host(target) != Some(true)
    }

    pub(super) fn is_interrupted(&self) -> bool {
        self.settings.gate.is_shut()
    }

    pub(super) fn allow_fallback(&mut self, nodes: BTreeSet<NodeName>) {
        self.fallback = Arc::new(Fallback::new(nodes));
    }

    pub(super) fn fallback_notes(&self) -> Vec<String> {
        self.fallback.notes()
    }

    /// Waits for an early session to the machine, and until its jump host, if it has one, can take another handshake.
    fn queue(&self, target: &Target) -> Option<Permit<'_>> {
        if !uses_ssh(target) || self.settings.gate.is_shut() {
            return None;
        }
        if !self.is_early_session {
            self.early_sessions.wait(&target.node.name);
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

    pub(super) fn parallel(&self) -> usize {
        self.settings.parallel
    }

    /// Starts the script and runs `exchange` on its link, with retries. The `openssh` courier detects a failed
    /// connection only afterwards, so `exchange` may run several times; the last result is returned.
    ///
    /// With `reuse`, the script may run in an earlier session, and leaves its own to the pool if its result passes that test.
    pub(super) fn with_link<T>(
        &self,
        target: &Target,
        launch: &Launch,
        reuse: Option<fn(&T) -> bool>,
        exchange: impl FnMut(&mut dyn Link, &mut dyn FnMut(Progress)) -> T,
    ) -> Result<T, Failure> {
        self.connect(
            (target, launch),
            reuse,
            self.queue(target),
            None,
            &mut |_| {},
            exchange,
        )
    }

    /// [`Self::with_link`] after the wait in the queue.
    fn connect<T>(
        &self,
        (target, launch): (&Target, &Launch),
        reuse: Option<fn(&T) -> bool>,
        mut permit: Option<Permit<'_>>,
        end: Option<Instant>,
        on_progress: &mut dyn FnMut(Progress),
        mut exchange: impl FnMut(&mut dyn Link, &mut dyn FnMut(Progress)) -> T,
    ) -> Result<T, Failure> {
        let (node, timeout) = (&target.node.name, self.settings.timeout);
        let passwords = self.sudo_passwords.as_deref();
        let passwords = passwords.filter(|passwords| passwords.is_declared(node));
        if let Some(failure) = passwords.and_then(|passwords| passwords.earlier_failure(node)) {
            return Err(failure);
        }
        let launch = &Launch {
            become_root: launch.become_root.filter(|_| passwords.is_none()),
            ..launch.clone()
        };
        let reuse = reuse.filter(|_| uses_ssh(target));
        let (lease, resumed) = reuse.map(|_| self.pool.lease(&target.node)).unzip();
        let keep = |link: DeadlineLink<'_>, result: &T, is_reused: bool| {
            if let Some(lease) = lease
                .as_ref()
                .filter(|_| reuse.is_some_and(|test| test(result)))
            {
                lease.keep(link.link, is_reused || self.is_early_session);
            }
        };
        if let Some((session, output)) = resumed.flatten() {
            drop(permit);
            let mut link = DeadlineLink {
                earlier_stderr: session.stderr().to_vec(),
                link: session,
                end,
                permit: None,
                pending: output,
            };
            let result = exchange(&mut link, on_progress);
            keep(link, &result, true);
            return Ok(result);
        }
        let mut prompt = self
            .host_key_prompt
            .as_ref()
            .filter(|_| !self.is_early_session);
        let mut gets_trusted = || {
            prompt
                .take()
                .is_some_and(|it| it.trusts(target, &self.settings))
        };
        let mut attempt = 1;
        loop {
            let now = Instant::now();
            let deadline = end.map_or(now + self.settings.timeout, |end| {
                end.min(now + self.settings.timeout)
            });
            let (result, why) = match self.courier(target)?.start(target, launch, deadline) {
                Ok(link) => {
                    let mut link = DeadlineLink {
                        link,
                        end,
                        permit: permit.take(),
                        pending: Vec::new(),
                        earlier_stderr: Vec::new(),
                    };
                    let result = match passwords {
                        None => Ok(exchange(&mut link, on_progress)),
                        Some(passwords) => SudoLink::open(&mut link, node, passwords, timeout)
                            .map(|mut link| exchange(&mut link, on_progress)),
                    };
                    permit = link.permit.take();
                    let is_unknown = |failure: Failure| {
                        failure.step == FailedStep::HostKey && failure.cause.contains(UNKNOWN_HOST)
                    };
                    if self.host_key_prompt.is_some()
                        && link.transport_failure().is_some_and(is_unknown)
                        && gets_trusted()
                    {
                        continue;
                    }
                    match link.connect_failure() {
                        Some(why) => (result, why),
                        None => return result.inspect(|result| keep(link, result, false)),
                    }
                }
                Err(DeliveryError::HostUnknown { .. }) if gets_trusted() => continue,
                Err(error) if error.is_transient() => {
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
            let is_last = attempt >= self.settings.attempts || self.is_early_session;
            if is_last || is_over || self.settings.gate.is_shut() {
                return result;
            }
            let pause = backoff(attempt, rand::rng().random_range(0.0..1.0));
            attempt = attempt.saturating_add(1);
            on_progress(Progress::Retrying { attempt, why });
            thread::sleep(pause);
            if self.settings.gate.is_shut() {
                return result;
            }
        }
    }

    pub(super) fn send(
        &self,
        request: &SendRequest,
        on_progress: &mut dyn FnMut(Progress),
    ) -> Outcome {
        let permit = self.queue(&request.target);
        if !self.settings.gate.admits(request.awaited) {
            return Outcome::KeptBack;
        }
        let started = Instant::now();
        let outcome = self.deliver(request, permit, on_progress);
        self.times
            .record(&request.target.node.name, started.elapsed());
        outcome
    }

    fn deliver(
        &self,
        request: &SendRequest,
        permit: Option<Permit<'_>>,
        on_progress: &mut dyn FnMut(Progress),
    ) -> Outcome {
        if request.target.node.courier == CourierKind::Manifests {
            return manifests::send(request);
        }
        let end = self.end();
        let early = match self.early_action {
            None => self.early_builds.take_result(request),
            Some(_) => None,
        };
        let mut outcome = self.send_until(request, early.is_some(), permit, end, on_progress);
        if let (Outcome::Applied(applied), Some(early)) = (&mut outcome, early) {
            applied.files = applied.files.saturating_add(early.files);
            applied.bytes = applied.bytes.saturating_add(early.bytes);
            applied.notes.extend(early.notes);
        }
        if let Outcome::NotReached(failure)
        | Outcome::Refused(failure)
        | Outcome::Uncertain(failure) = &mut outcome
        {
            self.report_timeout(failure, end);
        }
        outcome
    }

    /// The overall deadline of a request that starts now.
    fn end(&self) -> Option<Instant> {
        self.settings.limit.map(|limit| Instant::now() + limit)
    }

    /// Names `--timeout` as the cause if the overall deadline has passed.
    fn report_timeout(&self, failure: &mut Failure, end: Option<Instant>) {
        if let (Some(limit), Some(end)) = (self.settings.limit, end)
            && Instant::now() >= end
            && failure.service.is_none()
        {
            failure.cause = format!("timed out after {} s (--timeout)", limit.as_secs());
        }
    }

    fn exchange(&self, target: &Target, lock_wait: Duration) -> Exchange {
        Exchange {
            web_services: Vec::new(),
            id: random_suffix(),
            lock_wait,
            sync_timeout: self.extensions.node(&target.node.name).sync_timeout,
            pause: Duration::ZERO,
            early_build: self.early_action,
            assets: AssetScript::default(),
            skips_unchanged: (self.fully_verified.as_ref())
                .is_some_and(|nodes| !nodes.contains(&target.node.name)),
            frames: self.frames.clone(),
        }
    }

    fn send_until(
        &self,
        request: &SendRequest,
        is_built_early: bool,
        permit: Option<Permit<'_>>,
        end: Option<Instant>,
        on_progress: &mut dyn FnMut(Progress),
    ) -> Outcome {
        let hook = self.activation.as_deref();
        let exchange = Exchange {
            pause: hook.map_or(Duration::ZERO, |hook| hook.pause(request)),
            assets: self
                .send_hook
                .as_ref()
                .map(|hook| hook.asset_script(request))
                .unwrap_or_default(),
            web_services: self
                .send_hook
                .iter()
                .flat_map(|hook| hook.web_services(request))
                .collect(),
            ..self.exchange(&request.target, SEND_LOCK_TIMEOUT)
        };
        let mut payload = match Payload::new(request) {
            Ok(payload) => payload,
            Err(failure) => return Outcome::NotReached(failure),
        };
        if is_built_early {
            payload.assume_early_build();
        }
        let prepared = match PreparedSend::new(&payload, &exchange) {
            Ok(prepared) => prepared,
            Err(failure) => return Outcome::NotReached(failure),
        };
        let (target, launch, timeout) = (&request.target, prepared.launch(), self.settings.timeout);
        self.connect(
            (target, launch),
            Some(|outcome| matches!(outcome, Outcome::Applied(_))),
            permit,
            end,
            &mut |progress| match (&progress, &self.send_hook) {
                (Progress::Step { step, service }, hook) if step == "activated" => hook
                    .iter()
                    .for_each(|hook| hook.after_activation(request, service.as_ref())),
                _ => on_progress(progress),
            },
            |link, on_progress| {
                let outcome = thread::scope(|scope| {
                    let pauses = Pauses {
                        request,
                        activation_hook: hook,
                        send_hook: self.send_hook.as_deref(),
                        scope,
                        drain: None,
                    };
                    send::send(link, request, &prepared, timeout, pauses, on_progress)
                });
                match outcome {
                    Outcome::Refused(failure) if failure.step == FailedStep::Start => link
                        .transport_failure()
                        .map_or(Outcome::Refused(failure), Outcome::NotReached),
                    outcome => outcome,
                }
            },
        )
        .unwrap_or_else(Outcome::NotReached)
    }

    pub(super) fn ask(
        &self,
        question: &QueryRequest,
        inspection: &Inspection,
        details: &mut ProbeDetails,
        on_progress: &mut dyn FnMut(Progress),
    ) -> Answer {
        let permit = self.queue(&question.target);
        if self.settings.gate.is_shut() {
            return Answer::KeptBack;
        }
        if question.target.node.courier == CourierKind::Manifests {
            return manifests::ask(question);
        }
        let waits = self.settings.ask_waits;
        let exchange = self.exchange(&question.target, waits);
        let (launch, script) =
            match prepared::query(question, inspection, &exchange, &self.settings.sender) {
                Ok(prepared) => prepared,
                Err(failure) => return Answer::Unknown(failure),
            };
        let waits = waits.saturating_add(match question.manner {
            QueryMode::Settle => exchange.sync_timeout,
            QueryMode::Look(_) => {
                prepared::hashing(&question.manner).saturating_add(inspection.extra_time())
            }
        });
        let (target, timeout) = (&question.target, self.settings.timeout);
        let end = self.end();
        let answer = self.connect(
            (target, &launch),
            Some(|answer| !matches!(answer, Answer::Unknown(_))),
            permit,
            end,
            on_progress,
            |link, on_progress| {
                let answer = query::ask(
                    link,
                    question,
                    &script,
                    timeout,
                    waits,
                    details,
                    on_progress,
                );
                match answer {
                    Answer::Unknown(failure) if failure.step == FailedStep::Start => {
                        Answer::Unknown(link.transport_failure().unwrap_or(failure))
                    }
                    answer => answer,
                }
            },
        );
        let mut answer = answer.unwrap_or_else(Answer::Unknown);
        if let Answer::Unknown(failure) = &mut answer {
            self.report_timeout(failure, end);
        }
        answer
    }
}

/// A link that caps every wait at the overall deadline.
struct DeadlineLink<'a> {
    /// Held until the machine's first output, which proves that the handshake is over.
    permit: Option<Permit<'a>>,
    link: Session,
    end: Option<Instant>,
    /// The output that the pool has read from a resumed session.
    pending: Vec<u8>,
    earlier_stderr: Vec<u8>,
}

impl DeadlineLink<'_> {
    fn within(&self, deadline: Instant) -> Instant {
        self.end.map_or(deadline, |end| end.min(deadline))
    }
}

impl Link for DeadlineLink<'_> {
    fn read(&mut self, buffer: &mut [u8], deadline: Instant) -> io::Result<usize> {
        if !self.pending.is_empty() {
            let count = io::Read::read(&mut self.pending.as_slice(), buffer)?;
            self.pending.drain(..count);
            return Ok(count);
        }
        let deadline = self.within(deadline);
        let count = self.link.read(buffer, deadline)?;
        if count > 0 {
            self.permit = None;
        }
        Ok(count)
    }

    fn stderr(&self) -> &[u8] {
        let all = self.link.stderr();
        all.strip_prefix(self.earlier_stderr.as_slice())
            .unwrap_or(all)
    }

    fn write(&mut self, bytes: &[u8], deadline: Instant) -> io::Result<()> {
        let deadline = self.within(deadline);
        self.link.write(bytes, deadline)
    }

    fn write_some(&mut self, bytes: &[u8], deadline: Instant) -> io::Result<usize> {
        self.link.write_some(bytes, self.within(deadline))
    }

    fn exit_status(&mut self, deadline: Instant) -> Option<String> {
        let deadline = self.within(deadline);
        self.link.exit_status(deadline)
    }

    fn transport_failure(&mut self) -> Option<Failure> {
        self.link.transport_failure()
    }

    fn connect_failure(&mut self) -> Option<String> {
        self.link.connect_failure()
    }
}

pub(super) fn uses_ssh(target: &Target) -> bool {
    matches!(target.node.courier, CourierKind::Ssh | CourierKind::Openssh)
}

/// An unpredictable suffix for temporary files on the machine.
fn random_suffix() -> String {
    format!("{:016x}", rand::random::<u64>())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn backoff_doubles_with_jitter_up_to_cap() {
        let pause = |attempts, jitter| backoff(attempts, jitter).as_millis();
        let least = [1, 2, 3, 6, 7, 100].map(|attempts| pause(attempts, 0.0));
        assert_eq!(least, [150, 300, 600, 4800, 4800, 4800]);
        let most = [1, 2, 3, 6, 7, 100].map(|attempts| pause(attempts, 1.0));
        assert_eq!(most, [450, 900, 1800, 14400, 14400, 14400]);
    }
}
