//! Refuses to compose a provider whose kind changed while it has accounts. Accounts cannot migrate between kinds: the
//! consumers would be locked out, and their old accounts would stay open and unmanaged.

use std::collections::BTreeSet;

pub use crate::compose::error::KindChange;
use crate::compose::{ComposeError, World};
use crate::kinds::{Provider, Wants};
use crate::state::manifest::{Bound, Grants};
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

// Paths released in 0.1.0.
#[doc(hidden)]
pub use self::KindChange as OtherKind;
