//! Each field of a resource is honoured or named.

use std::collections::BTreeSet;
use std::fs;
use std::io::{Read as _, Write as _};
use std::net::TcpStream;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use serde_json::{Value, json};

use super::api_server::object;
use super::{Fixture, SWIM_PORT, reference};
use crate::site::routing_overlay::accepted_candidates;
use crate::support::Bench;
use crate::support::site::{Provider, Site, client, until};

const AGENT_PORT: u16 = 19_093;

/// Replaces the providers. Each has the given fields, and is scraped from `exporter`.
fn set_providers(fixture: &Fixture, exporter: &Provider, providers: &[(&str, Value)]) {
    let objects = providers.iter().map(|(name, fields)| {
        let mut spec = fields.clone();
        spec["gridNetworkRef"] = json!("prod");
        spec["endpoint"] = json!(exporter.url.strip_suffix("metrics"));
        spec["metricsConfig"]["path"] = json!("/metrics");
        object(name, spec)
    });
    let mut state = fixture.api.state();
    state.lists.insert("inferenceproviders", objects.collect());
}

/// Labels atlas with `site: a` and borealis with `site: b`, and both with `env: prod`.
fn labelled() -> Fixture {
    let fixture = Fixture::new();
    for (index, label) in ["a", "b"].into_iter().enumerate() {
        let mut state = fixture.api.state();
        let site = &mut state.lists.get_mut("gridsites").unwrap()[index];
        site["metadata"]["labels"] = json!({ "site": label, "env": "prod" });
    }
    fixture
}

fn only_for(label: &str, value: &str) -> Value {
    json!({ "accessPolicy": { "siteSelector": { "matchLabels": { label: value } } } })
}

fn set_catalog(fixture: &Fixture, catalog: &Value) {
    let mut state = fixture.api.state();
    state.lists.get_mut("gridnetworks").unwrap()[0]["metadata"]["annotations"] =
        json!({ "grid.internal/providers": catalog.to_string() });
}

/// Waits until the site's gateways may use exactly these models, each with recent readings.
fn expect_models(site: &Site, expected: &[&str]) {
    until(&format!("{} routes to {expected:?}", site.name), || {
        let mut candidates = accepted_candidates(site);
        candidates.retain(|candidate| candidate["admission_state"] != "none");
        let names = candidates.iter().map(|each| each["name"].as_str().unwrap());
        let is_fresh = candidates.iter().all(|each| each["fresh"] == true);
        (is_fresh && names.collect::<BTreeSet<_>>().iter().eq(expected)).then_some(())
    });
}

#[test]
fn an_access_policy_keeps_a_provider_from_excluded_sites() {
    let (mut fixture, exporter) = (labelled(), Provider::new("tgi_queue_size 1\n"));
    let mut remote = only_for("site", "b");
    remote["siteSelector"] = json!({ "matchLabels": { "site": "b" } });
    let unknown =
        json!({ "accessPolicy": { "siteSelector": { "matchExpressions": [{ "key": "x" }] } } });
    let providers = [
        ("for-all", only_for("env", "prod")),
        ("for-atlas", only_for("site", "a")),
        ("for-borealis", only_for("site", "b")),
        ("remote", remote),
        ("unknown", unknown),
    ];
    set_providers(&fixture, &exporter, &providers);
    let url = &exporter.url;
    fixture.borealis.scrapes = vec![("open", url.clone()), ("remote", url.clone())];
    fixture.borealis.start();
    fixture.start("1");
    expect_models(&fixture.atlas, &["for-all", "for-atlas", "open"]);
    let allowed = ["for-all", "for-borealis", "open", "remote"];
    expect_models(&fixture.borealis, &allowed);
    fixture.status_has("InferenceProvider unknown excludes every site");
    let (atlas, identity) = (fixture.atlas.socket(), &fixture.borealis.identity);
    let answer = client::get(atlas, identity, "/v1/site/signals?target=for-atlas").unwrap();
    assert_eq!((answer.status, answer.body.as_str()), (200, ""));

    // borealis must not mistake the loss of every provider for an outage of atlas.
    set_providers(&fixture, &exporter, &[("for-all", only_for("site", "a"))]);
    expect_models(&fixture.borealis, &["open", "remote"]);
}

