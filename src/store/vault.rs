//! Reads and updates the encrypted records in a backend's rows.

mod content_index;
mod parallel_scan;
mod plan;

use std::collections::HashMap;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use zeroize::Zeroizing;

pub(super) use self::content_index::ContentLog;
use self::plan::Plan;
use super::backend::{Rows, WriteBatch};
use super::cipher::DataKey;
use super::error::damaged;
use super::journal::ChainVerifier;
use super::random::SystemRandom;
use super::recipients::RecipientChanges;
use super::record::secret::SecretRecord;
use super::record::{
    self, AuthoritiesRecord, HeadRecord, IdentityRecord, MachineRecord, Meta, ProvisionRecord,
    StoredRecipient, name,
};
use super::{BrokenLink, Change, Identity, IdentityError, JournalRecord, State, StoreError};
use crate::mesh::Recipient;
use crate::provision::ProvisionId;
use crate::state::Release;
use crate::state::manifest::Manifest;
use crate::types::{Digest, NodeName, ServiceName};

/// The number of journal rows held in memory at once.
const JOURNAL_BATCH: usize = 32;

/// A decrypted data key, reusable while the wrapped key in `meta` is unchanged.
#[derive(Debug)]
pub(super) struct KeyCache {
    pub meta: Meta,
    /// See [`Vault::opened_by`].
    pub opened_by: String,
    data_key: Arc<DataKey>,
}

/// A backend's rows together with the key that decrypts them.
pub(super) struct Vault<'a> {
    pub rows: &'a dyn Rows,
    pub data_key: Arc<DataKey>,
    pub meta: Meta,
    /// The identity's public key that matched a recipient.
    pub opened_by: String,
    /// The store directory, for error messages.
    pub path: &'a Path,
}

impl<'a> Vault<'a> {
    /// Decrypts the data key with `identity`, unless the cached one is still valid, and authenticates `meta`.
    pub fn open(
        rows: &'a dyn Rows,
        path: &'a Path,
        identity: &Identity,
        key_cache: Option<&KeyCache>,
    ) -> Result<Self, StoreError> {
        let row = rows.get(name::META)?;
        let row = row.ok_or_else(|| damaged(path, "the database is empty"))?;
        let meta: Meta = record::decode(name::META, &row)?;
        let (data_key, opened_by) = match key_cache {
            Some(key_cache) if key_cache.meta.key == meta.key => {
                (Arc::clone(&key_cache.data_key), key_cache.opened_by.clone())
            }
            _ => {
                let unwrapped = DataKey::unwrap(&meta.key, identity);
                let (data_key, opened_by) = unwrapped.map_err(|e| match e {
                    IdentityError::NotForUs { identity } => StoreError::SealedForOthers {
                        path: path.to_owned(),
                        recipients: meta.recipients.iter().map(describe).collect(),
                        identity,
                    },
                    other => damaged(path, format!("failed to decrypt the data key: {other}")),
                })?;
                (Arc::new(data_key), opened_by)
            }
        };
        if data_key
            .decrypt(&meta.associated_data(), &meta.seal)
            .is_err()
        {
            return Err(damaged(path, "the record meta was modified"));
        }
        Ok(Self {
            rows,
            data_key,
            meta,
            opened_by,
            path,
        })
    }

    pub fn key_cache(&self) -> KeyCache {
        KeyCache {
            meta: self.meta.clone(),
            opened_by: self.opened_by.clone(),
            data_key: Arc::clone(&self.data_key),
        }
    }

    pub fn decrypt_row(&self, name: &str, row: &[u8]) -> Result<Zeroizing<Vec<u8>>, StoreError> {
        decrypt_row(&self.data_key, self.path, name, row)
    }

    fn get(&self, name: &str) -> Result<Option<Zeroizing<Vec<u8>>>, StoreError> {
        let row = self.rows.get(name)?;
        row.map(|row| self.decrypt_row(name, &row)).transpose()
    }

