//! Translates a commit's changes into row writes and deletions.

use std::collections::BTreeSet;

use super::Vault;
use super::content_index::{self, ContentLog};
use crate::state::deployment::DeploymentUpdate;
use crate::state::sent::Machine;
use crate::store::backend::WriteBatch;
use crate::store::journal::Entry;
use crate::store::random::SystemRandom;
use crate::store::record::compression;
use crate::store::record::secret::SecretRecord;
use crate::store::record::{
    self, AuthoritiesRecord, DataAndHealth, DataRecord, HeadRecord, IdentityRecord, MachineRecord,
    ProvisionRecord, name,
};
use crate::store::{Change, StoreError, check_contents};
use crate::types::{Digest, NodeName};

/// Accumulates the rows of one commit. Later changes see the effects of earlier ones.
pub(super) struct Plan<'v, 'r> {
    vault: &'v Vault<'r>,
    log: &'v ContentLog,
    changed: WriteBatch,
    head: HeadRecord,
    /// The record `data`, if this commit has changed it.
    data: Option<DataAndHealth>,
}

impl<'v, 'r> Plan<'v, 'r> {
    /// The batch that applies `changes` and updates the head record.
    pub fn of(
        vault: &'v Vault<'r>,
        changes: &[Change],
        log: &'v ContentLog,
    ) -> Result<WriteBatch, StoreError> {
        check_contents(changes)?;
        let mut plan = Self {
            vault,
            log,
            changed: WriteBatch::new(),
            head: vault.head()?,
            data: None,
        };
        for change in changes {
            plan.add(change)?;
        }
        plan.head.commits = plan.head.commits.saturating_add(1);
        let head = record::encode(&plan.head);
        plan.put(name::HEAD.to_owned(), &head);
        Ok(plan.changed)
    }

    fn put(&mut self, name: String, plain: &[u8]) {
        let row = self.vault.data_key.encrypt(&name, plain, &mut SystemRandom);
        self.changed.insert(name, Some(row));
    }

    fn exists(&self, name: &str) -> Result<bool, StoreError> {
        match self.changed.get(name) {
            Some(row) => Ok(row.is_some()),
            None => self.vault.rows.contains(name),
        }
    }

    fn add(&mut self, change: &Change) -> Result<(), StoreError> {
        match change {
            Change::Push(number) => self.head.push = *number,
            Change::Provision(id, provision) => {
                let name = name::provision(id);
                if !self.exists(&name)? {
                    self.head.provisions = self.head.provisions.saturating_add(1);
                }
                self.put(name, &record::encode(&ProvisionRecord::from(provision)));
            }
            Change::Secret(secret, value) => {
                let name = format!("{}{secret}", name::SECRETS);
                if !self.exists(&name)? {
                    self.head.secrets = self.head.secrets.saturating_add(1);
                }
                self.put(name, &record::encode(&SecretRecord::of(value)));
            }
            Change::StoredSecret(secret, value) => {
                let name = format!("{}{secret}", name::STORED_SECRETS);
                if !self.exists(&name)? {
                    self.head.stored_secrets = self.head.stored_secrets.saturating_add(1);
                }
                self.put(name, &record::encode(&SecretRecord::of(value)));
            }
            Change::Authorities(authorities) => {
                self.head.authorities = u64::try_from(authorities.all().len()).unwrap_or(u64::MAX);
                let record = record::encode(&AuthoritiesRecord::of(authorities));
                self.put(name::AUTHORITIES.to_owned(), &record);
            }
            Change::Identity(site, identity) => {
                let name = name::identity(site);
                if !self.exists(&name)? {
                    self.head.identities = self.head.identities.saturating_add(1);
                }
                self.put(name, &record::encode(&IdentityRecord::from(identity)));
            }
            Change::ForgetIdentity(site) => {
                let name = name::identity(site);
                if self.exists(&name)? {
                    self.head.identities = self.head.identities.saturating_sub(1);
                }
                self.changed.insert(name, None);
            }
            Change::Machine(node, machine) => self.machine(node, machine)?,
            Change::ForgetMachine(node) => self.forget(node)?,
            Change::Content(digest, bytes) => {
                let name = name::content(digest);
                if !self.exists(&name)? {
                    self.put(name, bytes);
                }
            }
            Change::KeepContents(kept) => self.keep_contents(kept)?,
            Change::Deployments(update) => {
                self.deployments(update);
                self.data_and_health(update)?;
            }
            Change::Journal(entry) => self.journal(entry),
        }
        Ok(())
    }

    fn keep_contents(&mut self, kept: &BTreeSet<Digest>) -> Result<(), StoreError> {
        let is_garbage = |name: &String| {
            let digest = name.strip_prefix(name::CONTENTS).map(str::parse);
            digest.is_some_and(|digest| !digest.is_ok_and(|digest| kept.contains(&digest)))
        };
        let mut garbage = match self.update_content_index(kept)? {
            Some(known) => {
                let unused = known.iter().filter(|digest| !kept.contains(digest));
                unused.map(name::content).collect()
            }
            None => self.vault.rows.names(name::CONTENTS)?,
        };
        garbage.extend(self.changed.keys().cloned());
        garbage.retain(is_garbage);
        self.changed
            .extend(garbage.into_iter().map(|name| (name, None)));
        Ok(())
    }

