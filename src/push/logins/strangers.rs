//! Tries the login that any local user has on a server from `packages`. A deployed server may have other clients, so
//! only the operator decides to close it.

use super::subject::attempt;
use crate::compose::World;
use crate::delivery::Dispatch;
use crate::delivery::traffic::Machines;
use crate::login::{Login, LoginErrorKind, Protocol};
use crate::mesh::Mesh;
use crate::push::action::ActionKind;
use crate::push::planner::Planner;
use crate::push::run::Run;
use crate::push::step::{Description, Step, StepKey, StepResult};
use crate::state::health::BindingId;
use crate::types::{Finding, FindingKind, NodeName, ServiceName};

const TEST_ACCESS: ActionKind = ActionKind {
    name: "test-access",
    verb: "try a login without an account to",
};

struct Server {
    /// The provider takes the place of the consumer too.
    id: BindingId,
    login: Login,
    remedy: String,
}

pub(crate) struct StrangerLogins(Vec<Server>);

impl StrangerLogins {
    pub fn on<'a>(world: &World<'_>, nodes: impl IntoIterator<Item = &'a NodeName>) -> Self {
        let server = |node: &NodeName, name: &ServiceName| {
            let setup = world.mesh.setup(name);
            let provides = world.mesh.services.get(name)?.provides.as_ref();
            let provides = provides.filter(|_| setup.installs_server)?;
            let (provider, port) = (&provides.provider, provides.port);
            Some(Server {
                id: BindingId::new(node, name, name),
                login: Login::of_stranger(Protocol::of_kind(provider.name())?, port, provides.tls),
                remedy: provider.closing_step(node, port, setup.secures_server)?,
            })
        };
        let servers = nodes.into_iter().flat_map(|node| {
            let services = world.machine(node).services();
            services.filter_map(move |(name, _)| server(node, name))
        });
        Self(servers.collect())
    }

    /// A warning for each server that has admitted its login.
    pub fn run(&self, machines: &dyn Machines, mesh: &Mesh) -> Vec<Finding> {
        let logins = self
            .0
            .iter()
            .map(|server| (&server.id, Ok(server.login.clone())));
        let mut admitted = attempt(machines, mesh, logins.collect());
        admitted.retain(|_, outcome| match &outcome.result {
            Ok(()) => true,
            Err(error) => error.kind == LoginErrorKind::ReadOnly,
        });
        let open = self
            .0
            .iter()
            .filter(|server| admitted.contains_key(&server.id));
        open.map(|Server { id, login, remedy }| {
            let text = format!("admits every local user as `{}`", login.username);
            let found = FindingKind::Access.warning(text).on(&id.node);
            found
                .of(&id.provider)
                .with_remedy(format!("once no client needs that, {remedy}"))
        })
        .collect()
    }
}

impl Planner<'_> {
    pub fn test_logins_without_account(&self) -> Option<StrangerLogins> {
        if !self.tests_health || self.gate.is_shut() {
            return None;
        }
        let nodes = self.mesh.nodes.keys();
        let named = nodes.filter(|node| self.options.names(node) && self.is_reachable(node));
        let mut step = StrangerLogins::on(self.world(), named);
        let scope = &self.inputs.deploy.scope;
        step.0.retain(|server| scope.concerns(&server.id.provider));
        (!step.0.is_empty()).then_some(step)
    }
}

impl Step for StrangerLogins {
    fn key(&self) -> StepKey {
        StepKey::once(())
    }

    fn describe(&self) -> Description<'_> {
        let action = |Server { id, .. }: &Server| TEST_ACCESS.of(&id.provider, Some(&id.node));
        Description::Actions(self.0.iter().map(action).collect())
    }

    fn execute(self: Box<Self>, run: &mut Run<'_>, _: &mut dyn Dispatch) -> StepResult {
        let machines = &*run.inputs.remote.machines;
        if machines.is_dry_run() {
            return Ok(());
        }
        run.state.before_contact()?;
        for finding in self.run(machines, run.inputs.mesh) {
            run.inputs.note(finding.with_subject());
        }
        Ok(())
    }
}
