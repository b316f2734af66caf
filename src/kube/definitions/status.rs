//! The schema of a `GridNetwork`'s status: conditions, and the evidence behind `GatewayIngest`.

use serde_json::{Value, json};

pub(super) fn network() -> Value {
    json!({
        "type": "object",
        "description": "The observed state of the network.",
        "x-kubernetes-preserve-unknown-fields": true,
        "properties": {
            "observedGeneration": {
                "type": "integer",
                "format": "int64",
                "description": "The spec generation that this status reflects.",
                "minimum": 0,
            },
            "conditions": {
                "type": "array",
                "description": "GatewayIngest: False/Rejected while any gateway process has rejected ingests, \
                                Unknown/NoReports or Stale while none reports, else True/Clean.",
                "x-kubernetes-list-type": "map",
                "x-kubernetes-list-map-keys": ["type"],
                "maxItems": 64,
                "items": condition(),
            },
            "gatewayIngest": evidence(),
        },
    })
}

/// The evidence document. Counters are decimal strings because they can exceed Kubernetes' signed 64-bit integers.
fn evidence() -> Value {
    let decimal = |description: &str| {
        json!({
            "type": "string",
            "description": description,
            "pattern": "^(0|[1-9][0-9]{0,19})$",
        })
    };
    json!({
        "type": "object",
        "description": "The evidence for the GatewayIngest condition: the latest report of each gateway process.",
        "x-kubernetes-preserve-unknown-fields": true,
        "properties": {
            "format": {
                "type": "integer",
                "format": "int64",
                "description": "The format version.",
                "minimum": 1,
            },
            "epochs": {
                "type": "array",
                "description": "One entry per epoch.",
                "maxItems": 64,
                "x-kubernetes-list-type": "map",
                "x-kubernetes-list-map-keys": ["epoch"],
                "items": {
                    "type": "object",
                    "description": "The latest report from one run of a gateway process.",
                    "required": ["epoch", "sequence", "rejected", "clean"],
                    "x-kubernetes-preserve-unknown-fields": true,
                    "properties": {
                        "epoch": {
                            "type": "string",
                            "description": "A random ID generated when the process starts.",
                            "pattern": "^[0-9a-f]{32}$",
                        },
                        "sequence": decimal("The sequence number of the last accepted report."),
                        "rejected": decimal("The number of ingests rejected since the process started."),
                        "clean": {
                            "type": "boolean",
                            "description": "Whether the report was marked clean.",
                        },
                    },
                },
            },
        },
    })
}

/// A standard Kubernetes condition (`metav1.Condition`).
fn condition() -> Value {
    json!({
        "type": "object",
        "description": "One aspect of the state.",
        "required": ["type", "status", "reason", "message", "lastTransitionTime"],
        "properties": {
            "type": {
                "type": "string",
                "description": "The condition type.",
                "maxLength": 316,
                "pattern": "^([a-z0-9]([-a-z0-9]*[a-z0-9])?(\\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*/)?(([A-Za-z0-9][-A-Za-z0-9_.]*)?[A-Za-z0-9])$",
            },
            "status": {
                "type": "string",
                "description": "The status of the condition.",
                "enum": ["True", "False", "Unknown"],
            },
            "reason": {
                "type": "string",
                "description": "A machine-readable reason.",
                "minLength": 1,
                "maxLength": 1024,
                "pattern": "^[A-Za-z]([A-Za-z0-9_,:]*[A-Za-z0-9_])?$",
            },
            "message": {
                "type": "string",
                "description": "A human-readable explanation.",
                "maxLength": 32_768,
            },
            "lastTransitionTime": {
                "type": "string",
                "format": "date-time",
                "description": "When the status last changed.",
            },
            "observedGeneration": {
                "type": "integer",
                "format": "int64",
                "description": "The spec generation that this condition reflects.",
                "minimum": 0,
            },
        },
    })
}
