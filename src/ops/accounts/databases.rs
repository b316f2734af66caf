//! Validates the options that give an outside account the database of a service.

use std::collections::BTreeSet;

use super::select::AccountError;
use crate::kinds::{Access, DatabaseAccess};
use crate::mesh::Mesh;
use crate::provision::{ProvisionId, Provisions};
use crate::types::{Finding, FindingKind, ServiceName};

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
        let stored = provision.and_then(|provision| provision.shared_database.as_ref());
        let Some(access) = self.access else {
            return Ok(stored.cloned());
        };
        if mesh.declares(&id.provider, &id.consumer) {
            return Err(AccountError::NotOutside(id.clone()));
        }
        let service = mesh.services.get(&id.provider);
        let provides = service.and_then(|service| service.provides.as_ref());
        if provides.is_none_or(|provides| provides.provider.default_wants().sql().is_none()) {
            return Err(AccountError::NotSql(id.provider.clone()));
        }
        let name = self.database.or(stored.map(DatabaseAccess::database));
        let name = name.ok_or_else(|| AccountError::NoDatabase(id.clone()))?;
        let used = used_databases(mesh, provisions, &id.provider);
        let names_own = self.database == Some(id.consumer.as_str()) && access == Access::Write;
        match DatabaseAccess::new(name, access) {
            Some(shared) if used.contains(name) => Ok(Some(shared)),
            _ if names_own && provision.is_some_and(|provision| provision.by_hand) => Ok(None),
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
        let is_open = provision.is_none_or(|provision| !provision.is_revoked());
        is_open.then(|| wants.database_of(consumer).to_owned())
    });
    databases.collect()
}

/// Warns if the outside account `id` gives up its own database, which may have data.
pub(crate) fn own_database_warning(
    before: &Provisions,
    after: &Provisions,
    id: &ProvisionId,
) -> Option<Finding> {
    let ProvisionId { provider, consumer } = id;
    let old = before.get(provider, consumer)?;
    let shared = after.get(provider, consumer)?.shared_database.as_ref()?;
    let had_own = old.by_hand && old.shared_database.is_none();
    (had_own && shared.database() != consumer.as_str()).then(|| {
        FindingKind::Access.warning(format!(
            "{id} loses access to its own database {consumer}, whose data stays on the server; \
             to undo that, run `grid issue {id} --outside --database {consumer} --access write`"
        ))
    })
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