#[test]
fn an_excluded_machine_stops_using_a_provider_that_the_mesh_declares() {
    let (mut fixture, exporter) = (labelled(), Provider::new("tgi_queue_size 1\n"));
    let backend = json!({ "provider": "chat", "sites": ["atlas"] });
    set_catalog(&fixture, &json!({ "backends": [backend] }));
    let declared = "format = 1\n[[backend]]\nprovider = 'chat'\nsites = ['atlas']\n";
    fs::write(fixture.borealis.folder().join("providers.toml"), declared).unwrap();
    set_providers(&fixture, &exporter, &[("chat", only_for("site", "a"))]);
    fixture.borealis.start();
    fixture.start("1");
    expect_models(&fixture.atlas, &["chat"]);
    expect_models(&fixture.borealis, &[]);
}

#[test]
fn a_provider_that_excludes_a_peer_is_not_gossiped() {
    let (mut fixture, exporter) = (labelled(), Provider::new("tgi_queue_size 1\n"));
    let key = "k".repeat(32);
    fixture.api.set_secret("swim", &[("key", &key)]);
    fixture.declare("signalTransport", Value::Null);
    fixture.declare(
        "tls",
        json!({ "siteSecretRef": reference("identity"), "swimKeyRef": reference("swim") }),
    );
    fixture.borealis.mode = "gossip";
    let directory = fixture.borealis.folder();
    fs::write(directory.join("swim.key"), STANDARD.encode(key)).unwrap();
    let settings = format!("settings.port = {SWIM_PORT}\n");
    fs::write(directory.join("swim.toml"), settings).unwrap();
    let mut providers = [("chat", json!({})), ("open", only_for("env", "prod"))];
    set_providers(&fixture, &exporter, &providers);
    fixture.borealis.start();
    fixture.start("1");
    expect_models(&fixture.borealis, &["chat", "open"]);

    providers[0].1 = only_for("site", "a");
    set_providers(&fixture, &exporter, &providers);
    expect_models(&fixture.borealis, &["open"]);
    expect_models(&fixture.atlas, &["chat", "open"]);
    fixture.status_has("InferenceProvider chat is withheld from all peers");
}

#[test]
fn auth_and_gateway_references_reach_the_overlay() {
    check_auth_and_gateways(
        "consumerGateways",
        "siteName",
        "credentialsManagedExternally",
    );
}

#[test]
fn auth_and_gateway_references_are_read_under_their_old_names() {
    check_auth_and_gateways("gatewayRefs", "localSiteName", "manual");
}

#[test]
fn a_network_with_both_gateway_lists_stays_valid() {
    let (mut fixture, exporter) = (Fixture::new(), Provider::new("tgi_queue_size 1\n"));
    set_providers(&fixture, &exporter, &[("chat", json!({}))]);
    for (field, name) in [("gatewayRefs", "old"), ("consumerGateways", "new")] {
        fixture.declare(field, json!([{ "name": name, "namespace": "edge" }]));
    }
    fixture.start("1");
    fixture.status_has(
        "edge/new in spec.consumerGateways has no effect: the routing overlay is for edge/old",
    );
}

fn check_auth_and_gateways(gateways_field: &str, site_field: &str, manual_field: &str) {
    let (mut fixture, exporter) = (Fixture::new(), Provider::new("tgi_queue_size 1\n"));
    let secret = json!({ "name": "token", "namespace": "llm", "key": "value" });
    let bearer = json!({ "strategy": "bearer_token", "secretRef": secret });
    let mut manual = bearer.clone();
    manual[manual_field] = json!(true);
    let no_key = json!({ "strategy": "bearer_token", "secretRef": reference("token") });
    let providers = [
        ("bearer", json!({ "auth": bearer })),
        ("manual", json!({ "auth": manual })),
        ("no-key", json!({ "auth": no_key })),
        ("signed", json!({ "auth": { "strategy": "sigv4" } })),
    ];
    set_providers(&fixture, &exporter, &providers);
    fixture.declare(
        gateways_field,
        json!([
            { "name": "far", "namespace": "edge", site_field: "borealis" },
            { "name": "incomplete" },
            { "name": "near", "namespace": "edge", site_field: "atlas" },
            { "name": "second", "namespace": "edge" },
        ]),
    );
    fixture.start("1");
    let candidates = accepted_candidates(&fixture.atlas);
    assert_eq!(candidates.len(), 4);
    for candidate in candidates {
        let expected = (candidate["name"] == "bearer").then_some(&bearer);
        assert_eq!(candidate.get("credential"), expected);
    }
    let scope = fixture.atlas.json("routing-overlay.json").unwrap()["scope"].take();
    assert_eq!([&scope["gateway"], &scope["namespace"]], ["near", "edge"]);
    for name in ["no-key", "signed"] {
        fixture.status_has(&format!(
            "spec.auth of InferenceProvider {name} has no effect"
        ));
    }
    for name in ["far", "incomplete", "second"] {
        fixture.status_has(&format!("/{name} in spec.{gateways_field} has no effect"));
    }
}

