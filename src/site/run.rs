//! Daemon startup and shutdown.

use std::io;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use ::kube::api::{Api, DynamicObject};
use futures_util::FutureExt as _;
use futures_util::future::OptionFuture;
use jiff::Timestamp;
use tokio::net::TcpListener;
use tokio::signal::unix::{Signal, SignalKind, signal};
use tokio::sync::watch;
use tokio::task::JoinSet;

use super::admission::{Admission, Limits};
use super::client::poller::Poller;
use super::config::{ConfigError, ConfigSource, LoadedConfig};
use super::notify::notify;
use super::outcomes::Outcomes;
use super::poll_mode::SignalsServer;
use super::reload::Reloader;
use super::restart::Restart;
use super::routing::RoutingPublisher;
use super::scraper::Scraper;
use super::server::agent;
use super::server::listener::bind;
use super::server::metrics_server::MetricsServer;
use super::shared::Shared;
use super::state::{FORMAT, SiteStatus, StateDir};
use super::swim::{SwimHandle, SwimTask};
use super::{clock, overlay_writer, previous_run};
use crate::signals::faults::Diagnostics;
use crate::types::{MeshName, SignalMode};

/// Why the daemon failed to start or stopped unexpectedly.
#[derive(Debug, thiserror::Error)]
pub enum RunError {
    #[error(transparent)]
    Config(#[from] ConfigError),
    #[error("{doing}: {source}")]
    Io { doing: String, source: io::Error },
    #[error("failed to set up TLS: {0}")]
    Tls(#[from] rustls::Error),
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
    let mut daemon = Daemon::start(source, loaded, platform)?;
    daemon.announce();
    let ended = daemon.wait().await;
    if let Ok(ExitReason::Restart(why)) = &ended {
        tracing::info!(%why, "exiting so that the supervisor restarts the daemon");
    }
    daemon.stop(&ended).await;
    ended
}

/// Each task returns its name, and only if it fails.
type Tasks = JoinSet<&'static str>;

struct Daemon {
    reloader: Reloader,
    tasks: Tasks,
    /// `None` in gossip mode.
    server: Option<SignalsServer>,
    terminated: Signal,
    interrupted: Signal,
    restart_requested: Signal,
}

impl Daemon {
    fn start(
        source: ConfigSource,
        loaded: LoadedConfig,
        platform: Platform,
    ) -> Result<Self, RunError> {
        let started = Timestamp::now();
        let site = loaded.site.clone();
        let state = StateDir::open(Path::new(site.state.as_str())).map_err(io(format!(
            "failed to create the state directory {}",
            site.state
        )))?;
        let metrics_socket = listen(platform.metrics_address.unwrap_or(site.metrics), "metrics")?;
        let terminated = signal(SignalKind::terminate()).map_err(io("failed to handle SIGTERM"))?;
        let interrupted = signal(SignalKind::interrupt()).map_err(io("failed to handle SIGINT"))?;
        let restart_requested =
            signal(SignalKind::user_defined1()).map_err(io("failed to handle SIGUSR1"))?;
        let (configs, loaded) = watch::channel(Arc::new(loaded));
        let shared = Arc::new(Shared::new(loaded));
        let admission = Admission::new(Limits {
            all: site.settings.connections,
            local: site.settings.local_connections,
            site: site.settings.site_connections,
            source: site.settings.source_handshakes,
        });

        let mut tasks = Tasks::new();
        spawn_scraper(&mut tasks, &shared, &state);
        let server = SignalsServer::start(&shared, &state, &admission, platform.networks)?;
        if let Some(server) = &server {
            spawn_poller(&mut tasks, &shared, server);
        }
        spawn_routing(&mut tasks, &shared, &state)?;
        let swim = spawn_swim(&mut tasks, &shared);
        let metrics_server = MetricsServer {
            shared: Arc::clone(&shared),
            admission,
        };
        tasks.spawn(metrics_server.run(metrics_socket).map(|()| "metrics"));

        let reloader = Reloader {
            source,
            running: site,
            identity: shared.config().identity.clone(),
            credentials: server
                .as_ref()
                .map(|server| Arc::clone(&server.credentials)),
            swim,
            loaded: configs,
            state,
            status: initial_status(&shared, started, server.as_ref()),
            diagnostics: Diagnostics::default(),
            status_lock: None,
            shared,
            reload_ok: true,
            is_written: true,
            waits: Vec::new(),
            cert_problem: None,
        };
        Ok(Self {
            reloader,
            tasks,
            server,
            terminated,
            interrupted,
            restart_requested,
        })
    }

    /// Reports the start in the log, in `status.json` and to systemd.
    fn announce(&mut self) {
        let status = &self.reloader.status;
        tracing::info!(
            mesh = status.network.as_ref().map_or("none", MeshName::as_str),
            site = %status.site,
            mode = %status.mode,
            trust = %status.trust,
            peers = status.peers,
            listens = status.listens.as_deref().unwrap_or("nowhere"),
            "site daemon started"
        );
        self.reloader.self_check();
        self.reloader.update_metrics();
        self.reloader.write();
        notify("READY=1");
    }

    /// Reloads the configuration until the daemon has a reason to exit.
    async fn wait(&mut self) -> Result<ExitReason, RunError> {
        let server_failure = OptionFuture::from(self.server.as_mut().map(SignalsServer::failure));
        tokio::select! {
            _ = self.terminated.recv() => Ok(ExitReason::Stopped),
            _ = self.interrupted.recv() => Ok(ExitReason::Stopped),
            _ = self.restart_requested.recv() => Ok(ExitReason::Restart(Restart::REQUESTED)),
            why = self.reloader.run() => Ok(ExitReason::Restart(why)),
            task = self.tasks.join_next() => Err(RunError::Part(task.and_then(Result::ok).unwrap_or("background"))),
            Some(error) = server_failure => Err(error),
        }
    }

    async fn stop(mut self, ended: &Result<ExitReason, RunError>) {
        // Update the status first, so that `grid site check` cannot pass once the listener is closed.
        self.reloader.mark_stopping();
        notify("STOPPING=1");
        if let Some(server) = &self.server {
            server.stop_accepting();
        }
        // A restart is shorter than the suspicion time, so the site stays a member.
        if !matches!(ended, Ok(ExitReason::Restart(_))) {
            self.reloader.swim.leave().await;
        }
        self.tasks.shutdown().await;
        if let (Some(server), Ok(_)) = (self.server, ended) {
            server.finish().await;
        }
    }
}

fn listen(address: SocketAddr, purpose: &str) -> Result<TcpListener, RunError> {
    bind(address.ip(), address.port())
        .map_err(io(format!("failed to listen on {address} for {purpose}")))
}

fn spawn_scraper(tasks: &mut Tasks, shared: &Arc<Shared>, state: &StateDir) {
    let scraper = Scraper {
        shared: Arc::clone(shared),
        last: Outcomes::default(),
    };
    let not_ready = previous_run::not_ready(state, &shared.config(), clock::now().wall);
    let histories = scraper.restore(&not_ready);
    tasks.spawn(scraper.run(histories).map(|()| "scraper"));
}

fn spawn_poller(tasks: &mut Tasks, shared: &Arc<Shared>, server: &SignalsServer) {
    let poller = Poller {
        shared: Arc::clone(shared),
        credentials: Arc::clone(&server.credentials),
        last: Outcomes::default(),
    };
    tasks.spawn(poller.run().map(|()| "poller"));
}

/// Starts the writer of the overlays and, if it is enabled, the agent for HAProxy.
fn spawn_routing(
    tasks: &mut Tasks,
    shared: &Arc<Shared>,
    state: &StateDir,
) -> Result<(), RunError> {
    let now = clock::now();
    for peer in previous_run::departed(state, &shared.config(), now.wall) {
        shared.cache.record_departure(&peer, now);
    }
    let candidates = previous_run::candidates(state, &shared.config());
    let routing = RoutingPublisher::new(candidates, now.steady);
    if let Some(address) = shared.config().agent() {
        let socket = listen(address, "agent checks")?;
        let agent = agent::run(socket, routing.weights(), Arc::clone(&shared.metrics));
        tasks.spawn(agent.map(|()| "agent"));
    }
    let writer = overlay_writer::run(Arc::clone(shared), state.clone(), routing);
    tasks.spawn(writer.map(|()| "overlay"));
    Ok(())
}

fn spawn_swim(tasks: &mut Tasks, shared: &Arc<Shared>) -> Arc<SwimHandle> {
    let handle = Arc::new(SwimHandle::default());
    let task = SwimTask {
        shared: Arc::clone(shared),
        loaded: shared.loaded.clone(),
        handle: Arc::clone(&handle),
    };
    tasks.spawn(task.run().map(|()| "SWIM"));
    handle
}

fn initial_status(
    shared: &Shared,
    started: Timestamp,
    server: Option<&SignalsServer>,
) -> SiteStatus {
    let loaded = shared.config();
    let site = &loaded.site;
    SiteStatus {
        format: FORMAT,
        version: env!("CARGO_PKG_VERSION").to_owned(),
        pid: std::process::id(),
        started,
        network: site.network.mesh().cloned(),
        site: site.site.clone(),
        mode: site.mode,
        trust: site.trust,
        listens: server.map(|server| server.address.to_string()),
        certificate: loaded
            .identity
            .as_ref()
            .map(|identity| identity.leaf.digest),
        files: Some(loaded.digest()),
        peers: shared.members.alive().len(),
        crosses: site.mode == SignalMode::Poll,
        stopping: false,
        waits_for: Vec::new(),
    }
}
