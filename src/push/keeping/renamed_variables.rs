//! Holds a change of `consumes` that would rename a deployed variable, such as `DATABASE_URL` beside a second database.

use std::collections::{BTreeMap, BTreeSet};

use super::refusals::{Effect, Refusal};
use crate::compose::environment::variables;
use crate::compose::validate::sample_binding;
use crate::kinds::{Binding, is_built_in};
use crate::mesh::{Consumption, Mesh, Service};
use crate::push::stored_state::StoredState;
use crate::types::text::list;
use crate::types::{FindingKind, Secret, ServiceName};

type Bindings = BTreeMap<ServiceName, Binding>;
type Consumes = BTreeMap<ServiceName, Consumption>;

pub(super) fn find(mesh: &Mesh, state: &StoredState<'_>) -> Vec<Refusal> {
    let services = mesh.services.values();
    let assigned =
        services.filter(|service| !service.nodes.is_empty() && !service.consumes.is_empty());
    assigned
        .filter_map(|service| refusal(mesh, state, service))
        .collect()
}

/// The options with which `service` or its predecessor runs, by provider. A lost or revoked one has only its entry.
fn deployed_consumes(state: &StoredState<'_>, service: &Service) -> Option<Consumes> {
    let mut names = std::iter::once(&service.name).chain(service.renamed_from.iter().rev());
    names.find_map(|name| {
        let Some(held) = state
            .fleet
            .values()
            .find_map(|machine| machine.holds_composed(name))
        else {
            state.record.deployed.instances(name).next()?;
            return Some(state.record.entry(name)?.service.consumes.clone());
        };
        let bindings = held.bindings.iter().map(|(provider, bound)| {
            let (wait, wants) = (true, bound.wants.clone());
            (provider.clone(), Consumption { wait, wants })
        });
        Some(bindings.collect())
    })
}

/// The option `env` of each provider.
fn env_options(consumes: &Consumes) -> BTreeMap<&ServiceName, serde_json::Value> {
    let options = consumes.iter().map(|(provider, consumption)| {
        let all = serde_json::to_value(&consumption.wants).unwrap_or_default();
        (provider, all.get("env").cloned().unwrap_or_default())
    });
    options.collect()
}

fn refusal(mesh: &Mesh, state: &StoredState<'_>, service: &Service) -> Option<Refusal> {
    let deployed = Service {
        consumes: deployed_consumes(state, service)?,
        ..Service::new(service.name.clone())
    };
    let (old_options, new_options) = (
        env_options(&deployed.consumes),
        env_options(&service.consumes),
    );
    if old_options == new_options {
        return None;
    }
    let before = bindings(mesh, &deployed, |name| {
        Some(&state.record.entry(name)?.service)
    });
    let after = bindings(mesh, service, |name| mesh.services.get(name));
    let (old_variables, new_variables) = (variables(&before), variables(&after));
    let is_defined = |name: &String| service.application.env.contains_key(name);

    // Each variable under its deployed name, or else under the one that it would get.
    let (mut wanted, mut renames) = (Vec::new(), Vec::new());
    let mut affected = BTreeSet::new();
    for (provider, variable, new) in &new_variables {
        let old = (old_variables.iter())
            .find(|(other, old, _)| other == provider && old.name == variable.name);
        // A name that the edit itself states is meant.
        let option = new_options.get(provider)?;
        let is_stated =
            *new == variable.name && !option.is_null() && old_options.get(provider) != Some(option);
        let name = match old {
            Some((.., old)) if !is_stated => old,
            _ => new,
        };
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
        remedy: format!(
            "to keep the deployed names, set {}; to accept the new ones, state them in `env` instead",
            list(options)
        ),
    })
}

pub(super) fn bindings<'a>(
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