#[test]
fn fields_without_effect_are_named_and_empty_defaults_are_not() {
    let (mut fixture, exporter) = (Fixture::new(), Provider::new("tgi_queue_size 1\n"));
    let fields = json!({
        "providerKind": "self_hosted",
        "backendKind": "api_provider",
        "healthCheck": { "headers": [] },
        "models": [{ "name": "a", "contextWindow": 1 }, { "name": "b", "contextWindow": 2 }],
        "metricsConfig": { "queueCapacity": 5, "signalNames": { "errorRate": "errors" } },
    });
    let providers = [("one", fields.clone()), ("two", fields)];
    set_providers(&fixture, &exporter, &providers);
    fixture.declare("staleCandidateTtlSeconds", json!(60));
    fixture.declare("region", json!("two words"));
    fixture.start("1");
    for text in [
        "spec.staleCandidateTtlSeconds of GridNetwork prod has no effect",
        "the region of site atlas has no effect",
        "spec.backendKind of InferenceProvider one and 1 more has no effect",
        "spec.models[].contextWindow of InferenceProvider one and 1 more has no effect",
        "spec.metricsConfig.signalNames.errorRate of InferenceProvider one",
        "spec.metricsConfig.queueCapacity of InferenceProvider two has no effect",
    ] {
        fixture.status_has(text);
        assert!(fixture.atlas.log().contains(text), "{text}");
    }
    let status = fixture.atlas.json("status.json").unwrap().to_string();
    for field in ["providerKind", "healthCheck", "gridNetworkRef"] {
        assert!(!status.contains(field), "{status}");
    }
}

#[test]
fn an_agent_that_is_declared_later_starts_without_a_new_process() {
    let mut fixture = Fixture::new();
    fixture.start("1");
    let address = fixture.atlas.address;
    set_catalog(
        &fixture,
        &json!({ "agent": format!("{address}:{AGENT_PORT}") }),
    );
    until("the agent answers", || {
        let mut stream = TcpStream::connect((address, AGENT_PORT)).ok()?;
        stream.write_all(b"atlas/chat\n").ok()?;
        let mut reply = String::new();
        stream.read_to_string(&mut reply).ok()?;
        reply.contains('%').then_some(())
    });
    assert_eq!(fixture.exit_code(), None);
}

#[test]
fn declared_settings_that_the_resources_cannot_hold_are_named() {
    let bench = Bench::new(
        r#"mesh.name = "prod"
        signals = { port = 9999, swim.suspicion_ms = 9000, routing.agent = "127.0.0.1:9093" }
        nodes.atlas = { address = "127.0.0.2", courier = "manifests", folder = "atlas" }"#,
    );
    bench.grid(&["push", "--all"]).exits(0);
    for command in [&["check"][..], &["signals", "render"]] {
        let output = bench.grid(command).exits(0).all();
        assert!(output.contains("cannot hold `port`, `swim`"), "{output}");
        assert!(output.contains("[signals.routing] reaches"), "{output}");
    }
    let output = bench.grid(&["signals", "render", "--layout", "0.3"]);
    assert!(output.exits(0).stdout().contains("127.0.0.1:9093"));
}

#[test]
fn a_drained_provider_keeps_its_id_and_an_excluded_one_stays_excluded() {
    let (mut fixture, exporter) = (labelled(), Provider::new("tgi_queue_size 1\n"));
    fixture.borealis.start();
    fixture.start("1");
    let mut ids = BTreeSet::new();
    for (drain, admission) in [(true, "existing_only"), (false, "new_and_existing")] {
        let policy = json!({ "drain": drain });
        let mut excluded = only_for("site", "nowhere");
        excluded["trafficPolicy"] = policy.clone();
        let providers = [
            ("chat", json!({ "trafficPolicy": policy })),
            ("excluded", excluded),
        ];
        set_providers(&fixture, &exporter, &providers);
        for site in [&fixture.atlas, &fixture.borealis] {
            let document = crate::site::routing::expect_candidates(
                site,
                "admission_state",
                &json!([admission]),
            );
            ids.insert((
                &site.name,
                document["overlay"]["candidates"][0]["stable_id"].to_string(),
            ));
        }
    }
    assert_eq!(ids.len(), 2);
    assert!(!fixture.atlas.log().contains("trafficPolicy"));
}
