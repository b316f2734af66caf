//! Resolves `PROVIDER/CONSUMER` names and wildcard patterns to accounts.

use std::collections::BTreeSet;

use crate::mesh::Mesh;
use crate::provision::{ProvisionError, ProvisionId};
use crate::types::{NameError, ServiceName, nearest};

type Accounts = BTreeSet<ProvisionId>;

#[derive(Debug, thiserror::Error)]
pub(crate) enum AccountError {
    /// Carries the accounts that a pattern could have matched.
    #[error("invalid account {0:?}: expected PROVIDER/CONSUMER or a pattern like 'broker/*'")]
    Syntax(String, Accounts),
    #[error("invalid name {0:?}: {1}")]
    Name(String, NameError),
    #[error("{0:?} matches no account")]
    NoMatch(String),
    #[error("account {0} does not exist yet")]
    NotFound(ProvisionId),
    /// Carries the closest name and all providers.
    #[error("unknown provider {}{}", .0, suggestion(.1))]
    UnknownProvider(ServiceName, Option<String>, BTreeSet<ServiceName>),
    #[error("unknown service {}{}", .0.consumer, suggestion(.1))]
    UnknownConsumer(ProvisionId, Option<String>),
    #[error("{} does not consume {} and has no account on it", .0.consumer, .0.provider)]
    NotConsumed(ProvisionId),
    #[error("cannot use --outside: {} is a service of this mesh that consumes {}", .0.consumer, .0.provider)]
    NotOutside(ProvisionId),
    #[error("{0} is a provider without accounts")]
    NoAccounts(ServiceName),
    #[error("cannot use --database or --access: {0} is not a PostgreSQL or MySQL provider")]
    NotSql(ServiceName),
    #[error("--access needs --database, because {0} shares no database yet")]
    NoDatabase(ProvisionId),
    /// Carries the databases that services use.
    #[error("no service uses database {1:?} on {0}")]
    UnusedDatabase(ServiceName, String, BTreeSet<String>),
    #[error(transparent)]
    Provision(#[from] ProvisionError),
}

fn suggestion(closest: &Option<String>) -> String {
    let closest = closest.as_ref();
    closest.map_or_else(String::new, |name| format!("; did you mean {name}?"))
}

/// Rejects an account that neither the mesh nor the `known` accounts can explain, as a likely typo.
pub(crate) fn check_plausible(
    mesh: &Mesh,
    known: &Accounts,
    id: &ProvisionId,
) -> Result<(), AccountError> {
    check_provider(mesh, known, id)?;
    refuse_callee(mesh, known, id)?;
    check_consumer(mesh, known, id)?;
    let consumer = mesh.services.get(&id.consumer);
    if !known.contains(id)
        && consumer.is_some_and(|consumer| !consumer.consumes.contains_key(&id.provider))
    {
        return Err(AccountError::NotConsumed(id.clone()));
    }
    Ok(())
}

/// A service of the mesh can be issued only an account that it consumes or had before.
pub(super) fn check_issuable(
    mesh: &Mesh,
    known: &Accounts,
    id: &ProvisionId,
    outside: bool,
) -> Result<(), AccountError> {
    check_provider(mesh, &Accounts::new(), id)?;
    refuse_callee(mesh, known, id)?;
    if !outside {
        check_consumer(mesh, &Accounts::new(), id)?;
    }
    match (outside, mesh.declares(&id.provider, &id.consumer)) {
        (true, true) => Err(AccountError::NotOutside(id.clone())),
        (false, false) if !known.contains(id) => Err(AccountError::NotConsumed(id.clone())),
        _ => Ok(()),
    }
}

fn refuse_callee(mesh: &Mesh, known: &Accounts, id: &ProvisionId) -> Result<(), AccountError> {
    if mesh.is_callee(&id.provider) && !known.contains(id) {
        return Err(AccountError::NoAccounts(id.provider.clone()));
    }
    Ok(())
}

fn check_provider(mesh: &Mesh, known: &Accounts, id: &ProvisionId) -> Result<(), AccountError> {
    let declared = mesh.services.values().filter(|one| one.provides.is_some());
    let names = declared.map(|service| &service.name);
    let names: BTreeSet<_> = names.chain(known.iter().map(|id| &id.provider)).collect();
    if names.contains(&id.provider) {
        return Ok(());
    }
    let closest = nearest(id.provider.as_str(), names.iter().map(|name| name.as_str()));
    let (name, all) = (id.provider.clone(), names.into_iter().cloned().collect());
    Err(AccountError::UnknownProvider(name, closest, all))
}

fn check_consumer(mesh: &Mesh, known: &Accounts, id: &ProvisionId) -> Result<(), AccountError> {
    let names = mesh.services.keys();
    let names: BTreeSet<_> = names.chain(known.iter().map(|id| &id.consumer)).collect();
    if names.contains(&id.consumer) {
        return Ok(());
    }
    let closest = nearest(id.consumer.as_str(), names.iter().map(|name| name.as_str()));
    Err(AccountError::UnknownConsumer(id.clone(), closest))
}

/// Resolves `patterns`. A wildcard must match at least one `known` account; a literal name must pass `check`.
pub(crate) fn select(
    patterns: &[String],
    known: &Accounts,
    check: impl Fn(&ProvisionId) -> Result<(), AccountError>,
) -> Result<Accounts, AccountError> {
    let name =
        |text: &str| ServiceName::new(text).map_err(|error| AccountError::Name(text.into(), error));
    let mut selected = Accounts::new();
    for pattern in patterns {
        let Some((provider, consumer)) = pattern.split_once('/') else {
            return Err(AccountError::Syntax(pattern.clone(), known.clone()));
        };
        if pattern.contains('*') {
            let matching = known.iter().filter(|id| {
                matches(provider, id.provider.as_str()) && matches(consumer, id.consumer.as_str())
            });
            if matching.clone().next().is_none() {
                return Err(AccountError::NoMatch(pattern.clone()));
            }
            selected.extend(matching.cloned());
        } else {
            let (provider, consumer) = (name(provider)?, name(consumer)?);
            let id = ProvisionId { provider, consumer };
            check(&id)?;
            selected.insert(id);
        }
    }
    Ok(selected)
}

/// Whether `text` matches `pattern`, in which `*` stands for any characters.
fn matches(pattern: &str, text: &str) -> bool {
    let Some((before, rest)) = pattern.split_once('*') else {
        return pattern == text;
    };
    let Some(text) = text.strip_prefix(before) else {
        return false;
    };
    (0..=text.len()).any(|at| text.get(at..).is_some_and(|text| matches(rest, text)))
}

#[cfg(test)]
mod tests {
    use super::matches;

    #[test]
    fn wildcard_matches_any_characters() {
        for (pattern, text) in [
            ("*", ""),
            ("*", "a"),
            ("a*", "ab"),
            ("*-eu", "x-eu"),
            ("a*c*e", "abcde"),
        ] {
            assert!(matches(pattern, text), "{pattern} {text}");
        }
        for (pattern, text) in [("a", "ab"), ("a*", "b"), ("*-eu", "eu"), ("a*c*e", "abde")] {
            assert!(!matches(pattern, text), "{pattern} {text}");
        }
    }
}
