//! Adopts the releases that an earlier grid has sent, and that the deployed record therefore lacks.
//!
//! This is the only place that guesses what is deployed. It patches the checkout with the values that the releases show.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use super::absent::is_missing;
use super::clear_text::former_hosts;
use crate::compose::Composer;
use crate::compose::parts::Parts;
use crate::compose::rules::rollouts::{has_files_of, identify};
use crate::compose::rules::services::has_revoked_account;
use crate::compose::sources::Sources;
use crate::data::edits::with_deployed_values;
use crate::mesh::{CheckoutState, Mesh, Service};
use crate::push::DeployOptions;
use crate::push::deployed::entries;
use crate::push::deployed::notes::CurrentSecrets;
use crate::push::isolation::changes::{Comparison, new_files};
use crate::push::versions::{Catalog, Record};
use crate::state::manifest::ServiceManifest;
use crate::state::notes::Note;
use crate::state::version::{Destination, Origin, Version};
use crate::store::{State, Store, StoreError};
use crate::types::{Digest, NodeName, ServiceName};

/// The notes for releases that had none.
pub(super) type NewNotes = Vec<(NodeName, ServiceName, Note)>;

/// Adds the missing entries to `record`. With `renders`, it also finds the versions, which needs their secrets.
pub(crate) fn adopt(
    record: &mut Record,
    (state, store): (&State, &mut dyn Store),
    (checkout, sources): (&Mesh, &Arc<dyn Sources>),
    deploy: &DeployOptions,
    renders: bool,
) -> Result<NewNotes, StoreError> {
    let is_first = record.deployed.settings.deployed.is_none();
    if is_first || deploy.checkout != CheckoutState::Outdated {
        adopt_machines(record, state, checkout);
    }
    let names = unrecorded(record, state, checkout, deploy.recovers);
    if names.is_empty() || deploy.checkout == CheckoutState::Invalid {
        return Ok(NewNotes::new());
    }
    let catalog = Catalog::load(store, state)?;
    let mut mesh = with_deployed_values(checkout, state, store)?;
    mesh.kept_hosts = former_hosts(&state.world(&mesh), store)?;
    if is_first && !state.fleet.is_empty() {
        record.is_provisional = deploy.checkout == CheckoutState::Outdated;
        record.deployed.settings.deployed = Some(entries::of_settings(&mesh, sources.as_ref()));
    }

    let (composer, world) = (
        Composer::new(&mesh, Arc::clone(sources)),
        state.world(&mesh),
    );
    let secrets = CurrentSecrets {
        mesh: &mesh,
        state,
        sources: sources.as_ref(),
    };
    let (mut notes, mut mismatched, mut adopted) = (NewNotes::new(), BTreeSet::new(), Vec::new());
    for name in &names {
        let kept = Catalog::versions(store, catalog.entries(name))?;
        let stored = state.deployments.services.get(name);
        let mut candidates: BTreeMap<_, _> = (kept.into_iter())
            .map(|(id, version)| (id, Arc::new(version)))
            .collect();
        candidates.extend(stored.iter().flat_map(|stored| stored.versions.clone()));
        let last = catalog.entries(name).iter().rfind(|entry| !entry.is_undone);
        let last = stored.and_then(|one| one.stable).or(last.map(|one| one.id));
        let mut last = last.and_then(|id| candidates.get(&id)).cloned();

        let undeclared = Service::new(name.clone());
        let service = mesh.services.get(name).unwrap_or(&undeclared);
        let machines = state.fleet.iter();
        let instances = machines.filter_map(|(node, one)| Some((node, one.holds_composed(name)?)));
        let instances: Vec<_> = instances.collect();
        for &(node, held) in &instances {
            if !renders {
                break;
            }
            let comparison = Comparison {
                composer: &composer,
                world: &world,
                node,
            };
            let version = find_version(comparison, service, held, &candidates, &catalog);
            let rendered = version
                .as_ref()
                .and_then(|one| comparison.render(service, one));
            let mut note = Note::default();
            let declaration = (&mesh, &state.deployments.images);
            let declared = composer.versions.get(declaration, service, None).ok();
            let possible = candidates.values().filter(|one| has_files_of(held, one));
            for possible in possible.chain(declared.iter().filter(|_| version.is_none())) {
                let read = secrets.read_by(service, possible).into_iter();
                note.secrets.extend(read.map(|name| (name.clone(), None)));
            }
            if let Some(version) = version {
                let own = |manifest| Parts::of(name, manifest, false).own;
                if rendered.as_ref().is_some_and(|new| own(new) == own(held)) {
                    note = secrets.note(service, &version);
                }
                note.version = Some(version.id);
                record.add_version(&version);
                last = Some(version);
            }
            if let Some(rendered) = &rendered {
                if has_list_template(service) && held.grant_file(name) != rendered.grant_file(name)
                {
                    mismatched.insert(name.clone());
                }
                mismatched.extend(mismatches(name, held, rendered));
            } else if has_list_template(service) {
                mismatched.insert(name.clone());
            }
            if world.machine(node).note(name).is_none() {
                notes.push((node.clone(), name.clone(), note));
            }
        }
        if !mesh.services.contains_key(name) || record.entry(name).is_some() {
            continue;
        }
        let mut nodes: BTreeSet<_> = instances.iter().map(|(node, _)| *node).collect();
        let is_lost = deploy.recovers || state.deployments.data.is_recovering;
        if nodes.is_empty() && last.is_none() {
            continue;
        } else if nodes.is_empty() {
            nodes.extend(&service.nodes);
        } else if is_lost {
            let is_new = |node: &&NodeName| world.machine(node).holds(name).is_none();
            nodes.extend(service.nodes.iter().filter(is_new));
        }
        let mut entry = entries::of_service(&mesh, service, sources.as_ref());
        if let Some(version) = &last {
            let application = version.definition.application.clone();
            entry.service.application = application.unwrap_or_default();
            record.add_version(version);
        }
        let note = Note {
            version: last.map(|version| version.id),
            ..Note::default()
        };
        let recorded = record.deployed.instances.entry(name.clone()).or_default();
        recorded.extend(nodes.into_iter().map(|node| (node.clone(), note.clone())));
        adopted.push((name, entry));
    }
    for (name, entry) in adopted {
        if mismatched.contains(name) || deploy.checkout == CheckoutState::Outdated {
            record.guessed.insert(name.clone(), entry);
        } else {
            let slot = record.deployed.services.entry(name.clone()).or_default();
            slot.deployed = Some(entry);
        }
    }
    Ok(notes)
}