    /// Maps each record under `prefix` with `take`, which also gets the rest of the row name. The order is unspecified.
    fn all<R: record::Versioned, T: Send>(
        &self,
        prefix: &str,
        take: impl Fn(&str, R) -> Result<T, StoreError> + Sync,
    ) -> Result<Vec<T>, StoreError> {
        let (data_key, path) = (&*self.data_key, self.path);
        parallel_scan::read_all(self.rows, prefix, |name, row| {
            let plain = decrypt_row(data_key, path, name, row)?;
            let rest = name.strip_prefix(prefix).unwrap_or(name);
            take(rest, record::decode(name, &plain)?)
        })
    }

    pub fn head(&self) -> Result<HeadRecord, StoreError> {
        let plain = self.get(name::HEAD)?;
        let plain = plain.ok_or_else(|| damaged(self.path, "the record head is missing"))?;
        record::decode(name::HEAD, &plain)
    }

    pub fn load(&self) -> Result<State, StoreError> {
        let head = self.head()?;
        let mut state = State::new(self.meta.id(), self.meta.era);
        state.push = head.push;
        let path = self.path;
        let invalid_name = |prefix: &str, rest: &str| {
            damaged(path, format!("{prefix}{rest} is not a valid record name"))
        };
        let provisions = self.all(name::PROVISIONS, |rest, record: ProvisionRecord| {
            let id = provision_id(rest).ok_or_else(|| invalid_name(name::PROVISIONS, rest))?;
            let provision = record.into_provision();
            let missing = || damaged(path, format!("the provision {id} has no generation"));
            Ok((id.clone(), provision.ok_or_else(missing)?))
        })?;
        for (id, provision) in provisions {
            state.provisions.insert(id, provision);
        }
        let secrets = self.all(name::SECRETS, |rest, record: SecretRecord| {
            let secret = rest
                .parse()
                .map_err(|_| invalid_name(name::SECRETS, rest))?;
            Ok((secret, record.into_secret()))
        })?;
        state.provisions.secrets = secrets.into_iter().collect();
        // A commit by grid 0.1.0 resets this count, so only a shortfall is damage.
        let (found, expected) = (state.provisions.secrets.len(), head.secrets);
        if u64::try_from(found).is_ok_and(|found| found < expected) {
            return Err(damaged(
                path,
                format!("found {found} of {expected} secrets"),
            ));
        }
        self.load_identities(&mut state)?;
        self.load_deployments(&mut state)?;
        let manifests: HashMap<String, Arc<Release>> = self
            .all(name::MANIFESTS, |rest, mut manifest: Manifest| {
                for service in manifest.services.values_mut() {
                    service.files.pack();
                }
                // Encryption authenticates the row name, so its digest need not be recomputed.
                let digest = rest.rsplit_once('/').map(|(_, digest)| digest.parse());
                let Some(Ok(digest)) = digest else {
                    return Err(invalid_name(name::MANIFESTS, rest));
                };
                Ok((rest.to_owned(), Arc::new(Release::named(manifest, digest))))
            })?
            .into_iter()
            .collect();
        let machines = self.all(name::MACHINES, |rest, record: MachineRecord| {
            let node = NodeName::new(rest).map_err(|_| invalid_name(name::MACHINES, rest))?;
            let manifest = |digest: &Digest| manifests.get(&format!("{node}/{digest}")).cloned();
            let machine = record.into_machine(manifest);
            let missing = || damaged(path, format!("a manifest of {node} is missing"));
            let machine = machine.ok_or_else(missing)?;
            Ok((node, machine))
        })?;
        state.fleet.extend(machines);
        for (what, found, expected) in [
            ("provisions", state.provisions.len(), head.provisions),
            ("machines", state.fleet.len(), head.machines),
            (
                "identities",
                state.identities.iter().count(),
                head.identities,
            ),
            (
                "authorities",
                state.identities.authorities().all().len(),
                head.authorities,
            ),
        ] {
            if u64::try_from(found) != Ok(expected) {
                return Err(damaged(
                    self.path,
                    format!("found {found} of {expected} {what}"),
                ));
            }
        }
        Ok(state)
    }

