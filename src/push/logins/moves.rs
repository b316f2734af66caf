//! Tests the connections of the services that a move stops, before its pause. The new server may lack their accounts.

use super::explanation::{Explanation, Tester};
use super::subject::{Subject, is_testable};
use crate::compose::World;
use crate::compose::rules::serving::has_acknowledged;
use crate::delivery::Dispatch;
use crate::login::LoginErrorKind;
use crate::push::action::ActionKind;
use crate::push::failures::Problem;
use crate::push::planner::Planner;
use crate::push::run::Run;
use crate::push::step::{Description, Step, StepKey, StepResult};
use crate::push::subjects::Arrivals;
use crate::state::health::BindingId;
use crate::state::manifest::Bound;

const TEST_CONNECTION: ActionKind = ActionKind {
    name: "test-connection",
    verb: "test the connection of",
};

pub(in crate::push) struct TestConnections(Vec<Subject>);

fn bindings(arrivals: &Arrivals<'_>) -> Vec<BindingId> {
    let mut ids = Vec::new();
    for (service, nodes) in arrivals {
        for provider in service.consumes.keys() {
            ids.extend(
                nodes
                    .iter()
                    .map(|node| BindingId::new(node, &service.name, provider)),
            );
        }
    }
    ids
}

/// `None` if the provider itself starts only after the move.
fn after_move(world: &World<'_>, id: &BindingId) -> Option<Subject> {
    let (provider, consumer) = (&id.provider, &id.consumer);
    let bound = Bound {
        generation: world
            .provisions
            .get(provider, consumer)?
            .newest()
            .generation,
        wants: world.mesh.consumption(provider, consumer)?.wants.clone(),
        nodes: world.mesh.services.get(provider)?.nodes.clone(),
    };
    let is_running = |node| has_acknowledged(world, provider, node) && !world.is_uncertain(node);
    let is_running = bound.nodes.iter().all(is_running);
    is_running.then(|| Subject::declared(world.mesh, world.provisions, id, Some(bound)))
}

impl Planner<'_> {
    pub fn connection_test(&self, arrivals: &Arrivals<'_>) -> Option<TestConnections> {
        let (world, tested) = (self.world(), &self.progress.logins.move_connections);
        let mut due = bindings(arrivals);
        due.retain(|id| {
            !tested.contains_key(id) && self.is_available(&id.node) && is_testable(self.mesh, id)
        });
        let subjects: Vec<_> = due.iter().filter_map(|id| after_move(world, id)).collect();
        (self.tests_health && !subjects.is_empty()).then_some(TestConnections(subjects))
    }

    pub fn lacks_connection(&self, arrivals: &Arrivals<'_>) -> bool {
        let tested = &self.progress.logins.move_connections;
        bindings(arrivals)
            .iter()
            .any(|id| tested.get(id) == Some(&false))
    }
}

impl Step for TestConnections {
    fn key(&self) -> StepKey {
        StepKey::once(self.0.iter().map(|subject| &subject.id).collect::<Vec<_>>())
    }

    fn describe(&self) -> Description<'_> {
        let action = |subject: &Subject| subject.action(&TEST_CONNECTION);
        Description::Actions(self.0.iter().map(action).collect())
    }

    fn execute(self: Box<Self>, run: &mut Run<'_>, _: &mut dyn Dispatch) -> StepResult {
        let mesh = run.inputs.mesh;
        for (id, outcome) in run.log_in(&self.0)? {
            let found = Explanation::of(mesh, &id, &outcome, Tester::Push).filter(|found| {
                match found.kind {
                    LoginErrorKind::Account | LoginErrorKind::Busy | LoginErrorKind::Other => false,
                    // An operator's own rules may admit only the members of a role.
                    LoginErrorKind::Address => mesh.setup(&id.provider).listener.is_some(),
                    _ => true,
                }
            });
            let is_blocking = found.as_ref().is_some_and(Explanation::is_fault);
            match found {
                Some(found) if is_blocking => {
                    let problem = Problem::Refused(found.failure().of_new_binding());
                    run.fail_all(vec![(id.node.clone(), problem)]);
                }
                Some(found) => run.inputs.note(found.note()),
                None => {}
            }
            run.progress
                .logins
                .move_connections
                .insert(id, !is_blocking);
        }
        Ok(())
    }
}
