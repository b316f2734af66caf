//! Builds the couriers of a command.

use std::sync::Arc;
use std::time::{Duration, Instant};

use camino::Utf8Path;

use super::Context;
use crate::compose::sources::Sources as _;
use crate::delivery::sudo::SudoPasswords;
use crate::delivery::{CourierSettings, Couriers};
use crate::mesh::Loaded;

/// Below the five minutes after which sudo stops waiting.
const PROMPT_TIMEOUT: Duration = Duration::from_secs(240);

impl Context {
    /// Couriers for the machines of `loaded`. All couriers of a command share their sudo passwords.
    pub(in crate::cli) fn couriers(&self, settings: CourierSettings, loaded: &Loaded) -> Couriers {
        let passwords = self
            .sudo_passwords
            .get_or_init(|| Arc::new(self.sudo_passwords(&settings.declaration_dir, loaded)));
        let passwords = Arc::clone(passwords);
        let couriers = Couriers::new(settings)
            .with_ssh_fallback(loaded)
            .with_sudo_passwords(passwords);
        match &self.first_couriers {
            Some(first) => {
                let first = first.get_or_init(|| couriers.clone());
                couriers.sharing_sessions_with(first)
            }
            None => couriers,
        }
    }

    /// Keeps sessions open from one push or transfer of this command to the next.
    pub(in crate::cli) fn share_sessions(&mut self) {
        self.first_couriers.get_or_insert_default();
    }

    fn sudo_passwords(&self, directory: &Utf8Path, loaded: &Loaded) -> SudoPasswords {
        let nodes = loaded.mesh.nodes.iter();
        let declared =
            nodes.filter_map(|(name, node)| Some((name.clone(), node.become_password.clone()?)));
        let sources = self.sources_of(directory, loaded, &[]);
        let passwords = SudoPasswords::new(
            declared.collect(),
            Box::new(move |name| sources.secret(name)),
        );
        match self.ui.terminal() {
            Some(terminal) => passwords.with_prompt(Box::new(move |prompt| {
                terminal.prompt(prompt, Instant::now() + PROMPT_TIMEOUT)
            })),
            None => passwords,
        }
    }
}
