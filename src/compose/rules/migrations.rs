//! The machines that migrate data of their own (rule 6). Each takes its turn in a wave of one machine.

use super::data::destination;
use super::rollouts::{Goal, acknowledged};
use crate::compose::World;
use crate::mesh::Service;
use crate::types::NodeName;

/// Whether the migration of `service` applies to its files. That of a service with a database does not.
pub(crate) fn migrates_files(service: &Service) -> bool {
    let mut wants = service
        .consumes
        .values()
        .filter_map(|consumption| consumption.wants.sql());
    !wants.any(|wants| wants.writes())
}

/// Whether each machine of `service` has its own data to migrate, such as an SQLite database.
pub(crate) fn migrates_on_each_machine(service: &Service) -> bool {
    !service.persist.is_empty() && migrates_files(service)
}

fn has_own_migrations(goal: &Goal, service: &Service) -> bool {
    goal.target.definition.migrate.is_some() && migrates_on_each_machine(service)
}

/// Whether `node`, which lacks the target, must migrate although another machine has done so.
pub(super) fn is_due(world: &World<'_>, goal: &Goal, service: &Service, node: &NodeName) -> bool {
    let stored = world.deployments.services.get(&service.name);
    let Some(stored) = stored.filter(|_| has_own_migrations(goal, service)) else {
        return false;
    };
    // A machine that was on hold has missed the rollout.
    let is_late = stored.is_complete
        && stored.rollback.is_none()
        && acknowledged(world, &service.name, node).is_some();
    is_late
        || (stored.is_on_trial() && service.nodes.len() > 1)
        || starts_without_data(world, goal, service, node)
}

/// Whether `node` is a further machine, which no move or restore gives the files of another.
pub(super) fn starts_without_data(
    world: &World<'_>,
    goal: &Goal,
    service: &Service,
    node: &NodeName,
) -> bool {
    let name = &service.name;
    if !has_own_migrations(goal, service) || world.machine(node).holds(name).is_some() {
        return false;
    }
    let data = world.deployments.data.services.get(name);
    data.is_some_and(|data| {
        let copies = data.copies.iter();
        let mut places = copies.filter_map(|copy| destination(world.mesh, service, data, copy));
        !data.copies.is_empty() && places.all(|place| place.node != *node)
    })
}
