//! Finds the generated secrets with which the data in an archive may be encrypted.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use crate::compose::rules::data::is_data_server;
use crate::compose::{Composer, secrets_read_by};
use crate::data::archive::Entry;
use crate::mesh::Service;
use crate::ops::data::DataAccess;
use crate::provision::secrets::{may_encrypt, secret_digest};
use crate::store::State;
use crate::types::{Digest, SecretName};

/// The digests of the generated secrets that `service` reads, or a consumer of its `entry`.
pub(in crate::ops) fn digests(
    access: &DataAccess<'_>,
    state: &State,
    service: &Service,
    entry: &Entry,
) -> BTreeMap<SecretName, Digest> {
    let mesh = &access.loaded.mesh;
    if !mesh.secrets.keys().any(|name| may_encrypt(mesh, name)) {
        return BTreeMap::new();
    }
    let uses_entry = |user: &&Service| {
        let consumption = user.consumes.get(&service.name);
        user.name == service.name
            || consumption.is_some_and(|consumption| {
                !is_data_server(service)
                    || consumption.wants.database_of(&user.name) == Some(entry.name.as_str())
            })
    };
    let users = mesh.services.values().filter(uses_entry);
    let names = users.flat_map(|user| read_by(access, state, user));
    let digest = |name: SecretName| {
        let digest = secret_digest(&name, state.provisions.secrets.get(&name)?);
        Some((name, digest))
    };
    names
        .filter(|name| may_encrypt(mesh, name))
        .filter_map(digest)
        .collect()
}

fn read_by(access: &DataAccess<'_>, state: &State, service: &Service) -> BTreeSet<SecretName> {
    let machines = state.fleet.values();
    let notes: Vec<_> = machines.filter_map(|one| one.note(&service.name)).collect();
    if !notes.is_empty() {
        let names = notes.iter().flat_map(|note| note.secrets.keys());
        return names.cloned().collect();
    }
    // The service is revoked or unassigned, or an earlier release of grid has delivered it.
    let mesh = &access.loaded.mesh;
    let versions = Composer::new(mesh, Arc::clone(&access.sources)).versions;
    let declared = versions.get((mesh, &state.deployments.images), service, None);
    let names = declared.iter().flat_map(|one| secrets_read_by(mesh, one));
    names.cloned().collect()
}
