//! Checks, exports, imports and migrates a store. These work on rows, so they cover every record type.

use std::path::Path;

use jiff::Timestamp;

use super::{MeshStore, counters};
use crate::store::error::damaged;
use crate::store::export::{self, Export};
use crate::store::record::{self, Meta, name};
use crate::store::vault::{self, Vault};
use crate::store::{Identity, StoreError};
use crate::types::Era;

/// The contents of a verified store.
#[derive(Debug, Clone, PartialEq, Eq, serde::Serialize, schemars::JsonSchema)]
pub(crate) struct StoreSummary {
    /// The store's id.
    pub id: String,
    /// The number of the last push.
    pub push: u64,
    /// The number of machines.
    pub machines: u64,
    /// The number of accounts.
    pub accounts: u64,
    /// The number of journal entries.
    pub journal: u64,
    /// The number of records of all types.
    pub records: u64,
    /// The size of all records.
    pub bytes: u64,
}

/// Authenticates every row, loads the state and verifies the journal.
fn verify(vault: &Vault<'_>) -> Result<StoreSummary, StoreError> {
    let (mut records, mut bytes) = (0, 0);
    vault.rows.scan("", &mut |name, row| {
        records += 1;
        bytes += row.len() as u64;
        match name == name::META || vault.data_key.decrypt(name, row).is_ok() {
            true => Ok(()),
            false => Err(damaged(
                vault.path,
                format!("the record {} failed to decrypt", name.escape_debug()),
            )),
        }
    })?;
    vault.load()?;
    if let Some(link) = vault.check_journal()? {
        return Err(damaged(
            vault.path,
            format!("journal entry {} {}", link.number, link.why),
        ));
    }
    let head = vault.head()?;
    Ok(StoreSummary {
        id: vault.meta.id().to_string(),
        push: head.push,
        machines: head.machines,
        accounts: head.provisions,
        journal: head.journal.number,
        records,
        bytes,
    })
}

/// Whether `copy` is the same store as `original`, and has recorded nothing that `original` lacks.
fn is_contained_in(copy: &Vault<'_>, original: &Vault<'_>) -> Result<bool, StoreError> {
    let head = copy.head()?;
    let name = name::journal(head.journal.number);
    let entry = |vault: &Vault<'_>| {
        let row = vault.rows.get(&name)?;
        Ok::<_, StoreError>(row.and_then(|row| vault.data_key.decrypt(&name, &row).ok()))
    };
    Ok(copy.meta.id() == original.meta.id()
        && head.commits <= original.head()?.commits
        && entry(copy)? == entry(original)?)
}

impl Export {
    /// Reads and verifies an export. The copy starts a new era, which tells its future generations from any that the
    /// original minted after the export.
    pub(crate) fn open(
        path: &Path,
        identity: &Identity,
        now: Timestamp,
    ) -> Result<(Self, StoreSummary), StoreError> {
        let in_export = |error| match error {
            StoreError::Damaged { why, .. } => export::invalid(path, why),
            other => other,
        };
        let mut export = Self::read(path, identity)?;
        let vault = Vault::open(&export, path, identity, None).map_err(in_export)?;
        let summary = verify(&vault).map_err(in_export)?;
        let era = Era(u64::try_from(now.as_second())
            .unwrap_or(0)
            .max(vault.meta.era.0.saturating_add(1)));
        let meta = vault::authenticated_meta(
            Meta {
                era,
                ..vault.meta.clone()
            },
            &vault.data_key,
        )?;
        export.insert(name::META, &record::encode(&meta))?;
        Ok((export, summary))
    }
}

impl MeshStore {
    pub(crate) fn check(&mut self) -> Result<StoreSummary, StoreError> {
        self.read(verify)
    }

    /// Writes one verified snapshot to `path`, so that a damaged store never replaces a good backup.
    pub(crate) fn export(&mut self, path: &Path) -> Result<StoreSummary, StoreError> {
        self.read(|vault| {
            let summary = verify(vault)?;
            export::write(vault, path)?;
            Ok(summary)
        })
    }

    /// Replaces the store with an export. Without `force`, fails with [`StoreError::Exists`] if that would lose data.
    pub(crate) fn import(&mut self, export: &Export, force: bool) -> Result<(), StoreError> {
        let source = Vault::open(export, &export.path, &self.identity, None)?;
        if !force {
            self.check_replaceable_by(&source)?;
        }
        self.replace_with(&source)
    }

    /// Copies the store to `destination`, verifies the copy, and makes this one read-only. Both must be locked. An
    /// interrupted migration can be repeated.
    pub(crate) fn migrate(&mut self, destination: &mut Self) -> Result<StoreSummary, StoreError> {
        let session = self.begin_writing()?;
        let source = self.vault(&*session)?;
        let summary = verify(&source)?;
        destination.check_replaceable_by(&source)?;
        destination.replace_with(&source)?;
        if destination.check()? != summary {
            return Err(damaged(
                destination.backend.path(),
                "the copy differs from the original",
            ));
        }
        let counters = counters(&source)?;
        let path = destination.backend.path();
        // A URL has no canonical form.
        let path = path.canonicalize().unwrap_or_else(|_| path.to_owned());
        session.retire(&counters, &path.to_string_lossy())?;
        Ok(summary)
    }

    fn check_replaceable_by(&mut self, source: &Vault<'_>) -> Result<(), StoreError> {
        match self.read(|current| is_contained_in(current, source)) {
            Ok(true) | Err(StoreError::Missing { .. }) => Ok(()),
            Ok(false) | Err(StoreError::Damaged { .. } | StoreError::SealedForOthers { .. }) => {
                Err(StoreError::Exists {
                    path: self.backend.path().to_owned(),
                })
            }
            Err(error) => Err(error),
        }
    }

    fn replace_with(&mut self, source: &Vault<'_>) -> Result<(), StoreError> {
        (self.key_cache, self.cached_state) = (None, None);
        self.backend.replace(source.rows, &counters(source)?)
    }
}
