//! A service that runs uncommitted changes keeps them while another checkout still has what they replaced.

use std::collections::BTreeMap;

use super::refusals::{Effect, Refusal};
use crate::push::versions::Record;
use crate::state::deployed::{InputDigests, Uncommitted};
use crate::state::deployment::Deployment;
use crate::store::State;
use crate::types::text::short_list;
use crate::types::{Digest, FindingKind, ServiceName};

/// What a plain push knows of its checkout.
#[derive(Debug, Clone, Default)]
pub struct WorkingCopy {
    /// Stands for the host and the directory.
    pub id: String,
    pub author: String,
    /// The committed digests of the inputs that this checkout has changed.
    pub changed: BTreeMap<ServiceName, InputDigests>,
    /// This checkout's digests of the inputs whose uncommitted changes are deployed. Empty with `--older`.
    pub current: BTreeMap<ServiceName, InputDigests>,
}

impl WorkingCopy {
    pub(in crate::push) fn uncommitted(&self, name: &ServiceName) -> Option<Uncommitted> {
        Some(Uncommitted {
            committed: self.changed.get(name)?.clone(),
            checkout: Digest::of(self.id.as_bytes()),
            author: self.author.clone(),
        })
    }

    pub(crate) fn refusals(&self, state: &State, record: &Record) -> Vec<Refusal> {
        let refusal = |(name, current): (&ServiceName, &InputDigests)| {
            let stored = state.deployments.services.get(name);
            if stored.is_some_and(Deployment::has_lasting_rollback) {
                return None;
            }
            let deployed = record.entry(name)?.uncommitted.as_ref()?;
            let files = still_committed(&deployed.committed, current);
            let is_undone =
                !files.is_empty() && deployed.checkout != Digest::of(self.id.as_bytes());
            is_undone.then(|| Refusal {
                service: name.clone(),
                // A change of the declaration may be the placement itself.
                effect: if has_committed_entry(&deployed.committed, current) {
                    Effect::KeepsVersion
                } else {
                    Effect::KeepsVersionAndMoves
                },
                kind: FindingKind::General,
                message: format!(
                    "{name} keeps its deployed version, because {} deployed it with uncommitted changes of {}, which this checkout lacks",
                    deployed.author,
                    short_list(files)
                ),
                remedy: "commit those changes and pull them here, or discard them with `grid push --behind --older`".to_owned(),
            })
        };
        self.current.iter().filter_map(refusal).collect()
    }
}

fn still_committed<'a>(committed: &'a InputDigests, current: &InputDigests) -> Vec<&'a str> {
    let files = committed.files.iter();
    let files = files.filter(|(path, digest)| current.files.get(*path) == Some(digest));
    let mut declaration: &[_] = &[];
    if let Some((_, files)) = &committed.entry
        && has_committed_entry(committed, current)
    {
        declaration = files;
    }
    (declaration.iter().map(|path| path.as_str()))
        .chain(files.map(|(path, _)| path.as_str()))
        .collect()
}

fn has_committed_entry(committed: &InputDigests, current: &InputDigests) -> bool {
    let entries = committed.entry.as_ref().zip(current.entry.as_ref());
    entries.is_some_and(|(committed, current)| committed.0 == current.0)
}
