//! `routing-overlay.json`: the ranked candidates in the format that Praxis gateways read.
//!
//! A gateway rejects the whole file for one invalid candidate, and then keeps its previous routes.

use std::collections::{BTreeMap, BTreeSet, HashMap, HashSet};

use jiff::Timestamp;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use super::providers::{Credential, ProvidersFile};
use super::ranking::{Availability, Group, RankedProvider, Tier};
use crate::types::{Digest, MeshName, NodeName, ObjectName, ProviderName, RouteName};

/// Gateways read at most 2 MiB. The remainder is for the envelope.
const MAX_CANDIDATE_BYTES: usize = 2 * 1024 * 1024 - 4096;
const MAX_CANDIDATES: usize = 1024;

/// The name of a provider that is never ready, for lists that must not be empty.
pub(super) const PLACEHOLDER: &str = "grid-no-provider";

const KIND: &str = "inference_model";
const ADMITTED: &str = "new_and_existing";
const EXISTING_ONLY: &str = "existing_only";
const NOT_ADMITTED: &str = "none";

// Gateways verify a digest of the RFC 8785 form. serde_json produces that form as long as the fields of these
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
    #[serde(skip_serializing_if = "Option::is_none")]
    credential: Option<&'a Credential>,
    fresh: bool,
    kind: &'static str,
    name: &'a str,
    rank: usize,
    selection_tier: Tier,
    site: &'a NodeName,
    stable_id: String,
}

impl<'a> Candidate<'a> {
    /// A candidate that admits no request. Gateways reject an empty list.
    fn placeholder(site: &'a NodeName) -> Self {
        Self {
            admission_state: NOT_ADMITTED,
            cluster: PLACEHOLDER.to_owned(),
            credential: None,
            fresh: false,
            kind: KIND,
            name: PLACEHOLDER,
            rank: 0,
            selection_tier: Tier::SameSite,
            site,
            stable_id: stable_id(PLACEHOLDER, site, PLACEHOLDER),
        }
    }

    /// Unambiguous, because names have no control characters.
    fn identity(&self) -> String {
        format!("{}\n{}\n{}", self.name, self.site, self.cluster)
    }
}

#[derive(Deserialize)]
struct Scope {
    network: MeshName,
    gateway: ObjectName,
    namespace: ObjectName,
    local_site: NodeName,
}

/// A rendered routing overlay.
pub(crate) struct RoutingOverlay {
    pub document: Value,
    /// The digest of the candidates.
    pub revision: Digest,
    /// The reasons why candidates are missing.
    pub problems: BTreeSet<String>,
}

pub(crate) fn render(
    network: &MeshName,
    local_site: &NodeName,
    ranking: &[RankedProvider],
    config: &ProvidersFile,
    now: Timestamp,
) -> serde_json::Result<RoutingOverlay> {
    let (mut candidates, invalid) = candidates(ranking, config);
    let mut problems = BTreeSet::new();
    for provider in invalid {
        problems.insert(format!(
            "{provider} is omitted: its cluster name exceeds 256 bytes"
        ));
    }
    resolve_collisions(&mut candidates);
    // Providers at one site may share a model and a cluster, but gateways reject duplicates.
    let mut seen = HashSet::new();
    candidates.retain(|candidate| {
        candidate.admission_state != NOT_ADMITTED && seen.insert(candidate.stable_id.clone())
    });
    truncate(&mut candidates)?;
    if candidates.len() < seen.len() {
        problems.insert(format!(
            "gateways read {MAX_CANDIDATES} candidates and 2 MiB: omitting the lowest-ranked candidates of each model"
        ));
    }
    if candidates.is_empty() {
        candidates.push(Candidate::placeholder(local_site));
    }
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
        problems,
    })
}

/// Replaces an earlier `document` with one that admits no request. It keeps the scope, which gateways verify.
pub(crate) fn withdrawn(document: &Value, now: Timestamp) -> serde_json::Result<Value> {
    let scope = Scope::deserialize(document.get("scope").unwrap_or(&Value::Null))?;
    let mut config = ProvidersFile::default();
    config.routing.gateway = Some(scope.gateway);
    config.routing.namespace = Some(scope.namespace);
    Ok(render(&scope.network, &scope.local_site, &[], &config, now)?.document)
}

