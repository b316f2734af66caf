//! Asks about several unknown host keys before the first send, so that the operator need not wait for each round.

use std::cell::RefCell;
use std::collections::BTreeSet;
use std::sync::Arc;

use super::{DryRunStore, PushRequest};
use crate::compose::sources::Sources;
use crate::data::decision::Assumption;
use crate::delivery::{Couriers, Gate};
use crate::mesh::Loaded;
use crate::ops::exec::targets;
use crate::push::plan::Plan;
use crate::push::{
    DryRunDispatch, Hooks, Named, Ports, PushOptions, Remote, WorkingCopy, push_with_hooks,
};
use crate::store::{Store, SystemRandom};
use crate::types::NodeName;

/// The machines whose host keys a push may ask about in advance.
pub(super) struct NewHosts<'a> {
    loaded: &'a Loaded,
    options: &'a PushOptions,
    nodes: BTreeSet<NodeName>,
}

impl<'a> NewHosts<'a> {
    /// Reads only local files. `None` unless there may be several questions.
    pub fn find(loaded: &'a Loaded, options: &'a PushOptions, couriers: &Couriers) -> Option<Self> {
        if !couriers.has_host_key_prompt() {
            return None;
        }
        let mesh = &loaded.mesh;
        let mut active = targets(mesh, &mesh.nodes.keys().cloned().collect());
        active.retain(|target| target.node.hold_in_force(options.today).is_none());
        let nodes = couriers.unlisted_hosts(&active);
        (nodes.len() > 1).then_some(Self {
            loaded,
            options,
            nodes,
        })
    }

    /// Asks about the machines that the push names or plans to contact.
    pub fn ask(
        &self,
        request: &PushRequest,
        store: &mut dyn Store,
        sources: &Arc<dyn Sources>,
        couriers: &Couriers,
    ) {
        let mut needed = match &self.options.named {
            Named::Nodes(named) => named.clone(),
            Named::Behind => BTreeSet::new(),
        };
        if !self.nodes.is_subset(&needed) {
            // The push itself reports the error that prevents a plan.
            let Some(plan) = self.plan(request, store, sources) else {
                return;
            };
            needed.extend(machines_of(plan));
        }
        couriers.ask_about_host_keys(targets(&self.loaded.mesh, &(&self.nodes & &needed)));
    }

    fn plan(
        &self,
        request: &PushRequest,
        store: &mut dyn Store,
        sources: &Arc<dyn Sources>,
    ) -> Option<Plan> {
        let (state, plan) = (store.load().ok()?, RefCell::default());
        let ports = Ports {
            store: &mut DryRunStore::new(state, Some(store)),
            couriers: &mut DryRunDispatch,
            sources: Arc::clone(sources),
            chance: &mut SystemRandom,
            gate: Gate::default(),
            hear: &mut drop,
        };
        let hooks = Hooks {
            plan: Some(&plan),
            remote: Some(Remote::dry_run(Assumption::Available)),
            ..Hooks::default()
        };
        push_with_hooks(
            &self.loaded.mesh,
            self.options,
            request.deploy_options(self.loaded, Vec::new(), WorkingCopy::default()),
            ports,
            hooks,
        )
        .ok()?;
        Some(plan.into_inner())
    }
}

fn machines_of(plan: Plan) -> BTreeSet<NodeName> {
    let actions = plan.actions.into_iter();
    let mut nodes: BTreeSet<_> = actions.filter_map(|planned| planned.action.node).collect();
    for send in plan.rounds.into_iter().flat_map(|round| round.sends) {
        nodes.insert(send.node);
        nodes.extend(send.drains.into_values().flat_map(|drain| drain.balancers));
    }
    nodes
}
