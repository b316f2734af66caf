//! The `InferenceProvider` resource, which declares a model server and its metrics endpoint.

use serde_json::{Value, json};

use super::{cluster_name, put, resource, site_label};
use crate::types::{
    ApiGeneration, MeshName, MetricName, NodeName, RouteName, ScrapeUrl, ServiceName, Signal,
};

pub(crate) const KIND: &str = "InferenceProvider";

pub(crate) struct ProviderInput<'a> {
    pub(crate) name: &'a ServiceName,
    pub(crate) site: &'a NodeName,
    pub(crate) metrics: &'a ScrapeUrl,
    /// Default: the provider's name.
    pub(crate) models: &'a [RouteName],
    pub(crate) cluster: String,
    pub(crate) pool: Option<&'a str>,
    pub(crate) queue_capacity: Option<u32>,
    /// The resource holds only the first metric of each signal.
    pub(crate) maps: &'a [(Signal, MetricName)],
}

pub(crate) fn provider(
    input: &ProviderInput<'_>,
    mesh: &MeshName,
    generation: &ApiGeneration,
) -> Value {
    let mut names = json!({});
    for (signal, metric) in input.maps.iter().rev() {
        let field = match signal {
            Signal::QueueDepth => "queueDepth",
            Signal::KvCachePressure => "kvCacheUtilization",
            Signal::Ready => "healthy",
        };
        put(&mut names, field, Some(metric.as_str()));
    }
    let mut metrics = json!({ "path": input.metrics.path() });
    put(&mut metrics, "poolName", input.pool);
    put(&mut metrics, "queueCapacity", input.queue_capacity);
    put(
        &mut metrics,
        "signalNames",
        (!input.maps.is_empty()).then_some(names),
    );
    let models: Vec<Value> = match input.models {
        [] => vec![json!({ "name": input.name })],
        models => models.iter().map(|name| json!({ "name": name })).collect(),
    };
    let scheme = if input.metrics.is_https() {
        "https"
    } else {
        "http"
    };
    let spec = json!({
        "gridNetworkRef": mesh,
        "providerKind": "self_hosted",
        "backendKind": "local",
        "endpoint": format!("{scheme}://{}", input.metrics.authority()),
        "models": models,
        // To the operator, a provider without a selector is at every site.
        "siteSelector": { "matchLabels": { site_label(generation): input.site } },
        cluster_name(generation.field_names): input.cluster,
        "metricsConfig": metrics,
    });
    resource(generation, KIND, input.name.as_str(), spec)
}
