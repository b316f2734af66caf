//! `routing-overlay.json`: the ranked candidates in the format that Praxis gateways read.

use std::collections::BTreeMap;

use jiff::Timestamp;
use serde::Serialize;
use serde_json::{Value, json};

use super::providers::ProvidersFile;
use super::ranking::{Availability, RankedProvider, Tier};
use crate::types::{Digest, MeshName, NodeName, ObjectName, RouteName};

/// Gateways read at most 2 MiB. The remainder is for the envelope.
const MAX_CANDIDATE_BYTES: usize = 2 * 1024 * 1024 - 4096;

// Gateways verify a digest of the RFC 8785 form. serde_json produces that form as long as the fields of these two
// structs are in alphabetical order and none is a float.
#[derive(Serialize)]
struct Content<'a> {
    candidates: Vec<Candidate<'a>>,
    local_site: &'a NodeName,
    network: &'a MeshName,
}

#[derive(Serialize)]
struct Candidate<'a> {
    admission_state: &'static str,
    cluster: String,
    fresh: bool,
    kind: &'static str,
    name: &'a str,
    rank: usize,
    selection_tier: Tier,
    site: &'a NodeName,
}

/// A rendered routing overlay.
pub(crate) struct RoutingOverlay {
    pub document: Value,
    /// The digest of the candidates.
    pub revision: Digest,
    /// The number of lowest-ranked candidates that did not fit.
    pub omitted: usize,
}

pub(crate) fn render(
    network: &MeshName,
    local_site: &NodeName,
    ranking: &[RankedProvider],
    config: &ProvidersFile,
    now: Timestamp,
) -> serde_json::Result<RoutingOverlay> {
    let mut candidates = candidates(ranking, config);
    let (mut bytes, mut omitted) = (0, 0);
    for candidate in &candidates {
        bytes += serde_json::to_vec(candidate)?.len() + 1;
        omitted += usize::from(bytes > MAX_CANDIDATE_BYTES);
    }
    candidates.truncate(candidates.len() - omitted);
    let content = Content {
        candidates,
        local_site,
        network,
    };
    let revision = Digest::of(&serde_json::to_vec(&content)?);
    let routing = &config.routing;
    let document = json!({
        "schema_version": "1.0.0",
        "revision": { "kind": "content_addressed", "algorithm": "sha256", "value": revision.to_string() },
        "content_digest": { "algorithm": "sha256", "value": revision.to_string() },
        "scope": {
            "network": network,
            "gateway": routing.gateway.as_ref().map_or("gateway", ObjectName::as_str),
            "namespace": routing.namespace.as_ref().map_or("grid-system", ObjectName::as_str),
            "local_site": local_site,
        },
        "provenance": {
            "producer": "grid",
            "producer_version": env!("CARGO_PKG_VERSION"),
            "source_name": network,
            // A declaration has no UID or generation, but gateways require both.
            "source_uid": format!("{network}/{local_site}"),
            "source_generation": 1,
            "rendered_at": now,
        },
        "overlay": content,
    });
    Ok(RoutingOverlay {
        document,
        revision,
        omitted,
    })
}

/// One candidate for each model of each provider that may be ready.
fn candidates<'a>(ranking: &'a [RankedProvider], config: &'a ProvidersFile) -> Vec<Candidate<'a>> {
    let backends = config.backends.iter().flat_map(|backend| {
        backend
            .sites
            .iter()
            .map(move |site| ((site, &backend.provider), backend))
    });
    let backends: BTreeMap<_, _> = backends.collect();
    let mut candidates = Vec::new();
    for ranked in ranking {
        let admission_state = match ranked.state {
            Availability::Available | Availability::Unknown => "new_and_existing",
            Availability::Saturated => "existing_only",
            Availability::NotReady => continue,
        };
        let (site, provider) = (&ranked.site, &ranked.provider);
        let backend = backends.get(&(site, provider)).copied();
        let cluster = match backend.and_then(|backend| backend.cluster.as_ref()) {
            Some(cluster) => cluster.as_str().replace("{site}", site.as_str()),
            None => format!("{provider}-{site}"),
        };
        let models = match backend.filter(|backend| !backend.models.is_empty()) {
            Some(backend) => backend.models.iter().map(RouteName::as_str).collect(),
            None => vec![provider.as_str()],
        };
        for name in models {
            candidates.push(Candidate {
                admission_state,
                cluster: cluster.clone(),
                fresh: ranked.state != Availability::Unknown,
                kind: "inference_model",
                name,
                rank: candidates.len(),
                selection_tier: ranked.tier,
                site,
            });
        }
    }
    candidates
}
