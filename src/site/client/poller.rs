//! Polls peers for their signals. Defaults: every 30 s, 8 peers at a time, up to 3 attempts of 5 s within 10 s.
//!
//! Only transient errors are retried: timeouts, connection errors and 5xx responses. After a failed poll, the peer's
//! previous rows remain until they expire. The timeout depends on the peer's state in the [`PollScheduler`].

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use tokio::task::JoinSet;
use tokio::time::{Instant, MissedTickBehavior, interval, sleep, sleep_until, timeout_at};

use super::dial::{Dial, PollError};
use super::http::HttpResponse;
use super::scheduler::{PeerState, PollOutcome, PollScheduler};
use crate::signals::Moment;
use crate::signals::contract::Accepted;
use crate::signals::exposition::Limits;
use crate::signals::reading::{PeerSignals, read};
use crate::site::SIGNALS_PATH;
use crate::site::clock::now;
use crate::site::config::LoadedConfig;
use crate::site::membership::Member;
use crate::site::metrics::Counter;
use crate::site::outcomes::Outcomes;
use crate::site::shared::Shared;
use crate::site::tls::credentials::Credentials;

/// Delay before the first retry, doubled for each later one, with ±25% jitter. The retries outlast a peer's restart,
/// so a certificate renewal causes no failed poll.
const BACK_OFF: Duration = Duration::from_secs(1);

/// Timeout for probing a new peer. A peer whose last poll succeeded gets twice as long.
const PROBE_TIMEOUT: Duration = Duration::from_secs(1);

/// Interval between membership checks.
const MEMBERSHIP_INTERVAL: Duration = Duration::from_secs(1);

pub struct Poller {
    pub shared: Arc<Shared>,
    pub credentials: Arc<Credentials>,
    pub last: Outcomes,
}

impl Poller {
    /// Runs until the task is aborted.
    pub async fn run(self) {
        let poller = Arc::new(self);
        let settings = poller.shared.config().site.settings.clone();
        let parallel = usize::try_from(settings.poll_parallel).unwrap_or(1);
        let mut scheduler = PollScheduler::new(settings.poll_interval_ms.duration(), parallel);
        let mut polls = JoinSet::new();
        let mut loaded = poller.shared.loaded.clone();
        let mut ticks = interval(MEMBERSHIP_INTERVAL);
        ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
        loop {
            while let Some((member, state)) = scheduler.next(Instant::now().into_std()) {
                let poller = Arc::clone(&poller);
                polls.spawn(async move {
                    let outcome = poller.poll_peer(&member, state).await;
                    (member.name, outcome)
                });
            }
            let next_due = scheduler.next_due();
            let due = async {
                match next_due {
                    Some(due) => sleep_until(due.into()).await,
                    None => std::future::pending().await,
                }
            };
            tokio::select! {
                Some(finished) = polls.join_next() => {
                    let Ok((name, outcome)) = finished else { return };
                    scheduler.finished(&name, outcome, Instant::now().into_std());
                    continue;
                }
                () = due => continue,
                _ = ticks.tick() => {}
                changed = loaded.changed() => if changed.is_err() { return },
            }
            let alive = poller.shared.members.alive();
            let names: BTreeSet<&str> = alive.iter().map(|member| member.name.as_str()).collect();
            poller.last.keep(|name| names.contains(name));
            poller.shared.polls.keep(|name| names.contains(name));
            scheduler.set_members(alive, Instant::now().into_std());
        }
    }

