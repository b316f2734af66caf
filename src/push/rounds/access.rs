//! Records the directories and ports that a machine has left open, and announces the ports that it has closed.

use crate::compose::firewall::newly_closed;
use crate::delivery::{Applied, SendRequest};
use crate::push::run::Run;
use crate::state::health::DirectoryMode;
use crate::types::{FindingKind, is_loopback};

impl Run<'_> {
    pub(super) fn record_access(&mut self, request: &SendRequest, applied: &Applied) {
        let (node, release) = (&request.target.node.name, &request.bundle.manifest);
        self.state.edit_health(|health| {
            // A service that was only copied may be open because of its version.
            let unchanged = release.directories.unchanged.iter();
            for name in unchanged.filter(|name| release.versions.contains_key(*name)) {
                let modes = &mut health.directories;
                match applied.is_private.get(name) {
                    Some(true) => {
                        _ = modes
                            .entry(name.clone())
                            .or_insert(DirectoryMode::FoundPrivate)
                    }
                    Some(false) => _ = modes.insert(name.clone(), DirectoryMode::Open),
                    None => {}
                }
            }
            for port in &release.default_ports {
                if applied.earlier_listeners.contains(&port.number) {
                    (health.open_ports).insert((port.service.clone(), node.clone(), port.number));
                }
            }
        });

        let mesh = self.inputs.mesh;
        for (port, name) in newly_closed(release, request.base.as_deref().map(|base| &**base)) {
            let is_reachable = mesh
                .endpoint(&name)
                .is_some_and(|at| !is_loopback(&at.host));
            let is_unstated = (mesh.services.get(&name))
                .is_some_and(|service| service.is_public_on(&request.target.node).is_none());
            if is_reachable && is_unstated && !applied.earlier_listeners.contains(&port) {
                let note = FindingKind::Access.note(format!(
                    "the firewall closes port {port} of {name} to all but its consumers; `provides.public = true` opens it"
                ));
                self.inputs.note_once(note.of(&name));
            }
        }
    }
}
