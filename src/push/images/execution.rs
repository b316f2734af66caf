//! Runs the image steps of a push. An image's ID is stored, and the machine has the image, before a release names it.

use std::collections::{BTreeMap, BTreeSet};

use super::planning::is_rolled_back;
use super::{ImageProgress, older};
use crate::compose::World;
use crate::delivery::invocation::ScriptError;
use crate::delivery::{Failure, StepKind, Target, failure};
use crate::image::{Delivery, ImageError, Images, Lookup, Resolution};
use crate::mesh::image::ImageSource;
use crate::provision::secrets;
use crate::push::batch::Send;
use crate::push::failures::{Failures, Problem};
use crate::push::inputs::Inputs;
use crate::push::stored_state::StoredState;
use crate::store::StoreError;
use crate::types::{Digest, FindingKind, NodeName, Secret, SecretName, ServiceName, parallel};

const PARALLEL_TRANSFERS: usize = 8;

/// A note for each image that the next push has to build or look up.
pub(crate) fn pending_images(world: &World<'_>) -> Vec<String> {
    let assigned = world
        .mesh
        .services
        .values()
        .filter(|service| !service.nodes.is_empty());
    let notes = assigned.filter_map(|service| {
        let name = &service.name;
        let image = service.application.image.as_ref()?;
        let (key, is_known) = (
            image.key,
            world.deployments.images.id(name, image).is_some(),
        );
        match service.image_source.as_ref()? {
            ImageSource::Name(image) => {
                let mut note = format!(
                    "{name}: only a push looks for a new image named {}",
                    image.name
                );
                let mut records = world.deployments.images.of(name).iter();
                let last = records.rfind(|record| record.key == key);
                if let Some(created) = last.and_then(|record| record.created) {
                    note += &format!("; one that is older than {created:.0} needs `--older`");
                }
                Some(note)
            }
            ImageSource::Build(_) if !is_known => Some(format!("{name} needs a build")),
            _ => None,
        }
    });
    notes.collect()
}

/// Gets and stores the ID of a service's image. A failure is left to the sends that need the image.
pub(in crate::push) fn prepare(
    inputs: &Inputs<'_>,
    state: &mut StoredState<'_>,
    progress: &mut ImageProgress,
    name: &ServiceName,
) -> Result<(), StoreError> {
    let (Some(image), Some(source)) = (
        &inputs.mesh.application(name).image,
        inputs.mesh.image_source(name),
    ) else {
        return Ok(());
    };
    state.store.idle();
    let known = state.deployments.images.id(name, image);
    let lookup = Lookup {
        mesh: &inputs.mesh.name,
        service: name,
        source,
        key: image.key,
        known,
        is_lost: progress.lost.contains(name),
        secret: &|secret| read_secret(inputs, state, secret),
        earlier: state.deployments.images.of(name),
        not_before: &|| older::deployed_time(inputs, state, name, image.key),
        note: &|text| inputs.remark(text),
    };
    progress.older.remove(name);
    match inputs.remote.images.resolve(&lookup) {
        Ok(Resolution::New(record)) => state.add_image(name, record),
        Ok(Resolution::Unchanged) => {}
        Ok(Resolution::Kept(cause)) => inputs.note(
            FindingKind::General
                .note(format!(
                    "{name} keeps its image: {}",
                    cause.lines().join("; ")
                ))
                .of(name),
        ),
        Ok(Resolution::Older { local, deployed }) => {
            let fault = older::fault(name, local, deployed);
            progress.older.insert(name.clone(), fault);
        }
        Ok(Resolution::Assumed) => _ = progress.assumed.insert(name.clone()),
        Err(error) => {
            let mut log = error.lines();
            let last = log.pop().unwrap_or_default();
            for line in log {
                inputs.remark(format!("{name} | {line}"));
            }
            let cause = match known {
                Some(_) if progress.lost.contains(name) => {
                    format!("failed to replace the lost image of {name}: {last}")
                }
                Some(_) => format!("failed to export the new image of {name}: {last}"),
                None => format!("{name} has no image: {last}"),
            };
            progress.errors.insert(name.clone(), cause);
            progress.outdated.extend(known.map(|_| name.clone()));
        }
    }
    state.commit(Vec::new())
}

