//! Notes on the parts that a rendering omits, and on the needs of the `praxis-proxy/grid` operator.

use super::names;
use crate::mesh::{Mesh, Service, Signals};
use crate::types::{ApiGeneration, FieldNames, ResourceLayout, Signal, SignalMode, Strategy};

const OPERATOR: &str = "the praxis-proxy/grid operator";
const LATER_GROUP: &str = "grid.praxis.fast";

pub(super) fn has_providers(mesh: &Mesh) -> bool {
    mesh.services
        .values()
        .any(|service| service.metrics.is_some())
}

pub(super) fn flat_omissions(mesh: &Mesh) -> Option<String> {
    let mut omitted = vec!["signalsEndpoint"];
    if mesh.signals.as_ref()?.seeds.is_empty() {
        omitted.push("default seeds");
    }
    if has_providers(mesh) {
        omitted.extend(["scoringPolicy", "InferenceProviders"]);
    }
    Some(format!(
        "the flat layout omits {}: use `--context` or `--layout 0.3` for grid's daemon",
        omitted.join(", ")
    ))
}

/// The operator has no built-in metric names. It scores only in gossip mode.
pub(super) fn missing_metric_name(service: &Service, signals: &Signals) -> Option<String> {
    let declared = service.signals.as_ref()?;
    let (signal, key) = match declared.score {
        Strategy::None => return None,
        Strategy::QueueDepth { .. } => (Signal::QueueDepth, "queue-depth"),
        Strategy::KvCachePressure => (Signal::KvCachePressure, "kv-cache-pressure"),
    };
    let is_mapped = declared.maps.iter().any(|(mapped, _)| *mapped == signal);
    let name = &service.name;
    (!is_mapped && signals.mode != Some(SignalMode::Poll)).then(|| {
        format!(
            "{OPERATOR} scores {name} as neutral: name the metric for `{key}` in its `signals.map`"
        )
    })
}

/// Names the sites whose providers the operator would never route to.
pub(crate) fn missing_gateways(mesh: &Mesh) -> Option<String> {
    let providers = mesh
        .services
        .values()
        .filter(|service| service.metrics.is_some());
    let sites = mesh.nodes.values().filter(|node| {
        node.gateway.is_none()
            && providers
                .clone()
                .any(|service| service.nodes.contains(&node.name))
    });
    let sites: Vec<_> = sites.map(|node| node.name.clone()).collect();
    (!sites.is_empty()).then(|| {
        format!(
            "{OPERATOR} does not route to a site without `gateway`: {}",
            names(&sites)
        )
    })
}

/// Names the flags for the operator's definitions, unless the rendering already suits one of their generations.
pub(crate) fn required_flags(generation: &ApiGeneration, layout: ResourceLayout) -> Option<String> {
    let is_accepted = match layout {
        ResourceLayout::Flat => generation.field_names == FieldNames::Old,
        ResourceLayout::Membership => generation.group.as_str() == LATER_GROUP,
    };
    (!is_accepted).then(|| {
        format!(
            "the definitions of {OPERATOR} need `--group {LATER_GROUP} --layout 0.3`, or before 0.3 \
             `--field-names old --layout flat`; `--context NAME` detects them"
        )
    })
}
