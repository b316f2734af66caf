//! Runs SWIM in the daemon. All of its configuration reloads live.
//!
//! A missing key or a port that cannot be bound does not stop the daemon: it still scrapes, and polls its peers at
//! their declared addresses.

mod addresses;
pub(super) mod files;
mod health;
mod session;
mod socket;

use std::sync::Arc;
use std::time::Duration;

use tokio::sync::watch;
use tokio::time::timeout;

use self::health::SwimHealth;
use self::session::Session;
use self::socket::Socket;
use super::config::LoadedConfig;
use super::metrics::Counter;
use super::shared::Shared;

const BIND_RETRY_INTERVAL: Duration = Duration::from_secs(2);
const LEAVE_TIMEOUT: Duration = Duration::from_secs(1);

/// The daemon's handle to its SWIM task.
#[derive(Debug, Default)]
pub struct SwimHandle {
    bind_error: watch::Sender<Option<String>>,
    health: watch::Sender<SwimHealth>,
    /// Has a receiver while a session runs.
    leave: watch::Sender<()>,
}

impl SwimHandle {
    /// The reason why the UDP port is not bound, if binding failed.
    pub fn bind_error(&self) -> Option<String> {
        self.bind_error.borrow().clone()
    }

    /// The problems of the running session.
    pub fn health(&self) -> SwimHealth {
        self.health.borrow().clone()
    }

    /// Tells the other sites that this one is stopping.
    pub async fn leave(&self) {
        self.leave.send_replace(());
        let _ = timeout(LEAVE_TIMEOUT, self.leave.closed()).await;
    }
}

pub struct SwimTask {
    pub shared: Arc<Shared>,
    pub loaded: watch::Receiver<Arc<LoadedConfig>>,
    pub handle: Arc<SwimHandle>,
}

impl SwimTask {
    /// Runs until the site leaves or the task is aborted.
    pub async fn run(mut self) {
        loop {
            let loaded = Arc::clone(&self.loaded.borrow_and_update());
            let ended = match (&loaded.swim, self.bind(&loaded)) {
                (Some(config), Some(socket)) => Session::new(&self, &loaded, config, socket)
                    .run()
                    .await
                    .is_break(),
                _ => matches!(
                    timeout(BIND_RETRY_INTERVAL, self.loaded.changed()).await,
                    Ok(Err(_))
                ),
            };
            if ended {
                return;
            }
            self.shared.members.set_advertised(std::iter::empty());
            self.shared.metrics.set_swim_members(0);
            self.handle.health.send_replace(SwimHealth::default());
        }
    }

    fn bind(&self, loaded: &LoadedConfig) -> Option<Socket> {
        let bound = loaded.swim.as_ref().map(|config| {
            let port = config.file.settings.port;
            Socket::bind(loaded.site.settings.listen, port)
                .map_err(|error| format!("failed to bind UDP port {port}: {error}"))
        });
        let error = bound.as_ref().and_then(|bound| bound.as_ref().err());
        let previous = self.handle.bind_error.send_replace(error.cloned());
        if let Some(error) = error {
            self.shared.metrics.count(Counter::SwimFailures, ["bind"]);
            if previous.as_ref() != Some(error) {
                tracing::warn!(%error, "SWIM is not running");
            }
        }
        bound?.ok()
    }
}
