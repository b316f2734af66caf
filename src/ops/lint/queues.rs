//! Finds job queues in Redis that two applications share.

use std::collections::BTreeSet;

use super::follows::sources;
use crate::kinds::{RedisWants, Wants};
use crate::mesh::{Loaded, Mesh, Service};

/// A consumer whose `client` is a job framework.
struct QueueUser<'a> {
    service: &'a Service,
    framework: &'static str,
    wants: &'a RedisWants,
}

impl QueueUser<'_> {
    fn queue(&self) -> (&str, u8, Option<&str>) {
        (
            self.framework,
            self.wants.database(),
            self.wants.fixed_prefix(),
        )
    }
}

fn queue_users<'a>(mesh: &'a Mesh, provider: &Service) -> Vec<QueueUser<'a>> {
    let assigned = mesh
        .services
        .values()
        .filter(|service| !service.nodes.is_empty());
    let users = assigned.filter_map(
        |service| match &service.consumes.get(&provider.name)?.wants {
            Wants::Redis(wants) => Some(QueueUser {
                service,
                framework: wants.job_framework()?,
                wants,
            }),
            _ => None,
        },
    );
    users.collect()
}

pub(super) fn shared(loaded: &Loaded) -> Vec<String> {
    let mesh = &loaded.mesh;
    let mut notes = Vec::new();
    for provider in mesh
        .services
        .values()
        .filter(|service| service.provides.is_some())
    {
        let users = queue_users(mesh, provider);
        for user in &users {
            let Some(first) = users.iter().find(|other| other.queue() == user.queue()) else {
                continue;
            };
            if !is_same_application(first.service, user.service) {
                notes.push(format!(
                    "{} and {} have different code, but share the queues of {} in database {} of {provider}, so each \
                     may discard the other's jobs: give one of them another `database` in `consumes.{provider}`",
                    first.service.name, user.service.name, user.framework, user.wants.database(), provider = provider.name
                ));
            }
        }
    }
    notes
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
    let [own, others] = [one, other].map(|service| sources(service).collect::<BTreeSet<_>>());
    if own.is_empty() || others.is_empty() {
        one.files
            .iter()
            .map(|file| &file.content)
            .eq(other.files.iter().map(|file| &file.content))
    } else {
        own.is_subset(&others) || others.is_subset(&own)
    }
}
