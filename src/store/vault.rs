//! Reads and updates the encrypted records in a backend's rows.

mod content_index;
mod parallel_scan;
mod plan;

use std::collections::{BTreeMap, BTreeSet, HashMap};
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
use super::recipients::to_recipients;
use super::record::secret::SecretRecord;
use super::record::{
    self, AuthoritiesRecord, HeadRecord, IdentityRecord, MachineRecord, Meta, ProvisionRecord,
    StoredRecipient, name,
};
use super::{
    BrokenLink, Change, Contents, Identity, IdentityError, JournalRecord, State, StoreError,
};
use crate::mesh::Recipient;
use crate::provision::ProvisionId;
use crate::state::manifest::Manifest;
use crate::state::{Release, former_inputs};
use crate::types::{Digest, NodeName, Secret, SecretName, ServiceName};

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

    pub fn get(&self, name: &str) -> Result<Option<Zeroizing<Vec<u8>>>, StoreError> {
        let row = self.rows.get(name)?;
        row.map(|row| self.decrypt_row(name, &row)).transpose()
    }

    /// Maps each record under `prefix` with `take`, which also gets the rest of the row name. The order is unspecified.
    fn all<K: Send, R: record::Versioned, T: Send>(
        &self,
        prefix: &str,
        parse_key: fn(&str) -> Option<K>,
        take: impl Fn(&K, R) -> Result<T, String> + Sync,
    ) -> Result<Vec<(K, T)>, StoreError> {
        let (data_key, path) = (&*self.data_key, self.path);
        parallel_scan::read_all(self.rows, prefix, |name, row| {
            let record = record::decode(name, &decrypt_row(data_key, path, name, row)?)?;
            let key = name.strip_prefix(prefix).and_then(parse_key);
            let key =
                key.ok_or_else(|| damaged(path, format!("{name} is not a valid record name")))?;
            let value = take(&key, record).map_err(|why| damaged(path, why))?;
            Ok((key, value))
        })
    }

    pub fn head(&self) -> Result<HeadRecord, StoreError> {
        self.record(name::HEAD)?
            .ok_or_else(|| damaged(self.path, "the record head is missing"))
    }

    fn load_secrets(
        &self,
        prefix: &str,
        expected: u64,
    ) -> Result<BTreeMap<SecretName, Secret>, StoreError> {
        let secrets = self.all(prefix, parse, |_, record: SecretRecord| {
            Ok(record.into_secret())
        })?;
        // A commit by an earlier grid resets the count, so only a shortfall is damage.
        let found = secrets.len();
        if u64::try_from(found).is_ok_and(|found| found < expected) {
            return Err(damaged(
                self.path,
                format!("found {found} of {expected} secrets"),
            ));
        }
        Ok(secrets.into_iter().collect())
    }

    pub fn load(&self) -> Result<State, StoreError> {
        let head = self.head()?;
        let mut state = State::new(self.meta.id(), self.meta.era);
        state.push = head.push;
        let provisions = self.all(
            name::PROVISIONS,
            provision_id,
            |id, record: ProvisionRecord| {
                let missing = || format!("the provision {id} has no generation");
                record.into_provision().ok_or_else(missing)
            },
        )?;
        for (id, provision) in provisions {
            state.provisions.insert(id, provision);
        }
        state.provisions.secrets = self.load_secrets(name::SECRETS, head.secrets)?;
        state.provisions.stored_secrets =
            self.load_secrets(name::STORED_SECRETS, head.stored_secrets)?;
        self.load_identities(&mut state)?;
        self.load_deployments(&mut state)?;
        let manifests = self.load_manifests()?;
        let machines = self.all(
            name::MACHINES,
            parse,
            |node: &NodeName, record: MachineRecord| {
                let manifest =
                    |digest: &Digest| manifests.get(&(node.to_string(), *digest)).cloned();
                let missing = || format!("a manifest of {node} is missing");
                record.into_machine(manifest).ok_or_else(missing)
            },
        )?;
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
        if let Some(record::CatalogRecord { chunks, .. }) = self.record(name::CATALOG)? {
            state.deployments.catalog = chunks;
        }
        if let Some(record::ImagesRecord { images, .. }) = self.record(name::IMAGES)? {
            state.deployments.images = images;
        }
        if let Some(record) = self.record::<record::MaintenanceRecord>(name::MAINTENANCE)? {
            state.deployments.maintenance = record.into_windows();
        }
        if let Some(record::DeployedRecord { document, .. }) = self.record(name::DEPLOYED)? {
            state.deployments.deployed = document;
        }
        if let Some(record::DataRecord { data, .. }) = self.record(name::DATA)? {
            state.deployments.data = data.records;
            state.deployments.health = data.health;
        }
        if let Some(record::DrainsRecord { drains, .. }) = self.record(name::DRAINS)? {
            state.deployments.drains = drains;
        }
        let deployment = |_: &ServiceName, record: record::DeploymentRecord| Ok(record.deployment);
        let services = self.all(name::DEPLOYMENTS, parse, deployment)?;
        state.deployments.services.extend(services);
        Ok(())
    }

    fn load_manifests(&self) -> Result<HashMap<(String, Digest), Arc<Release>>, StoreError> {
        let rows = self.all(name::MANIFESTS, manifest_id, |_, mut manifest: Manifest| {
            let mut former = Vec::new();
            for (name, service) in &mut manifest.services {
                former.extend(
                    former_inputs::source(name, service).map(|apply| (name.clone(), apply)),
                );
                service.files.pack();
            }
            Ok((manifest, former))
        })?;
        let former = rows.iter().flat_map(|(_, (_, former))| former);
        let scripts = self.contents(&former.filter_map(|(_, apply)| *apply).collect())?;
        let text = |apply: Option<Digest>| match apply {
            Some(digest) => str::from_utf8(scripts.get(&digest)?).ok(),
            None => Some(""),
        };
        let mut manifests = HashMap::new();
        for ((node, digest), (mut manifest, former)) in rows {
            for (name, apply) in former {
                if let Some((service, apply)) = manifest.services.get_mut(&name).zip(text(apply)) {
                    service.former_inputs = former_inputs::digest(apply, service.provides.as_ref());
                }
            }
            // Encryption authenticates the row name, so its digest need not be recomputed.
            manifests.insert((node, digest), Arc::new(Release::named(manifest, digest)));
        }
        Ok(manifests)
    }

    /// The stored ones among these contents.
    pub fn contents(&self, digests: &BTreeSet<Digest>) -> Result<Contents, StoreError> {
        let mut found = Contents::new();
        if digests.is_empty() {
            return Ok(found);
        }
        let names: Vec<String> = digests.iter().map(name::content).collect();
        for ((digest, name), row) in digests.iter().zip(&names).zip(self.rows.get_many(&names)?) {
            if let Some(row) = row {
                found.insert(*digest, Arc::new(self.decrypt_row(name, &row)?));
            }
        }
        Ok(found)
    }

    fn load_identities(&self, state: &mut State) -> Result<(), StoreError> {
        if let Some(record) = self.record::<AuthoritiesRecord>(name::AUTHORITIES)? {
            let missing = || damaged(self.path, "a certificate authority has an invalid key");
            let authorities = record.into_authorities().ok_or_else(missing)?;
            state.identities.set_authorities(authorities);
        }
        let identities = self.all(
            name::IDENTITIES,
            parse,
            |site: &NodeName, record: IdentityRecord| {
                let missing = || format!("the identity of {site} has no valid key");
                record.into_identity().ok_or_else(missing)
            },
        )?;
        for (site, identity) in identities {
            state.identities.insert(site, identity);
        }
        Ok(())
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

fn parse<K: std::str::FromStr>(text: &str) -> Option<K> {
    text.parse().ok()
}

fn manifest_id(text: &str) -> Option<(String, Digest)> {
    let (node, digest) = text.rsplit_once('/')?;
    Some((node.to_owned(), parse(digest)?))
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
    meta.key = data_key.wrap(&to_recipients(&meta.recipients))?;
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
