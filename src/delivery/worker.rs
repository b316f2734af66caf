//! The worker that performs requests to one machine, and the state that its clones share.

mod connect;
mod deadline;
mod query;
mod send;

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use super::activation::SendHook;
use super::compression::FrameCache;
use super::courier::Target;
use super::early_builds::{EarlyAction, EarlyBuilds};
use super::early_sessions::EarlySessions;
use super::host_key_prompt::HostKeyPrompt;
use super::local::Local;
use super::openssh::OpenSsh;
use super::pool::Pool;
use super::protocol::prepared::Exchange;
use super::settings::CourierSettings;
use super::ssh::{Fallback, HandshakeLimiter, Ssh};
use super::sudo::SudoPasswords;
use super::traffic::assets::AssetScript;
use crate::mesh::CourierKind;
use crate::types::NodeName;

/// Performs requests. Clones share the couriers.
#[derive(Debug, Clone)]
pub(super) struct Worker {
    settings: Arc<CourierSettings>,
    pub ssh: Arc<Ssh>,
    openssh: Arc<OpenSsh>,
    local: Arc<Local>,
    fallback: Arc<Fallback>,
    pub send_hook: Option<Arc<dyn SendHook>>,
    pub early_builds: Arc<EarlyBuilds>,
    /// Set if the sends are early builds.
    early_action: Option<EarlyAction>,
    pub early_sessions: Arc<EarlySessions>,
    /// Whether a script only opens a session for a later one.
    is_early_session: bool,
    pub(super) pool: Arc<Pool>,
    handshakes: Arc<HandshakeLimiter>,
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
            handshakes: Arc::default(),
            sudo_passwords: None,
            host_key_prompt: None,
            fully_verified: None,
            frames: None,
        }
    }

    pub(super) fn for_early_build(&self, action: EarlyAction) -> Self {
        Self {
            early_action: Some(action),
            send_hook: None,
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

    pub(super) fn is_interrupted(&self) -> bool {
        self.settings.gate.is_shut()
    }

    pub(super) fn allow_fallback(&mut self, nodes: BTreeSet<NodeName>) {
        self.fallback = Arc::new(Fallback::new(nodes));
    }

    pub(super) fn fallback_notes(&self) -> Vec<String> {
        self.fallback.notes()
    }

    pub(super) fn parallel(&self) -> usize {
        self.settings.parallel
    }

    fn exchange(&self, target: &Target, lock_wait: Duration) -> Exchange {
        Exchange {
            web_services: Vec::new(),
            id: random_suffix(),
            lock_wait,
            sync_timeout: target.node.sync_timeout,
            pause: Duration::ZERO,
            early_build: self.early_action,
            assets: AssetScript::default(),
            skips_unchanged: (self.fully_verified.as_ref())
                .is_some_and(|nodes| !nodes.contains(&target.node.name)),
            frames: self.frames.clone(),
        }
    }
}

pub(super) fn uses_ssh(target: &Target) -> bool {
    matches!(target.node.courier, CourierKind::Ssh | CourierKind::Openssh)
}

/// An unpredictable suffix for temporary files on the machine.
fn random_suffix() -> String {
    format!("{:016x}", rand::random::<u64>())
}
