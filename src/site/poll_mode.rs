//! The parts of the daemon that run only in poll mode: the TLS listener and the evidence writer.

use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use ::kube::api::{Api, DynamicObject};
use tokio::runtime::Handle;
use tokio::sync::watch;
use tokio::task::JoinHandle;
use tokio::time::timeout;

use super::admission::Admission;
use super::outcomes::Outcomes;
use super::reload::trust_store;
use super::run::{RunError, io};
use super::server::handler::Handler;
use super::server::listener::{Listener, bind};
use super::server::report_writer;
use super::shared::Shared;
use super::state::StateDir;
use super::tls::credentials::Credentials;
use crate::evidence::storage::{FileStatusStore, NetworkStatusStore};
use crate::types::SignalMode;

/// Time allowed for the evidence writer to finish at shutdown, slightly more than its write timeout.
const SHUTDOWN_TIMEOUT: Duration = Duration::from_secs(6);

pub(super) struct SignalsServer {
    pub address: SocketAddr,
    pub credentials: Arc<Credentials>,
    shutdown: watch::Sender<bool>,
    listener: JoinHandle<Result<(), rustls::Error>>,
    evidence_writer: std::thread::JoinHandle<()>,
}

impl SignalsServer {
    /// Returns `None` in gossip mode. With `networks`, evidence is stored in the network's status instead of a file.
    pub fn start(
        shared: &Arc<Shared>,
        state: &StateDir,
        admission: &Admission,
        networks: Option<Api<DynamicObject>>,
    ) -> Result<Option<Self>, RunError> {
        let loaded = shared.config();
        let site = &loaded.site;
        let (SignalMode::Poll, Some(identity)) = (site.mode, &loaded.identity) else {
            return Ok(None);
        };
        let address = SocketAddr::new(site.settings.listen, site.port);
        let socket = bind(address.ip(), address.port())
            .map_err(io(format!("failed to listen on {address}")))?;
        let trust = trust_store(&loaded, identity.leaf.digest);
        let credentials = Arc::new(Credentials::new(Arc::clone(identity), trust));
        let metrics = Arc::clone(&shared.metrics);
        let (ingest, evidence_writer) = match networks.zip(site.network.mesh()) {
            Some((api, network)) => {
                let store = NetworkStatusStore::new(api, network.as_str(), Handle::current());
                report_writer::start(store, metrics)
            }
            None => report_writer::start(FileStatusStore::new(state.evidence()), metrics),
        }
        .map_err(io("failed to start the evidence writer"))?;
        let listener = Arc::new(Listener {
            credentials: Arc::clone(&credentials),
            admission: admission.clone(),
            settings: site.settings.clone(),
            handler: Arc::new(Handler {
                shared: Arc::clone(shared),
                to_peer: usize::try_from(site.settings.poll_bytes).unwrap_or(usize::MAX),
                last: Outcomes::default(),
                ingest,
                budget: site.settings.ingest_ms.duration(),
            }),
            metrics: Arc::clone(&shared.metrics),
        });
        let (shutdown, is_stopping) = watch::channel(false);
        Ok(Some(Self {
            address,
            credentials,
            shutdown,
            listener: tokio::spawn(listener.run(socket, is_stopping)),
            evidence_writer,
        }))
    }

    /// Completes only if the listener exits by itself.
    pub async fn failure(&mut self) -> RunError {
        match (&mut self.listener).await {
            Ok(Err(error)) => RunError::Tls(error),
            _ => RunError::Part("listener"),
        }
    }

    pub fn stop_accepting(&self) {
        self.shutdown.send_replace(true);
    }

    /// Finishes the requests in flight, and writes the queued reports.
    pub async fn finish(self) {
        let _ = self.listener.await;
        let writer = tokio::task::spawn_blocking(move || self.evidence_writer.join());
        let _ = timeout(SHUTDOWN_TIMEOUT, writer).await;
    }
}
