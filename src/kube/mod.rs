//! Kubernetes resources for a mesh: `GridNetwork`, `GridSite`, `InferenceProvider`, Secrets and definitions.
//!
//! Pure functions turn declared values into JSON values, which [`yaml`] prints. Unset fields are omitted so that the
//! operator applies its own defaults (gossip, for `signalTransport`). Secrets bypass JSON values: see [`secret`].
//!
//! [`ApiGeneration`] selects the API group, version and field names. `client` connects to a cluster.

pub(crate) mod catalog;
pub(crate) mod client;
mod connection;
mod credentials;
pub mod definitions;
pub(crate) mod installed;
mod kubeconfig;
pub(crate) mod nesting;
pub mod network;
pub(crate) mod ownership;
pub(crate) mod provider;
mod proxy;
mod schema;
pub mod secret;
pub mod site;

use serde_json::{Value, json};

use crate::types::{ApiGeneration, FieldNames};

fn swim_key(names: FieldNames) -> &'static str {
    match names {
        FieldNames::Old => "swimKeyRef",
        FieldNames::New => "swimKeySecretRef",
    }
}

fn gateway_endpoint(names: FieldNames) -> &'static str {
    match names {
        FieldNames::Old => "egress",
        FieldNames::New => "gatewayEndpoint",
    }
}

fn cluster_name(names: FieldNames) -> &'static str {
    match names {
        FieldNames::Old => "routingClusterRef",
        FieldNames::New => "clusterName",
    }
}

fn api_version(generation: &ApiGeneration) -> String {
    format!("{}/{}", generation.group, generation.version)
}

/// The label that selects grid's resources, as in `kubectl apply --prune -l …`.
const MANAGED_BY: (&str, &str) = ("app.kubernetes.io/managed-by", "grid");

/// After the API group, the label of a `GridSite` that its providers select.
pub(crate) const SITE_LABEL_SUFFIX: &str = "/provider-site";

fn site_label(generation: &ApiGeneration) -> String {
    format!("{}{SITE_LABEL_SUFFIX}", generation.group)
}

/// Builds a cluster-scoped resource.
fn resource(generation: &ApiGeneration, kind: &str, name: &str, spec: Value) -> Value {
    let (label, value) = MANAGED_BY;
    json!({
        "apiVersion": api_version(generation),
        "kind": kind,
        "metadata": { "name": name, "labels": { label: value } },
        "spec": spec,
    })
}

/// Sets `key` if `value` is `Some`.
pub(crate) fn put(object: &mut Value, key: &str, value: Option<impl Into<Value>>) {
    if let (Value::Object(object), Some(value)) = (object, value) {
        object.insert(key.to_owned(), value.into());
    }
}
