//! `routing-overlay.json` against the rules by which a Praxis gateway rejects the file.

use std::collections::BTreeSet;

use serde_json::{Value, json};

use super::routing::{configure, expect_candidates};
use crate::support::site::{Authority, Provider, Site, until};

/// Waits for the overlay, applies the gateway's validation, and returns the candidates.
pub(super) fn accepted_candidates(site: &Site) -> Vec<Value> {
    let bytes = until("the overlay exists", || {
        std::fs::read(site.state("routing-overlay.json")).ok()
    });
    assert!(bytes.len() <= 2 << 20);
    let document: Value = serde_json::from_slice(&bytes).unwrap();
    let text = |value: &Value| {
        let text = value.as_str().unwrap_or_default();
        assert!(!text.trim().is_empty() && text.len() <= 256, "{value}");
        text.to_owned()
    };
    let (scope, provenance) = (&document["scope"], &document["provenance"]);
    let mut overlay = document["overlay"].clone();
    assert_eq!(document["schema_version"], "1.0.0");
    for field in ["gateway", "namespace"] {
        text(&scope[field]);
    }
    for field in ["network", "local_site"] {
        assert_eq!(text(&scope[field]), overlay[field]);
    }
    for field in ["producer", "producer_version", "source_uid"] {
        text(&provenance[field]);
    }
    assert_eq!(provenance["source_name"], scope["network"]);
    assert!(provenance["source_generation"].as_u64() > Some(0));
    let rendered_at = text(&provenance["rendered_at"]);
    rendered_at.parse::<jiff::Timestamp>().unwrap();
    overlay.sort_all_objects();
    let digest = ring::digest::digest(&ring::digest::SHA256, overlay.to_string().as_bytes());
    for field in ["revision", "content_digest"] {
        assert_eq!(document[field]["value"], hex::encode(digest));
    }

    let candidates = overlay["candidates"].as_array().unwrap();
    assert!((1..=1024).contains(&candidates.len()));
    let (mut identities, mut ids) = (BTreeSet::new(), BTreeSet::new());
    for (rank, candidate) in candidates.iter().enumerate() {
        let identity = ["name", "site", "cluster"].map(|field| text(&candidate[field]));
        assert!(identities.insert(identity), "{candidate}");
        let id = text(&candidate["stable_id"]);
        assert!(id.bytes().all(|byte| byte.is_ascii_graphic()));
        assert!(ids.insert(id), "{candidate}");
        assert_eq!(candidate["kind"], "inference_model");
        assert_eq!(candidate["rank"], rank);
        let admission = text(&candidate["admission_state"]);
        assert!(["new_and_existing", "existing_only", "none"].contains(&admission.as_str()));
    }
    candidates.clone()
}

fn site_with(backends: &str) -> Site {
    let mut site = Site::new("atlas", &Authority::new());
    configure(&site, backends);
    site.start();
    site
}

#[test]
fn an_overlay_without_a_ready_provider_is_accepted_and_admits_nothing() {
    let mut site = site_with("");
    assert_eq!(accepted_candidates(&site)[0]["admission_state"], "none");

    let provider = Provider::new("tgi_queue_size 0\n");
    site.scrapes.push(("llm", provider.url.clone()));
    site.write();
    // FNV-1a of "inference_model/llm/atlas/llm-atlas".
    expect_candidates(&site, "stable_id", &json!(["62ddb4c4"]));
    provider.shows("llm_d_epp_ready_endpoints 0\n");
    expect_candidates(&site, "admission_state", &json!(["none"]));
    accepted_candidates(&site);
}

#[test]
fn providers_that_share_a_model_and_cluster_are_listed_once() {
    let backend = |name| {
        format!("[[backend]]\nprovider = '{name}'\nsites = ['b']\nmodels = ['m']\ncluster = 'c'\n")
    };
    let site = site_with(&(backend("one") + &backend("two")));
    assert_eq!(accepted_candidates(&site).len(), 1);
}

#[test]
fn candidates_whose_hashes_collide_get_distinct_ids() {
    let site = site_with(
        "[[backend]]\nprovider = 'llm'\nsites = ['b']\nmodels = ['m214f5778', 'm74b9074a']\n",
    );
    let candidates = accepted_candidates(&site);
    assert_eq!(candidates.len(), 2);
    assert_eq!(candidates[0]["stable_id"], "1805cf20");
}

#[test]
fn a_cluster_name_that_grows_too_long_omits_only_its_candidate() {
    let cluster = "c".repeat(250) + "{site}";
    let site = site_with(&format!(
        "[[backend]]\nprovider = 'llm'\nsites = ['sixsix', 'seven77']\ncluster = '{cluster}'\n"
    ));
    let candidates = accepted_candidates(&site);
    assert_eq!(candidates.len(), 1);
    assert_eq!(candidates[0]["site"], "sixsix");
    assert!(site.log().contains("llm is omitted"));
}

#[test]
fn too_many_candidates_are_truncated_without_losing_a_model() {
    let sites: Vec<_> = (0..100).map(|n| format!("s{n}")).collect();
    let models: Vec<_> = (0..64).map(|n| format!("{n:0250}")).collect();
    let site = site_with(&format!(
        "[[backend]]\nprovider = 'llm'\nsites = {sites:?}\nmodels = {models:?}\n\
         [[backend]]\nprovider = 'rare'\nsites = ['z']\n"
    ));
    let candidates = accepted_candidates(&site);
    assert_eq!(candidates.len(), 1024);
    assert_eq!(candidates[0]["site"], "s0");
    assert_eq!(candidates[1023]["name"], "rare");
    assert!(site.log().contains("omitting the lowest-ranked candidates"));
}
