//! The declarations that must not be pushed.

use camino::Utf8Path;

use super::PushRequest;
use crate::mesh::{Loaded, Mesh};
use crate::ops::sources::FsSources;
use crate::ops::store::uncommitted::stopped_refusals;
use crate::ops::text::list;
use crate::ops::unfetched::Unfetched;
use crate::push::{Scope, Superseded, refusals};
use crate::state::sent::{Fleet, Machine};
use crate::store::{State, Store, StoreError};
use crate::types::{Finding, FindingKind, MeshName, NodeName};

#[derive(Debug)]
pub(crate) enum Refusal {
    Renamed { old: MeshName, message: String },
    Superseded(Box<Superseded>),
    WidenedAccount(Box<Finding>),
}

/// Providers manage only accounts that contain the mesh name, so accounts under the old name would stay open unnoticed.
pub(crate) fn refuse_renamed(mesh: &Mesh, fleet: &Fleet) -> Result<(), Refusal> {
    match previous_name(mesh, fleet) {
        Some((old, nodes)) => Err(Refusal::Renamed {
            old: old.clone(),
            message: rename_warning(mesh, old, &nodes),
        }),
        None => Ok(()),
    }
}

pub(super) fn refuse_widened_account(error: Option<Finding>) -> Result<(), Refusal> {
    error.map_or(Ok(()), |error| {
        Err(Refusal::WidenedAccount(Box::new(error)))
    })
}

pub(super) fn refuse_superseded(superseded: Option<Superseded>) -> Result<(), Refusal> {
    superseded.map_or(Ok(()), |found| Err(Refusal::Superseded(Box::new(found))))
}

/// The refusals of the few things that a push takes from the checkout although it works from the deployed record.
pub(super) fn checkout_refusals(
    (directory, loaded): (&Utf8Path, &Loaded),
    sources: &FsSources,
    (state, store): (&State, &mut dyn Store),
    request: &PushRequest,
) -> Result<Vec<refusals::Refusal>, StoreError> {
    if request.deploy.scope == Scope::keep_versions() {
        return Ok(stopped_refusals(directory, loaded));
    } else if !request.deploy.recovers {
        return Ok(Vec::new());
    }
    // A recovery applies these only for a service whose deployed version is lost.
    let mut checkout = loaded.clone();
    checkout.use_declared();
    let Some(missing) = checkout.missing_sources.first() else {
        let unfetched = Unfetched::find(directory, &checkout, sources);
        return unfetched.refusals(store, state, request.options.today);
    };
    let refusals = checkout.mesh.services.keys().map(|name| refusals::Refusal {
        service: name.clone(),
        effect: refusals::Effect::Freezes,
        kind: FindingKind::Declaration,
        message: format!("{name} cannot get the version of this checkout: {missing}"),
        remedy: "repeat the recovery from a checkout that has all sources".to_owned(),
    });
    Ok(refusals.collect())
}

/// If the mesh was renamed: its previous name and the machines that still have services under that name.
pub(crate) fn previous_name<'a>(
    mesh: &Mesh,
    fleet: &'a Fleet,
) -> Option<(&'a MeshName, Vec<&'a NodeName>)> {
    let holding = |node: &'a NodeName, machine: &'a Machine| {
        let sent = machine.sent.as_ref().map(|sent| &sent.manifest);
        // The fence has kept a refused attempt from opening any account.
        let attempt = machine
            .attempt
            .as_ref()
            .filter(|attempt| !attempt.is_refused);
        let attempted = attempt.map(|attempt| &attempt.manifest);
        let mut held = sent.into_iter().chain(attempted);
        let found = held.find(|held| held.mesh != mesh.name && !held.services.is_empty())?;
        Some((&found.mesh, node))
    };
    let found: Vec<_> = fleet
        .iter()
        .filter_map(|(node, machine)| holding(node, machine))
        .collect();
    let (old, _) = *found.first()?;
    Some((old, found.into_iter().map(|(_, node)| node).collect()))
}

pub(crate) fn rename_warning(mesh: &Mesh, old: &MeshName, nodes: &[&NodeName]) -> String {
    format!(
        "cannot push: the mesh was renamed from {old} to {} after it was sent to {}; account names include the mesh \
         name, so the accounts of {old} would stay open on their providers",
        mesh.name,
        list(nodes)
    )
}