    fn load_deployments(&self, state: &mut State) -> Result<(), StoreError> {
        let path = self.path;
        if let Some(plain) = self.get(name::CATALOG)? {
            state.deployments.catalog =
                record::decode::<record::CatalogRecord>(name::CATALOG, &plain)?.chunks;
        }
        if let Some(plain) = self.get(name::DATA)? {
            state.deployments.data = record::decode::<record::DataRecord>(name::DATA, &plain)?.data;
        }
        if let Some(plain) = self.get(name::DRAINS)? {
            state.deployments.drains =
                record::decode::<record::DrainsRecord>(name::DRAINS, &plain)?.drains;
        }
        let services = self.all(
            name::DEPLOYMENTS,
            |rest, record: record::DeploymentRecord| {
                let invalid = format!("{}{rest} is not a valid record name", name::DEPLOYMENTS);
                Ok((
                    ServiceName::new(rest).map_err(|_| damaged(path, invalid))?,
                    record.deployment,
                ))
            },
        )?;
        state.deployments.services.extend(services);
        Ok(())
    }

    fn load_identities(&self, state: &mut State) -> Result<(), StoreError> {
        let path = self.path;
        if let Some(plain) = self.get(name::AUTHORITIES)? {
            let record: AuthoritiesRecord = record::decode(name::AUTHORITIES, &plain)?;
            let missing = || damaged(path, "a certificate authority has an invalid key");
            let authorities = record.into_authorities().ok_or_else(missing)?;
            state.identities.set_authorities(authorities);
        }
        let identities = self.all(name::IDENTITIES, |rest, record: IdentityRecord| {
            let invalid_name = || {
                damaged(
                    path,
                    format!("{}{rest} is not a valid record name", name::IDENTITIES),
                )
            };
            let site = NodeName::new(rest).map_err(|_| invalid_name())?;
            let missing = || damaged(path, format!("the identity of {rest} has no valid key"));
            Ok((site, record.into_identity().ok_or_else(missing)?))
        })?;
        for (site, identity) in identities {
            state.identities.insert(site, identity);
        }
        Ok(())
    }

    pub fn content(&self, digest: &Digest) -> Result<Option<Zeroizing<Vec<u8>>>, StoreError> {
        self.get(&name::content(digest))
    }

    /// An optional record that is not part of [`State`].
    pub fn record<R: record::Versioned>(&self, name: &str) -> Result<Option<R>, StoreError> {
        let plain = self.get(name)?;
        plain.map(|plain| record::decode(name, &plain)).transpose()
    }

    /// The row that replaces such a record.
    pub fn plan_record(&self, name: &str, record: &impl record::Versioned) -> WriteBatch {
        let row = self
            .data_key
            .encrypt(name, &record::encode(record), &mut SystemRandom);
        WriteBatch::from([(name.to_owned(), Some(row))])
    }

    pub fn journal(&self, last: usize) -> Result<Vec<JournalRecord>, StoreError> {
        let end = self.head()?.journal.number;
        let last = u64::try_from(last.min(JournalRecord::MAX_LISTED)).unwrap_or(0);
        let names: Vec<String> = (end.saturating_sub(last)..end)
            .map(|before| name::journal(before.saturating_add(1)))
            .collect();
        let mut records = Vec::new();
        for names in names.chunks(JOURNAL_BATCH) {
            for (name, row) in names.iter().zip(self.rows.get_many(names)?) {
                let row =
                    row.ok_or_else(|| damaged(self.path, format!("the record {name} is missing")))?;
                records.push(record::decode(name, &self.decrypt_row(name, &row)?)?);
            }
        }
        Ok(records)
    }

    pub fn check_journal(&self) -> Result<Option<BrokenLink>, StoreError> {
        let mut verifier = ChainVerifier::of(self.meta.id());
        let mut broken = None;
        self.rows.scan(name::JOURNAL, &mut |name, row| {
            if broken.is_none() {
                broken = verifier.step(&self.decrypt_row(name, row)?).err();
            }
            Ok(())
        })?;
        match broken {
            Some(broken) => Ok(Some(broken)),
            None => Ok(verifier.end(self.head()?.journal)),
        }
    }

