//! Checks the configuration files every few seconds and applies changes that need no restart.
//!
//! If a reload fails, the previous configuration stays active and `status.json` reports the error. The status also
//! reports a certificate that peers would reject, but only after two consecutive checks, because files may be replaced
//! one at a time. In gossip mode the trust mode changes live, and renewed certificates are loaded only with `spiffe`.

use std::fs::File;
use std::sync::Arc;
use std::time::{Duration, Instant};

use jiff::Timestamp;
use rustls::pki_types::UnixTime;
use tokio::sync::watch;

use super::config::{ConfigSource, LoadedConfig};
use super::diagnostics;
use super::isolation::Isolation;
use super::metrics::{ConfigGauges, Counter};
use super::readiness::gossip_problem;
use super::restart::{Restart, restarts};
use super::self_check::{Rejection, check_certificate, expiry_warning};
use super::shared::Shared;
use super::state::{SiteStatus, StateDir, StatusFile};
use super::swim::SwimHandle;
use super::tls::credentials::Credentials;
use super::tls::identity::Identity;
use super::tls::leaf::Leaf;
use super::tls::trust::TrustStore;
use crate::signals::faults::Diagnostics;
use crate::signals::site::Site;
use crate::types::sync::MutexExt as _;
use crate::types::{Digest, PeerTrust, SignalMode};

/// The interval between checks while a scrape is awaited, because a push waits for its result.
const AWAITING_INTERVAL: Duration = Duration::from_millis(200);

/// Reloads the configuration and maintains `status.json`.
pub struct Reloader {
    pub shared: Arc<Shared>,
    pub source: ConfigSource,
    /// The configuration at startup.
    pub running: Site,
    /// The identity in use.
    pub identity: Option<Arc<Identity>>,
    /// `None` in gossip mode.
    pub credentials: Option<Arc<Credentials>>,
    pub swim: Arc<SwimHandle>,
    /// Publishes each loaded configuration to the other tasks.
    pub loaded: watch::Sender<Arc<LoadedConfig>>,
    pub state: StateDir,
    pub status: SiteStatus,
    pub(super) diagnostics: Diagnostics,
    /// The locked status file, which shows that the daemon is running.
    pub status_lock: Option<File>,
    /// Whether the last reload succeeded, so unchanged files need not be parsed again.
    pub reload_ok: bool,
    /// Whether the last status write succeeded. A failed write, as on a full disk, is retried on every check.
    pub is_written: bool,
    /// The `waits_for` entries, other than those for a rejected certificate and for isolation.
    pub waits: Vec<String>,
    /// The last self-check failure, and whether it has been reported.
    pub cert_problem: Option<(Rejection, bool)>,
}

impl Reloader {
    /// Runs until a change requires a restart.
    pub async fn run(&mut self) -> Restart {
        let every = self.running.settings.reread_ms.duration();
        loop {
            let pause = if self.diagnostics.awaits_scrape {
                every.min(AWAITING_INTERVAL)
            } else {
                every
            };
            tokio::time::sleep(pause).await;
            let (source, seen) = (self.source.clone(), Arc::clone(&self.loaded.borrow()));
            let reload_ok = self.reload_ok;
            let reload = move || {
                let is_unchanged = reload_ok && source.is_unchanged(&seen);
                (!is_unchanged).then(|| source.read())
            };
            let read = tokio::task::spawn_blocking(reload).await;
            let (status, diagnostics) = (self.status.clone(), self.diagnostics.clone());
            match read.ok().flatten() {
                None => {}
                Some(Ok(loaded)) => {
                    self.reload_ok = true;
                    if let Some(why) = self.apply(loaded) {
                        return why;
                    }
                }
                Some(Err(error)) => {
                    let generated = self.source.latest_generated();
                    if let Some(why) =
                        generated.and_then(|config| config.required_restart(&self.running))
                    {
                        return why;
                    }
                    self.reload_ok = false;
                    let problem = format!("a valid configuration: {error}");
                    if self.waits.first() != Some(&problem) {
                        tracing::warn!(%error, "failed to reload the configuration");
                        self.shared.metrics.count(Counter::Files, []);
                    }
                    self.waits = vec![problem];
                }
            }
            self.self_check();
            self.update_metrics();
            // Rewrite a deleted status file, or the daemon would appear not to be running.
            self.is_written &= self.state.has("status.json");
            if self.status != status || self.diagnostics != diagnostics || !self.is_written {
                self.write();
            }
        }
    }

    /// Records in `status.json` that the daemon is shutting down.
    pub fn mark_stopping(&mut self) {
        self.status.stopping = true;
        self.write();
    }

    /// Writes `status.json`.
    pub fn write(&mut self) {
        let file = StatusFile {
            status: &self.status,
            diagnostics: &self.diagnostics,
        };
        let written = self.state.hold("status.json", &file);
        if let Err(error) = &written
            && self.is_written
        {
            // Log only the first of consecutive failures.
            tracing::warn!(%error, "failed to write status.json");
        }
        self.is_written = written.is_ok();
        // After a failed write the old file remains, so keep its lock.
        if let Ok(file) = written {
            drop(self.status_lock.replace(file));
        }
    }

