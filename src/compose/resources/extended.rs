//! Adds site addresses, policies and providers to the basic resources.
//!
//! Older definitions reject these fields, so they are rendered only for the 0.3 layout or for a known cluster.

use std::collections::BTreeSet;

use serde_json::{Value, json};

use super::notes::{flat_omissions, has_providers, missing_metric_name};
use super::{ResourceError, resources};
use crate::compose::World;
use crate::compose::providers::{backend, watches};
use crate::kube::catalog::{ANNOTATION, MAX_BYTES, ProviderCatalog};
use crate::kube::provider::{ProviderInput, provider};
use crate::kube::put;
use crate::mesh::{Mesh, Node, Resources, Service, Signals};
use crate::types::{MeshName, ResourceLayout, RoutingPolicy, Settings, Strategy, SwimSettings};

/// The number of sites that serve as seeds if none are declared.
const DEFAULT_SEEDS: usize = 8;

pub(crate) struct Rendering {
    pub(crate) objects: Vec<Value>,
    /// Declared settings that the resources cannot express.
    pub(crate) notes: Vec<String>,
}

/// The resources for a cluster of which only the layout is known.
pub(crate) fn for_layout(
    world: &World<'_>,
    settings: &Resources,
    layout: ResourceLayout,
    at: Option<&Node>,
) -> Result<Rendering, ResourceError> {
    match layout {
        ResourceLayout::Membership => full(world, settings, layout, at),
        ResourceLayout::Flat => Ok(Rendering {
            objects: resources(world, settings, at)?,
            notes: [
                unrendered(world.mesh, layout),
                flat_omissions(world.mesh).into_iter().collect::<Vec<_>>(),
            ]
            .concat(),
        }),
    }
}

/// Every field that the declaration has a value for, and the providers of the site `at`.
pub(crate) fn full(
    world: &World<'_>,
    settings: &Resources,
    layout: ResourceLayout,
    at: Option<&Node>,
) -> Result<Rendering, ResourceError> {
    let mesh = world.mesh;
    let mut objects = resources(world, settings, at)?;
    let mut notes = unrendered(mesh, ResourceLayout::Membership);
    let Some(signals) = &mesh.signals else {
        return Ok(Rendering { objects, notes });
    };
    if let Some(metadata) = objects
        .first_mut()
        .and_then(|network| network.get_mut("metadata"))
    {
        put(
            metadata,
            "annotations",
            annotations(world, signals, &mut notes),
        );
    }
    let mut specs = objects
        .iter_mut()
        .filter_map(|object| object.get_mut("spec"));
    if let Some(network) = specs.next() {
        extend_network(network, world, signals, layout, &mut notes);
    }
    for (site, node) in specs.zip(mesh.nodes.values()) {
        put(
            site,
            "signalsEndpoint",
            Some(json!({ "address": endpoint(node, signals.port) })),
        );
    }
    if let Some(node) = at {
        for service in world.services_on(&node.name) {
            let input = provider_input(service, node, &mut notes);
            objects.extend(input.map(|input| provider(&input, &mesh.name, &settings.generation)));
            notes.extend(missing_metric_name(service, signals));
        }
    } else if has_providers(mesh) {
        notes.push(
            "the InferenceProviders are omitted: `--site NODE` adds those of one site".to_owned(),
        );
    }
    Ok(Rendering { objects, notes })
}

/// Names the settings in `[signals]` that [`for_layout`] does not render.
pub(crate) fn unrendered(mesh: &Mesh, layout: ResourceLayout) -> Vec<String> {
    let Some(signals) = &mesh.signals else {
        return Vec::new();
    };
    let local = [
        ("`port`", signals.port != crate::types::SIGNALS_PORT),
        ("`swim`", signals.swim != SwimSettings::default()),
        ("`settings`", signals.settings != Settings::default()),
    ];
    let local: Vec<_> = local
        .into_iter()
        .filter_map(|(key, is_set)| is_set.then_some(key))
        .collect();
    let mut notes = Vec::new();
    if !local.is_empty() {
        notes.push(format!(
            "Kubernetes resources cannot hold {} in [signals]: set the same in the chart's values",
            local.join(", ")
        ));
    }
    if layout == ResourceLayout::Flat && signals.routing.is_some() {
        notes.push(
            "[signals.routing] reaches Kubernetes sites only with `layout = \"0.3\"` or `--context`".to_owned(),
        );
    }
    notes
}

