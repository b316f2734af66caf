//! The inputs of a push, which stay the same from its first step to its last.

use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use super::cached_state::{CachedState, ScheduleInput};
use super::keeping::Keeping;
use super::remote::Remote;
use super::{DeployOptions, Hooks, PushOptions};
use crate::compose::rules::predecessors::is_only_retained;
use crate::compose::sources::Sources;
use crate::compose::{Composer, with_recorded};
use crate::delivery::traffic::{Operation, TrafficControl};
use crate::delivery::{Dispatch, FormCache, Gate, Secrets, Target};
use crate::mesh::Mesh;
use crate::state::manifest::Manifest;
use crate::state::sent::Fleet;
use crate::store::State;
use crate::types::{Finding, FindingKind, NodeName, ServiceName};

pub(super) struct Inputs<'a> {
    /// The declaration, with the kept services as they are deployed.
    pub mesh: &'a Mesh,
    pub keeping: &'a Keeping<'a>,
    pub options: &'a PushOptions,
    pub deploy: DeployOptions,
    pub composer: Composer,
    /// The sources of `mesh`, some of which may come from the deployed record.
    pub sources: Arc<dyn Sources>,
    pub checkout_sources: Arc<dyn Sources>,
    pub gate: Gate,
    pub remote: Remote,
    pub hooks: Hooks<'a>,
    shown_notes: RefCell<BTreeSet<String>>,
    secret_forms: FormCache,
    /// The retained balancers that did not answer at the start, and whether each has no other service.
    lost_balancers: RefCell<ScheduleInput<BTreeMap<NodeName, bool>>>,
}

