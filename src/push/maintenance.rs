//! Takes machines out of their balancers for maintenance, and returns them, without a send.

use std::collections::BTreeSet;

use super::run::Run;
use super::{DeployOptions, Hooks, Ports, PushError, PushOptions};
use crate::delivery::traffic::Member;
use crate::mesh::Mesh;
use crate::state::drains::OpenDrain;
use crate::types::NodeName;

/// Drains `nodes`, or else returns them. Returns the failures. A stored drain of a machine on hold stays open.
pub(crate) fn set_drained(
    mesh: &Mesh,
    options: &PushOptions,
    ports: Ports<'_>,
    hooks: Hooks<'_>,
    nodes: &BTreeSet<NodeName>,
    is_drained: bool,
) -> Result<Vec<String>, PushError> {
    let (mut run, _) = Run::begin(mesh, options, DeployOptions::default(), ports, hooks)?;
    let mut failures = Vec::new();
    for node in nodes {
        let found = match is_drained {
            true => run.withdraw(node)?,
            false => run.end_drains_of(node)?,
        };
        failures.extend(found.into_iter().map(|cause| format!("{node}: {cause}")));
    }
    Ok(failures)
}

impl Run<'_> {
    fn withdraw(&mut self, node: &NodeName) -> Result<Vec<String>, PushError> {
        let machine = self
            .planner()
            .target(node)
            .ok_or_else(|| PushError::UnknownNode(node.clone()))?;
        let (control, extensions, mut failures) =
            (self.traffic_control(), self.extensions.clone(), Vec::new());
        let held = self.state.fleet.get(node).cloned().unwrap_or_default();
        let drains = Vec::from_iter(
            held.services()
                .filter_map(|(name, _)| Some((name, extensions.service(name).drain.as_ref()?))),
        );
        failures.extend(
            drains
                .is_empty()
                .then(|| "it runs no service with `web` or `drain`".to_owned()),
        );
        for (service, drain) in drains {
            // The machine may be a balancer itself, and is on hold by now.
            let mut balancers = self.planner().holders(&drain.via);
            balancers.extend(held.holds(&drain.via).map(|_| machine.clone()));
            let mut open = OpenDrain {
                drain: drain.clone(),
                balancers: balancers.iter().map(|one| one.node.name.clone()).collect(),
            };
            self.set_drain(node, service, open.clone());
            self.commit(Vec::new())?;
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
                    Ok(notes) => notes
                        .iter()
                        .for_each(|note| self.note(format!("{node}: {note} on {watcher}"))),
                    Err(error) => failures.push(format!(
                        "failed to wait for the requests of {service} on {watcher}: {}",
                        error.cause
                    )),
                }
            }
            self.set_drain(node, service, open);
            self.commit(Vec::new())?;
        }
        Ok(failures)
    }
}
