//! The commands that copy a database for a writer whose `database` has changed.

use super::detection::instances;
use crate::mesh::{Mesh, Service};
use crate::state::edits::Database;
use crate::state::sent::Fleet;

/// The advice, with its separator. Empty unless all writers of `from` switch to `to` on the same provider.
///
/// A restore goes to the database that its consumers have now, so they switch between the backup and the restore. The
/// revocation ends their writes before the backup, and keeps their migration from running on the former database.
pub(super) fn advice((mesh, fleet): (&Mesh, &Fleet), from: &Database, to: &Database) -> String {
    let writers = mesh.services.values().filter(|one| writes(one, to));
    let movers: Vec<_> = writers.filter(|one| is_bound(fleet, one, from)).collect();
    // The dump would fit both databases.
    let is_split = mesh.services.values().any(|one| writes(one, from));
    if from.provider != to.provider || movers.is_empty() || is_split {
        return String::new();
    }
    let (provider, database) = (&from.provider, &from.name);
    let maintenance = |state: &str| {
        let sites = movers.iter().filter(|one| one.application.web.is_some());
        let commands = sites.map(|site| format!("`grid maintenance {} {state}`", site.name));
        commands.collect::<Vec<_>>()
    };
    let accounts = |verb: &str| {
        let command = |one: &&Service| format!("`grid {verb} {provider}/{}`", one.name);
        movers.iter().map(command).collect::<Vec<_>>()
    };
    let options = movers.iter().map(|one| {
        let name = &one.name;
        // A check may need the tables.
        match mesh.policies.get(name).and_then(|own| own.migrate.as_ref()) {
            Some(_) => format!("--accept-data {name} --migrate {name}"),
            None => format!("--accept-data {name}"),
        }
    });
    let options = options.collect::<Vec<_>>().join(" ");
    let file = format!("{provider}-{database}.age");
    let commands = [
        maintenance("on"),
        accounts("revoke"),
        vec![
            "`grid push --keep-versions`".to_owned(),
            format!("`grid backup {provider} {file}`"),
        ],
        accounts("issue"),
        vec![
            format!("`grid push --behind {options}`"),
            format!("`grid restore {provider} {file} --only {database}`"),
        ],
        maintenance("off"),
    ];
    format!(
        "; to copy it instead, with downtime, run each command once the previous one has succeeded: {}",
        commands.concat().join(", ")
    )
}

fn writes(service: &Service, database: &Database) -> bool {
    let consumption = service.consumes.get(&database.provider);
    let wants = consumption.and_then(|consumption| consumption.wants.sql());
    wants.is_some_and(|wants| wants.writes() && wants.database_of(&service.name) == database.name)
}

fn is_bound(fleet: &Fleet, service: &Service, database: &Database) -> bool {
    let held = instances(fleet, &service.name);
    let mut bindings = held.filter_map(|(_, held)| held.bindings.get(&database.provider));
    bindings.any(|bound| bound.wants.database_of(&service.name) == Some(database.name.as_str()))
}