/// Each declared machine with a release, at the location of that release.
fn adopt_machines(record: &mut Record, state: &State, checkout: &Mesh) {
    for (name, machine) in &state.fleet {
        let mut former = machine.left().iter().filter_map(|left| left.sent.as_ref());
        let sent = machine.sent.as_ref().or(former.next_back());
        let slot = record.deployed.nodes.get(name);
        if slot.is_none_or(|slot| slot.possible().is_none())
            && let Some((sent, mut node)) = sent.zip(checkout.nodes.get(name).cloned())
        {
            if sent.at.address != node.host() {
                node.address = Some(sent.at.address.clone());
            }
            node.root = sent.at.root.clone().unwrap_or(node.root);
            let slot = record.deployed.nodes.entry(name.clone()).or_default();
            slot.deployed = Some(node);
        }
    }
}

/// The services that lack an entry or a note, although a machine has or had them.
fn unrecorded(
    record: &Record,
    state: &State,
    checkout: &Mesh,
    recovers: bool,
) -> BTreeSet<ServiceName> {
    let mut names = BTreeSet::new();
    for machine in state.fleet.values() {
        for name in machine.declarable() {
            let lacks_entry = record.entry(name).is_none() && checkout.services.contains_key(name);
            if machine.holds_composed(name).is_some()
                && (lacks_entry || machine.note(name).is_none())
            {
                names.insert(name.clone());
            }
        }
    }
    let services = checkout.services.values();
    let mut services = services
        .filter(|one| record.entry(&one.name).is_none())
        .peekable();
    if services.peek().is_some() && !state.deployments.catalog.is_empty() {
        let world = state.world(checkout);
        let absent = services
            .filter(|one| is_missing(one, recovers, state) || has_revoked_account(&world, one));
        names.extend(absent.map(|service| service.name.clone()));
    }
    names
}

