//! Changes of access. A key that was removed does not return just because a declaration lists it, since any older
//! commit does.

use super::{MeshStore, to_recipients};
use crate::mesh::Recipient;
use crate::store::journal::clean;
use crate::store::record::access::{AccessRecord, AddedRecipient};
use crate::store::record::{self, name};
use crate::store::vault::Vault;
use crate::store::{JournalRecord, StoreError, recipients};

/// The differences between a store's recipients and the declared ones.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct AccessChanges {
    pub added: Vec<Recipient>,
    pub removed: Vec<Recipient>,
    /// Declared, but removed earlier and not readmitted.
    pub blocked: Vec<Recipient>,
}

impl AccessChanges {
    pub(super) fn of(vault: &Vault<'_>, declared: &[Recipient]) -> Result<Self, StoreError> {
        let changes = vault.recipient_changes(declared);
        let mut known = to_recipients(&vault.meta.recipients);
        // A store is created with its declared recipients, which the first command must still report.
        if known.len() > 1 && vault.head()?.commits == 0 {
            known.truncate(1);
        }
        let mut new = to_recipients(&changes.recipients);
        new.retain(|one| !has_key(&known, &one.key));
        let former = if new.is_empty() {
            Vec::new()
        } else {
            former_recipients(vault)?
        };
        let (blocked, added) = new.into_iter().partition(|one| has_key(&former, &one.key));
        Ok(Self {
            added,
            removed: to_recipients(&changes.removed),
            blocked,
        })
    }

    /// Whether a write leaves the recipients as they are.
    pub fn is_unchanged(&self) -> bool {
        self.added.is_empty() && self.removed.is_empty()
    }

    /// Unblocks the recipients with these keys.
    pub fn readmit(&mut self, recipients: &[Recipient]) {
        let readmitted = self
            .blocked
            .extract_if(.., |one| has_key(recipients, &one.key));
        self.added.extend(readmitted);
    }

    /// The declared recipients that are not blocked.
    pub fn allowed(&self, declared: &[Recipient]) -> Vec<Recipient> {
        let allowed = declared
            .iter()
            .filter(|one| !has_key(&self.blocked, &one.key));
        allowed.cloned().collect()
    }
}

pub(crate) fn has_key(recipients: &[Recipient], key: &str) -> bool {
    recipients.iter().any(|one| one.key.trim() == key.trim())
}

pub(super) fn access_record(vault: &Vault<'_>) -> Result<AccessRecord, StoreError> {
    Ok(vault.record(name::ACCESS)?.unwrap_or_default())
}

/// The keys that were removed and have not returned. Earlier versions of grid recorded them only in the journal.
pub(super) fn former_recipients(vault: &Vault<'_>) -> Result<Vec<Recipient>, StoreError> {
    let mut former = to_recipients(&access_record(vault)?.removed);
    vault.rows.scan(name::JOURNAL, &mut |name, row| {
        let record: JournalRecord = record::decode(name, &vault.decrypt_row(name, row)?)?;
        let removed = record.entry.taken_out.iter();
        for (name, key) in removed.filter_map(|text| text.rsplit_once(' ')) {
            if !has_key(&former, key) {
                former.push(Recipient {
                    name: name.to_owned(),
                    key: key.to_owned(),
                });
            }
        }
        Ok(())
    })?;
    let current = to_recipients(&vault.meta.recipients);
    former.retain(|one| !has_key(&current, &one.key));
    Ok(former)
}

impl MeshStore {
    pub(crate) fn access_changes(
        &mut self,
        declared: &[Recipient],
    ) -> Result<AccessChanges, StoreError> {
        self.read(|vault| AccessChanges::of(vault, declared))
    }

    /// Makes later writes apply `recipients`, and records `changes` for the next journal entry, which the caller
    /// must commit unless they are empty.
    pub(crate) fn declare_recipients(
        &mut self,
        recipients: &[Recipient],
        changes: &AccessChanges,
    ) -> Result<(), StoreError> {
        self.declared = recipients.to_vec();
        if changes.is_unchanged() {
            return Ok(());
        }
        self.write(|vault| {
            let entry = vault.head()?.journal.number.saturating_add(1);
            let mut record = access_record(vault)?;
            recipients::add(&mut record.removed, &changes.removed);
            // An interrupted command may have left additions without an entry.
            record.added.retain(|one| one.entry < entry);
            let added = changes.added.iter().map(|one| AddedRecipient {
                entry,
                name: clean(one.name.trim()),
                key: one.key.clone(),
            });
            record.added.extend(added);
            Ok(vault.plan_record(name::ACCESS, &record))
        })
    }

    pub(crate) fn added_recipients(&mut self) -> Result<Vec<AddedRecipient>, StoreError> {
        self.read(|vault| Ok(access_record(vault)?.added))
    }
}
