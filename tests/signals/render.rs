//! `grid signals render` and `grid signals crd`. tests/beds/kubernetes/kube-signals.sh applies their output to a real API server.

use crate::support::Bench;
use base64::Engine as _;
use grid::testing::types::Digest;
use serde_json::Value;

/// Two local machines, of which atlas says all that a resource has room for.
fn bench(signals: &str) -> Bench {
    let bench = Bench::new("[mesh]\nname = \"prod\"\n");
    let root = |node: &str| bench.path(node);
    let text = format!(
        "[mesh]\nname = \"prod\"\n{signals}\n[defaults]\ncourier = \"local\"\n[nodes.atlas]\naddress = \"10.0.0.1\"\nroot = {:?}\n\
         region = \"us\"\nzone = \"us-1\"\ngateway = {{ address = \"gateway.example.net\", tls = \"mutual\", serverName = \"atlas.grid.internal\" }}\n\
         [nodes.borealis]\naddress = \"10.0.0.2\"\nroot = {:?}\ngateway = \"[2001:db8::1]:8443\"\n",
        root("atlas"),
        root("borealis")
    );
    bench.file("mesh.toml", &text);
    bench
}

const POLL: &str = "[signals]\nmode = \"poll\"\ncheck = [\"true\"]\ngridId = \"e10\"\nregion = \"eu\"\nzone = \"no\"\nseeds = [\"seed.example.net\", \"10.0.0.1:7000\"]";

/// What was printed, document by document, as kubectl would read it.
fn documents(bench: &Bench, arguments: &[&str]) -> Vec<Value> {
    let seen = bench.grid(arguments).exits(0);
    let text = std::str::from_utf8(seen.raw()).unwrap();
    let documents = serde_yaml_ng::Deserializer::from_str(text);
    documents
        .map(|document| serde::Deserialize::deserialize(document).unwrap())
        .collect()
}

/// With `--json` there are the same objects, as one list.
fn same_as_json(bench: &Bench, arguments: &[&str]) {
    let seen = bench.grid(&[arguments, &["--json"]].concat()).exits(0);
    let list: Value = serde_json::from_slice(seen.raw()).unwrap();
    assert_eq!(
        (&list["apiVersion"], &list["kind"]),
        (&"v1".into(), &"List".into())
    );
    assert_eq!(
        list["items"].as_array().unwrap(),
        &documents(bench, arguments)
    );
}

fn of<'a>(documents: &'a [Value], kind: &str, name: &str) -> &'a Value {
    let is_meant =
        |document: &&Value| document["kind"] == kind && document["metadata"]["name"] == name;
    documents.iter().find(is_meant).unwrap()
}

fn certificate(bench: &Bench, node: &str) -> Vec<u8> {
    let pem = bench.read(&format!("{node}/current/services/site/identity.pem"));
    pem::parse(pem).unwrap().into_contents()
}

