//! Refuses two applications in one job queue, and names a server that another mesh uses, unless it is `shared`.
//!
//! The load script refuses the first account on such a server, since only the machine can tell.

use std::collections::BTreeSet;

use super::absent::{Absent, Exposure};
use super::refusals::{Effect, Refusal};
use crate::compose::World;
use crate::compose::sources::source_paths;
use crate::kinds::{Provider, RedisWants, Wants};
use crate::mesh::{Mesh, Service};
use crate::types::{FindingKind, ServiceName};

/// The framework, the database and the prefix.
type Queue<'a> = (&'static str, u8, Option<&'a str>);

fn queue_of(wants: &Wants) -> Option<Queue<'_>> {
    let wants = redis_wants(wants)?;
    Some((
        wants.job_framework()?,
        wants.database(),
        wants.fixed_prefix(),
    ))
}

fn redis_wants(wants: &Wants) -> Option<&RedisWants> {
    match wants {
        Wants::Redis(wants) => Some(wants),
        _ => None,
    }
}

fn is_unshared_redis(service: &Service) -> bool {
    let provider = service.provides.as_ref().map(|provides| &provides.provider);
    matches!(provider, Some(Provider::Redis(redis)) if !redis.is_shared())
}

fn consumers<'a>(
    mesh: &'a Mesh,
    provider: &'a ServiceName,
) -> impl Iterator<Item = (&'a Service, &'a Wants)> {
    let assigned = mesh
        .services
        .values()
        .filter(|service| !service.nodes.is_empty());
    assigned.filter_map(move |service| Some((service, &service.consumes.get(provider)?.wants)))
}

pub(super) fn exposures(world: &World<'_>) -> Vec<Exposure> {
    let mut all = Vec::new();
    let providers = world.mesh.services.values();
    for provider in providers.filter(|service| is_unshared_redis(service)) {
        let provider = &provider.name;
        all.extend(
            consumers(world.mesh, provider).filter_map(|(service, wants)| {
                let queue = queue_of(wants)?;
                let is_deployed = effect_on(world, service, provider, queue) == Effect::Delivers;
                Some((key(&service.name, provider, queue), is_deployed))
            }),
        );
    }
    all
}

fn key(name: &ServiceName, provider: &ServiceName, (_, database, prefix): Queue<'_>) -> String {
    format!(
        "queue {name} {provider} {database} {}",
        prefix.unwrap_or_default()
    )
}

pub(super) fn shared_queues(world: &World<'_>, absent: &Absent) -> Vec<Refusal> {
    let mut refusals = Vec::new();
    let providers = world.mesh.services.values();
    for provider in providers.filter(|service| is_unshared_redis(service)) {
        let provider = &provider.name;
        let users = consumers(world.mesh, provider).filter_map(|(service, wants)| {
            let queue = queue_of(wants)?;
            let returns = absent.has_consumed(&service.name, provider)
                && absent.effect_of(&key(&service.name, provider, queue)) == Effect::Delivers;
            let effect = if returns {
                Effect::Delivers
            } else {
                effect_on(world, service, provider, queue)
            };
            Some((service, queue, effect))
        });
        let mut users: Vec<_> = users.collect();
        // A queue belongs to the application that has it already, or had it until a revocation.
        let recorded = &world.deployments.data.exposures;
        users.sort_by_cached_key(|&(service, queue, effect)| {
            let has_had_it = recorded.contains(&key(&service.name, provider, queue));
            (effect != Effect::Delivers, !has_had_it)
        });
        for &(service, queue, effect) in &users {
            let owner = users.iter().find(|(_, other, _)| *other == queue);
            let Some((owner, ..)) =
                owner.filter(|(owner, ..)| !is_same_application(owner, service))
            else {
                continue;
            };
            let (name, (framework, database, _)) = (&service.name, queue);
            let subject = match effect {
                Effect::Delivers => format!("{name} shares"),
                _ => format!("{name} is refused, because it would share"),
            };
            refusals.push(Refusal {
                service: name.clone(),
                effect,
                kind: FindingKind::Data,
                message: format!(
                    "{subject} the queues of {framework} in database {database} of {provider} with {}, which has \
                     different code, so each may discard the other's jobs",
                    owner.name
                ),
                remedy: format!(
                    "give {name} another `database` in `consumes.{provider}`, or add `shared = true` to the \
                     `provides` of {provider}"
                ),
            });
        }
    }
    refusals
}

/// The effect that keeps `service` out of `queue`.
fn effect_on(
    world: &World<'_>,
    service: &Service,
    provider: &ServiceName,
    queue: Queue<'_>,
) -> Effect {
    let is_own = |name: &ServiceName| *name == service.name || service.renamed_from.contains(name);
    let instances = world.bound_to(provider).filter(|(name, _)| is_own(name));
    let bindings = instances.filter_map(|(_, held)| held.bindings.get(provider));
    // A consumer that gains `client` may have reached the same queue with `prefix`.
    let places: Vec<_> = bindings
        .filter_map(|bound| redis_wants(&bound.wants))
        .collect();
    let is_there = |wants: &&RedisWants| {
        wants.database() == queue.1
            && (wants.fixed_prefix() == queue.2 || wants.fixed_prefix() == Some(""))
    };
    if places.iter().any(is_there) {
        Effect::Delivers
    } else {
        Effect::KeepsVersion
    }
}

/// Two applications may share a library, and a worker may get only a part of its application.
fn is_same_application(one: &Service, other: &Service) -> bool {
    let image = |service: &Service| {
        let image = service.application.image.as_ref();
        image.map(|image| image.key)
    };
    if image(one).is_some() || image(other).is_some() {
        return image(one) == image(other);
    }
    let [own, others] = [one, other].map(|service| source_paths(service).collect::<BTreeSet<_>>());
    if own.is_empty() || others.is_empty() {
        one.files
            .iter()
            .map(|file| &file.content)
            .eq(other.files.iter().map(|file| &file.content))
    } else {
        own.is_subset(&others) || others.is_subset(&own)
    }
}

/// The servers that had the accounts of another mesh at their last load or check. Caches with separate prefixes lose nothing.
pub(super) fn shared_servers(world: &World<'_>) -> Vec<Refusal> {
    let mut refusals = Vec::new();
    for (name, node) in &world.deployments.health.shared_servers {
        let service = world.mesh.services.get(name);
        let service =
            service.filter(|service| is_unshared_redis(service) && service.nodes.contains(node));
        let Some(provides) = service.and_then(|service| service.provides.as_ref()) else {
            continue;
        };
        let mut options = consumers(world.mesh, name).filter_map(|(_, wants)| redis_wants(wants));
        if provides.provider.holds_keys() || options.any(|wants| wants.fixed_prefix().is_some()) {
            refusals.push(Refusal {
                service: name.clone(),
                effect: Effect::Delivers,
                kind: FindingKind::Data,
                message: format!(
                    "another mesh has accounts on the server of {name} on {node}, so they can take each other's \
                     jobs, and neither can back it up"
                ),
                remedy: "give its `provides` another `port` for a server of its own, or add `shared = true`".to_owned(),
            });
        }
    }
    refusals
}