/// Secrets may have changed since the release, so its files need not all match.
fn find_version(
    comparison: Comparison<'_>,
    service: &Service,
    held: &ServiceManifest,
    candidates: &BTreeMap<Digest, Arc<Version>>,
    catalog: &Catalog,
) -> Option<Arc<Version>> {
    let (name, world) = (&service.name, comparison.world);
    let (machine, stored) = (
        world.machine(comparison.node),
        world.deployments.services.get(name),
    );
    let marked = stored.and_then(|stored| identify(stored, name, held));
    let marked = marked
        .filter(|found| found.is_marked)
        .map(|found| found.version.id);
    let after_failure = world.deployments.health.held_on(machine);
    let after_failure = after_failure.and_then(|held| *held.get(name)?);
    let known = machine.version(name).or(marked).or(after_failure);
    if let Some(version) = known.and_then(|id| candidates.get(&id)) {
        return Some(Arc::clone(version));
    }

    let distance = |version: &Arc<Version>| {
        let distance = comparison.distance(service, held, version);
        distance.unwrap_or(usize::MAX)
    };
    let mut ranked: Vec<_> = (candidates.values())
        .filter(|version| has_files_of(held, version))
        .map(|version| (distance(version), version))
        .collect();
    let declaration = (world.mesh, &world.deployments.images);
    let declared = comparison.composer.versions.get(declaration, service, None);
    // The push of the declared version may have ended before it wrote the catalog.
    let to_declared = declared.as_ref().map_or(usize::MAX, distance);
    let least = ranked.iter().map(|(distance, _)| *distance).min();
    if least.is_none_or(|least| to_declared < least) {
        let declared = declared.ok()?;
        if to_declared == 0 {
            return Some(declared);
        }
        let rebuilt = Arc::new(with_delivered_sources(&declared, name, held));
        return (distance(&rebuilt) == 0).then_some(rebuilt);
    }
    ranked.retain(|(distance, _)| Some(*distance) == least);
    if least != Some(0) && ranked.len() > 1 {
        let running: BTreeSet<_> = catalog.possibly_running(name).map(|one| one.id).collect();
        ranked.retain(|(_, version)| running.contains(&version.id));
    }
    match ranked.as_slice() {
        [(_, version)] | [(0, version), ..] => Some(Arc::clone(version)),
        _ => None,
    }
}

/// An earlier grid dropped the versions of a service whose successor waited, but the store has the files of its release.
fn with_delivered_sources(
    declared: &Version,
    name: &ServiceName,
    held: &ServiceManifest,
) -> Version {
    let delivered = held.files.iter().map(|file| (file.path.as_str(), file));
    let (delivered, mut version) = (BTreeMap::from_iter(delivered), declared.clone());
    for file in &mut version.definition.files {
        if let Destination::Release(path) = &file.path
            && let Origin::Source { sha256, size, .. } = &mut file.content
            && let Some(found) = delivered.get(format!("services/{name}/{path}").as_str())
        {
            (*sha256, *size) = (found.sha256, found.size);
            version.id = Digest::of(format!("{} {sha256}", version.id).as_bytes());
        }
    }
    version
}

fn has_list_template(service: &Service) -> bool {
    let mut provides = service.provides.iter();
    provides.any(|provides| !provides.provider.kind().sources().is_empty())
}

/// The services whose settings in the checkout are not those from which `held` was rendered.
fn mismatches(
    name: &ServiceName,
    held: &ServiceManifest,
    rendered: &ServiceManifest,
) -> Vec<ServiceName> {
    let is_rebound = |provider: &&ServiceName| {
        let directory = format!("services/{name}/bindings/{provider}/");
        new_files(held, rendered).any(|file| file.path.as_str().starts_with(&directory))
    };
    let mut names: Vec<_> = held.bindings.keys().filter(is_rebound).cloned().collect();
    if !names.is_empty()
        || (&held.provides, &held.endpoint) != (&rendered.provides, &rendered.endpoint)
    {
        names.push(name.clone());
    }
    names
}
