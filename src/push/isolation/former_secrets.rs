//! Finds the services whose running release may hold the former value of a secret. The controller does not know that
//! value, so it cannot redact the output of the commands with which a rollback restores them.

use std::collections::{BTreeMap, BTreeSet};

use super::changes::{Comparison, ServiceChange};
use crate::compose::parts::Parts;
use crate::compose::{reads_removed_secret, secrets_read_by};
use crate::mesh::Mesh;
use crate::push::batch::Send;
use crate::push::run::Run;
use crate::state::bundle::Content;
use crate::state::manifest::{FileEntry, Manifest};
use crate::state::version::Version;
use crate::types::{NodeName, ServiceName};

type ServicesByNode = BTreeMap<NodeName, BTreeSet<ServiceName>>;

impl Run<'_> {
    pub fn former_secrets_in_sends(&mut self, sends: &[Send]) -> ServicesByNode {
        let changed = |send: &Send| {
            let is_source = |file: &FileEntry| {
                let content = send.bundle.contents.get(&file.sha256);
                matches!(content, Some(Content::Source(_)))
            };
            let names = with_replaced_files(send.base.as_ref()?, &send.bundle.manifest, is_source);
            Some((send.node().clone(), names))
        };
        let suspects = sends.iter().filter_map(changed).collect();
        self.former_secrets(suspects)
    }

    /// For the interrupted sends to `nodes`, which a query may roll back.
    pub fn former_secrets_in_attempts(&mut self, nodes: &BTreeSet<NodeName>) -> ServicesByNode {
        let changed = |node: &NodeName| {
            let machine = self.state.fleet.get(node)?;
            let (sent, attempt) = (machine.sent.as_ref()?, machine.attempt.as_ref()?);
            let names = with_replaced_files(&sent.manifest, &attempt.manifest, |_| false);
            Some((node.clone(), names))
        };
        let suspects = nodes.iter().filter_map(changed).collect();
        self.former_secrets(suspects)
    }

    fn former_secrets(&mut self, mut suspects: ServicesByNode) -> ServicesByNode {
        suspects.retain(|_, names| !names.is_empty());
        if suspects.is_empty() || self.inputs.remote.machines.is_dry_run() {
            return ServicesByNode::new();
        }
        // A version that cannot be read counts as unknown, and must not fail the push.
        let nodes = suspects.keys().cloned().collect();
        let is_suspect = |name: &ServiceName| suspects.values().any(|names| names.contains(name));
        let kept = self
            .kept_versions_of(&nodes, is_suspect)
            .unwrap_or_default();
        let mesh = self.inputs.mesh;
        let mut versions = kept.values();
        if mesh.secrets.is_empty() && !versions.any(|version| reads_removed_secret(mesh, version)) {
            return ServicesByNode::new();
        }
        let world = self.state.scheduled_world(mesh);
        for (node, names) in &mut suspects {
            let comparison = Comparison {
                composer: &self.inputs.composer,
                world: &world,
                node,
            };
            names.retain(|name| {
                let service = mesh.services.get(name);
                service.is_some_and(|one| may_change_secret(mesh, &comparison.change(one, &kept)))
            });
        }
        suspects
    }
}

fn may_change_secret(mesh: &Mesh, change: &ServiceChange) -> bool {
    let reads_secret = |version: Option<&Version>| {
        version.is_some_and(|version| !secrets_read_by(mesh, version).is_empty())
    };
    let (running, target) = (change.running.as_deref(), change.target.as_deref());
    let has_removed_secret = running.is_some_and(|version| reads_removed_secret(mesh, version));
    if change.is_compared {
        change.has_new_inputs && (reads_secret(running) || has_removed_secret)
    } else {
        // The running version is unknown, or it reads a secret that has been renamed or removed.
        reads_secret(running) || reads_secret(target) || has_removed_secret
    }
}

/// The services of which `new` drops or replaces a file, other than by a source with the same mode. This spares most
/// changes of code the rendering of the running version.
fn with_replaced_files(
    old: &Manifest,
    new: &Manifest,
    is_source: impl Fn(&FileEntry) -> bool,
) -> BTreeSet<ServiceName> {
    let mut names = BTreeSet::new();
    for (name, held) in &old.services {
        let Some(wanted) = new.services.get(name).filter(|wanted| *wanted != held) else {
            continue;
        };
        let [held, wanted] = [held, wanted].map(|manifest| Parts::of(name, manifest, false).own);
        let is_replaced = |file: &&FileEntry| {
            wanted.get(&file.path).is_none_or(|new| {
                new.sha256 != file.sha256 && !(is_source(new) && new.mode == file.mode)
            })
        };
        if held.values().any(is_replaced) {
            names.insert(name.clone());
        }
    }
    names
}
