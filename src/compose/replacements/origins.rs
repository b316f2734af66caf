//! Finds the name from which the default vhost or key prefix of a renamed consumer derives.
//!
//! That is its first name, unless it has run with the default of a later one, as earlier releases let it. Once it runs,
//! it keeps what it has, also without `renamed_from`.

use std::collections::BTreeMap;

use super::Layout;
use crate::compose::World;
use crate::kinds::Wants;
use crate::mesh::Service;
use crate::types::ServiceName;

/// The options of `consumer` on `provider`, given its `declared` ones.
pub(crate) fn wants_of(
    world: &World<'_>,
    consumer: &Service,
    provider: &ServiceName,
    declared: &Wants,
) -> Wants {
    let layout = Layout {
        mesh: world.mesh,
        fleet: world.fleet,
        records: &world.deployments.data,
    };
    let mut wants = declared.clone();
    if let Some(origin) = layout.origin(consumer, provider) {
        wants.use_namespace_of(origin, &consumer.name);
    }
    wants
}

impl<'a> Layout<'a> {
    /// The origins to store, by consumer and provider.
    pub(super) fn origins(&self) -> BTreeMap<ServiceName, BTreeMap<ServiceName, ServiceName>> {
        let mut origins = self.records.handovers.origins.clone();
        origins.retain(|name, _| self.mesh.services.contains_key(name));
        for (name, service) in &self.mesh.services {
            for provider in service.consumes.keys() {
                let Some(origin) = self.origin(service, provider) else {
                    continue;
                };
                // Until the service runs, a mistake in `renamed_from` can be corrected.
                let runs = self.instances(name).next().is_some();
                if runs || self.names_before(service).first() != Some(origin) {
                    let own = origins.entry(name.clone()).or_default();
                    own.insert(provider.clone(), origin.clone());
                }
            }
        }
        origins
    }

    fn names_before(&self, service: &'a Service) -> &'a [ServiceName] {
        match self.records.handovers.former_names.get(&service.name) {
            Some(stored) if service.renamed_from.is_empty() => stored,
            _ => &service.renamed_from,
        }
    }

    /// `None` unless `service` was renamed, and leaves its vhost or prefix on `provider` to the default.
    fn origin(&self, service: &'a Service, provider: &ServiceName) -> Option<&'a ServiceName> {
        let former = self.names_before(service);
        let first = former.first()?;
        let wants = &service.consumes.get(provider)?.wants;
        if wants.sql().is_some() || !service.default_databases.contains(provider) {
            return None;
        }
        let mut names = std::iter::once(&service.name).chain(former.iter().rev());
        let found = names.find_map(|name| {
            let stored = self.records.handovers.origins.get(name);
            stored.and_then(|stored| stored.get(provider)).or_else(|| {
                let instances = self.instances(name);
                let mut bindings = instances.filter_map(|held| held.bindings.get(provider));
                let has_own = bindings.any(|bound| bound.wants.has_default_namespace());
                has_own.then_some(name)
            })
        });
        Some(found.unwrap_or(first))
    }
}
