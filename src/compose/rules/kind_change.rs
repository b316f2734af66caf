//! Refuses to compose a provider whose kind changed while it has accounts. Accounts cannot migrate between kinds: the
//! consumers would be locked out, and their old accounts would stay open and unmanaged.

use std::collections::BTreeSet;

use crate::compose::error::KindChange;
use crate::compose::sources::SourceError;
use crate::compose::{ComposeError, World};
use crate::kinds::{Provider, Wants};
use crate::state::manifest::{Bound, Grants};
use crate::types::text::short_list;
use crate::types::{NodeName, ServiceName};

/// Fails if `grants`, or a grant list that may be loaded on `node`, has accounts of another kind.
pub(crate) fn refuse_list(
    world: &World<'_>,
    node: &NodeName,
    name: &ServiceName,
    provider: &Provider,
    grants: &Grants,
) -> Result<(), ComposeError> {
    let used = other_kind_accounts(provider, grants.iter().map(|g| (&g.consumer, &g.wants)));
    let held = world.machine(node).possible_lists(name).flatten();
    let held = other_kind_accounts(provider, held.map(|g| (&g.consumer, &g.wants)));
    let (found, unused_on) = match (used, held) {
        (Some(used), _) => (used, None),
        (None, Some(held)) => (held, Some(node.clone())),
        (None, None) => return Ok(()),
    };
    let (was, consumers) = found;
    Err(ComposeError::OtherKind(KindChange {
        provider: name.clone(),
        was,
        now: provider.name(),
        consumers,
        unused_on,
    }))
}

/// Fails if `bound` is an account of another kind.
pub(crate) fn refuse_binding(
    name: &ServiceName,
    provider: &Provider,
    consumer: &ServiceName,
    bound: &Bound,
) -> Result<(), ComposeError> {
    match other_kind_accounts(provider, std::iter::once((consumer, &bound.wants))) {
        None => Ok(()),
        Some((was, consumers)) => Err(ComposeError::OtherKind(KindChange {
            provider: name.clone(),
            was,
            now: provider.name(),
            consumers,
            unused_on: None,
        })),
    }
}

/// Fails `service` if `provider`, which is declared without accounts, may still have some on a machine.
pub(crate) fn refuse_callee(
    world: &World<'_>,
    provider: &ServiceName,
    service: &ServiceName,
) -> Result<(), ComposeError> {
    let mut consumers = BTreeSet::new();
    for node in world.uses.holders(provider) {
        let machine = world.machine(node);
        let with_accounts = machine
            .possible()
            .filter(|(name, held)| *name == provider && !held.is_callee());
        let lists = with_accounts.filter_map(|(_, held)| held.grants.as_ref());
        // A list may have stayed loaded after a rollback.
        let is_callee = machine.holds(provider).is_some_and(|held| held.is_callee());
        let loaded = machine
            .sent
            .iter()
            .filter(|_| !is_callee)
            .filter_map(|sent| sent.grants(provider));
        consumers.extend(lists.chain(loaded).flatten().map(|grant| &grant.consumer));
    }
    if consumers.is_empty() {
        return Ok(());
    }
    let consumers = short_list(consumers);
    Err(ComposeError::Source {
        service: service.clone(),
        source: SourceError {
            what: format!("`provides` of {provider}"),
            why: format!(
                "without `template`, `load` and `check`, the accounts of {consumers} would never be closed"
            ),
            remedy: Some(format!(
                "restore these keys until a push has closed the accounts; to close them, remove {provider} from every \
                 `consumes` and revoke any outside account"
            )),
        },
    })
}

/// The first kind in `accounts` that differs from the provider's, with its consumers.
fn other_kind_accounts<'a>(
    provider: &Provider,
    accounts: impl Iterator<Item = (&'a ServiceName, &'a Wants)>,
) -> Option<(&'static str, BTreeSet<ServiceName>)> {
    let mut others = accounts.filter(|(_, wants)| wants.name() != provider.name());
    let (first, wants) = others.next()?;
    let was = wants.name();
    let same = others.filter(|(_, wants)| wants.name() == was);
    let all = std::iter::once(first).chain(same.map(|(consumer, _)| consumer));
    Some((was, all.cloned().collect()))
}
