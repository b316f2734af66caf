//! Runs the site daemon from a `GridNetwork` and the resources that belong to it.

mod gateways;
mod ignored;
mod key_watch;
mod local;
mod providers;
mod snapshot;
mod spec;
mod translate;
mod watch;

use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::{Duration, Instant};

use tokio::signal::unix::{SignalKind, signal};
use tokio::sync::Notify;
use tokio::sync::watch::{Sender, channel};
use tokio::task::JoinSet;
use tokio::time::{sleep, timeout};

use self::local::LocalConfig;
use self::snapshot::Snapshot;
use self::translate::translate;
use super::config::{ConfigError, ConfigSource};
use super::generated::{GeneratedConfig, SITE_FILE};
use super::restart::Restart;
use super::routing::withdraw;
use super::run::{ExitReason, Platform, RunError, io, on_runtime, serve};
use super::state::StateDir;
use crate::kube::client::{Cluster, ClusterError};
use crate::kube::{network, provider, site};
use crate::types::{NodeName, ObjectName};

/// How long an overloaded API server, or a definition that is moving, is retried at startup.
const STARTUP_RETRY: Duration = Duration::from_secs(10);

/// The longest wait after a read that failed, wholly or in part.
const MAX_RETRY_DELAY: Duration = Duration::from_secs(30);

/// The minimum time between two reads, which also lets one `kubectl apply` arrive as a whole.
const DEBOUNCE: Duration = Duration::from_millis(250);

pub(crate) struct KubernetesOptions {
    /// The name of this cluster's `GridSite`.
    pub(crate) site: NodeName,
    pub(crate) context: Option<String>,
    pub(crate) group: Option<ObjectName>,
    /// A file with the settings that resources do not have.
    pub(crate) config: Option<PathBuf>,
    /// The SWIM address at which other sites reach this one.
    pub(crate) advertise: Option<String>,
    /// The interval between reads when no watch reports a change.
    pub(crate) resync: Duration,
}

