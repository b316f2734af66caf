//! The generated service `grid-backup`, for the commands that take a service's name.

use std::collections::BTreeSet;

use crate::mesh::application::{Process, Schedule};
use crate::mesh::backup::BACKUP_SERVICE;
use crate::mesh::{Mesh, Service};
use crate::state::sent::Fleet;
use crate::types::{Command, ServiceName};

/// Adds the service to `mesh`, with a job for each machine that has it.
pub(crate) fn add_to(mesh: &mut Mesh, fleet: &Fleet) {
    let name = ServiceName::new(BACKUP_SERVICE).ok();
    let command = Command::new(vec![BACKUP_SERVICE.to_owned()]).ok();
    let (Some(backup), Some(name), Some(command)) = (&mesh.backup, name, command) else {
        return;
    };
    let holders = fleet.iter().filter(|(_, one)| one.holds(&name).is_some());
    let nodes: BTreeSet<_> = holders.map(|(node, _)| node.clone()).collect();
    let mut service = Service::new(name.clone());
    for node in nodes.into_iter().filter(|one| mesh.nodes.contains_key(one)) {
        let job = Process {
            command: command.clone(),
            socket: None,
            schedule: Some(Schedule {
                calendar: backup.schedule.clone(),
                is_everywhere: false,
                timeout_seconds: None,
            }),
            is_single: false,
            directives: Default::default(),
        };
        let process = ServiceName::new(node.as_str()).ok();
        (service.application.run).extend(process.map(|process| (process, job)));
        service.nodes.insert(node);
    }
    mesh.services.insert(name, service);
}