/// One candidate for each model of each provider, best first, and the providers whose cluster name is invalid.
fn candidates<'a>(
    ranking: &'a [RankedProvider],
    config: &'a ProvidersFile,
) -> (Vec<Candidate<'a>>, BTreeSet<&'a ProviderName>) {
    let backends = config.backends.iter().flat_map(|backend| {
        backend
            .sites
            .iter()
            .map(move |site| ((site, &backend.provider), backend))
    });
    let backends: BTreeMap<_, _> = backends.collect();
    let (mut candidates, mut invalid) = (Vec::new(), BTreeSet::new());
    let mut models_with_room = HashSet::new();
    for ranked in ranking {
        let (site, provider) = (&ranked.site, &ranked.provider);
        let backend = backends.get(&(site, provider)).copied();
        let cluster = match backend.and_then(|backend| backend.cluster.as_ref()) {
            Some(cluster) => cluster.as_str().replace("{site}", site.as_str()),
            None => format!("{provider}-{site}"),
        };
        if RouteName::new(&cluster).is_err() {
            invalid.insert(provider);
            continue;
        }
        let models = match backend.filter(|backend| !backend.models.is_empty()) {
            Some(backend) => backend.models.iter().map(RouteName::as_str).collect(),
            None => vec![provider.as_str()],
        };
        for name in models {
            let admission_state = match ranked.group() {
                Group::Available | Group::Unknown => {
                    models_with_room.insert(name);
                    ADMITTED
                }
                Group::Saturated if models_with_room.contains(name) => EXISTING_ONLY,
                // A gateway answers 404 for a model without an admitted candidate.
                Group::Saturated | Group::Unreachable => ADMITTED,
                Group::Draining => EXISTING_ONLY,
                Group::NotReady => NOT_ADMITTED,
            };
            candidates.push(Candidate {
                admission_state,
                cluster: cluster.clone(),
                credential: backend.and_then(|backend| backend.credential.as_ref()),
                fresh: ranked.state != Availability::Unknown,
                kind: KIND,
                name,
                rank: candidates.len(),
                selection_tier: ranked.tier,
                site,
                stable_id: stable_id(name, site, &cluster),
            });
        }
    }
    (candidates, invalid)
}

/// The ID that the Praxis operator computes, because a provider's gateway is configured with it: a 32-bit FNV-1a hash.
fn stable_id(model: &str, site: &NodeName, cluster: &str) -> String {
    let identity = format!("{KIND}/{model}/{site}/{cluster}");
    let hash = identity.bytes().fold(0x811c_9dc5_u32, |hash, byte| {
        (hash ^ u32::from(byte)).wrapping_mul(0x0100_0193)
    });
    format!("{hash:08x}")
}

/// Gateways reject a repeated ID. Of candidates whose hashes collide, the first by name keeps it, whatever the ranking.
fn resolve_collisions(candidates: &mut [Candidate<'_>]) {
    let mut by_name: Vec<_> = candidates.iter_mut().collect();
    by_name.sort_by_cached_key(|candidate| candidate.identity());
    let mut owners = HashMap::new();
    for candidate in by_name {
        let identity = candidate.identity();
        let owner = owners.entry(candidate.stable_id.clone());
        if *owner.or_insert_with(|| identity.clone()) != identity {
            candidate.stable_id = Digest::of(identity.as_bytes()).to_string();
        }
    }
}

/// Keeps the candidates that fit: the best one of each model, then the second best of each, and so on.
fn truncate(candidates: &mut Vec<Candidate<'_>>) -> serde_json::Result<()> {
    let mut counts = HashMap::new();
    let mut places = HashMap::new();
    for candidate in candidates.iter() {
        let count = counts.entry(candidate.name).or_insert(0_usize);
        *count += 1;
        places.insert(candidate.rank, *count);
    }
    candidates.sort_by_key(|candidate| places.get(&candidate.rank).copied());
    let (mut bytes, mut kept) = (0, 0);
    for candidate in candidates.iter().take(MAX_CANDIDATES) {
        bytes += serde_json::to_vec(candidate)?.len() + 1;
        kept += usize::from(bytes <= MAX_CANDIDATE_BYTES);
    }
    candidates.truncate(kept);
    candidates.sort_by_key(|candidate| candidate.rank);
    for (rank, candidate) in candidates.iter_mut().enumerate() {
        candidate.rank = rank;
    }
    Ok(())
}