fn annotations(world: &World<'_>, signals: &Signals, notes: &mut Vec<String>) -> Option<Value> {
    let services = world.mesh.services.values();
    let routing = signals.routing.clone().unwrap_or_default();
    let catalog = ProviderCatalog {
        backends: services
            .filter(|service| service.metrics.is_some())
            .map(backend)
            .collect(),
        watches: watches(world),
        gateway: routing.gateway,
        namespace: routing.namespace,
        agent: routing.agent,
    };
    let text = json!(catalog).to_string();
    if text.len() > MAX_BYTES {
        notes.push(format!(
            "the annotation {ANNOTATION} is omitted: it exceeds {MAX_BYTES} bytes"
        ));
        return None;
    }
    (catalog != ProviderCatalog::default()).then(|| json!({ ANNOTATION: text }))
}

fn endpoint(node: &Node, port: u16) -> String {
    match node.host() {
        host if host.contains(':') => format!("[{host}]:{port}"),
        host => format!("{host}:{port}"),
    }
}

fn extend_network(
    spec: &mut Value,
    world: &World<'_>,
    signals: &Signals,
    layout: ResourceLayout,
    notes: &mut Vec<String>,
) {
    let declared = spec.as_object_mut().and_then(|spec| spec.remove("seeds"));
    let seeds = declared.unwrap_or_else(|| {
        let sites = world.mesh.nodes.values().take(DEFAULT_SEEDS);
        sites
            .map(|node| endpoint(node, signals.swim.port))
            .collect()
    });
    match layout {
        ResourceLayout::Flat => put(spec, "seeds", Some(seeds)),
        ResourceLayout::Membership => {
            put(
                spec,
                "membership",
                Some(json!({ "mode": "Swim", "swim": { "seeds": seeds } })),
            );
            // The ID is immutable in the cluster, so a default could not be corrected later.
            if signals
                .grid_id
                .as_ref()
                .is_none_or(|id| MeshName::new(id.as_str()).is_err())
            {
                notes.push("a 0.3 operator accepts the network only if `gridId` in [signals] is a DNS label".to_owned());
            }
        }
    }
    let strategies: BTreeSet<&str> = world.mesh.services.values().filter_map(strategy).collect();
    if strategies.len() > 1 {
        notes.push("scoringPolicy is omitted: a GridNetwork has one strategy, but the services declare several".to_owned());
    } else {
        put(
            spec,
            "scoringPolicy",
            strategies
                .first()
                .map(|strategy| json!({ "strategy": strategy })),
        );
    }
    let policy = signals.routing.as_ref().map(|routing| routing.policy);
    put(
        spec,
        "routingPolicy",
        (policy == Some(RoutingPolicy::ScoreFirst)).then_some("scoreFirst"),
    );
}

fn strategy(service: &Service) -> Option<&'static str> {
    match service.signals.as_ref()?.score {
        Strategy::None => None,
        Strategy::QueueDepth { .. } => Some("queueDepth"),
        Strategy::KvCachePressure => Some("kvCachePressure"),
    }
}

fn provider_input<'a>(
    service: &'a Service,
    node: &'a Node,
    notes: &mut Vec<String>,
) -> Option<ProviderInput<'a>> {
    let name = &service.name;
    let mut input = ProviderInput {
        name,
        site: &node.name,
        metrics: service.metrics.as_ref()?,
        models: &[],
        cluster: format!("{name}-{}", node.name),
        pool: None,
        queue_capacity: None,
        maps: &[],
    };
    let Some(signals) = &service.signals else {
        return Some(input);
    };
    let options = &signals.options;
    let mut omit = |setting: &str| {
        notes.push(format!(
            "InferenceProvider {name} is rendered without {setting}"
        ))
    };
    input.models = &options.models;
    input.maps = &signals.maps;
    if let Some(cluster) = &options.cluster {
        input.cluster = cluster.as_str().replace("{site}", node.name.as_str());
    }
    for (label, value) in &options.labels {
        match label.as_str() {
            "name" => input.pool = Some(value),
            _ => omit(&format!("the filter on the label {label}")),
        }
    }
    if let Strategy::QueueDepth { capacity } = signals.score {
        input.queue_capacity = capacity.get().to_string().parse().ok();
        if input.queue_capacity.is_none() {
            omit("its capacity, which must be a 32-bit integer");
        }
    }
    let mut mapped = BTreeSet::new();
    for (signal, metric) in &signals.maps {
        if !mapped.insert(signal) {
            omit(&format!("the fallback metric {metric}"));
        }
    }
    for (key, is_set) in [
        ("`ca`", options.ca.is_some()),
        ("`auth`", options.auth.is_some()),
        ("`server_name`", options.server_name.is_some()),
    ] {
        if is_set {
            omit(key);
        }
    }
    Some(input)
}
