//! Finds the data that no archive will have: files outside `persist`, and databases that no mesh knows.

use super::Backup;
use crate::compose::rules::data::place_on;
use crate::data::backup::review_files;
use crate::data::inventory::Inventory;
use crate::data::{DataError, Result};
use crate::kinds::{Access, DatabaseAccess};
use crate::mesh::{Mesh, Service};
use crate::ops::lint::unsaved_mounts;
use crate::state::data::Place;
use crate::state::images::marked;
use crate::state::manifest::ServiceManifest;
use crate::store::{State, Store as _};
use crate::types::{FindingKind, NodeName, ServiceName};

impl Backup<'_> {
    pub(super) fn review(
        &mut self,
        is_selected: impl Fn(&ServiceName, &NodeName) -> bool,
    ) -> Result<()> {
        let (state, access) = (self.store.load()?, self.access);
        let mesh = &access.loaded.mesh;
        self.store.idle();
        for (name, service) in &mesh.services {
            if let Some(node) = service.nodes.iter().find(|node| is_selected(name, node)) {
                for message in unsaved_mounts(access.loaded, name) {
                    (access.note)(FindingKind::Data.warning(message).of(name).on(node));
                }
            }
        }
        for (node, machine) in state.fleet.iter().take_while(|_| !access.gate.is_shut()) {
            let deployed = machine.services().filter_map(|(name, held)| {
                let service = mesh
                    .services
                    .get(name)
                    .filter(|_| is_selected(name, node))?;
                Some((service, held, place_on(mesh, service, node)?))
            });
            self.review_machine(&state, &deployed.collect::<Vec<_>>());
        }
        Ok(())
    }

    fn review_machine(&mut self, state: &State, deployed: &[(&Service, &ServiceManifest, Place)]) {
        let access = self.access;
        let warn = |service: &Service, place: &Place, error: DataError| {
            let finding = FindingKind::Backup.warning(&error);
            (access.note)(finding.of(&service.name).on(&place.node));
        };
        let writers: Vec<_> = deployed
            .iter()
            .filter(|(service, held, place)| {
                may_write_files(&access.loaded.mesh, service, held, place)
            })
            .map(|(service, _, place)| (access.control(service), place))
            .collect();
        for ((control, place), found) in writers.iter().zip(review_files(&writers)) {
            match found {
                Ok(causes) => {
                    for cause in causes {
                        self.add_gap(&control.service.name, &format!("{}: {cause}", place.node));
                    }
                }
                Err(error) if error.is_unreachable() => return warn(control.service, place, error),
                Err(error) => warn(control.service, place, error),
            }
        }
        for (service, held, place) in deployed {
            if held.provides.is_some()
                && service.traits().has_schemas
                && let Err(error) = self.review_databases(state, service, place)
            {
                warn(service, place, error);
            }
        }
    }

    /// A server that grid has not installed may be shared, and have backups of its own.
    fn review_databases(&mut self, state: &State, service: &Service, place: &Place) -> Result<()> {
        let (provider, control) = (&service.name, self.access.control(service));
        let inventory = Inventory::load(self.store, state, &control)?;
        self.store.idle();
        let is_installed = !service.server_units().is_empty();
        let accepted = state.deployments.data.omitted_databases.get(provider);
        for database in control.unmarked_databases(&inventory, place)? {
            let statement = format!(
                "the database {database} of {provider} on {} is not backed up, because no service declares it",
                place.node
            );
            let is_open = is_installed && accepted.is_none_or(|names| !names.contains(&database));
            if is_open && !self.accepts_empty {
                let remedy = inclusion(provider, &place.node, &database);
                self.add_gap(
                    provider,
                    &format!("{statement}; {remedy}; to leave it out, pass --accept-empty once"),
                );
                continue;
            }
            (self.access.note)(
                FindingKind::Backup
                    .note(statement)
                    .of(provider)
                    .on(&place.node),
            );
            if is_open {
                let names = self.report.accepted.entry(provider.clone()).or_default();
                names.insert(database);
            }
        }
        Ok(())
    }
}

fn may_write_files(mesh: &Mesh, service: &Service, held: &ServiceManifest, place: &Place) -> bool {
    let (name, node) = (&service.name, mesh.nodes.get(&place.node));
    mesh.route(name).is_none()
        && node.is_some_and(|node| node.hold.is_none() || marked(name, held).is_some())
}

/// Advises a service of its own, since an existing consumer would lose the database that it has.
fn inclusion(provider: &ServiceName, node: &NodeName, database: &str) -> String {
    if DatabaseAccess::new(database, Access::Write).is_none() {
        return "to include it, give it a name that `consumes` allows".to_owned();
    }
    let derived = format!("{provider}-{database}")
        .to_lowercase()
        .replace(['_', '.'], "-");
    let name =
        ServiceName::new(derived.as_str()).map_or("NAME".to_owned(), |name| name.to_string());
    let wants = format!("{{ database = \"{database}\", existing = true }}");
    format!(
        "to include it, add `{name} = {{ node = \"{node}\", consumes.{provider} = {wants} }}` to [services] and push"
    )
}
