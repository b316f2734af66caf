//! Validates the options that give an outside account the database of a service.

use std::collections::BTreeSet;

use super::select::AccountError;
use crate::kinds::{Access, DatabaseAccess};
use crate::mesh::Mesh;
use crate::provision::{ProvisionId, Provisions};
use crate::types::ServiceName;

/// The options of `grid issue`.
pub(crate) struct IssueOptions<'a> {
    pub outside: bool,
    pub database: Option<&'a str>,
    pub access: Option<Access>,
}

impl IssueOptions<'_> {
    /// The database and access of the account after the command. An option that is not given stays as it is.
    pub(super) fn resolve(
        &self,
        mesh: &Mesh,
        provisions: &Provisions,
        id: &ProvisionId,
    ) -> Result<Option<DatabaseAccess>, AccountError> {
        let provision = provisions.get(&id.provider, &id.consumer);
        let stored = provision.and_then(|it| it.shared_database.as_ref());
        let Some(access) = self.access else {
            return Ok(stored.cloned());
        };
        if mesh.declares(&id.provider, &id.consumer) {
            return Err(AccountError::NotOutside(id.clone()));
        }
        let service = mesh.services.get(&id.provider);
        let provides = service.and_then(|service| service.provides.as_ref());
        if provides.is_none_or(|it| it.provider.default_wants().sql().is_none()) {
            return Err(AccountError::NotSql(id.provider.clone()));
        }
        let name = self.database.or(stored.map(DatabaseAccess::database));
        let name = name.ok_or_else(|| AccountError::NoDatabase(id.clone()))?;
        let used = used_databases(mesh, provisions, &id.provider);
        match DatabaseAccess::new(name, access) {
            Some(shared) if used.contains(name) => Ok(Some(shared)),
            _ => Err(AccountError::UnusedDatabase(
                id.provider.clone(),
                name.to_owned(),
                used,
            )),
        }
    }
}

/// The SQL databases of the assigned consumers that are not revoked.
fn used_databases(
    mesh: &Mesh,
    provisions: &Provisions,
    provider: &ServiceName,
) -> BTreeSet<String> {
    let databases = mesh.services.keys().filter_map(|consumer| {
        let wants = mesh.consumption(provider, consumer)?.wants.sql()?;
        let provision = provisions.get(provider, consumer);
        let is_open = provision.is_none_or(|it| !it.is_revoked());
        is_open.then(|| wants.database_of(consumer).to_owned())
    });
    databases.collect()
}

/// Says why the account `id` stays closed after a push, although it is not revoked.
pub(crate) fn closed_account_note(
    mesh: &Mesh,
    provisions: &Provisions,
    id: &ProvisionId,
) -> Option<String> {
    let ProvisionId { provider, consumer } = id;
    let provision = provisions.get(provider, consumer)?;
    if provision.is_revoked() || mesh.consumption(provider, consumer).is_some() {
        return None;
    }
    if let Some(shared) = &provision.shared_database {
        let name = shared.database();
        let is_used = used_databases(mesh, provisions, provider).contains(name);
        return (!is_used)
            .then(|| format!("{id} is open only while a service uses database {name}"));
    }
    (!provision.by_hand && mesh.declares(provider, consumer)).then(|| {
        format!(
            "{id} opens once {consumer} is assigned to a machine: `grid assign {consumer} NODE`"
        )
    })
}
