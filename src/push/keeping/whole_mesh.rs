//! Keeps every service, for a push that works from the deployed record. A few may still need the checkout's version.

use std::collections::BTreeSet;
use std::sync::Arc;

use super::absent::{Absent, record_exposures};
use super::deployed_mesh::{DeployedMesh, drop_dangling_names};
use super::kept_service::{self, Course, KeptService};
use super::refusals::{self, Effect, Refusal};
use super::secrets::reads_unreadable_secret;
use super::selection::with_routes;
use super::{Checkout, Keeping, Scope, connections, frozen_versions, managed_tls, marked_secrets};
use crate::compose::{is_equivalent, with_recorded};
use crate::mesh::{CheckoutState, Mesh, Service};
use crate::push::deployed::notes::CurrentSecrets;
use crate::push::stored_state::StoredState;
use crate::push::versions::{Catalog, missing_file};
use crate::store::StoreError;
use crate::types::{FindingKind, ServiceName};

pub(super) fn keep_all(
    keeping: &mut Keeping<'_>,
    inputs: &Checkout<'_>,
    state: &mut StoredState<'_>,
) -> Result<(), StoreError> {
    let (checkout, deploy, catalog) = (keeping.declared, inputs.deploy, state.catalog()?);
    let DeployedMesh {
        mut mesh,
        mut from_checkout,
    } = DeployedMesh::new(checkout, state, &state.record, deploy);
    let mut kept = kept_service::load(mesh.services.keys(), state, &catalog, deploy)?;

    if let Scope::KeepVersions { rolled_back } = &deploy.scope
        && deploy.checkout == CheckoutState::Current
    {
        for name in released(rolled_back, inputs, state, &catalog) {
            take_service(&mut mesh, checkout, &name);
            from_checkout.insert(name);
        }
    }
    let mut replaced = BTreeSet::new();
    for (name, service) in &kept {
        if !deploy.recovers || from_checkout.contains(name) {
            continue;
        }
        if let Some(loss) = find_loss(&mesh, (name, service), inputs, state)? {
            take_version(&mut mesh, checkout, name);
            from_checkout.insert(name.clone());
            if !is_declared(name, service, inputs) {
                let text = format!(
                    "{name} gets the version of this checkout, because the store lacks {loss}"
                );
                (inputs.note)(FindingKind::General.warning(text).of(name));
                replaced.insert(name.clone());
            }
        }
    }
    let clear = managed_tls::withhold_addresses(&mut mesh, &state.record, deploy.recovers);
    drop_dangling_names(&mut mesh);
    kept.retain(|name, _| !from_checkout.contains(name));
    kept_service::drop_unused_providers(&mut mesh, &kept, state);

    if deploy.scope.restarted().is_none() {
        record_exposures(&[&mesh, checkout], state);
        let mut found = deploy.refusals.clone();
        if deploy.recovers {
            // These concern the files of the checkout.
            found.retain(|refusal| replaced.contains(&refusal.service));
            found
                .iter_mut()
                .for_each(|one| one.effect = Effect::Freezes);
        } else if deploy.delivers_network {
            let withheld = state.read(|state, store| connections::withhold(&mesh, state, store))?;
            if let Some((without, refused)) = withheld {
                mesh = without;
                found.extend(refused);
            }
        }
        if deploy.scope == Scope::keep_versions() && deploy.checkout == CheckoutState::Current {
            found.extend(frozen_versions::of_stopped(checkout, state));
        }
        found.extend(clear);
        found.extend(of_marked_secrets(&mesh, inputs, state));
        let absent = Absent::find(&mesh, deploy.recovers, state);
        found.extend(refusals::of_record(&state.world(&mesh), deploy, &absent));
        keeping.refusals = found;
    }

    let held = state
        .fleet
        .values()
        .flat_map(|machine| machine.declarable());
    let stored = state.deployments.services.keys().chain(catalog.services());
    let unrecorded = held.chain(stored).filter(|name| !kept.contains_key(*name));
    let unrecorded = unrecorded.filter(|name| !from_checkout.contains(*name));
    let refused = keeping
        .refusals
        .iter()
        .filter(|one| one.effect == Effect::Freezes);
    keeping.frozen = (unrecorded.chain(refused.map(|one| &one.service)).cloned()).collect();
    (keeping.services, keeping.deployed) = (kept, Some(mesh));
    Ok(())
}

/// A recovery does not wait for a secret.
fn of_marked_secrets(mesh: &Mesh, inputs: &Checkout<'_>, state: &StoredState<'_>) -> Vec<Refusal> {
    if inputs.deploy.recovers {
        return Vec::new();
    }
    let sources = with_recorded(mesh, Arc::clone(inputs.sources));
    let secrets = CurrentSecrets {
        mesh,
        state,
        sources: sources.as_ref(),
    };
    let recorded = (&state.world(mesh), &state.record.deployed);
    marked_secrets::find(secrets, recorded, &inputs.deploy.scope, None)
}

