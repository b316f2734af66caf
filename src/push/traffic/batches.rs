//! Divides a round into the sends that may run at the same time.

use std::collections::{BTreeMap, BTreeSet};

use crate::compose::rules::serving::marker;
use crate::delivery::SendRequest;
use crate::delivery::traffic::TrafficControl;
use crate::mesh::Extensions;
use crate::mesh::extensions::drain::Drain;
use crate::push::Problem;
use crate::push::run::Run;
use crate::types::{Digest, NodeName, ServiceName};

/// The services that `request` drains if it disturbs them. One whose account is closed already fails its requests.
pub(in crate::push) fn drainable<'a>(
    extensions: &'a Extensions,
    request: &SendRequest,
) -> BTreeMap<&'a ServiceName, &'a Drain> {
    let (Some(base), bundle) = (&request.base, &request.bundle) else {
        return BTreeMap::new();
    };
    let drain = |name: &ServiceName| {
        let (name, settings) = extensions.services.get_key_value(name)?;
        let drain = settings.drain.as_ref()?;
        let is_gone = bundle.shut_out.contains(&(base.digest(), name.clone()))
            || bundle.said_gone.contains(name);
        (!is_gone).then_some((name, drain))
    };
    base.services.keys().filter_map(drain).collect()
}

/// The drains whose balancer `request` changes, or verifies and so may repair.
pub(super) fn reloaded<'a>(
    extensions: &'a Extensions,
    request: &'a SendRequest,
) -> impl Iterator<Item = &'a Drain> {
    let drains = extensions.services.values();
    let drains = drains.filter_map(|service| service.drain.as_ref());
    drains.filter(move |drain| {
        let base = request.base.as_ref();
        let old = base.and_then(|base| base.services.get(&drain.via));
        let new = request.bundle.manifest.services.get(&drain.via);
        let is_verified = base.is_some_and(|base| base.digest() == request.bundle.digest);
        old.is_some() && new.is_some() && (is_verified || old != new)
    })
}

impl Run<'_> {
    /// The machines that take requests for `service`, as far as the store knows.
    pub(super) fn serving(&self, service: &ServiceName) -> BTreeSet<NodeName> {
        let serves = |node: &&NodeName| {
            let drains = self.state.deployments.drains.get(*node);
            let open = drains.and_then(|drains| drains.get(service));
            let mut balancers = open.into_iter().flat_map(|open| &open.balancers);
            let is_lost = matches!(
                self.failed.get(*node),
                Some(Problem::NotReached(_) | Problem::Unsettled(_) | Problem::Uncertain(_))
            );
            let is_healthy = self.state.fleet.get(*node).is_some_and(|machine| {
                machine.holds(service).is_some() && !machine.unwell.services.contains_key(service)
            });
            is_healthy && !is_lost && balancers.all(|balancer| self.is_on_hold(balancer))
        };
        let declared = self.mesh.services.get(service).into_iter();
        let assigned = declared.flat_map(|service| &service.nodes);
        let leaving = self.still_listed(service);
        assigned.chain(&leaving).filter(serves).cloned().collect()
    }

    /// The unassigned machines that every balancer still has in the `serving` list of `service`.
    fn still_listed(&self, service: &ServiceName) -> BTreeSet<NodeName> {
        let extensions = self.sources.extensions();
        let (Some(declared), Some(drain)) = (
            self.mesh.services.get(service),
            extensions.service(service).drain.clone(),
        ) else {
            return BTreeSet::new();
        };
        let is_listed = |node: &NodeName| {
            let digest = Digest::of(marker(service, node).as_bytes());
            let machines = self.state.fleet.values();
            let mut balancers = machines
                .filter_map(|machine| machine.holds(&drain.via))
                .peekable();
            balancers.peek().is_some()
                && balancers.all(|held| held.files.digests().contains(&digest))
        };
        let fleet = self.state.fleet.iter();
        fleet
            .filter(|(node, machine)| {
                !declared.nodes.contains(*node) && machine.holds(service).is_some()
            })
            .filter(|(node, _)| is_listed(node))
            .map(|(node, _)| NodeName::clone(node))
            .collect()
    }

    /// Whether only machines that are about to leave the balancers can serve while `request` drains its machine.
    fn relies_on_leaving(&self, request: &SendRequest, extensions: &Extensions) -> bool {
        drainable(extensions, request).into_keys().any(|name| {
            let (leaving, mut others) = (self.still_listed(name), self.serving(name));
            let node = &request.target.node.name;
            others.remove(node);
            !leaving.contains(node) && !others.is_empty() && others.is_subset(&leaving)
        })
    }

    /// The machines of [`Self::serving`] that no balancer reports as down or in maintenance.
    fn active(
        &self,
        service: &ServiceName,
        drain: &Drain,
        control: &TrafficControl,
    ) -> BTreeSet<NodeName> {
        let mut active = self.serving(service);
        let answers = control.active_servers(drain, &self.holders(&drain.via));
        for servers in answers.into_values().flatten() {
            active.retain(|node| {
                let declared = self.mesh.nodes.get(node);
                servers.contains(node.as_str())
                    || declared.is_some_and(|node| servers.contains(node.host()))
            });
        }
        active
    }

    /// Takes the next batch from `pending`. It has at least one request.
    pub(super) fn take_batch(
        &self,
        pending: &mut Vec<SendRequest>,
        extensions: &Extensions,
        control: &TrafficControl,
    ) -> Vec<SendRequest> {
        let reloads = |request: &SendRequest| reloaded(extensions, request).next().is_some();
        let is_urgent = |request: &SendRequest| self.relies_on_leaving(request, extensions);
        if pending.iter().any(reloads)
            && let Some(index) = pending.iter().position(is_urgent)
        {
            return vec![pending.remove(index)];
        }
        let (mut batch, mut draining): (Vec<_>, Vec<_>) = std::mem::take(pending)
            .into_iter()
            .partition(|request| drainable(extensions, request).is_empty());
        // Otherwise balancers go first, since a drain may need their new configuration.
        if !batch.iter().any(reloads) {
            match draining.iter().position(reloads) {
                Some(index) => batch.push(draining.remove(index)),
                None => batch.extend(self.take_spare(&mut draining, extensions, control)),
            }
        }
        *pending = draining;
        batch
    }

    /// Takes the requests that leave each service a serving machine, or else the first.
    fn take_spare(
        &self,
        pending: &mut Vec<SendRequest>,
        extensions: &Extensions,
        control: &TrafficControl,
    ) -> Vec<SendRequest> {
        if pending.len() < 2 || self.is_stopped() {
            return std::mem::take(pending);
        }
        let drains: BTreeMap<&ServiceName, &Drain> = (pending.iter())
            .flat_map(|request| drainable(extensions, request))
            .collect();
        let mut active: BTreeMap<&ServiceName, BTreeSet<NodeName>> = (drains.into_iter())
            .map(|(name, drain)| (name, self.active(name, drain, control)))
            .collect();
        let mut batch = Vec::new();
        for request in std::mem::take(pending) {
            let (node, services) = (&request.target.node.name, drainable(extensions, &request));
            let is_needed = active.iter().any(|(name, nodes)| {
                services.contains_key(name) && nodes.len() == 1 && nodes.contains(node)
            });
            if is_needed {
                pending.push(request);
                continue;
            }
            for (name, nodes) in &mut active {
                if services.contains_key(name) {
                    nodes.remove(node);
                }
            }
            batch.push(request);
        }
        if batch.is_empty() {
            batch.push(pending.remove(0));
        }
        batch
    }
}
