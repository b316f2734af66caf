//! Names the generated secrets that have changed since a backup. The restored data may be encrypted with them.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use jiff::Timestamp;

use super::Restore;
use crate::data::archive::Entry;
use crate::mesh::SecretSource;
use crate::ops::backup::directory::exports_near;
use crate::ops::backup::secrets::digests;
use crate::ops::backup::storage::Storage;
use crate::ops::data::{DataAccess, DataFailure};
use crate::provision::secrets::{GeneratedSecrets, secret_digest};
use crate::store::Identity;
use crate::types::{Digest, Secret, SecretName};

impl Restore<'_> {
    /// A problem for each changed secret. `file` is the archive, near which the store exports are searched.
    pub fn changed_secrets(
        &self,
        access: &DataAccess<'_>,
        (storage, file): (&Storage, &Path),
        identity: &Identity,
    ) -> Vec<DataFailure> {
        let mut changed = self.recorded_secrets(access);
        changed.retain(|name, digest| !self.has_secret(name, *digest));
        if changed.is_empty() {
            return Vec::new();
        }
        let (header, service) = (&self.archive.header, &self.control.service.name);
        let exports: Vec<_> = exports_near(storage, file, &header.mesh, header.time)
            .into_iter()
            .filter_map(|path| read_secrets(storage, path, identity))
            .collect();
        let describe = |(name, digest): (&SecretName, Digest)| {
            let mut exports = exports.iter();
            let export = exports.find(|(_, values)| {
                let value = values.get(name);
                value.is_some_and(|value| secret_digest(name, value) == digest)
            });
            let source = match export {
                Some((path, _)) => format!("the store export {} has", path.display()),
                None => "no store export near the archive has".to_owned(),
            };
            let change = match self.value_of(name) {
                Some(_) => "has changed since the backup",
                None => "is no longer declared or readable",
            };
            let cause = format!(
                "the secret {name} {change}, so restored data of {service} that was encrypted with it cannot be read; {source} its former value"
            );
            DataFailure::new(Some(service), cause)
        };
        changed.into_iter().map(describe).collect()
    }

    /// Those of the restored entries. Another environment has secrets of its own.
    fn recorded_secrets(&self, access: &DataAccess<'_>) -> BTreeMap<&SecretName, Digest> {
        // A machine records all secrets, since it cannot know which of them the consumers read.
        let of_machine = |entry: &Entry| {
            let all = self.archive.header.host.as_ref().map(|host| &host.secrets);
            let read = all.map(|_| digests(access, &self.state, self.control.service, entry));
            let names = read.into_iter().flat_map(BTreeMap::into_keys);
            names.filter_map(move |name| all?.get_key_value(&name))
        };
        let replacements = self.plan.replacements.iter();
        let entries = replacements.filter_map(|one| self.archive.header.entries.get(one.index));
        entries
            .filter(|entry| self.is_own_archive && !entry.is_empty)
            .flat_map(|entry| of_machine(entry).chain(&entry.secrets))
            .map(|(name, digest)| (name, *digest))
            .collect()
    }

    /// The operator may have kept the value as a secret of another kind or name.
    fn has_secret(&self, name: &SecretName, digest: Digest) -> bool {
        let others = self.control.mesh.secrets.keys();
        let mut values = [name].into_iter().chain(others);
        values.any(|other| {
            let value = self.value_of(other);
            value.is_some_and(|value| secret_digest(name, &value) == digest)
        })
    }

    fn value_of(&self, name: &SecretName) -> Option<Secret> {
        match self.control.mesh.secrets.get(name)? {
            SecretSource::Generated(_) => self.state.provisions.secrets.get(name).cloned(),
            _ => self.control.sources.secret(name).ok(),
        }
    }
}

/// `None` unless `path` is an export that `identity` opens.
fn read_secrets(
    storage: &Storage,
    path: PathBuf,
    identity: &Identity,
) -> Option<(PathBuf, GeneratedSecrets)> {
    let (export, _) = storage
        .open_export(&path, identity, Timestamp::now())
        .ok()?;
    let secrets = export.profile(identity).ok()?.state.provisions.secrets;
    Some((path, secrets))
}
