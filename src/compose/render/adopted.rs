//! Renders an *adopted* service: a waiting consumer that another store delivered, and that keeps running until this
//! store has an account for it.
//!
//! Its manifest comes from the machine, which must gain nothing by forging it. The files are therefore only referenced
//! and never supplied from the store, the bindings keep no account in use, and provider settings are the declared ones.

use super::Composer;
use crate::compose::files::{Files, seconds};
use crate::compose::rules::provider_departure::account_endpoint;
use crate::compose::{ComposeError, World};
use crate::mesh::Service;
use crate::state::manifest::{Bound, Grants, ServiceManifest};
use crate::state::sent::ADOPTED_ERA;
use crate::types::{Generation, NodeName};

impl Composer {
    pub(super) fn adopted(
        &self,
        world: &World<'_>,
        node: &NodeName,
        service: &Service,
        held: &ServiceManifest,
        grants: Option<&Grants>,
        files: &mut Files<'_>,
    ) -> Result<ServiceManifest, ComposeError> {
        let list = held.grant_file(&service.name);
        files.entries.extend(
            held.files
                .iter()
                .filter(|file| Some(*file) != list)
                .cloned(),
        );
        let provides = service.provides.as_ref().zip(grants);
        if let Some((provides, grants)) = provides {
            self.list(world, &provides.provider, &service.name, grants, files)?;
        }
        let bindings = service.consumes.iter().map(|(provider, consumption)| {
            let number = held
                .bindings
                .get(provider)
                .map_or(1, |bound| bound.generation.number);
            let bound = Bound {
                generation: Generation {
                    number,
                    era: ADOPTED_ERA,
                },
                wants: consumption.wants.clone(),
                nodes: [].into(),
            };
            (provider.clone(), bound)
        });
        let unwaited = service
            .consumes
            .iter()
            .filter(|(_, consumption)| !consumption.wait);
        Ok(ServiceManifest {
            bindings: bindings.collect(),
            unwaited: unwaited.map(|(provider, _)| provider.clone()).collect(),
            provides: provides.map(|(provides, _)| provides.provider.clone()),
            endpoint: provides.and_then(|_| account_endpoint(world.mesh, service, node)),
            grants: grants.cloned(),
            files: files.take().into(),
            limits: seconds(service.limits),
            again: held.again,
            ..ServiceManifest::default()
        })
    }
}
