//! Daemon startup and shutdown.

use std::io;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use ::kube::api::{Api, DynamicObject};
use futures_util::FutureExt as _;
use jiff::Timestamp;
use tokio::runtime::Handle;
use tokio::signal::unix::{SignalKind, signal};
use tokio::sync::{Notify, watch};
use tokio::task::JoinSet;
use tokio::time::timeout;

use super::admission::{Admission, Limits};
use super::cache::SignalCache;
use super::client::poller::Poller;
use super::config::{ConfigError, ConfigSource, LoadedConfig};
use super::membership::PeerDirectory;
use super::metrics::Metrics;
use super::notify::notify;
use super::outcomes::Outcomes;
use super::reload::{Reloader, trust_store};
use super::restart::Restart;
use super::routing::RoutingPublisher;
use super::scraper::Scraper;
use super::server::agent;
use super::server::handler::Handler;
use super::server::listener::{Listener, bind};
use super::server::metrics_server::MetricsServer;
use super::server::report_writer;
use super::shared::Shared;
use super::state::{FORMAT, SiteStatus, StateDir};
use super::swim::{SwimHandle, SwimTask};
use super::tls::credentials::Credentials;
use super::{clock, overlay_writer, previous_run};
use crate::evidence::storage::{FileStatusStore, NetworkStatusStore};
use crate::types::{MeshName, SignalMode};

/// Time allowed for the evidence writer to finish at shutdown, slightly more than its write timeout.
const SHUTDOWN_TIMEOUT: Duration = Duration::from_secs(6);

