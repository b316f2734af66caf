//! Compares an export with the store that it replaces, so that a loss can be named before it happens.

use std::path::Path;

use camino::Utf8Path;

use super::ownership;
use crate::mesh::Recipient;
use crate::store::{
    Export, Identity, MeshStore, State, StoreError, StoreOwner, StoreProfile, has_key,
};
use crate::types::SecretName;

/// A verified export, and the owner that the imported store gets.
pub(crate) struct Import {
    export: Export,
    profile: StoreProfile,
    owner: StoreOwner,
    /// Whether to ignore the owners of the export and of the current store.
    adopt: bool,
}

/// The difference between the current store and an export.
#[derive(Debug, Default)]
pub(crate) struct Comparison {
    /// Whether the current store is newer, different or unreadable.
    pub needs_force: bool,
    /// The secrets whose current value is not in the export, each with `generated` or `stored`.
    pub lost_secrets: Vec<(&'static str, SecretName)>,
    /// `None` without a readable store.
    recipients: Option<Vec<Recipient>>,
}

/// The effect of an import on access.
#[derive(Debug, Default)]
pub(crate) struct ImportedAccess {
    pub gained: Vec<Recipient>,
    pub lost: Vec<Recipient>,
    /// Recipients of the export that the replaced store had removed.
    pub still_removed: Vec<Recipient>,
}

impl Import {
    /// Fails if the export belongs to another mesh or environment than `owner`, unless `adopt` is set.
    pub fn new(
        (file, export): (&Path, Export),
        identity: &Identity,
        directory: &Utf8Path,
        owner: StoreOwner,
        adopt: bool,
    ) -> Result<Self, StoreError> {
        let profile = export.profile(identity)?;
        if !adopt {
            let commands = export.recent_commands(identity)?;
            ownership::check_export(file, &profile, &commands, directory, &owner)?;
        }
        Ok(Self {
            export,
            profile,
            owner,
            adopt,
        })
    }

    /// Whether the export is too old to record its mesh and environment.
    pub fn is_unlabelled(&self) -> bool {
        self.profile.owner.is_none()
    }

    /// Whether `state` is that of the exported store, at the same push or a later one.
    pub fn is_continued_by(&self, state: &State) -> bool {
        state.id == self.profile.state.id && state.push >= self.profile.state.push
    }

    pub fn has_secrets(&self) -> bool {
        let provisions = &self.profile.state.provisions;
        !provisions.secrets.is_empty() || !provisions.stored_secrets.is_empty()
    }

    /// Whether the import may replace a store that failed with `error`. A failed request is no sign of damage, and
    /// would skip the checks of an intact store.
    fn may_ignore(&self, error: &StoreError) -> bool {
        self.adopt || error.backend().is_none()
    }

    /// Fails if the locked `store` belongs to another mesh or environment. With `force`, it may be unreadable.
    pub fn compare(&self, store: &mut MeshStore, force: bool) -> Result<Comparison, StoreError> {
        let needs_force = match store.is_replaceable_by(&self.export) {
            Err(error) if force && self.may_ignore(&error) => true,
            result => !result?,
        };
        let current = match store.profile() {
            Err(error) if self.may_ignore(&error) => {
                return Ok(Comparison {
                    needs_force,
                    ..Comparison::default()
                });
            }
            result => result?,
        };
        if !self.adopt {
            ownership::check_store(store.path(), &current, &self.owner)?;
        }
        let (ours, exported) = (&current.state.provisions, &self.profile.state.provisions);
        let pairs = [
            ("generated", &ours.secrets, &exported.secrets),
            ("stored", &ours.stored_secrets, &exported.stored_secrets),
        ];
        let lost = pairs.into_iter().flat_map(|(kind, ours, exported)| {
            ours.iter()
                .filter(move |(name, value)| needs_force && exported.get(*name) != Some(*value))
                .map(move |(name, _)| (kind, name.clone()))
        });
        Ok(Comparison {
            needs_force,
            lost_secrets: lost.collect(),
            recipients: Some(current.recipients),
        })
    }

    /// Replaces the store. An export that is not its successor brings back no removed recipient.
    pub fn apply(
        self,
        store: &mut MeshStore,
        comparison: &Comparison,
    ) -> Result<ImportedAccess, StoreError> {
        let former = match comparison.needs_force.then(|| store.former_recipients()) {
            Some(Ok(former)) => former,
            Some(Err(error)) if !self.may_ignore(&error) => return Err(error),
            _ => Vec::new(),
        };
        let mut export = self.export;
        let owner = StoreOwner {
            mesh: if self.adopt {
                self.owner.mesh
            } else {
                self.owner
                    .mesh
                    .or(self.profile.owner.and_then(|old| old.mesh))
            },
            environment: self.owner.environment,
        };
        let still_removed = store.import(&mut export, &owner, &former)?;
        let after = without(&self.profile.recipients, &still_removed);
        let before = comparison.recipients.as_deref().unwrap_or(&after);
        Ok(ImportedAccess {
            gained: without(&after, before),
            lost: without(before, &after),
            still_removed,
        })
    }
}

fn without(all: &[Recipient], others: &[Recipient]) -> Vec<Recipient> {
    let rest = all.iter().filter(|one| !has_key(others, &one.key));
    rest.cloned().collect()
}