    /// The batch for `changes`. Also updates `head`, and `meta` if recipients were added.
    pub fn plan(
        &self,
        changes: &[Change],
        declared: &[Recipient],
        log: &ContentLog,
    ) -> Result<WriteBatch, StoreError> {
        let mut changed = Plan::of(self, changes, log)?;
        if let Some(meta) = self.recipient_changes(declared).added_to(&self.meta) {
            let meta = record::encode(&authenticated_meta(meta, &self.data_key)?);
            changed.insert(name::META.to_owned(), Some(meta.to_vec()));
        }
        Ok(changed)
    }

    pub fn recipient_changes(&self, declared: &[Recipient]) -> RecipientChanges {
        RecipientChanges::of(&self.meta, &self.opened_by, declared)
    }

    /// Generates a new data key for the remaining recipients.
    pub fn rekey(&self, changes: &RecipientChanges) -> Result<Rekey, StoreError> {
        if changes.recipients.is_empty() {
            return Err(StoreError::Wrap {
                why: "no recipients would remain: add your key to `recipients`".to_owned(),
            });
        }
        let new = DataKey::generate(&mut SystemRandom);
        let meta = record::encode(&authenticated_meta(changes.applied_to(&self.meta), &new)?);
        Ok(Rekey {
            old: Arc::clone(&self.data_key),
            new,
            meta: meta.to_vec(),
            path: self.path.to_owned(),
        })
    }
}

/// Re-encrypts rows with a new data key.
pub(super) struct Rekey {
    old: Arc<DataKey>,
    new: DataKey,
    /// The `meta` row for the new key.
    meta: Vec<u8>,
    path: PathBuf,
}

impl Rekey {
    pub fn row(&self, name: &str, row: &[u8]) -> Result<Vec<u8>, StoreError> {
        if name == name::META {
            return Ok(self.meta.clone());
        }
        let plain = decrypt_row(&self.old, &self.path, name, row)?;
        Ok(self.new.encrypt(name, &plain, &mut SystemRandom))
    }
}

fn decrypt_row(
    data_key: &DataKey,
    path: &Path,
    name: &str,
    row: &[u8],
) -> Result<Zeroizing<Vec<u8>>, StoreError> {
    let opened = data_key.decrypt(name, row);
    opened.map_err(|_| damaged(path, format!("the record {name} failed to decrypt")))
}

fn describe(recipient: &StoredRecipient) -> String {
    format!("{} {}", recipient.name, recipient.key)
}

fn provision_id(text: &str) -> Option<ProvisionId> {
    let (provider, consumer) = text.split_once('/')?;
    Some(ProvisionId {
        provider: ServiceName::new(provider).ok()?,
        consumer: ServiceName::new(consumer).ok()?,
    })
}

/// Wraps the data key for the recipients in `meta` and authenticates the result.
pub(super) fn authenticated_meta(mut meta: Meta, data_key: &DataKey) -> Result<Meta, StoreError> {
    let recipients: Vec<Recipient> = meta
        .recipients
        .iter()
        .map(|recipient| Recipient {
            name: recipient.name.clone(),
            key: recipient.key.clone(),
        })
        .collect();
    meta.key = data_key.wrap(&recipients)?;
    meta.seal = data_key.encrypt(&meta.associated_data(), &[], &mut SystemRandom);
    Ok(meta)
}

/// The rows of a new store.
pub(super) fn new_rows(
    meta: Meta,
    data_key: &DataKey,
) -> Result<Vec<(String, Vec<u8>)>, StoreError> {
    let head = record::encode(&HeadRecord::initial(meta.id()));
    let meta = record::encode(&authenticated_meta(meta, data_key)?).to_vec();
    let head = data_key.encrypt(name::HEAD, &head, &mut SystemRandom);
    Ok(vec![
        (name::META.to_owned(), meta),
        (name::HEAD.to_owned(), head),
    ])
}

#[cfg(test)]
mod tests;
