//! Holds a change of `consumes` that would rename a deployed variable, such as `DATABASE_URL` beside a second database.

use std::collections::{BTreeMap, BTreeSet};

use super::refusals::{Effect, Refusal};
use crate::compose::environment::variables;
use crate::compose::validate::sample_binding;
use crate::kinds::{Binding, is_built_in};
use crate::mesh::{Mesh, Service};
use crate::push::versions::Record;
use crate::types::text::list;
use crate::types::{FindingKind, Secret, ServiceName};

type Bindings = BTreeMap<ServiceName, Binding>;

pub(super) fn find(mesh: &Mesh, record: &Record) -> Vec<Refusal> {
    let services = mesh.services.values();
    let assigned = services.filter(|service| !service.nodes.is_empty());
    assigned
        .filter_map(|service| refusal(mesh, record, service))
        .collect()
}

fn refusal(mesh: &Mesh, record: &Record, service: &Service) -> Option<Refusal> {
    let deployed = &record.entry(&service.name)?.service;
    if deployed.consumes == service.consumes {
        return None;
    }
    let before = bindings(mesh, deployed, |name| Some(&record.entry(name)?.service));
    let after = bindings(mesh, service, |name| mesh.services.get(name));
    let (old_variables, new_variables) = (variables(&before), variables(&after));
    let is_defined = |name: &String| service.application.env.contains_key(name);

    // Each variable under its deployed name, or else under the one that it would get.
    let (mut wanted, mut renames) = (Vec::new(), Vec::new());
    let mut affected = BTreeSet::new();
    for (provider, variable, new) in &new_variables {
        let old = (old_variables.iter())
            .find(|(other, old, _)| other == provider && old.name == variable.name);
        let name = old.map_or(new, |(.., old)| old);
        // `env` cannot name a variable without an entry, such as the path of a CA.
        let mut entries = after.get(*provider)?.entries.iter();
        let entry = entries.rfind(|entry| entry.value.expose() == variable.value.expose());
        let is_custom = !is_built_in(service.consumes.get(*provider)?.wants.name());
        if name != new && !is_defined(name) && (entry.is_some() || is_custom) {
            renames.push(format!("{name} to {new}"));
        }
        if *name != variable.name {
            affected.insert((*provider, is_custom));
        }
        wanted.extend(entry.map(|entry| (*provider, format!("{name} = \"{}\"", entry.name))));
    }
    if renames.is_empty() {
        return None;
    }

    let options = affected.iter().map(|(provider, is_custom)| {
        if *is_custom {
            return format!("other names in `provides.env` of {provider}");
        }
        let own = wanted.iter().filter(|(other, _)| other == provider);
        let pairs: Vec<_> = own.map(|(_, pair)| pair.as_str()).collect();
        format!(
            "`env = {{ {} }}` for {provider} in its `consumes`",
            pairs.join(", ")
        )
    });
    Some(Refusal {
        service: service.name.clone(),
        effect: Effect::KeepsVersion,
        kind: FindingKind::Declaration,
        message: format!(
            "the change of {} waits, because it would rename {}",
            service.name,
            list(renames)
        ),
        remedy: format!("to keep the deployed names, set {}", list(options)),
    })
}

fn bindings<'a>(
    mesh: &Mesh,
    consumer: &Service,
    provider: impl Fn(&ServiceName) -> Option<&'a Service>,
) -> Bindings {
    let password = Secret::new("sample-password".to_owned());
    let bindings = consumer.consumes.keys().filter_map(|name| {
        let binding = sample_binding(mesh, &password, provider(name)?, consumer)?;
        Some((name.clone(), binding.ok()?))
    });
    bindings.collect()
}