impl<'a> Inputs<'a> {
    pub fn new(
        (keeping, sources): (&'a Keeping<'a>, Arc<dyn Sources>),
        (options, deploy): (&'a PushOptions, DeployOptions),
        gate: Gate,
        mut hooks: Hooks<'a>,
        dispatch: &dyn Dispatch,
        state: &State,
    ) -> Self {
        let mesh = keeping.mesh();
        let composer =
            Composer::new(mesh, Arc::clone(&sources)).with_pinned(keeping.pinned_versions());
        let needs_operations = !state.deployments.drains.is_empty()
            || mesh.has_traffic_tasks()
            || mesh.encryption.is_on()
            || composer
                .policies
                .values()
                .any(|policy| policy.soak.is_some());
        let remote = hooks
            .remote
            .take()
            .unwrap_or_else(|| Remote::of(dispatch, needs_operations));
        Self {
            mesh,
            keeping,
            options,
            deploy,
            composer,
            checkout_sources: Arc::clone(&sources),
            sources,
            gate,
            remote,
            hooks,
            shown_notes: RefCell::default(),
            secret_forms: FormCache::default(),
            lost_balancers: RefCell::default(),
        }
    }

    pub fn with_keeping(self, keeping: &'a Keeping<'a>) -> Self {
        let mesh = keeping.mesh();
        if std::ptr::eq(mesh, self.mesh) {
            return Self { keeping, ..self };
        }
        let sources = with_recorded(mesh, Arc::clone(&self.sources));
        let composer = Composer::new(mesh, Arc::clone(&sources));
        Self {
            mesh,
            keeping,
            composer: composer.with_pinned(keeping.pinned_versions()),
            sources,
            ..self
        }
    }

    pub fn note(&self, finding: Finding) {
        if let Some(note) = self.hooks.note {
            note(finding);
        }
    }

    pub fn note_once(&self, finding: Finding) {
        if self.shown_notes.borrow_mut().insert(finding.to_string()) {
            self.note(finding);
        }
    }

    /// Shows progress, or the output of another program.
    pub fn remark(&self, text: String) {
        if let Some(remark) = self.hooks.remark {
            remark(text);
        }
    }

    pub fn remark_once(&self, text: String) {
        if self.shown_notes.borrow_mut().insert(text.clone()) {
            self.remark(text);
        }
    }

    /// The declared machines that have acknowledged `service` and are not on hold.
    pub fn holders(&self, fleet: &Fleet, service: &ServiceName) -> Vec<Target> {
        let holders = fleet
            .iter()
            .filter(|(node, machine)| machine.holds(service).is_some() && !self.is_on_hold(node));
        holders
            .filter(|(node, _)| !self.lost_balancers.borrow().contains_key(*node))
            .filter_map(|(node, _)| self.target(node))
            .collect()
    }

    pub fn traffic_control(&self, state: &State) -> TrafficControl {
        let sent = state.fleet.values().flat_map(|machine| &machine.sent);
        TrafficControl {
            machines: Arc::clone(&self.remote.machines),
            secrets: self.secrets(state, sent.map(|sent| &**sent.manifest)),
        }
    }

    /// Logs in to those of `nodes` that are not on hold, and returns each failure with its cause.
    pub fn unreachable(&self, nodes: &BTreeSet<NodeName>) -> Vec<(NodeName, String)> {
        let active = nodes.iter().filter(|node| !self.is_on_hold(node));
        let targets: Vec<_> = active.filter_map(|node| self.target(node)).collect();
        let machines = &self.remote.machines;
        let answers = machines.run(Operation::Reach, &targets, &Secrets::default());
        answers
            .into_iter()
            .filter_map(|(node, answer)| Some((node, answer.err()?.cause)))
            .collect()
    }

    /// Leaves those of the retained balancers `nodes` that do not answer out of the rest of the push.
    pub fn reach_balancers(&self, state: &mut CachedState, nodes: &BTreeSet<NodeName>) {
        for (node, cause) in self.unreachable(nodes) {
            let text = format!("the replaced balancer on {node} is left out: {cause}");
            self.note(FindingKind::Route.warning(text).on(&node));
            let is_only_balancer = is_only_retained(&state.world(self.mesh), &node);
            let mut lost = self.lost_balancers.borrow_mut();
            lost.edit(state).insert(node, is_only_balancer);
        }
    }

    pub fn lost_balancers(&self) -> BTreeSet<NodeName> {
        self.lost_balancers.borrow().keys().cloned().collect()
    }

    /// A lost machine that is only a retained balancer is left alone in the same way.
    pub fn is_on_hold(&self, node: &NodeName) -> bool {
        if self.lost_balancers.borrow().get(node) == Some(&true) {
            return true;
        }
        let node = self.mesh.nodes.get(node);
        node.is_some_and(|node| node.hold_in_force(self.options.today).is_some())
    }

    /// Whether this push leaves the rollback of `name` in force.
    pub fn stays_rolled_back(&self, state: &State, name: &ServiceName) -> bool {
        let stored = state.deployments.services.get(name);
        let stored = stored.filter(|one| one.rollback.is_some());
        let Some((service, stored)) = self.mesh.services.get(name).zip(stored) else {
            return false;
        };
        let declaration = (self.mesh, &state.deployments.images);
        let declared = (self.composer.versions).get(declaration, service, Some(stored));
        declared.is_ok_and(|version| stored.applies_to(version.id))
    }

    /// A restart leaves the other machines alone.
    pub fn is_in_scope(&self, node: &NodeName) -> bool {
        self.deploy.scope.restarted().is_none() || self.options.names(node)
    }

    /// Whether `node` is named for its own sake, so that the push tests all of it.
    pub fn inspects(&self, node: &NodeName) -> bool {
        self.options.names(node) && !self.deploy.scope.has_subjects()
    }

    pub fn target(&self, node: &NodeName) -> Option<Target> {
        Some(Target::new(self.mesh, self.mesh.nodes.get(node)?))
    }

    /// The secrets to redact from these releases' command output: bound and granted accounts, site keys, and the
    /// declared secrets fetched so far.
    pub fn secrets<'m>(
        &self,
        state: &State,
        manifests: impl IntoIterator<Item = &'m Manifest>,
    ) -> Secrets {
        let provisions = &state.provisions;
        let mut all = self.sources.told_secrets();
        all.extend(provisions.secrets.values().cloned());
        let manifests: Vec<&Manifest> = manifests.into_iter().collect();
        let sites = manifests.iter().filter(|manifest| manifest.site.is_some());
        let identities = sites.filter_map(|manifest| state.identities.of(&manifest.node));
        let keys = identities.flat_map(|identity| identity.generations());
        all.extend(keys.filter_map(|identity| identity.key.pem().ok()));
        all.extend(state.identities.authorities().swim.secrets());
        for (name, service) in manifests.iter().flat_map(|m| &m.services) {
            let given = service
                .bindings
                .keys()
                .filter_map(|provider| provisions.get(provider, name));
            let listed = service.grants.iter().flat_map(|_| provisions.of(name));
            let listed = listed.map(|(_, provision)| provision);
            for provision in given.chain(listed) {
                all.extend(provision.generations().map(|g| g.secret.clone()));
            }
        }
        Secrets::new(all)
            .with_cache(&self.secret_forms)
            .with_unreadable(self.keeping.with_unreadable_secrets.clone())
    }
}
