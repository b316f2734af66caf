//! The schema of `GridSite`.

use serde_json::{Value, json};

use super::{column, name, object, root, text};
use crate::kube::gateway_endpoint;
use crate::types::ApiGeneration;

pub(super) fn columns() -> Value {
    json!([
        column("Network", ".spec.gridNetworkRef", "string"),
        column("Region", ".spec.region", "string"),
        column("Age", ".metadata.creationTimestamp", "date"),
    ])
}

const HOST_AND_PORT: &str = "^(\\[[0-9a-fA-F:.]+\\]|[^:/\\s]+):[0-9]{1,5}$";

pub(super) fn schema(generation: &ApiGeneration) -> Value {
    let endpoint = json!({
        "type": "object",
        "description": "The endpoint of the site's gateway.",
        "required": ["address"],
        "properties": {
            "address": {
                "type": "string",
                "description": "The gateway's host and port.",
                "pattern": HOST_AND_PORT,
                "maxLength": 262,
            },
            "tls": object("TLS settings for connections to the gateway.", json!({
                "mode": {
                    "type": "string",
                    "description": "Mutual TLS, or none.",
                    "enum": ["Mutual", "Plaintext"],
                },
                "serverName": {
                    "type": "string",
                    "description": "The DNS name in the server's certificate. Must not be an IP address.",
                    "minLength": 1,
                    "maxLength": 253,
                },
            })),
        },
    });
    let spec = json!({
        "type": "object",
        "description": "The desired state of the site.",
        "required": ["gridNetworkRef"],
        "properties": {
            "gridNetworkRef": name("The GridNetwork that the site belongs to."),
            gateway_endpoint(generation.field_names): endpoint,
            "signalsEndpoint": object("The endpoint at which peers poll the site.", json!({
                "address": { "type": "string", "description": "The host and port.", "maxLength": 262 },
            })),
            "trust": object("How peers authenticate the site.", json!({
                "canonicalFingerprints": {
                    "type": "array",
                    "description": "SHA-256 of the site's DER-encoded leaf certificate. During a renewal, lists \
                                    both the current and the next certificate.",
                    "minItems": 1,
                    "maxItems": 2,
                    "items": { "type": "string", "pattern": "^[0-9a-f]{64}$" },
                },
            })),
            "region": text("The site's region."),
            "zone": text("The site's zone within the region."),
        },
    });
    let status = json!({
        "type": "object",
        "description": "The observed state of the site.",
    });
    root("A site in the mesh.", spec, status)
}
