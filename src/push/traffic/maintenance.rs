//! Takes machines out of their balancers for maintenance, and returns them, without a send.

use std::collections::BTreeSet;

use super::drains::Drains;
use super::hook::unreached_balancer;
use crate::delivery::traffic::Member;
use crate::delivery::{Failure, HoldAdvice};
use crate::mesh::Mesh;
use crate::mesh::drain::{Drain, DrainMethod};

use crate::push::inputs::Inputs;
use crate::push::keeping::Keeping;
use crate::push::progress::Progress;
use crate::push::{DeployOptions, Hooks, Ports, PushError, PushOptions};
use crate::state::drains::OpenDrain;
use crate::state::sent::Fleet;
use crate::types::{NodeName, ServiceName};

/// Drains `nodes`, or else returns them. Returns the failures. A stored drain of a machine on hold stays open.
pub(crate) fn set_drained(
    mesh: &Mesh,
    options: &PushOptions,
    ports: Ports<'_>,
    hooks: Hooks<'_>,
    nodes: &BTreeSet<NodeName>,
    is_drained: bool,
) -> Result<Vec<String>, PushError> {
    let mut state = crate::push::begin(mesh, options, ports.store, ports.hear)?;
    let keeping = Keeping::nothing(mesh);
    let inputs = Inputs::new(
        (&keeping, ports.sources),
        (options, DeployOptions::default()),
        ports.gate,
        hooks,
        ports.couriers,
        &state,
    );
    let retained = state
        .deployments
        .data
        .handovers
        .retained
        .keys()
        .filter(|node| !inputs.is_on_hold(node));
    let retained = retained.cloned().collect();
    inputs.reach_balancers(&mut state, &retained);
    let mut drains = Drains {
        inputs: &inputs,
        state: &mut state,
        progress: &mut Progress::default(),
    };
    let mut failures = Vec::new();
    for node in nodes {
        let found = if is_drained {
            drains.withdraw(node)?
        } else {
            drains.end_drains_of(node)?
        };
        failures.extend(found.into_iter().map(|cause| format!("{node}: {cause}")));
    }
    Ok(failures)
}

/// Advises the hold that suits the unreachable machine, which is `node` or a balancer that its drain needed.
pub(crate) fn advise_hold(failure: &mut Failure, mesh: &Mesh, fleet: &Fleet, node: &NodeName) {
    let hint = |node: &NodeName| {
        let machine = fleet.get(node);
        let is_own_balancer = drains_of(mesh, fleet, node)
            .any(|(_, drain)| machine.is_some_and(|machine| machine.holds(&drain.via).is_some()));
        let advice = if !can_drain_remotely(mesh, fleet, node) {
            HoldAdvice::Plain
        } else if is_own_balancer {
            HoldAdvice::DrainElsewhere
        } else {
            HoldAdvice::Drain
        };
        advice.hint()
    };
    if let Some(balancer) = unreached_balancer(&failure.cause) {
        let hint = hint(&balancer).replace("NODE", balancer.as_str());
        failure.hint = Some(format!("its balancer on {balancer} is unreachable: {hint}"));
    } else if failure.hint.as_deref() == Some(HoldAdvice::Plain.hint()) {
        failure.hint = Some(hint(node).to_owned());
    }
}

fn drains_of<'a>(
    mesh: &'a Mesh,
    fleet: &'a Fleet,
    node: &NodeName,
) -> impl Iterator<Item = (&'a ServiceName, &'a Drain)> + use<'a> {
    let held = fleet
        .get(node)
        .into_iter()
        .flat_map(|machine| machine.services());
    held.filter_map(move |(name, _)| Some((name, mesh.drain(name)?)))
}

/// Whether `node` can be drained without being reached: other machines balance its services, and serve them.
pub(crate) fn can_drain_remotely(mesh: &Mesh, fleet: &Fleet, node: &NodeName) -> bool {
    let holds = |node: &NodeName, name: &ServiceName| {
        fleet
            .get(node)
            .is_some_and(|machine| machine.holds(name).is_some())
    };
    let runs_elsewhere = |name: &ServiceName| {
        let mut others = mesh.nodes.values().filter(|other| other.name != *node);
        others.any(|other| other.hold.is_none() && holds(&other.name, name))
    };
    let drains: Vec<_> = drains_of(mesh, fleet, node).collect();
    !drains.is_empty()
        && drains.iter().all(|(name, drain)| {
            matches!(drain.method, DrainMethod::Haproxy { .. })
                && runs_elsewhere(&drain.via)
                && runs_elsewhere(name)
        })
}

impl Drains<'_, '_> {
    fn withdraw(&mut self, node: &NodeName) -> Result<Vec<String>, PushError> {
        let machine = self
            .inputs
            .target(node)
            .ok_or_else(|| PushError::UnknownNode(node.clone()))?;
        let (control, mesh, mut failures) = (
            self.inputs.traffic_control(self.state),
            self.inputs.mesh,
            Vec::new(),
        );
        let held = self.state.fleet.get(node).cloned().unwrap_or_default();
        let drains: Vec<_> = held
            .services()
            .filter_map(|(name, _)| Some((name, mesh.drain(name)?)))
            .collect();
        failures.extend(
            drains
                .is_empty()
                .then(|| "it runs no service with `web` or `drain`".to_owned()),
        );
        for (service, drain) in drains {
            // The machine may be a balancer itself, and is on hold by now.
            let mut balancers = self.inputs.holders(&self.state.fleet, &drain.via);
            balancers.extend(held.holds(&drain.via).map(|_| machine.clone()));
            let mut open = OpenDrain {
                drain: drain.clone(),
                balancers: balancers.iter().map(|one| one.node.name.clone()).collect(),
            };
            self.state.set_drain(node, service, open.clone());
            self.state.commit(Vec::new())?;
            let member = Member {
                service,
                machine: &machine,
                drain,
            };
            for (balancer, answer) in control.disable(member, &balancers, true) {
                let cause = match answer {
                    Ok(answer) if answer.is_last => "it is the last server".to_owned(),
                    Ok(answer) if answer.is_unlisted => "it has no server there".to_owned(),
                    Ok(_) => continue,
                    Err(error) => {
                        failures.push(format!(
                            "failed to drain {service} on {balancer}: {}",
                            error.cause
                        ));
                        continue;
                    }
                };
                failures.push(format!("{service} was not drained on {balancer}: {cause}"));
                open.balancers.remove(&balancer);
            }
            balancers.retain(|balancer| open.balancers.contains(&balancer.node.name));
            for (watcher, answer) in control.await_requests(member, &balancers) {
                match answer {
                    Ok(notes) => {
                        for mut note in notes {
                            note.message += &format!(" on {watcher}");
                            self.inputs
                                .note(note.on(node).with_subject().of(member.service));
                        }
                    }
                    Err(error) => failures.push(format!(
                        "failed to wait for the requests of {service} on {watcher}: {}",
                        error.cause
                    )),
                }
            }
            self.state.set_drain(node, service, open);
            self.state.commit(Vec::new())?;
        }
        Ok(failures)
    }
}
