//! The schema of `GridNetwork`.

use serde_json::{Value, json};

use super::{column, name, object, root, status, text};
use crate::kube::swim_key;
use crate::types::{ApiGeneration, ResourceLayout};

pub(super) fn columns() -> Value {
    let ingest =
        |field: &str| format!(".status.conditions[?(@.type==\"GatewayAgesRejected\")].{field}");
    json!([
        column("Mode", ".spec.signalTransport.mode", "string"),
        column("Trust", ".spec.peerTrust.mode", "string"),
        column("Rejected", &ingest("status"), "string"),
        column("Reason", &ingest("reason"), "string"),
        column("Age", ".metadata.creationTimestamp", "date"),
    ])
}

fn choice(description: &str, what: &str, words: [&str; 2]) -> Value {
    json!({
        "type": "object",
        "description": description,
        "required": ["mode"],
        "properties": {
            "mode": { "type": "string", "description": what, "enum": words },
        },
    })
}

fn secret_reference(description: &str) -> Value {
    json!({
        "type": "object",
        "description": description,
        "required": ["name", "namespace"],
        "properties": {
            "name": name("The Secret's name."),
            "namespace": name("The Secret's namespace."),
            "key": {
                "type": "string",
                "description": "The key within the Secret. Default: the standard key for the Secret's type.",
                "pattern": "^[-._a-zA-Z0-9]+$",
                "minLength": 1,
                "maxLength": 253,
            },
        },
    })
}

fn seconds(description: &str) -> Value {
    json!({
        "type": "string",
        "description": description,
        "pattern": "^[1-9][0-9]*s$",
        "maxLength": 11,
    })
}

/// The name and schema of the field that holds the seeds.
fn seeds(layout: ResourceLayout) -> (&'static str, Value) {
    let seeds = json!({
        "type": "array",
        "description": "SWIM seed addresses: host:port, [v6]:port, or a DNS name.",
        "maxItems": 1024,
        "items": { "type": "string", "minLength": 1, "maxLength": 260 },
    });
    match layout {
        ResourceLayout::Flat => ("seeds", seeds),
        ResourceLayout::Membership => {
            let fields = json!({
                "mode": text("Swim, or Local to use only the addresses in the GridSites."),
                "swim": object("Settings for the mode Swim.", json!({ "seeds": seeds })),
            });
            ("membership", object("How sites find each other.", fields))
        }
    }
}

pub(super) fn schema(generation: &ApiGeneration, layout: ResourceLayout) -> Value {
    let (seeds_field, seeds) = seeds(layout);
    let references = json!({
        "caSecretRef": secret_reference("The network's CA certificate."),
        "siteSecretRef": secret_reference("The site's own certificate and key."),
        swim_key(generation.field_names): secret_reference("The 32-byte key that encrypts SWIM messages."),
    });
    let spec = json!({
        "type": "object",
        "description": "The desired state of the network.",
        "properties": {
            "signalTransport": choice(
                "How sites exchange provider load. SWIM membership runs in both modes. Default: gossip.",
                "gossip: samples spread over the SWIM and CRDT overlay; poll: each site serves its signals and polls \
                 its peers. Read once at startup.",
                ["gossip", "poll"],
            ),
            "peerTrust": choice(
                "How sites authenticate each other. Default: pin.",
                "pin: by the fingerprints of a GridSite; spiffe: by chain and SPIFFE identity.",
                ["pin", "spiffe"],
            ),
            seeds_field: seeds,
            "scoringPolicy": object("How providers are scored.", json!({
                "strategy": text("noMetrics (the default), queueDepth or kvCachePressure."),
            })),
            "routingPolicy": text("geographyFirst (the default) or scoreFirst."),
            "gridId": text("The network's ID."),
            "region": text("The site's region."),
            "zone": text("The site's zone within the region."),
            "swim": object("SWIM's settings.", json!({
                "gossipNodes": {
                    "type": "integer",
                    "format": "int64",
                    "description": "How many members probe indirectly.",
                    "minimum": 0,
                    "maximum": 4_294_967_295_u32,
                },
                "probeInterval": seconds("How often a member probes."),
                "suspicionTimeout": seconds("How long a member is suspected before it counts as dead."),
            })),
            "tls": object("References to the network's Secrets.", references),
            "metricsRefreshInterval": {
                "type": "string",
                "description": "How often metrics are refreshed: whole seconds, or 1000 ms or more.",
                "pattern": "^([1-9][0-9]*s|[1-9][0-9]{3,}ms)$",
                "maxLength": 13,
            },
        },
    });
    root(
        "A mesh of sites that exchange provider load signals.",
        spec,
        status::network(),
    )
}
