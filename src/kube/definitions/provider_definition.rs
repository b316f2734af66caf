//! The schema of `InferenceProvider`.

use serde_json::{Value, json};

use super::{column, name, object, root, text};
use crate::kube::cluster_name;
use crate::types::ApiGeneration;

pub(super) fn columns() -> Value {
    json!([
        column("Network", ".spec.gridNetworkRef", "string"),
        column("Endpoint", ".spec.endpoint", "string"),
        column("Age", ".metadata.creationTimestamp", "date"),
    ])
}

pub(super) fn schema(generation: &ApiGeneration) -> Value {
    let long_text = |description: &str| json!({ "type": "string", "description": description });
    let signal_names = json!({
        "queueDepth": long_text("The metric with the number of queued requests."),
        "kvCacheUtilization": long_text("The metric with the fraction of the KV cache in use."),
        "healthy": long_text("The metric that is 1 while the provider is ready."),
    });
    let metrics = json!({
        "path": long_text("The path of the metrics endpoint. Default: /metrics."),
        "poolName": long_text("Selects samples by their name label."),
        "queueCapacity": {
            "type": "integer",
            "description": "The queue depth at which the provider is full.",
            "minimum": 1,
        },
        "signalNames": object("Metrics that take precedence over the built-in ones.", signal_names),
    });
    let spec = json!({
        "type": "object",
        "description": "The desired state of the provider.",
        "required": ["gridNetworkRef", "endpoint"],
        "properties": {
            "gridNetworkRef": name("The GridNetwork that the provider belongs to."),
            "providerKind": text("The provider's API, such as self_hosted."),
            "backendKind": text("The provider's placement, such as local."),
            "endpoint": long_text("The provider's base URL."),
            cluster_name(generation.field_names): long_text("The gateway's name for the backend."),
            "models": {
                "type": "array",
                "description": "The models that the provider serves.",
                "items": object("A model.", json!({ "name": long_text("The model's name.") })),
            },
            "siteSelector": object("The sites that host the provider.", json!({
                "matchLabels": {
                    "type": "object",
                    "description": "The labels that a GridSite must have.",
                    "additionalProperties": { "type": "string" },
                },
            })),
            "trafficPolicy": object("Administrative limits on the provider's traffic.", json!({
                "drain": { "type": "boolean", "description": "Whether the provider gets no new sessions." },
            })),
            "metricsConfig": object("Scrape settings. Without them, the provider is not scraped.", metrics),
        },
    });
    let status = json!({ "type": "object", "description": "The observed state of the provider." });
    root("A model server or pool.", spec, status)
}
