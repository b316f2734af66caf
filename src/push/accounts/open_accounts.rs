//! Finds the accounts that a push should have closed, and that a provider's machine may still grant.

use std::collections::BTreeSet;
use std::fmt;

use crate::compose::World;
use crate::compose::rules::grants;
use crate::state::manifest::Grant;
use crate::types::{Generation, NodeName, ServiceName};

/// The generations that one provider may still accept on one machine.
#[derive(Debug)]
pub(in crate::push) struct OpenAccounts<'a> {
    node: &'a NodeName,
    provider: &'a ServiceName,
    accounts: BTreeSet<(&'a ServiceName, Generation)>,
}

impl fmt::Display for OpenAccounts<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for (index, (consumer, generation)) in self.accounts.iter().enumerate() {
            let separator = if index == 0 { "" } else { ", " };
            write!(
                f,
                "{separator}{}/{consumer} (generation {generation})",
                self.provider
            )?;
        }
        write!(f, " may still be open on {}", self.node)
    }
}

/// The accounts on the lists that `node` may have, but not on the current ones.
pub(in crate::push) fn open_accounts<'a>(
    world: &'a World<'_>,
    node: &'a NodeName,
) -> Vec<OpenAccounts<'a>> {
    let machine = world.machine(node);
    let providers = machine
        .possible()
        .filter(|(_, held)| held.grants.is_some() && !held.is_callee());
    let providers: BTreeSet<&ServiceName> = providers.map(|(name, _)| name).collect();
    let open = providers.into_iter().map(|provider| {
        let wanted = grants::list(world, provider);
        let wanted: BTreeSet<_> = wanted.iter().map(account).collect();
        let held = machine.possible_lists(provider).flatten().map(account);
        OpenAccounts {
            node,
            provider,
            accounts: held.filter(|held| !wanted.contains(held)).collect(),
        }
    });
    open.filter(|open| !open.accounts.is_empty()).collect()
}

fn account(grant: &Grant) -> (&ServiceName, Generation) {
    (&grant.consumer, grant.generation)
}
