//! The schema of a `GridNetwork`'s status: conditions, and the evidence behind `GatewayAgesRejected`.

use serde_json::{Value, json};

pub(super) fn network() -> Value {
    json!({
        "type": "object",
        "description": "The observed state of the network.",
        "properties": {
            "observedGeneration": integer("The spec generation that this status reflects.", 0),
            "conditions": {
                "type": "array",
                "description": "The conditions. GatewayAgesRejected is True while a gateway rejects signals.",
                "x-kubernetes-list-type": "map",
                "x-kubernetes-list-map-keys": ["type"],
                "maxItems": 64,
                "items": condition(),
            },
            "gatewayAgeReports": reports(),
            "gatewayAgeReportOverflow": flag("Whether a gateway process was ever refused for lack of room."),
        },
    })
}

fn flag(description: &str) -> Value {
    json!({ "type": "boolean", "description": description })
}

fn integer(description: &str, minimum: u8) -> Value {
    json!({ "type": "integer", "format": "int64", "description": description, "minimum": minimum })
}

/// The list is atomic because it has one writer. Tracking each entry's owner would double the size of the object.
fn reports() -> Value {
    json!({
        "type": "array",
        "description": "The latest report of each gateway process, sorted by epoch.",
        "maxItems": 128,
        "x-kubernetes-list-type": "atomic",
        "items": {
            "type": "object",
            "required": ["replica", "epoch", "sequence", "skew", "rejected", "reportedRejected", "receivedAt"],
            "properties": {
                "replica": {
                    "type": "string",
                    "description": "The name of the process, for diagnostics only.",
                    "pattern": "^[A-Za-z0-9._-]+$",
                    "maxLength": 128,
                },
                "epoch": {
                    "type": "string",
                    "description": "A random ID generated when the process starts.",
                    "pattern": "^[0-9a-f]{32}$",
                },
                "sequence": integer("The sequence number of the report.", 1),
                "skew": integer("The number of rows that the process has dropped for their timestamps.", 0),
                "rejected": flag("Whether the process has an active rejection."),
                "reportedRejected": flag("The rejected flag as the process sent it."),
                "receivedAt": {
                    "type": "string",
                    "format": "date-time",
                    "description": "When the report was received.",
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
            "observedGeneration": integer("The spec generation that this condition reflects.", 0),
        },
    })
}