fn read_secret(
    inputs: &Inputs<'_>,
    state: &StoredState<'_>,
    name: &SecretName,
) -> Result<Secret, ImageError> {
    match secrets::current(inputs.mesh, &state.provisions.secrets).get(name) {
        Some(generated) => Ok(generated.clone()),
        None => inputs.sources.secret(name).map_err(ImageError::Secret),
    }
}

/// Builds or pulls the declared image of a service again, if it exists nowhere. `target` is the image that the service
/// needed when the push began.
pub(in crate::push) fn locate(
    inputs: &Inputs<'_>,
    state: &mut StoredState<'_>,
    progress: &mut ImageProgress,
    name: &ServiceName,
    target: Digest,
) -> Result<(), StoreError> {
    let image = inputs.mesh.application(name).image.as_ref();
    let declared = image.and_then(|image| state.deployments.images.id(name, image));
    if is_rolled_back(inputs, state, name) {
        state.before_contact()?;
        if !is_lost(inputs, state, name, target) {
            return Ok(());
        }
        end_rollback(inputs, state, name, target);
    }
    let Some(id) = declared else {
        return prepare(inputs, state, progress, name);
    };
    state.before_contact()?;
    if progress.errors.contains_key(name) || !is_lost(inputs, state, name, id) {
        return Ok(());
    }
    inputs.note(
        FindingKind::General
            .warning(format!(
                "neither this computer nor a machine has the image {} of {name}, so it is replaced",
                id.short()
            ))
            .of(name),
    );
    progress.lost.insert(name.clone());
    prepare(inputs, state, progress, name)
}

/// Only the declared image can be built again, and the service runs nowhere until it has one.
fn end_rollback(inputs: &Inputs<'_>, state: &mut StoredState<'_>, name: &ServiceName, id: Digest) {
    inputs.note(FindingKind::General.warning(format!(
        "{name} returns to its declared version, because neither this computer nor a machine has the image {} \
         of its rollback; to run the earlier code, revert it and push",
        id.short()
    )).of(name));
    state.edit_deployment(name, |deployment| {
        // A rollback ends once the declared version differs from this one.
        if let Some(rollback) = &mut deployment.rollback {
            (rollback.declared, rollback.lasts) = (deployment.target, false);
            deployment.overridden.clear();
        }
    });
}

/// Whether this computer and every holder have answered that they lack the image.
pub(in crate::push) fn is_lost(
    inputs: &Inputs<'_>,
    state: &StoredState<'_>,
    name: &ServiceName,
    id: Digest,
) -> bool {
    let targets = possible_holders(inputs, state, name);
    let queries: Vec<_> = targets
        .iter()
        .map(|target| query(inputs, state, target, name, id))
        .collect();
    let images = &*inputs.remote.images;
    let lacks_image = |query: &Delivery<'_>| {
        let node = &query.target.node.name;
        let answer = if inputs.is_on_hold(node) {
            None
        } else {
            images.is_on_machine(query)
        };
        answer.map_or_else(|| !holds(state, node, name), |has_image| !has_image)
    };
    queries
        .first()
        .is_some_and(|query| images.is_missing_here(query))
        && queries.iter().all(lacks_image)
}

/// For a question about an image on a machine.
pub(super) fn query<'a>(
    inputs: &'a Inputs<'_>,
    state: &StoredState<'_>,
    target: &'a Target,
    service: &'a ServiceName,
    id: Digest,
) -> Delivery<'a> {
    Delivery {
        target,
        service,
        id,
        source: inputs.mesh.image_source(service),
        holders: &[],
        store: state.id,
        takes_over: false,
        gate: &inputs.gate,
    }
}

fn holds(state: &StoredState<'_>, node: &NodeName, name: &ServiceName) -> bool {
    state
        .fleet
        .get(node)
        .is_some_and(|machine| machine.holds(name).is_some())
}

