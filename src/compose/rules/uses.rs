//! Defines *in use* for the composition rules.

use std::collections::{BTreeMap, BTreeSet, HashMap};

use crate::kinds::Wants;
use crate::state::manifest::{Bound, ServiceManifest};
use crate::state::sent::Fleet;
use crate::types::{Generation, NodeName, ServiceName};

/// The consumers bound to a provider on one machine, and whether each waits for it.
type Binders<'a> = BTreeMap<(&'a NodeName, &'a ServiceName), bool>;

/// A consumer's accounts on one provider, oldest first. A `Vec` because there is usually only one.
type Accounts<'a> = Vec<(Generation, &'a Wants)>;

/// An index of the accounts and providers in use: those that an acknowledged release or unsettled attempt binds to.
/// Bindings in releases that this store did not compose are ignored.
#[derive(Debug, Clone, Default)]
pub struct Uses<'a> {
    accounts: HashMap<&'a ServiceName, BTreeMap<&'a ServiceName, Accounts<'a>>>,
    machines: HashMap<&'a ServiceName, BTreeMap<&'a NodeName, Binders<'a>>>,
    holders: HashMap<&'a ServiceName, BTreeSet<&'a NodeName>>,
}

impl<'a> Uses<'a> {
    /// Indexes `fleet`.
    pub fn of(fleet: &'a Fleet) -> Self {
        let mut uses = Self::default();
        for (node, machine) in fleet {
            for (consumer, _) in machine.possible() {
                uses.holders.entry(consumer).or_default().insert(node);
            }
            for (consumer, service) in machine.possible_composed() {
                uses.add_bindings((node, consumer), service);
            }
        }
        uses
    }

    pub(in crate::compose) fn add_bindings(
        &mut self,
        binder: (&'a NodeName, &'a ServiceName),
        service: &'a ServiceManifest,
    ) {
        for (provider, bound) in &service.bindings {
            self.add(
                provider,
                binder,
                bound,
                !service.unwaited.contains(provider),
            );
        }
    }

    pub(in crate::compose) fn add(
        &mut self,
        provider: &'a ServiceName,
        binder: (&'a NodeName, &'a ServiceName),
        bound: &'a Bound,
        waits: bool,
    ) {
        let accounts = self
            .accounts
            .entry(provider)
            .or_default()
            .entry(binder.1)
            .or_default();
        let account = (bound.generation, &bound.wants);
        if let Err(at) = accounts.binary_search(&account) {
            accounts.reserve_exact(1);
            accounts.insert(at, account);
        }
        let machines = self.machines.entry(provider).or_default();
        for machine in &bound.nodes {
            let binders = machines.entry(machine).or_default();
            *binders.entry(binder).or_default() |= waits;
        }
    }

    /// The accounts of `consumer` on `provider` that are in use, oldest first.
    pub fn accounts(
        &self,
        provider: &ServiceName,
        consumer: &ServiceName,
    ) -> impl DoubleEndedIterator<Item = &(Generation, &'a Wants)> {
        self.accounts
            .get(provider)
            .and_then(|consumers| consumers.get(consumer))
            .into_iter()
            .flatten()
    }

    /// Every account on `provider` that is in use.
    pub fn consumers(
        &self,
        provider: &ServiceName,
    ) -> impl Iterator<Item = (&'a ServiceName, &[(Generation, &'a Wants)])> {
        let consumers = self.accounts.get(provider).into_iter().flatten();
        consumers.map(|(consumer, accounts)| (*consumer, accounts.as_slice()))
    }

    /// The machines that may hold `service`: as last acknowledged, or as attempted.
    pub fn holders(&self, service: &ServiceName) -> impl Iterator<Item = &'a NodeName> {
        self.holders.get(service).into_iter().flatten().copied()
    }

    /// Whether `node` is one of the [holders](Self::holders) of `service`.
    pub fn is_held_on(&self, service: &ServiceName, node: &NodeName) -> bool {
        self.holders
            .get(service)
            .is_some_and(|nodes| nodes.contains(node))
    }

    /// Whether any consumer is bound to `provider`.
    pub fn is_bound_to(&self, provider: &ServiceName) -> bool {
        self.machines
            .get(provider)
            .is_some_and(|nodes| !nodes.is_empty())
    }

    /// Whether any consumer is bound to `provider` on `node`.
    pub fn is_machine_in_use(&self, provider: &ServiceName, node: &NodeName) -> bool {
        self.machines
            .get(provider)
            .is_some_and(|nodes| nodes.contains_key(node))
    }

    /// The services that are bound to `provider` on `node`, on whatever machine they are.
    pub fn users(
        &self,
        provider: &ServiceName,
        node: &NodeName,
    ) -> impl Iterator<Item = &'a ServiceName> {
        self.binders(provider, node)
            .map(|((_, service), _)| *service)
    }

    fn binders(
        &self,
        provider: &ServiceName,
        node: &NodeName,
    ) -> impl Iterator<Item = (&(&'a NodeName, &'a ServiceName), &bool)> {
        let machines = self.machines.get(provider);
        machines.and_then(|m| m.get(node)).into_iter().flatten()
    }

    /// Whether a consumer keeps the leaving `provider` on `node`. A cycle of leaving services would keep itself
    /// forever, so a `wait = false` consumer counts only if it, or one of its transitive consumers, is `assigned`.
    pub fn is_kept(
        &self,
        provider: &ServiceName,
        node: &NodeName,
        assigned: impl Fn(&NodeName, &ServiceName) -> bool,
    ) -> bool {
        if self.binders(provider, node).any(|(_, waits)| *waits) {
            return true;
        }
        let mut seen = BTreeSet::new();
        let mut todo: Vec<&(&NodeName, &ServiceName)> =
            self.binders(provider, node).map(|(who, _)| who).collect();
        while let Some(binder) = todo.pop() {
            let (machine, service) = binder;
            if assigned(machine, service) {
                return true;
            }
            if seen.insert(binder) {
                todo.extend(self.binders(service, machine).map(|(who, _)| who));
            }
        }
        false
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::compose::sample::{Sample, bound, name, node};

    #[test]
    fn sent_and_attempted_releases_mark_accounts_and_machines_in_use() {
        let sample = Sample::of(&[])
            .sent("m1", vec![("billing", bound("broker:1@m0"))])
            .attempted("m1", vec![("billing", bound("broker:2@m2"))]);
        let uses = Uses::of(&sample.fleet);
        let generations: Vec<u32> = uses
            .accounts(&name("broker"), &name("billing"))
            .map(|(generation, _)| generation.number)
            .collect();
        assert_eq!(generations, [1, 2]);
        for (machine, in_use) in [("m0", true), ("m1", false), ("m2", true)] {
            assert_eq!(
                uses.is_machine_in_use(&name("broker"), &node(machine)),
                in_use
            );
        }
        assert!(uses.is_bound_to(&name("broker")));
        assert!(!uses.is_bound_to(&name("billing")));
    }
}