    /// Replaces the index with `kept`. Returns the contents before this commit, if the previous index has them.
    fn update_content_index(
        &mut self,
        kept: &BTreeSet<Digest>,
    ) -> Result<Option<Vec<Digest>>, StoreError> {
        if !self.vault.rows.is_slow_to_list() {
            return Ok(None);
        }
        let previous = self.vault.get(name::CONTENT_INDEX)?;
        let (name, commits) = (name::CONTENT_INDEX.to_owned(), self.head.commits);
        match content_index::encode(kept, commits.saturating_add(1)) {
            Some(index) => self.put(name, &index),
            None if previous.is_some() => _ = self.changed.insert(name, None),
            None => {}
        }
        Ok(self
            .log
            .complete(previous.as_deref().map(Vec::as_slice), commits))
    }

    fn machine(&mut self, node: &NodeName, machine: &Machine) -> Result<(), StoreError> {
        let name = name::machine(node);
        if !self.exists(&name)? {
            self.head.machines = self.head.machines.saturating_add(1);
        }
        let (record, manifests) = MachineRecord::of(machine);
        self.put(name, &record::encode(&record));
        let wanted: BTreeSet<String> = manifests
            .iter()
            .map(|release| name::manifest(node, &release.digest()))
            .collect();
        self.drop_manifests(node, &wanted)?;
        for release in manifests {
            let name = name::manifest(node, &release.digest());
            if !self.exists(&name)? {
                self.put(name, &compression::pack(&release.canonical()));
            }
        }
        Ok(())
    }

    fn forget(&mut self, node: &NodeName) -> Result<(), StoreError> {
        let name = name::machine(node);
        if self.exists(&name)? {
            self.head.machines = self.head.machines.saturating_sub(1);
        }
        self.changed.insert(name, None);
        self.drop_manifests(node, &BTreeSet::new())
    }

    /// Deletes a machine's manifests except `wanted`.
    fn drop_manifests(
        &mut self,
        node: &NodeName,
        wanted: &BTreeSet<String>,
    ) -> Result<(), StoreError> {
        let prefix = name::manifests(node);
        let mut existing: BTreeSet<String> = self
            .changed
            .range(prefix.clone()..)
            .map(|(name, _)| name)
            .take_while(|name| name.starts_with(&prefix))
            .cloned()
            .collect();
        existing.extend(self.vault.rows.names(&prefix)?);
        for name in existing.difference(wanted) {
            self.changed.insert(name.clone(), None);
        }
        Ok(())
    }

    fn deployments(&mut self, update: &DeploymentUpdate) {
        let format = record::FORMAT;
        for (service, deployment) in update.services.clone() {
            let name = format!("{}{service}", name::DEPLOYMENTS);
            match deployment {
                Some(deployment) => {
                    let record = record::encode(&record::DeploymentRecord { format, deployment });
                    // Only compressed records have a size limit.
                    if record.len() <= crate::state::manifest::Manifest::MAX_BYTES {
                        self.put(name, &compression::pack(&record))
                    } else {
                        self.put(name, &record)
                    }
                }
                None => {
                    self.changed.insert(name, None);
                }
            }
        }
        if let Some(images) = update.images.clone() {
            self.put(
                name::IMAGES.to_owned(),
                &record::encode(&record::ImagesRecord { format, images }),
            );
        }
        if let Some(document) = update.deployed.clone() {
            self.put(
                name::DEPLOYED.to_owned(),
                &record::encode(&record::DeployedRecord { format, document }),
            );
        }
        match update.maintenance.clone() {
            Some(windows) if windows.is_empty() => {
                self.changed.insert(name::MAINTENANCE.to_owned(), None);
            }
            Some(windows) => self.put(
                name::MAINTENANCE.to_owned(),
                &record::encode(&record::MaintenanceRecord::of(windows)),
            ),
            None => {}
        }
        match update.drains.clone() {
            Some(drains) if drains.is_empty() => {
                self.changed.insert(name::DRAINS.to_owned(), None);
            }
            Some(drains) => self.put(
                name::DRAINS.to_owned(),
                &record::encode(&record::DrainsRecord { format, drains }),
            ),
            None => {}
        }
        if let Some(chunks) = update.catalog.clone() {
            self.put(
                name::CATALOG.to_owned(),
                &record::encode(&record::CatalogRecord { format, chunks }),
            );
        }
    }

    /// The two share a record, so a change of one keeps the other.
    fn data_and_health(&mut self, update: &DeploymentUpdate) -> Result<(), StoreError> {
        if update.data.is_none() && update.health.is_none() {
            return Ok(());
        }
        let earlier = match self.data.take() {
            Some(changed) => changed,
            None => {
                let stored: Option<DataRecord> = self.vault.record(name::DATA)?;
                stored.map(|stored| stored.data).unwrap_or_default()
            }
        };
        let data = DataAndHealth {
            records: update.data.clone().map_or(earlier.records, |data| *data),
            health: update.health.clone().unwrap_or(earlier.health),
        };
        let changed = DataRecord {
            format: record::FORMAT,
            data,
        };
        self.put(name::DATA.to_owned(), &record::encode(&changed));
        self.data = Some(changed.data);
        Ok(())
    }

    fn journal(&mut self, entry: &Entry) {
        let (head, bytes) = self.head.journal.chain(entry.clone());
        self.head.journal = head;
        self.put(name::journal(head.number), &bytes);
    }
}