#[test]
fn resources_match_declaration_and_minted_pins() {
    let bench = bench(POLL);
    bench.grid(&["push", "--all"]).exits(0);
    let rendered = documents(&bench, &["signals", "render"]);
    assert_eq!(rendered.len(), 3);
    let network = of(&rendered, "GridNetwork", "prod");
    let spec = serde_json::to_string_pretty(&network["spec"]).unwrap();
    insta::assert_snapshot!(spec, @r#"
    {
      "gridId": "e10",
      "region": "eu",
      "seeds": [
        "seed.example.net:7946",
        "10.0.0.1:7000"
      ],
      "signalTransport": {
        "mode": "poll"
      },
      "tls": {
        "caSecretRef": {
          "key": "ca.crt",
          "name": "grid-prod-ca",
          "namespace": "grid-system"
        },
        "siteSecretRef": {
          "name": "grid-prod-site",
          "namespace": "grid-system"
        },
        "swimKeySecretRef": {
          "key": "key",
          "name": "grid-prod-swim",
          "namespace": "grid-system"
        }
      },
      "zone": "no"
    }
    "#);
    let atlas = &of(&rendered, "GridSite", "atlas")["spec"];
    assert_eq!(atlas["gridNetworkRef"], "prod");
    assert_eq!(
        (&atlas["region"], &atlas["zone"]),
        (&"us".into(), &"us-1".into())
    );
    assert_eq!(
        atlas["gatewayEndpoint"],
        serde_json::json!({
            "address": "gateway.example.net:443",
            "tls": { "mode": "Mutual", "serverName": "atlas.grid.internal" },
        })
    );
    let borealis = &of(&rendered, "GridSite", "borealis")["spec"];
    assert_eq!(
        (&borealis["region"], &borealis["zone"]),
        (&"eu".into(), &"no".into())
    );
    assert_eq!(borealis["gatewayEndpoint"]["address"], "[2001:db8::1]:8443");
    for (spec, node) in [(atlas, "atlas"), (borealis, "borealis")] {
        let pin = Digest::of(&certificate(&bench, node)).to_string();
        assert_eq!(
            spec["trust"]["canonicalFingerprints"],
            serde_json::json!([pin])
        );
    }
}

#[test]
fn site_flag_sets_network_location_and_flags_override_declaration() {
    let declared = format!(
        "{POLL}\n[signals.resources]\ngroup = \"grid.praxis.fast\"\nversion = \"v1beta1\"\nfieldNames = \"old\"\nnamespace = \"elsewhere\""
    );
    let bench = bench(&declared);
    bench.grid(&["push", "--all"]).exits(0);
    let rendered = documents(&bench, &["signals", "render", "--site", "atlas"]);
    let network = of(&rendered, "GridNetwork", "prod");
    assert_eq!(network["apiVersion"], "grid.praxis.fast/v1beta1");
    assert_eq!(network["spec"]["region"], "us");
    assert_eq!(
        network["spec"]["tls"]["siteSecretRef"]["namespace"],
        "elsewhere"
    );
    assert!(of(&rendered, "GridSite", "atlas")["spec"]["egress"].is_object());
    let flags = [
        "signals",
        "render",
        "--group",
        "a.example",
        "--version",
        "v2",
        "--field-names",
        "new",
        "--namespace",
        "b",
    ];
    let rendered = documents(&bench, &flags);
    let network = of(&rendered, "GridNetwork", "prod");
    assert_eq!(network["apiVersion"], "a.example/v2");
    assert_eq!(network["spec"]["tls"]["caSecretRef"]["namespace"], "b");
    assert!(of(&rendered, "GridSite", "atlas")["spec"]["gatewayEndpoint"].is_object());
    bench
        .grid(&["signals", "render", "--version", "1"])
        .exits(2);
    bench
        .grid(&["signals", "render", "--site", "altas"])
        .exits(2);
    same_as_json(&bench, &["signals", "render"]);
    same_as_json(&bench, &["signals", "crd"]);
}

#[test]
fn rendered_secrets_exclude_ca_key_and_are_journaled() {
    let bench = bench(POLL);
    bench.grid(&["push", "--all"]).exits(0);
    let without = bench
        .grid(&["signals", "render", "--site", "atlas"])
        .exits(0);
    assert!(!String::from_utf8_lossy(without.raw()).contains("Secret\n"));
    same_as_json(
        &bench,
        &["signals", "render", "--site", "atlas", "--secrets"],
    );
    let rendered = documents(
        &bench,
        &["signals", "render", "--site", "atlas", "--secrets"],
    );
    assert_eq!(rendered.len(), 6);
    let text = |name: &str, key: &str| {
        let data = &of(&rendered, "Secret", name)["data"][key];
        let bytes = base64::engine::general_purpose::STANDARD.decode(data.as_str().unwrap());
        String::from_utf8(bytes.unwrap()).unwrap()
    };
    let held = |name: &str| bench.read(&format!("atlas/current/services/site/{name}"));
    assert_eq!(text("grid-prod-ca", "ca.crt"), held("authorities.pem"));
    assert_eq!(text("grid-prod-site", "tls.crt"), held("identity.pem"));
    assert_eq!(text("grid-prod-site", "tls.key"), held("identity.key"));
    assert_eq!(
        of(&rendered, "Secret", "grid-prod-swim")["data"]["key"],
        held("swim.key")
    );
    let kinds: Vec<&Value> = rendered.iter().map(|document| &document["type"]).collect();
    assert_eq!(kinds[..2], ["Opaque", "kubernetes.io/tls"]);
    let whole = rendered.iter().map(ToString::to_string).collect::<String>();
    assert_eq!(whole.matches("tls.key").count(), 1);
    assert!(!rendered[0].to_string().contains("PRIVATE"));
    let history = bench.grid(&["history"]).exits(0).stdout();
    assert!(
        history.contains("signals render --site atlas --secrets"),
        "{history}"
    );
    // All clusters' secrets at once would be one file that opens every site.
    bench.grid(&["signals", "render", "--secrets"]).exits(2);
    let shown = bench.on_a_terminal(
        100,
        "maria",
        &["signals", "render", "--site", "atlas", "--secrets"],
    );
    assert!(
        shown.contains("secrets are not written to a terminal"),
        "{shown}"
    );
    assert!(!shown.contains("tls.key"), "{shown}");
}

#[test]
fn render_mints_nothing_and_names_sites_without_identity() {
    let bench = bench(POLL);
    let refused = bench.grid(&["signals", "render"]).exits(1);
    insta::assert_snapshot!(refused.stderr(), @r#"
    error: no identity has been minted for atlas, borealis: under trust "pin" peers reject a site without one
    next: run `grid push --behind`: any push mints identities for all sites
    "#);
    assert!(!bench.path(".grid").exists());
    // Where the authority vouches for sites, and where grid configures none, nothing is missing.
    bench.edit("[signals]\n", "[signals]\ntrust = \"spiffe\"\n");
    let rendered = documents(&bench, &["signals", "render"]);
    let spec = &of(&rendered, "GridNetwork", "prod")["spec"];
    assert_eq!(spec["peerTrust"]["mode"], "spiffe");
    assert!(spec["tls"].is_null());
}

#[test]
fn mesh_without_signals_renders_no_transport_and_only_declared_pins() {
    let bench = bench("");
    let pin = "ab".repeat(32);
    bench.edit(
        "[nodes.borealis]\n",
        &format!("[nodes.borealis]\npins = [\"{pin}\"]\n"),
    );
    let rendered = documents(&bench, &["signals", "render"]);
    assert_eq!(
        of(&rendered, "GridNetwork", "prod")["spec"],
        serde_json::json!({})
    );
    assert!(of(&rendered, "GridSite", "atlas")["spec"]["trust"].is_null());
    let pins = &of(&rendered, "GridSite", "borealis")["spec"]["trust"]["canonicalFingerprints"];
    assert_eq!(pins, &serde_json::json!([pin]));
    bench.edit("[defaults]", "[signals]\n[defaults]");
    let absent = bench.grid(&["signals", "render"]).exits(1).stderr();
    assert!(
        absent.contains("atlas:") && !absent.contains("borealis"),
        "{absent}"
    );
}

#[test]
fn site_with_external_identity_gets_no_certificate_secret() {
    let bench = bench(POLL);
    let pin = "ab".repeat(32);
    bench.edit(
        "[nodes.borealis]\n",
        &format!("[nodes.borealis]\npins = [\"{pin}\"]\n"),
    );
    bench.grid(&["push", "--all"]).exits(0);
    let arguments = ["signals", "render", "--site", "borealis", "--secrets"];
    let rendered = documents(&bench, &arguments);
    assert_eq!(rendered.len(), 5);
    assert!(of(&rendered, "GridNetwork", "prod")["spec"]["tls"]["siteSecretRef"].is_null());
    let told = bench.grid(&arguments).exits(0).stderr();
    assert!(told.contains("create its Secret yourself"), "{told}");
}

#[test]
fn crds_print_without_mesh_and_match_committed_files() {
    let bench = Bench::bare();
    let seen = bench.grid(&["signals", "crd"]).exits(0);
    let schema = |name: &str| {
        let path = format!("{}/schemas/{name}.crd.yaml", env!("CARGO_MANIFEST_DIR"));
        std::fs::read_to_string(path).unwrap()
    };
    let committed = ["gridnetworks", "gridsites", "inferenceproviders"]
        .map(schema)
        .join("---\n");
    assert_eq!(String::from_utf8_lossy(seen.raw()), committed);
    let other = bench
        .grid(&[
            "signals",
            "crd",
            "--group",
            "a.example",
            "--field-names",
            "old",
        ])
        .exits(0);
    let text = String::from_utf8_lossy(other.raw()).into_owned();
    assert!(text.contains("name: gridnetworks.a.example") && text.contains("swimKeyRef:"));
    bench
        .grid(&["signals", "crd", "--mesh", "/nowhere"])
        .exits(2);
}

#[test]
fn values_invalid_in_resources_fail_check() {
    let bench = bench(
        "[signals]\ngrid_id = \"e10\"\nregion = \"e u\"\nseeds = [\"seed\", \"seed:0\"]\n[signals.resources]\nversion = \"1\"\nnamespaces = \"x\"",
    );
    bench.edit(
        "tls = \"mutual\", serverName",
        "tls = \"plaintext\", serverName",
    );
    bench.edit("[2001:db8::1]:8443", "2001:db8::1");
    let wrong = bench.grid(&["check"]).exits(3).all();
    for part in [
        "did you mean `gridId`?",
        "only printable ASCII without spaces, not ' '",
        "invalid port \"0\": expected a number from 1 to 65535",
        "invalid API version: expected a form such as v1, v1beta2 or v1alpha1",
        "did you mean `namespace`?",
        "`serverName` requires mutual TLS",
        "invalid host \"2001\"",
    ] {
        assert!(wrong.contains(part), "{part} is not in {wrong}");
    }
}

#[test]
fn the_0_3_layout_has_membership_addresses_policies_and_providers() {
    let bench = bench(
        r#"[signals]
        check = ["true"]
        resources = { layout = "0.3" }
        [services.chat]
        node = "atlas"
        metrics = "https://epp.example.net:9090/stats"
        [services.chat.signals]
        models = ["llama"]
        labels = { name = "pool", rank = "0" }
        map = { queue-depth = ["backlog", "waiting"] }
        score = { by = "queue-depth", capacity = 64 }"#,
    );
    bench.grid(&["push", "--all"]).exits(0);
    let command = ["signals", "render", "--site", "atlas"];
    let rendered = documents(&bench, &command);
    let network = &of(&rendered, "GridNetwork", "prod")["spec"];
    let seeds = ["10.0.0.1:7946", "10.0.0.2:7946"];
    assert_eq!(
        network["membership"],
        serde_json::json!({ "mode": "Swim", "swim": { "seeds": seeds } })
    );
    assert!(network["seeds"].is_null());
    assert_eq!(network["scoringPolicy"]["strategy"], "queueDepth");
    let site = &of(&rendered, "GridSite", "borealis")["spec"];
    assert_eq!(site["signalsEndpoint"]["address"], "10.0.0.2:9091");
    let provider = serde_json::json!({
        "gridNetworkRef": "prod",
        "providerKind": "self_hosted",
        "backendKind": "local",
            "siteSelector": { "matchLabels": { "grid.praxis-proxy.io/provider-site": "atlas" } },
        "endpoint": "https://epp.example.net:9090",
        "clusterName": "chat-atlas",
        "models": [{ "name": "llama" }],
        "metricsConfig": {
            "path": "/stats",
            "poolName": "pool",
            "queueCapacity": 64,
            "signalNames": { "queueDepth": "backlog" },
        },
    });
    assert_eq!(of(&rendered, "InferenceProvider", "chat")["spec"], provider);
    let notes = bench.grid(&command).exits(0).stderr();
    for note in ["`gridId`", "the label rank", "fallback metric waiting"] {
        assert!(notes.contains(note), "{notes}");
    }

    let flat = documents(&bench, &[&command[..], &["--layout", "flat"]].concat());
    assert_eq!(flat.len(), 3);
    assert!(flat[0]["spec"]["scoringPolicy"].is_null());
}

#[test]
fn every_object_in_the_definitions_preserves_unknown_fields() {
    fn count_objects(value: &Value) -> usize {
        let is_object = value["type"] == "object";
        assert!(
            !is_object || value["x-kubernetes-preserve-unknown-fields"] == true,
            "{value}"
        );
        let nested = value.as_object().into_iter().flatten();
        usize::from(is_object) + nested.map(|(_, value)| count_objects(value)).sum::<usize>()
    }
    for layout in ["flat", "0.3"] {
        for definition in documents(&Bench::bare(), &["signals", "crd", "--layout", layout]) {
            assert!(count_objects(&definition["spec"]["versions"][0]) > 4);
        }
    }
}

#[test]
fn the_manifests_courier_writes_the_declared_layout() {
    let bench = Bench::new("[mesh]\nname = \"prod\"\n");
    let directory = bench.path("cluster");
    let declaration = format!(
        "[mesh]\nname = \"prod\"\n[signals.resources]\nlayout = \"0.3\"\n\
         [nodes.atlas]\naddress = \"2001:db8::1\"\ncourier = \"manifests\"\nfolder = {directory:?}\n"
    );
    bench.file("mesh.toml", &declaration);
    bench.grid(&["push", "--all"]).exits(0);
    let written = std::fs::read_to_string(bench.path("cluster/resources.yaml")).unwrap();
    assert!(written.contains("mode: Swim"), "{written}");
    assert!(written.contains("[2001:db8::1]:9091"), "{written}");
}

#[test]
fn a_cluster_can_have_services_that_are_only_scraped() {
    let bench = Bench::new(
        r#"mesh.name = "prod"
        signals.resources.layout = "0.3"
        nodes.atlas = { address = "127.0.0.2", courier = "manifests", folder = "cluster" }
        [services.chat]
        node = "atlas"
        metrics = "http://127.0.0.1:9090/metrics"
        "#,
    );
    bench.grid(&["push", "--all"]).exits(0);
    let written = bench.read("cluster/resources.yaml");
    assert!(written.contains("kind: InferenceProvider"), "{written}");

    bench.edit("metrics =", "apply = [\"true\"]\nmetrics =");
    let error = bench.grid(&["check"]).exits(3).all();
    assert!(error.contains("cannot run services"), "{error}");
}

#[test]
fn a_rendering_suits_the_upstream_operator_or_notes_the_difference() {
    let bench = bench(
        "[signals]\ncheck = ['true']\ngridId = 'prod'\n[services.llm]\nnodes = ['atlas', 'borealis']\n\
         metrics = 'http://127.0.0.1:8000/metrics'\nsignals.score = { by = 'kv-cache-pressure' }",
    );
    bench.grid(&["push", "--all"]).exits(0);
    let later = [
        "signals",
        "render",
        "--group=grid.praxis.fast",
        "--layout=0.3",
        "--site=borealis",
    ];
    let rendered = documents(&bench, &later);
    let site = of(&rendered, "GridSite", "borealis");
    let tls = serde_json::json!({ "mode": "Mutual", "serverName": "borealis.grid.internal" });
    assert_eq!(site["spec"]["gatewayEndpoint"]["tls"], tls);
    let label = "grid.praxis.fast/provider-site";
    assert_eq!(site["metadata"]["labels"][label], "borealis");
    let selector = &of(&rendered, "InferenceProvider", "llm")["spec"]["siteSelector"];
    assert_eq!(
        selector["matchLabels"],
        serde_json::json!({ label: "borealis" })
    );

    let notes = |arguments: &[&str]| bench.grid(arguments).exits(0).stderr();
    assert!(notes(&later).contains("`kv-cache-pressure` in its `signals.map`"));
    bench.edit(
        "signals.score",
        "signals.map.kv-cache-pressure = ['cache_use']\nsignals.score",
    );
    assert_eq!(notes(&later), "");
    assert!(notes(&later[..4]).contains("InferenceProviders are omitted"));
    assert!(notes(&["signals", "render", "--layout=0.3"]).contains("--group grid.praxis.fast"));
    assert!(notes(&later[..2]).contains("--field-names old"));
    let old = notes(&["signals", "render", "--field-names=old"]);
    assert!(
        old.contains("InferenceProviders") && !old.contains("--field-names"),
        "{old}"
    );
    bench.edit("gateway = \"[2001:db8::1]:8443\"", "");
    assert!(notes(&later).contains("without `gateway`: borealis"));
}