/// The machines that hold a service, and then its other machines, on which a failed send may have left the image.
fn possible_holders(
    inputs: &Inputs<'_>,
    state: &StoredState<'_>,
    name: &ServiceName,
) -> Vec<Target> {
    let holders = state.fleet.keys().filter(|node| holds(state, node, name));
    let assigned = inputs
        .mesh
        .services
        .get(name)
        .into_iter()
        .flat_map(|service| &service.nodes);
    let others = assigned.filter(|node| !holds(state, node, name));
    holders
        .chain(others)
        .filter_map(|node| inputs.target(node))
        .collect()
}

/// The machines that look current only because a newer image could not be exported.
pub(in crate::push) fn outdated_machines(
    inputs: &Inputs<'_>,
    progress: &ImageProgress,
) -> Failures {
    let mut failures = Failures::new();
    for name in &progress.outdated {
        if let Some((service, cause)) = inputs
            .mesh
            .services
            .get(name)
            .zip(progress.errors.get(name))
        {
            let problem = Problem::Refused(failure(StepKind::Source, cause).of_image());
            let nodes = service.nodes.iter().filter(|node| !inputs.is_on_hold(node));
            failures.extend(nodes.map(|node| (node.clone(), problem.clone())));
        }
    }
    failures
}

/// Copies the images of `sends`. Returns, and takes out of `sends`, each machine that did not get one.
pub(in crate::push) fn deliver_images(
    inputs: &Inputs<'_>,
    state: &mut StoredState<'_>,
    sends: &mut Vec<Send>,
) -> Result<Failures, StoreError> {
    let names: BTreeSet<_> = sends.iter().flat_map(|send| send.images.keys()).collect();
    if names.is_empty() {
        return Ok(Failures::new());
    }
    state.before_contact()?;
    for send in sends.iter() {
        super::container_notes::of_send(inputs.mesh, send)
            .into_iter()
            .for_each(|note| inputs.note_once(note));
    }
    let holders: BTreeMap<_, _> = names
        .into_iter()
        .map(|name| {
            let mut targets = possible_holders(inputs, state, name);
            targets.retain(|target| !inputs.is_on_hold(&target.node.name));
            (name, targets)
        })
        .collect();
    let jobs = sends.iter().map(|send| {
        let deliveries = send.images.iter().filter_map(|(service, id)| {
            Some(Delivery {
                target: &send.target,
                service,
                id: (*id)?,
                source: inputs.mesh.image_source(service),
                holders: holders.get(service)?,
                store: state.id,
                takes_over: inputs.options.takes_over(send.node()),
                gate: &inputs.gate,
            })
        });
        (send.node().clone(), deliveries.collect::<Vec<_>>())
    });
    let images = &*inputs.remote.images;
    let results = parallel::map(jobs.collect(), PARALLEL_TRANSFERS, |(node, deliveries)| {
        (node, deliver_in_turn(images, &deliveries))
    });
    let mut failures = Failures::new();
    for (node, result) in results.into_iter().collect::<BTreeMap<_, _>>() {
        match result {
            Ok(notes) => notes
                .iter()
                .for_each(|note| inputs.remark(format!("{node}: {note}"))),
            Err((service, error)) if error.has_started => failures.push((
                node,
                Problem::Refused(Failure {
                    service: Some(service),
                    ..failure(StepKind::Unpack, error.cause)
                }),
            )),
            Err((_, error)) => failures.push((
                node,
                Problem::NotReached(failure(StepKind::Connect, error.cause)),
            )),
        }
    }
    sends.retain(|send| failures.iter().all(|(node, _)| node != send.node()));
    Ok(failures)
}

/// One machine's images go one after the other, since the first may install the engine. Returns a note for each load.
fn deliver_in_turn(
    images: &dyn Images,
    deliveries: &[Delivery<'_>],
) -> Result<Vec<String>, (ServiceName, ScriptError)> {
    let mut notes = Vec::new();
    for delivery in deliveries {
        let name = delivery.service;
        let sent = images.deliver(delivery).map_err(|error| {
            let cause = format!("failed to load the image of {name}: {}", error.cause);
            (name.clone(), ScriptError { cause, ..error })
        })?;
        notes.extend(sent.map(|bytes| {
            format!(
                "loaded the image of {name}, {} KiB sent",
                bytes.div_ceil(1024)
            )
        }));
    }
    Ok(notes)
}