    async fn poll_peer(&self, member: &Member, state: PeerState) -> PollOutcome {
        let (metrics, cache) = (&self.shared.metrics, &self.shared.cache);
        let loaded = self.shared.config();
        let peer = member.name.as_str();
        match self.poll_with_retries(member, state, &loaded).await {
            Ok((pulled, at)) => {
                metrics.count(Counter::Polls, [peer, "success"]);
                self.shared.polls.record(&member.name, Ok(()));
                if self.last.record_change(peer, "success") {
                    tracing::info!(peer, "peer poll recovered");
                }
                for (reason, times) in pulled.refused.iter() {
                    metrics.add(Counter::RejectedRows, [peer, reason.as_str()], times);
                }
                for (flaw, times) in pulled.flaws.iter() {
                    metrics.add(Counter::RejectedRows, [peer, flaw.as_str()], times);
                }
                cache.set_peer_rows(&member.name, pulled.rows, at);
                self.shared.changed.notify_one();
                PollOutcome::Succeeded
            }
            // A probe timeout is not a failure yet: the peer is polled again with the full timeout.
            Err(PollError::Timeout) if matches!(state, PeerState::Healthy | PeerState::Unknown) => {
                PollOutcome::ProbeTimedOut
            }
            Err(error) => {
                self.shared.members.poll_failed(member);
                metrics.count(Counter::Polls, [peer, error.outcome()]);
                self.shared
                    .polls
                    .record(&member.name, Err(error.to_string()));
                if self.last.record_change(peer, error.outcome()) {
                    tracing::warn!(peer, host = %member.host, %error, "failed to poll peer");
                } else {
                    tracing::debug!(peer, host = %member.host, %error, "peer poll is still failing");
                }
                PollOutcome::Failed
            }
        }
    }

    async fn poll_with_retries(
        &self,
        member: &Member,
        state: PeerState,
        loaded: &LoadedConfig,
    ) -> Result<(PeerSignals, Moment), PollError> {
        let settings = &loaded.site.settings;
        let limit = settings.poll_attempt_ms.duration();
        let limit = match state {
            PeerState::Unknown => limit.min(PROBE_TIMEOUT),
            PeerState::Healthy => limit.min(PROBE_TIMEOUT.saturating_mul(2)),
            PeerState::Suspect | PeerState::Failing => limit,
        };
        let end = Instant::now() + settings.poll_total_ms.duration();
        let mut pause = BACK_OFF;
        let mut left = settings.poll_attempts;
        loop {
            let until = end.min(Instant::now() + limit);
            let result = timeout_at(until, self.attempt(member, loaded)).await;
            left = left.saturating_sub(1);
            let error = match result.unwrap_or(Err(PollError::Timeout)) {
                Ok(pulled) => return Ok(pulled),
                Err(error) => error,
            };
            let jittered = pause.mul_f64(0.75 + rand::random::<f64>() / 2.0);
            // Retrying a timed-out probe or an already failing peer would only take a slot from other peers.
            let skip_retry = state != PeerState::Suspect && matches!(error, PollError::Timeout);
            if left == 0 || skip_retry || !error.is_transient() || Instant::now() + jittered >= end
            {
                return Err(error);
            }
            tracing::debug!(peer = %member.name, %error, "retrying poll");
            sleep(jittered).await;
            pause = pause.saturating_mul(2);
        }
    }

    async fn attempt(
        &self,
        member: &Member,
        loaded: &LoadedConfig,
    ) -> Result<(PeerSignals, Moment), PollError> {
        let (site, settings) = (&loaded.site, &loaded.site.settings);
        let max_bytes = usize::try_from(settings.poll_bytes).unwrap_or(usize::MAX);
        let dial = Dial {
            site: &member.name,
            host: &member.host,
            port: site.port,
            path: SIGNALS_PATH,
            max_bytes,
            allow_special: settings.special_addresses,
        };
        let response = dial.get(&self.credentials).await?;
        let accepted = loaded.accepted.clone();
        parse_response(member, response, accepted, max_bytes).await
    }
}

async fn parse_response(
    member: &Member,
    response: HttpResponse,
    accepted: Arc<Accepted>,
    max_bytes: usize,
) -> Result<(PeerSignals, Moment), PollError> {
    let at = now();
    let site = member.name.clone();
    let limits = Limits {
        body: max_bytes,
        ..Limits::CONTRACT
    };
    let work = move || {
        let date = response.date.as_deref();
        read(&site, &response.body, date, at.wall, &accepted, limits)
    };
    let pulled = tokio::task::spawn_blocking(work)
        .await
        .map_err(|_| PollError::Transport("the daemon is shutting down".to_owned()))??;
    Ok((pulled, at))
}