/// Gives `name` its declaration in the checkout, on the machines that the mesh has.
fn take_service(mesh: &mut Mesh, checkout: &Mesh, name: &ServiceName) {
    mesh.services.remove(name);
    mesh.policies.remove(name);
    if let Some(mut service) = checkout.services.get(name).cloned() {
        service.nodes.retain(|node| mesh.nodes.contains_key(node));
        mesh.services.insert(name.clone(), service);
    }
    let policy = checkout.policies.get(name).cloned();
    mesh.policies
        .extend(policy.map(|policy| (name.clone(), policy)));
}

/// The services that only waited with a failed version of `rolled_back`, and that the checkout declares as tried.
fn released(
    rolled_back: &BTreeSet<ServiceName>,
    inputs: &Checkout<'_>,
    state: &StoredState<'_>,
    catalog: &Catalog,
) -> BTreeSet<ServiceName> {
    let (checkout, deployments) = (inputs.mesh, &state.deployments);
    let is_declared_as_tried = |name: &ServiceName| {
        let Some(service) = checkout.services.get(name) else {
            // The push that tried a removal has dropped the service from the catalog.
            return catalog.entries(name).is_empty();
        };
        let (stored, versions) = (deployments.services.get(name), &inputs.composer.versions);
        let declared = versions.get((checkout, &deployments.images), service, stored);
        declared.is_ok_and(|version| {
            Some(version.id) == catalog.last_pushed(name, stored)
                && !reads_unreadable_secret(checkout, inputs.sources.as_ref(), &version)
        })
    };
    let failed = deployments.health.failed_changes.values().flatten();
    let companions = failed
        .filter(|(name, _)| rolled_back.contains(*name))
        .flat_map(|(_, failed)| &failed.companions)
        .filter(|name| !rolled_back.contains(*name) && is_declared_as_tried(name));
    with_routes(checkout, companions.cloned().collect())
}

/// The part of its deployed version without which a recovery cannot start a service that the checkout declares.
fn find_loss(
    mesh: &Mesh,
    (name, kept): (&ServiceName, &KeptService),
    inputs: &Checkout<'_>,
    state: &mut StoredState<'_>,
) -> Result<Option<String>, StoreError> {
    let is_placed = mesh
        .services
        .get(name)
        .is_some_and(|one| !one.nodes.is_empty());
    if !is_placed || !inputs.mesh.services.contains_key(name) {
        return Ok(None);
    }
    let version = match (&kept.course, state.deployments.services.get(name)) {
        (Course::Resumes, Some(stored)) if stored.halt.is_none() => {
            stored.versions.get(&stored.target)
        }
        _ => kept.deployed.last(),
    };
    let Some(version) = version.cloned() else {
        return Ok(Some("the deployed one".to_owned()));
    };
    if let Some(path) = missing_file(&version, inputs.sources.as_ref()) {
        return Ok(Some(format!("{path} of the deployed one")));
    }
    let application = version.definition.application.as_ref();
    let image = application.and_then(|application| application.image.as_ref());
    let Some(id) = image.and_then(|one| state.deployments.images.id_in_version(name, one)) else {
        return Ok(None);
    };
    state.before_contact()?;
    Ok((inputs.is_image_lost)(state, name, id).then(|| "the image of the deployed one".to_owned()))
}

/// Whether the checkout has the deployed version, apart from the ID of its image.
fn is_declared(name: &ServiceName, kept: &KeptService, inputs: &Checkout<'_>) -> bool {
    let (checkout, versions) = (inputs.mesh, &inputs.composer.versions);
    let service = checkout.services.get(name);
    service
        .zip(kept.deployed.last())
        .is_some_and(|(service, deployed)| {
            let declared = versions.captured(checkout, service);
            declared.is_ok_and(|declared| is_equivalent(checkout, service, deployed, &declared))
        })
}

/// Gives `name` the checkout's version, with its deployed machines and data.
fn take_version(mesh: &mut Mesh, checkout: &Mesh, name: &ServiceName) {
    let Some(deployed) = mesh.services.get(name).cloned() else {
        return;
    };
    take_service(mesh, checkout, name);
    if let Some(service) = mesh.services.get_mut(name) {
        service.consumes.extend(deployed.consumes);
        *service = Service {
            nodes: deployed.nodes,
            provides: deployed.provides,
            persist: deployed.persist,
            stopped: deployed.stopped,
            counts: deployed.counts,
            is_private: deployed.is_private,
            is_public: deployed.is_public,
            states_tls: deployed.states_tls,
            renamed_from: deployed.renamed_from,
            has_local_balancer: deployed.has_local_balancer,
            ..service.clone()
        };
    }
}
