//! Warns when a send changes the certificates that a `manifests` site accepts.
//!
//! Written files count as acknowledged, so the peers switch certificates before the cluster knows them.

use std::collections::BTreeSet;

use crate::compose::site::file;
use crate::push::batch::Send;
use crate::push::run::Run;
use crate::state::bundle::Content;
use crate::store::StoreError;
use crate::types::{Digest, FindingKind, NodeName};

const RESOURCES: &str = "resources.yaml";
const PIN_DIGITS: usize = 64;

pub(in crate::push) struct TrustChange {
    node: NodeName,
    directory: String,
    release: Digest,
}

impl Run<'_> {
    /// Precedes the sends, while the store has the previous files.
    pub(in crate::push) fn trust_changes(
        &mut self,
        sends: &[Send],
    ) -> Result<Vec<TrustChange>, StoreError> {
        let mut changes = Vec::new();
        for send in sends {
            if !send.target.node.is_observed() && self.changes_trust(send)? {
                changes.push(TrustChange {
                    node: send.node().clone(),
                    directory: send.target.node.root.as_str().to_owned(),
                    release: send.bundle.manifest.digest(),
                });
            }
        }
        Ok(changes)
    }

    fn changes_trust(&mut self, send: &Send) -> Result<bool, StoreError> {
        let (Some(old), new) = (&send.base, &send.bundle.manifest) else {
            return Ok(false);
        };
        let sites = old.site.as_ref().zip(new.site.as_ref());
        if sites.is_some_and(|(old, new)| old.knows != new.knows) {
            return Ok(true);
        }
        // Declared `pins` have no serial.
        let written = file(new, RESOURCES).and_then(|file| send.bundle.contents.get(&file.sha256));
        let (Some(previous), Some(Content::Bytes(written))) = (file(old, RESOURCES), written)
        else {
            return Ok(false);
        };
        let previous = self.state.store.content(&previous.sha256)?;
        Ok(previous.is_some_and(|previous| pins(&previous) != pins(written)))
    }

    pub(in crate::push) fn report_trust_changes(&self, changes: Vec<TrustChange>) {
        let when = if self.inputs.remote.machines.is_dry_run() {
            "right after the push"
        } else {
            "now"
        };
        for TrustChange {
            node,
            directory,
            release,
        } in changes
        {
            let machine = self.state.fleet.get(&node);
            let may_be_written = machine
                .is_some_and(|machine| machine.releases().any(|held| held.digest() == release));
            if may_be_written {
                let message = format!(
                    "this push changes the certificates that {node} must accept, \
                     and its cluster rejects new ones until it has the files"
                );
                let remedy = format!("apply the files in {directory} {when}");
                self.inputs.note_once(
                    FindingKind::Site
                        .warning(message)
                        .on(&node)
                        .with_remedy(remedy),
                );
            }
        }
    }
}

fn pins(resources: &[u8]) -> BTreeSet<&[u8]> {
    let words = resources.split(|byte| !byte.is_ascii_hexdigit());
    words.filter(|word| word.len() == PIN_DIGITS).collect()
}