/// Why the daemon failed to start or stopped unexpectedly.
#[derive(Debug, thiserror::Error)]
pub enum RunError {
    /// The configuration cannot be loaded.
    #[error(transparent)]
    Config(#[from] ConfigError),
    /// A system call failed.
    #[error("{doing}: {source}")]
    Io {
        /// The operation that failed.
        doing: String,
        /// The cause.
        source: io::Error,
    },
    /// TLS cannot be set up.
    #[error("failed to set up TLS: {0}")]
    Tls(#[from] rustls::Error),
    /// A background task exited.
    #[error("the daemon's {0} task exited unexpectedly")]
    Part(&'static str),
}

/// Why the daemon exited.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ExitReason {
    /// The daemon received SIGTERM or SIGINT.
    Stopped,
    /// The supervisor must restart the daemon.
    Restart(Restart),
}

/// The differences between a machine, which has the defaults, and a pod.
#[derive(Default)]
pub(super) struct Platform {
    /// Replaces the loopback address for the daemon's own metrics.
    pub(super) metrics_address: Option<SocketAddr>,
    /// If set, evidence is stored in the network's status instead of a file.
    pub(super) networks: Option<Api<DynamicObject>>,
}

pub(super) fn io(doing: impl Into<String>) -> impl FnOnce(io::Error) -> RunError {
    let doing = doing.into();
    move |source| RunError::Io { doing, source }
}

/// Runs the daemon until it receives a stop signal or needs a restart.
///
/// # Errors
/// Fails if the daemon cannot start or one of its tasks exits.
pub fn run(configs: &[PathBuf]) -> Result<ExitReason, RunError> {
    let source = ConfigSource::new(configs)?;
    let loaded = source.read()?;
    on_runtime(serve(source, loaded, Platform::default()))?
}

pub(super) fn on_runtime<T>(daemon: impl Future<Output = T>) -> Result<T, RunError> {
    let runtime = tokio::runtime::Builder::new_multi_thread()
        .worker_threads(2)
        .max_blocking_threads(64)
        .enable_all()
        .build()
        .map_err(io("failed to start the async runtime"))?;
    let ended = runtime.block_on(daemon);
    // Only file reads and DNS lookups can still be blocking, and their results are not needed.
    runtime.shutdown_timeout(Duration::from_secs(1));
    Ok(ended)
}

pub(super) async fn serve(
    source: ConfigSource,
    loaded: LoadedConfig,
    platform: Platform,
) -> Result<ExitReason, RunError> {
    let started = Timestamp::now();
    let site = loaded.site.clone();
    let (mesh, name) = (site.network.mesh().cloned(), site.site.clone());
    let metrics = Arc::new(Metrics::new(
        mesh.as_ref().map_or("", MeshName::as_str),
        name.as_str(),
        site.mode.as_str(),
    ));
    let dir = Path::new(site.state.as_str());
    let state = StateDir::open(dir).map_err(io(format!(
        "failed to create the state directory {}",
        site.state
    )))?;
    let address = platform.metrics_address.unwrap_or(site.metrics);
    let own_metrics = bind(address.ip(), address.port())
        .map_err(io(format!("failed to listen on {address} for metrics")))?;
    let mut terminated = signal(SignalKind::terminate()).map_err(io("failed to handle SIGTERM"))?;
    let mut interrupted = signal(SignalKind::interrupt()).map_err(io("failed to handle SIGINT"))?;

    let members = PeerDirectory::default();
    members.replace(&name, &loaded.peers.peers);
    let peers = members.alive().len();
    let identity = loaded.identity.clone();
    let initial_trust = identity
        .as_ref()
        .map(|identity| trust_store(&loaded, identity.leaf.digest));
    let config_digest = loaded.digest();
    let (files, loaded) = watch::channel(Arc::new(loaded));
    let shared = Arc::new(Shared {
        loaded,
        cache: SignalCache::default(),
        members,
        changed: Notify::new(),
        metrics: Arc::clone(&metrics),
        unready: Some("the daemon is starting".to_owned()).into(),
    });
    let (shutdown_tx, shutdown) = watch::channel(false);
    let mut tasks: JoinSet<&'static str> = JoinSet::new();

    let scraper = Scraper {
        shared: Arc::clone(&shared),
        last: Outcomes::default(),
    };
    let not_ready = previous_run::not_ready(&state, &shared.config(), clock::now().wall);
    let histories = scraper.restore(&not_ready);
    tasks.spawn(scraper.run(histories).map(|()| "scraper"));

    let admission = Admission::new(Limits {
        all: site.settings.connections,
        local: site.settings.local_connections,
        site: site.settings.site_connections,
        source: site.settings.source_handshakes,
    });
    let polls = Arc::new(Outcomes::default());
    let mut polling = None;
    let mut listener = None;
    if let (SignalMode::Poll, Some(identity), Some(trust_store)) =
        (site.mode, &identity, initial_trust)
    {
        let address = SocketAddr::new(site.settings.listen, site.port);
        let socket = bind(site.settings.listen, site.port)
            .map_err(io(format!("failed to listen on {address}")))?;
        let credentials = Arc::new(Credentials::new(Arc::clone(identity), trust_store));
        let (ingest, thread) = match platform.networks.zip(mesh.as_ref()) {
            Some((api, network)) => {
                let store = NetworkStatusStore::new(api, network.as_str(), Handle::current());
                report_writer::start(store, Arc::clone(&metrics))
            }
            None => {
                report_writer::start(FileStatusStore::new(state.evidence()), Arc::clone(&metrics))
            }
        }
        .map_err(io("failed to start the evidence writer"))?;
        let accepting = Arc::new(Listener {
            credentials: Arc::clone(&credentials),
            admission: admission.clone(),
            settings: site.settings.clone(),
            handler: Arc::new(Handler {
                shared: Arc::clone(&shared),
                to_peer: usize::try_from(site.settings.poll_bytes).unwrap_or(usize::MAX),
                last: Outcomes::default(),
                ingest,
                budget: site.settings.ingest_ms.duration(),
            }),
            metrics: Arc::clone(&metrics),
        });
        listener = Some((
            tokio::spawn(accepting.run(socket, shutdown.clone())),
            thread,
        ));
        let poller = Poller {
            shared: Arc::clone(&shared),
            credentials: Arc::clone(&credentials),
            last: Arc::clone(&polls),
        };
        tasks.spawn(poller.run().map(|()| "poller"));
        polling = Some((credentials, address));
    }

    let candidates = previous_run::candidates(&state, &shared.config());
    let routing = RoutingPublisher::new(candidates, clock::now().steady);
    let agent_address = shared.config().agent();
    if let Some(address) = agent_address {
        let socket = bind(address.ip(), address.port()).map_err(io(format!(
            "failed to listen on {address} for agent checks"
        )))?;
        let agent = agent::run(socket, routing.weights(), Arc::clone(&metrics));
        tasks.spawn(agent.map(|()| "agent"));
    }
    let swim = Arc::new(SwimHandle::default());
    let swim_task = SwimTask {
        shared: Arc::clone(&shared),
        loaded: shared.loaded.clone(),
        handle: Arc::clone(&swim),
    };
    tasks.spawn(swim_task.run().map(|()| "SWIM"));

    let writer = overlay_writer::run(Arc::clone(&shared), state.clone(), routing);
    tasks.spawn(writer.map(|()| "overlay"));
    let metrics_server = MetricsServer {
        shared: Arc::clone(&shared),
        admission,
    };
    tasks.spawn(metrics_server.run(own_metrics).map(|()| "metrics"));

    let status = SiteStatus {
        format: FORMAT,
        version: env!("CARGO_PKG_VERSION").to_owned(),
        pid: std::process::id(),
        started,
        network: mesh.clone(),
        site: name.clone(),
        mode: site.mode,
        trust: site.trust,
        listens: polling.as_ref().map(|(_, address)| address.to_string()),
        certificate: identity.as_ref().map(|identity| identity.leaf.digest),
        files: Some(config_digest),
        peers,
        crosses: site.mode == SignalMode::Poll,
        stopping: false,
        waits_for: Vec::new(),
    };
    tracing::info!(
        mesh = mesh.as_ref().map_or("none", MeshName::as_str), site = %name, mode = %site.mode, trust = %site.trust, peers,
        listens = status.listens.as_deref().unwrap_or("nowhere"), "site daemon started"
    );
    let mut reloader = Reloader {
        source,
        running: site,
        identity,
        credentials: polling.map(|(credentials, _)| credentials),
        swim: Arc::clone(&swim),
        polls,
        loaded: files,
        state,
        status,
        status_lock: None,
        shared,
        reload_ok: true,
        is_written: true,
        waits: Vec::new(),
        cert_problem: None,
    };
    reloader.self_check();
    reloader.update_metrics();
    reloader.write();
    notify("READY=1");

    let ended = tokio::select! {
        _ = terminated.recv() => Ok(ExitReason::Stopped),
        _ = interrupted.recv() => Ok(ExitReason::Stopped),
        why = reloader.run() => {
            tracing::info!(%why, "exiting so that the supervisor restarts the daemon");
            Ok(ExitReason::Restart(why))
        }
        task = tasks.join_next() => Err(RunError::Part(task.and_then(Result::ok).unwrap_or("background"))),
        ended = async {
            match &mut listener {
                Some((listener, _)) => listener.await,
                None => std::future::pending().await,
            }
        } => {
            match ended {
                Ok(Err(error)) => Err(RunError::Tls(error)),
                _ => Err(RunError::Part("listener")),
            }
        }
    };
    // Update the status first, so that `grid site check` cannot pass once the listener is closed.
    reloader.mark_stopping();
    notify("STOPPING=1");
    shutdown_tx.send_replace(true);
    // A restart is shorter than the suspicion time, so the site stays a member.
    if !matches!(ended, Ok(ExitReason::Restart(_))) {
        swim.leave().await;
    }
    tasks.shutdown().await;
    if let (Some((listener, thread)), Ok(_)) = (listener, &ended) {
        // Finish in-flight requests and write queued reports.
        let _ = listener.await;
        let _ = timeout(
            SHUTDOWN_TIMEOUT,
            tokio::task::spawn_blocking(move || thread.join()),
        )
        .await;
    }
    ended
}
