//! Connects to one machine: the queue, courier selection, host key prompts and retries.
//!
//! Only transient failures before the script starts are retried. A later retry could overlap with the first attempt.

use std::thread;
use std::time::{Duration, Instant};

use rand::RngExt as _;

use super::deadline::DeadlineLink;
use super::{Worker, uses_ssh};
use crate::delivery::courier::{Progress, Target};
use crate::delivery::error::DeliveryError;
use crate::delivery::link::{Courier, Link};
use crate::delivery::openssh::UNKNOWN_HOST;
use crate::delivery::receipt::{Failure, StepKind, failure};
use crate::delivery::script::Launch;
use crate::delivery::settings::CourierSettings;
use crate::delivery::ssh::Permit;
use crate::delivery::sudo::SudoLink;
use crate::mesh::CourierKind;

/// The initial retry delay, which doubles with each attempt.
const INITIAL_BACKOFF: Duration = Duration::from_millis(300);

/// The backoff delay. `jitter`, from 0 to 1, spreads the retries of machines that failed together.
fn backoff(attempts: u32, jitter: f64) -> Duration {
    let doubled = INITIAL_BACKOFF.saturating_mul(1 << attempts.saturating_sub(1).min(5));
    doubled.mul_f64(0.5 + jitter)
}

impl Worker {
    /// Offers to trust the key of `target`, which known_hosts must lack. Does not log in.
    pub(in crate::delivery) fn ask_about_host_key(&self, target: &Target, max_timeout: Duration) {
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

    pub(in crate::delivery) fn may_lack_host_key(&self, target: &Target) -> bool {
        uses_ssh(target) && self.ssh.is_known_host(target) != Some(true)
    }

    /// Waits for an early session to the machine, and until its jump host, if it has one, can take another handshake.
    pub(super) fn queue(&self, target: &Target) -> Option<Permit<'_>> {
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
                if self.fallback.is_active(&node.name) {
                    Ok(&*self.openssh)
                } else {
                    Ok(&*self.ssh)
                }
            }
            CourierKind::Openssh => Ok(&*self.openssh),
            CourierKind::Local => Ok(&*self.local),
            CourierKind::Manifests => Err(failure(
                StepKind::Start,
                "the manifests courier cannot run commands",
            )),
        }
    }

    /// Starts the script and runs `exchange` on its link, with retries. The `openssh` courier detects a failed
    /// connection only afterwards, so `exchange` may run several times; the last result is returned.
    ///
    /// With `reuse`, the script may run in an earlier session, and leaves its own to the pool if its result passes that test.
    pub(in crate::delivery) fn with_link<T>(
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
    pub(super) fn connect<T>(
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
                .is_some_and(|prompt| prompt.trusts(target, &self.settings))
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
                        failure.step.kind == StepKind::HostKey
                            && failure.cause.contains(UNKNOWN_HOST)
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