    /// Verifies the site's own certificate. Runs even if no file changed, because the certificate may have expired.
    pub fn self_check(&mut self) {
        let now = self.identity.as_ref().and_then(|identity| {
            let loaded = self.loaded.borrow();
            check_certificate(&loaded, identity, UnixTime::now())
        });
        let was = self.cert_problem.take();
        self.cert_problem = match (now, was) {
            (None, Some((_, true))) => {
                tracing::info!("the site's peers accept its certificate again");
                None
            }
            (None, _) => None,
            (Some(now), Some((was, is_reported))) if now == was => {
                if !is_reported {
                    tracing::warn!(why = %now, "the site's peers reject its certificate");
                }
                Some((now, true))
            }
            (Some(now), _) => Some((now, false)),
        };
        let reported = self
            .cert_problem
            .iter()
            .filter(|(_, is_reported)| *is_reported);
        let reported = reported.map(|(why, _)| format!("a certificate that peers accept: {why}"));
        // After a successful reload, `waits` has only a certificate that gossip does not use.
        let failed_reload = self.waits.iter().filter(|_| !self.reload_ok).cloned();
        let needs = failed_reload.chain(reported.clone());
        let causes = needs
            .map(|need| format!("the daemon needs {need}"))
            .collect();
        let warning = expiry_warning(&self.loaded.borrow(), Timestamp::now())
            .filter(|_| self.cert_problem.is_none());
        self.diagnostics = diagnostics::collect(&self.shared, &self.swim, causes, warning);
        self.status.waits_for = self.waits.iter().cloned().chain(reported).collect();
        self.report_isolation();
        if let Some(config) = self.source.latest_generated() {
            self.status.waits_for.extend_from_slice(&config.warnings);
        }
        self.update_readiness();
    }

    fn update_readiness(&self) {
        let generated = self.source.latest_generated();
        let problem = (generated.as_ref().and_then(|config| config.unready.clone()))
            .or_else(|| self.cert_problem.as_ref().map(|(why, _)| why.to_string()))
            .or_else(|| gossip_problem(&self.loaded.borrow(), &self.swim));
        // The kubelet's events omit the body of a failed probe.
        let mut unready = self.shared.unready.locked();
        if generated.is_some() && problem.is_some() && problem != *unready {
            tracing::warn!(problem, "the site is not ready");
        }
        *unready = problem;
    }

    fn report_isolation(&mut self) {
        let mut isolation =
            Isolation::assess(&self.loaded.borrow(), &self.swim, &self.shared.polls);
        self.status.crosses = isolation.crosses;
        self.status.waits_for.append(&mut isolation.problems);
        self.shared.metrics.set_isolation(isolation);
    }

    pub fn update_metrics(&self) {
        // Under gossip and pin, the identity in use stays the first one, and nothing depends on its expiry.
        let identity = self.loaded.borrow().identity.clone();
        let leaf = identity.as_ref().map(|identity| &identity.leaf);
        let read_at = match self.source.latest_generated() {
            Some(config) => config.read_at,
            None => Some(Instant::now()),
        };
        let current_at = read_at.filter(|_| self.reload_ok);
        if let Some(at) = current_at {
            self.shared.metrics.confirm_config(at);
        }
        self.shared.metrics.set_config(ConfigGauges {
            trust: self.status.trust,
            not_after: leaf.map_or(0, |leaf| leaf.not_after),
            lifetime: leaf.map(Leaf::lifetime),
            accepted: (self.running.mode == SignalMode::Poll)
                .then_some(self.cert_problem.is_none()),
            reloaded: current_at.is_some(),
        });
    }

    fn own(&self) -> Option<Digest> {
        self.identity.as_ref().map(|identity| identity.leaf.digest)
    }

    fn apply(&mut self, loaded: LoadedConfig) -> Option<Restart> {
        let new_cert = loaded
            .identity
            .as_ref()
            .map(|identity| identity.leaf.digest);
        if let [why, ..] = &*restarts(&self.running, self.own(), &loaded.site, new_cert) {
            return Some(why.clone());
        }
        if loaded.agent() != self.loaded.borrow().agent() {
            return Some(Restart::AGENT);
        }
        self.waits.clear();
        if new_cert != self.own() {
            if loaded.site.trust == PeerTrust::Spiffe {
                self.identity.clone_from(&loaded.identity);
                let certificate = new_cert.map(tracing::field::display);
                tracing::info!(certificate, "loaded a renewed certificate");
            } else {
                let text =
                    "a restart, because a new certificate is not reloaded with trust = \"pin\"";
                self.waits.push(text.to_owned());
            }
        }
        let (site, peers) = (&loaded.site.site, &loaded.peers.peers);
        if let (Some(credentials), Some(identity)) = (&self.credentials, &self.identity) {
            let trust_store = trust_store(&loaded, identity.leaf.digest);
            credentials.replace(Arc::clone(identity), trust_store);
        }
        self.shared.members.replace(site, peers);
        self.shared
            .metrics
            .keep_peers(|name| peers.iter().any(|peer| peer.name.as_str() == name));
        self.status.trust = loaded.site.trust;
        self.status.certificate = self.own();
        self.status.files = Some(loaded.digest());
        self.status.peers = peers.iter().filter(|peer| peer.name != *site).count();
        self.loaded.send_replace(Arc::new(loaded));
        None
    }
}

/// Builds the trust store for a configuration.
pub fn trust_store(loaded: &LoadedConfig, own: Digest) -> TrustStore {
    TrustStore::new(
        loaded.site.site.clone(),
        own,
        loaded.site.trust,
        &loaded.peers.peers,
        loaded.authorities.clone(),
    )
}
