//! Checks, exports, imports and migrates a store. These work on rows, so they cover every record type.

use std::io::Write;
use std::path::Path;

use jiff::Timestamp;

use super::access::{access_record, former_recipients, has_key};
use super::{MeshStore, counters, to_recipients};
use crate::mesh::Recipient;
use crate::store::backend::Rows as _;
use crate::store::error::damaged;
use crate::store::export::{self, Export};
use crate::store::recipients::{self, RecipientChanges};
use crate::store::record::owner::{OwnerRecord, StoreOwner};
use crate::store::record::{self, Meta, name};
use crate::store::vault::{self, Vault};
use crate::store::{Identity, Objects, StoreError};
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
        if name == name::META || vault.data_key.decrypt(name, row).is_ok() {
            Ok(())
        } else {
            Err(damaged(
                vault.path,
                format!("the record {} failed to decrypt", name.escape_debug()),
            ))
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
        Self::start_era(Self::read(path, identity)?, path, identity, now)
    }

    /// Like [`Self::open`], for an export in a bucket.
    pub(crate) fn open_object(
        objects: &Objects,
        path: &Path,
        identity: &Identity,
        now: Timestamp,
    ) -> Result<(Self, StoreSummary), StoreError> {
        Self::start_era(
            Self::read_object(objects, path, identity)?,
            path,
            identity,
            now,
        )
    }

    fn start_era(
        mut export: Self,
        path: &Path,
        identity: &Identity,
        now: Timestamp,
    ) -> Result<(Self, StoreSummary), StoreError> {
        let in_export = |error| match error {
            StoreError::Damaged { why, .. } => export::invalid(path, why),
            other => other,
        };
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

    /// Re-encrypts the rows without the `former` recipients, and returns those that the export had. The data key
    /// changes in any case, because recipients that were added after the export know the old one.
    fn exclude(
        &mut self,
        identity: &Identity,
        former: &[Recipient],
    ) -> Result<Vec<Recipient>, StoreError> {
        let vault = Vault::open(&*self, &self.path, identity, None)?;
        let all = vault.meta.recipients.iter().cloned();
        let (removed, kept): (Vec<_>, Vec<_>) =
            all.partition(|one| one.key != vault.opened_by && has_key(former, &one.key));
        let has_creator = kept.first() == vault.meta.recipients.first();
        let changes = RecipientChanges {
            recipients: kept,
            all_are_named: vault.meta.all_are_named || !has_creator,
            removed,
            writer_is_undeclared: false,
        };
        let rekey = vault.rekey(&changes)?;
        for name in self.names("")? {
            let row = rekey.row(&name, &self.get(&name)?.unwrap_or_default())?;
            self.insert(&name, &row)?;
        }
        Ok(to_recipients(&changes.removed))
    }

    fn label(
        &mut self,
        identity: &Identity,
        owner: &StoreOwner,
        former: &[Recipient],
    ) -> Result<(), StoreError> {
        let vault = Vault::open(&*self, &self.path, identity, None)?;
        let mut rows = vault.plan_record(name::OWNER, &OwnerRecord::of(owner));
        if !former.is_empty() {
            let mut access = access_record(&vault)?;
            recipients::add(&mut access.removed, former);
            rows.extend(vault.plan_record(name::ACCESS, &access));
        }
        rows.into_iter()
            .try_for_each(|(name, row)| self.insert(&name, &row.unwrap_or_default()))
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

    /// Like [`Self::export`], to the stream that `path` names.
    pub(crate) fn export_to(&mut self, path: &Path, output: impl Write) -> Result<(), StoreError> {
        self.read(|vault| {
            verify(vault)?;
            export::write_to(vault, path, output)
        })
    }

    /// Whether the export at `path`, if there is one, has nothing that this store lacks.
    pub(crate) fn supersedes_export(&mut self, path: &Path) -> Result<bool, StoreError> {
        if !export::exists(path) {
            return Ok(true);
        }
        let identity = self.identity.clone();
        let Ok(export) = Export::read(path, &identity) else {
            return Ok(false);
        };
        let Ok(copy) = Vault::open(&export, path, &identity, None) else {
            return Ok(false);
        };
        self.read(|vault| is_contained_in(&copy, vault))
    }

    /// Whether an import would lose nothing.
    pub(crate) fn is_replaceable_by(&mut self, export: &Export) -> Result<bool, StoreError> {
        let source = Vault::open(export, &export.path, &self.identity, None)?;
        self.loses_nothing_to(&source)
    }

    /// A damaged journal hides only the removals of earlier versions of grid.
    pub(crate) fn former_recipients(&mut self) -> Result<Vec<Recipient>, StoreError> {
        self.read(|vault| match former_recipients(vault) {
            Err(error) if error.backend().is_none() => {
                let mut former = to_recipients(&access_record(vault)?.removed);
                let current = to_recipients(&vault.meta.recipients);
                former.retain(|one| !has_key(&current, &one.key));
                Ok(former)
            }
            result => result,
        })
    }

    /// Replaces the store with an export. The `former` recipients stay removed; returns those that the export had.
    pub(crate) fn import(
        &mut self,
        export: &mut Export,
        owner: &StoreOwner,
        former: &[Recipient],
    ) -> Result<Vec<Recipient>, StoreError> {
        let excluded = export.exclude(&self.identity, former)?;
        export.label(&self.identity, owner, former)?;
        let source = Vault::open(&*export, &export.path, &self.identity, None)?;
        self.replace_with(&source)?;
        Ok(excluded)
    }

    /// Copies the store to `destination`, verifies the copy, and makes this one read-only. Both must be locked. An
    /// interrupted migration can be repeated.
    pub(crate) fn migrate(&mut self, destination: &mut Self) -> Result<StoreSummary, StoreError> {
        let session = self.begin_writing()?;
        let source = self.vault(&*session)?;
        let summary = verify(&source)?;
        if !destination.loses_nothing_to(&source)? {
            let path = destination.path().to_owned();
            return Err(StoreError::Exists { path });
        }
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

    /// Whether this store is missing, or is an earlier copy of `source`.
    fn loses_nothing_to(&mut self, source: &Vault<'_>) -> Result<bool, StoreError> {
        match self.read(|current| is_contained_in(current, source)) {
            Err(StoreError::Missing { .. }) => Ok(true),
            Err(StoreError::Damaged { .. } | StoreError::SealedForOthers { .. }) => Ok(false),
            result => result,
        }
    }

    fn replace_with(&mut self, source: &Vault<'_>) -> Result<(), StoreError> {
        (self.key_cache, self.cached_state) = (None, None);
        self.backend.replace(source.rows, &counters(source)?)
    }
}
