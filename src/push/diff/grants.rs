//! The accounts by which two grant lists differ.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use crate::state::manifest::Grants;
use crate::types::ServiceName;

/// An account added to or removed from a grant list.
#[derive(Debug, Clone, PartialEq, Eq, serde::Serialize, schemars::JsonSchema)]
pub struct Account {
    /// The consumer.
    pub consumer: ServiceName,
    /// The account's generation.
    pub generation: u32,
    /// Whether the consumer has another generation in either list. If so, generation 1 is printed explicitly.
    #[serde(skip)]
    #[schemars(skip)]
    pub is_one_of_several: bool,
}

impl fmt::Display for Account {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}", self.consumer)?;
        if self.generation > 1 || self.is_one_of_several {
            write!(f, " (generation {})", self.generation)?;
        }
        Ok(())
    }
}

/// The accounts of `of` that are not on `without`, each generation once.
pub(in crate::push) fn accounts(of: &Grants, without: &Grants) -> Vec<Account> {
    let mut first = BTreeMap::new();
    let mut several = BTreeSet::new();
    for grant in of.iter().chain(without) {
        if *first.entry(&grant.consumer).or_insert(grant.generation) != grant.generation {
            several.insert(&grant.consumer);
        }
    }
    let excluded: BTreeSet<_> = without
        .iter()
        .map(|grant| (&grant.consumer, grant.generation))
        .collect();
    let mut accounts: Vec<Account> = of
        .iter()
        .filter(|grant| !excluded.contains(&(&grant.consumer, grant.generation)))
        .map(|grant| Account {
            consumer: grant.consumer.clone(),
            generation: grant.generation.number,
            is_one_of_several: several.contains(&grant.consumer),
        })
        .collect();
    accounts.dedup();
    accounts
}