#[derive(Debug, thiserror::Error)]
pub(crate) enum KubernetesError {
    #[error(transparent)]
    Cluster(#[from] ClusterError),
    #[error("the cluster has {} GridNetworks ({}): one daemon serves one network", .0.len(), .0.join(", "))]
    SeveralNetworks(Vec<String>),
    #[error("{subject} is invalid: {cause}")]
    Invalid { subject: String, cause: String },
    #[error(transparent)]
    Run(#[from] RunError),
}

impl From<ConfigError> for KubernetesError {
    fn from(error: ConfigError) -> Self {
        Self::Run(error.into())
    }
}

/// Runs the daemon until it receives a stop signal or needs a restart.
pub(crate) fn run(options: &KubernetesOptions) -> Result<ExitReason, KubernetesError> {
    let local = Arc::new(LocalConfig::read(options)?);
    on_runtime(async {
        // A container's first process ignores signals that it does not handle.
        let mut terminated =
            signal(SignalKind::terminate()).map_err(io("failed to handle SIGTERM"))?;
        let mut interrupted =
            signal(SignalKind::interrupt()).map_err(io("failed to handle SIGINT"))?;
        let mut context = options.context.clone();
        let mut is_restart = false;
        loop {
            let (cluster, snapshot) = tokio::select! {
                _ = terminated.recv() => return Ok(ExitReason::Stopped),
                _ = interrupted.recv() => return Ok(ExitReason::Stopped),
                connected = connect(context.as_deref(), options, is_restart) => {
                    connected.inspect_err(|error| withdraw_if_undefined(error, &local))?
                }
            };
            // Stay with this cluster, even if another context becomes current.
            context.clone_from(&cluster.context);
            is_restart = true;
            match serve_network(options, &local, cluster, snapshot).await? {
                // A network in the running mode was created, deleted or moved, which needs no new process.
                ExitReason::Restart(Restart::Place(_)) => {
                    tracing::info!("restarting within the process, because the mode is unchanged")
                }
                reason => return Ok(reason),
            }
        }
    })?
}

/// Deleting the definitions deletes the network, and leaves no daemon to withdraw its routes.
fn withdraw_if_undefined(error: &KubernetesError, local: &LocalConfig) {
    let directory = Path::new(local.site.state.as_str());
    if matches!(
        error,
        KubernetesError::Cluster(ClusterError::Undefined { .. })
    ) && directory.exists()
        && let Err(error) = StateDir::open(directory).and_then(|state| withdraw(&state))
    {
        tracing::warn!(%error, "failed to write the routing overlay");
    }
}

/// An upgrade moves the definitions one by one, so another can move while the daemon reconnects.
fn is_transient(error: &ClusterError, is_restart: bool) -> bool {
    match error.status() {
        Some(429 | 500..) => true,
        Some(404) => is_restart,
        _ => is_restart && matches!(error, ClusterError::Undefined { .. }),
    }
}

async fn connect(
    context: Option<&str>,
    options: &KubernetesOptions,
    is_restart: bool,
) -> Result<(Cluster, Snapshot), KubernetesError> {
    let started = tokio::time::Instant::now();
    let mut backoff = Backoff::up_to(STARTUP_RETRY);
    loop {
        let attempt = async {
            let cluster = Cluster::connect(context, options.group.as_ref()).await?;
            let snapshot = Snapshot::read(&cluster, &Snapshot::default()).await?;
            Ok((cluster, snapshot))
        };
        match attempt.await {
            Err(KubernetesError::Cluster(error))
                if is_transient(&error, is_restart) && started.elapsed() < STARTUP_RETRY =>
            {
                tracing::warn!(%error, "failed to read the cluster; retrying");
                sleep(backoff.next_delay()).await;
            }
            result => return result,
        }
    }
}

async fn serve_network(
    options: &KubernetesOptions,
    local: &Arc<LocalConfig>,
    cluster: Cluster,
    snapshot: Snapshot,
) -> Result<ExitReason, KubernetesError> {
    tracing::info!(
        server = cluster.server,
        api = cluster.api_version(network::KIND),
        "connected to Kubernetes"
    );
    let (published, generated) = channel(Arc::default());
    publish(&published, generate(local, &snapshot));
    let source = ConfigSource::generated(generated);
    let loaded = source.read()?;
    let platform = Platform {
        metrics_address: local.metrics_address,
        networks: Some(cluster.networks()),
    };

    let changed = Arc::new(Notify::new());
    let mut tasks = JoinSet::new();
    for kind in [network::KIND, site::KIND, provider::KIND] {
        tasks.spawn(watch::run(cluster.clone(), kind, Arc::clone(&changed)));
    }
    let refresher = Refresher {
        cluster,
        local: Arc::clone(local),
        changed,
        group: options.group.clone(),
        resync: options.resync,
        published,
    };
    tasks.spawn(refresher.run(snapshot));
    tokio::select! {
        ended = serve(source, loaded, platform) => Ok(ended?),
        _ = tasks.join_next() => Err(RunError::Part("Kubernetes").into()),
    }
}

/// Reads the resources again after a change. Only the SWIM key is watched, so `get` by name is enough for other Secrets.
struct Refresher {
    cluster: Cluster,
    local: Arc<LocalConfig>,
    changed: Arc<Notify>,
    group: Option<ObjectName>,
    resync: Duration,
    published: Sender<Arc<GeneratedConfig>>,
}

impl Refresher {
    async fn run(self, mut snapshot: Snapshot) {
        // The last snapshot that loaded, while later ones do not.
        let mut loadable = None;
        loop {
            tokio::select! {
                _ = timeout(self.interval(&snapshot), self.changed.notified()) => {}
                () = key_watch::changed(&self.cluster, &snapshot) => {}
            }
            sleep(DEBOUNCE).await;
            let next = self.read_with_retries(&snapshot).await;
            let previous = std::mem::replace(&mut snapshot, next);
            let config = match self.load_error(&snapshot) {
                None => {
                    loadable = None;
                    generate(&self.local, &snapshot)
                }
                Some(error) => {
                    self.salvage(loadable.get_or_insert(previous), &mut snapshot, &error)
                }
            };
            publish(&self.published, config);
        }
    }

    fn load_error(&self, snapshot: &Snapshot) -> Option<ConfigError> {
        let (_, config) = channel(Arc::new(translate(&self.local, snapshot)));
        ConfigSource::generated(config).read().err()
    }

    /// Applies only the sites of `invalid`, so that a broken certificate cannot block the removal of a peer.
    fn salvage(
        &self,
        loadable: &mut Snapshot,
        invalid: &mut Snapshot,
        error: &ConfigError,
    ) -> GeneratedConfig {
        let identity = |snapshot: &Snapshot| {
            let network = snapshot.network.as_ref()?;
            let spec = &network.spec;
            Some((
                network.name.clone(),
                spec.signal_transport.mode,
                spec.peer_trust.mode,
            ))
        };
        // Another network or mode may need a restart, even if it cannot be loaded.
        if identity(loadable) != identity(invalid) {
            return generate(&self.local, invalid);
        }
        loadable.sites = std::mem::take(&mut invalid.sites);
        loadable.warnings.clone_from(&invalid.warnings);
        loadable.fall_back(&format!("a valid configuration: {error}"));
        generate(&self.local, loadable)
    }

    fn interval(&self, snapshot: &Snapshot) -> Duration {
        if snapshot.is_partial {
            self.resync.min(MAX_RETRY_DELAY)
        } else {
            self.resync
        }
    }

    /// Publishes each failure as an unreadable configuration, so the daemon reports it and keeps the previous one.
    async fn read_with_retries(&self, previous: &Snapshot) -> Snapshot {
        let mut backoff = Backoff::up_to(self.resync.min(MAX_RETRY_DELAY));
        loop {
            match Snapshot::read(&self.cluster, previous).await {
                Ok(snapshot) => return snapshot,
                Err(error) => {
                    let is_gone = matches!(&error, KubernetesError::Cluster(error) if error.status() == Some(404));
                    let has_moved = is_gone
                        && matches!(self.cluster.has_moved(self.group.as_ref()).await, Ok(true));
                    let mut config = GeneratedConfig {
                        restart: has_moved
                            .then_some(Restart::Place("the definition of GridNetwork")),
                        unready: self.published.borrow().unready.clone(),
                        ..GeneratedConfig::default()
                    };
                    config.add_text(SITE_FILE, "the cluster's resources", Err(error));
                    publish(&self.published, config);
                    sleep(backoff.next_delay()).await;
                }
            }
        }
    }
}

fn generate(local: &LocalConfig, snapshot: &Snapshot) -> GeneratedConfig {
    GeneratedConfig {
        read_at: (!snapshot.is_partial).then(Instant::now),
        ..translate(local, snapshot)
    }
}

fn publish(sender: &Sender<Arc<GeneratedConfig>>, config: GeneratedConfig) {
    for problem in &config.warnings {
        if !sender.borrow().warnings.contains(problem) {
            tracing::warn!(problem, "a Kubernetes resource needs attention");
        }
    }
    sender.send_replace(Arc::new(config));
}

/// Delays that double up to a maximum.
struct Backoff {
    delay: Duration,
    max: Duration,
}

impl Backoff {
    const FIRST: Duration = Duration::from_secs(1);

    fn up_to(max: Duration) -> Self {
        Self {
            delay: Self::FIRST,
            max,
        }
    }

    fn reset(&mut self) {
        self.delay = Self::FIRST;
    }

    fn next_delay(&mut self) -> Duration {
        let next = self.delay.saturating_mul(2).min(self.max);
        std::mem::replace(&mut self.delay, next)
    }
}
