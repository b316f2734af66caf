//! Validates `renamed_from`, and keeps a renamed consumer on the database, vhost and key prefix of its first name.

use std::collections::BTreeMap;

use super::service::{Draft, Drafts};
use super::service_settings::{MAX_ENTRIES, span_of};
use crate::kinds::Wants;
use crate::mesh::diagnostics::span::Problem;

/// Runs after `consumes` is read.
pub(crate) fn inherit_databases(drafts: &mut Drafts<'_>) {
    for Draft { service, .. } in drafts.values_mut() {
        for (provider, consumption) in &mut service.consumes {
            if let Wants::Postgresql(wants) | Wants::Mysql(wants) = &mut consumption.wants
                && !wants.names_database()
            {
                service.default_databases.insert(provider.clone());
                if let Some(first) = service.renamed_from.first() {
                    wants.use_database_of(first);
                }
            } else if consumption.wants.has_default_namespace() {
                service.default_databases.insert(provider.clone());
                if let Some(first) = service.renamed_from.first() {
                    consumption.wants.use_namespace_of(first, &service.name);
                }
            }
        }
    }
}

pub(super) fn validate(drafts: &Drafts<'_>, problems: &mut Vec<Problem>) {
    let mut successors = BTreeMap::new();
    for (name, draft) in drafts {
        let names = &draft.service.renamed_from;
        let mut report = |message: String, hint: &str| {
            problems.push(Problem::new(span_of(draft, "renamed_from"), message, hint))
        };
        if names.len() > MAX_ENTRIES {
            report(
                format!("`renamed_from` may have at most {MAX_ENTRIES} entries"),
                "keep the first name and the latest ones",
            );
        }
        if !names.is_empty()
            && draft
                .service
                .provides
                .as_ref()
                .is_some_and(|provides| provides.provider.holds_data())
        {
            report(
                "`renamed_from` cannot carry the databases of a provider, which have its name as their owner".to_owned(),
                "keep the provider's name",
            );
        }
        // A service may return to one of its earlier names.
        for old in names
            .iter()
            .filter(|old| *old != name || names.last() == Some(name))
        {
            if drafts.contains_key(old) {
                report(
                    format!("{name} is renamed from {old}, which is still declared"),
                    "name a service that has left the declaration",
                );
            } else if let Some(other) = successors.insert(old, name).filter(|other| *other != name)
            {
                report(
                    format!("{other} is renamed from {old} too"),
                    "only one service can take its data",
                );
            }
        }
    }
}
