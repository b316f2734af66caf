//! The facts by which a command decides whether a store or an export is the intended one.

use super::access::AccessChanges;
use super::{MeshStore, to_recipients};
use crate::mesh::Recipient;
use crate::store::record::name;
use crate::store::record::owner::{OwnerRecord, StoreOwner};
use crate::store::vault::Vault;
use crate::store::{Export, Identity, State, StoreError};

#[derive(Debug)]
pub struct StoreProfile {
    /// `None` if only earlier versions of grid wrote the store.
    pub(crate) owner: Option<StoreOwner>,
    pub state: State,
    pub recipients: Vec<Recipient>,
}

fn owner(vault: &Vault<'_>) -> Result<Option<StoreOwner>, StoreError> {
    let record: Option<OwnerRecord> = vault.record(name::OWNER)?;
    Ok(record.map(|record| record.owner))
}

fn profile(vault: &Vault<'_>) -> Result<StoreProfile, StoreError> {
    Ok(StoreProfile {
        state: vault.load()?,
        owner: owner(vault)?,
        recipients: to_recipients(&vault.meta.recipients),
    })
}

impl Export {
    pub(crate) fn profile(&self, identity: &Identity) -> Result<StoreProfile, StoreError> {
        profile(&Vault::open(self, &self.path, identity, None)?)
    }

    /// The command lines of the latest journal entries.
    pub(crate) fn recent_commands(&self, identity: &Identity) -> Result<Vec<String>, StoreError> {
        const ENTRIES: usize = 16;
        let journal = Vault::open(self, &self.path, identity, None)?.journal(ENTRIES)?;
        Ok(journal.into_iter().map(|one| one.entry.command).collect())
    }
}

impl MeshStore {
    /// The state, the owner and the recipients.
    pub fn profile(&mut self) -> Result<StoreProfile, StoreError> {
        self.read(profile)
    }

    /// Like [`Self::profile`] and [`Self::access_changes`], from one snapshot.
    pub(crate) fn profile_and_access(
        &mut self,
        declared: &[Recipient],
    ) -> Result<(StoreProfile, AccessChanges), StoreError> {
        self.read(|vault| Ok((profile(vault)?, AccessChanges::of(vault, declared)?)))
    }

    pub(crate) fn owner(&mut self) -> Result<Option<StoreOwner>, StoreError> {
        self.read(owner)
    }

    /// Requires the mesh lock.
    pub(crate) fn set_owner(&mut self, owner: &StoreOwner) -> Result<(), StoreError> {
        self.write(|vault| Ok(vault.plan_record(name::OWNER, &OwnerRecord::of(owner))))
    }
}
