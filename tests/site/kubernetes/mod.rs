//! `grid site run --kubernetes` with a failing API server or invalid resources. tests/beds/kubernetes/kube-daemon.sh uses a real one.

mod api_server;
mod readiness;
mod recovery;
mod settings;

use std::fs::{self, File};
use std::io::Write as _;
use std::net::UdpSocket;
use std::process::{Child, Command};
use std::time::Duration;

use serde_json::{Value, json};

use self::api_server::{ApiServer, Fault, object, status};
use crate::support::Bench;
use crate::support::site::{Authority, METRICS, PORT, Provider, Site, until};

const SWIM_PORT: u16 = 19_094;

/// atlas runs from the API server, and polls borealis, which runs from files.
struct Fixture {
    api: ApiServer,
    atlas: Site,
    borealis: Site,
    daemon: Option<Child>,
}

fn reference(name: &str) -> Value {
    json!({ "name": name, "namespace": "grid-system" })
}

fn grid_site(site: &Site) -> Value {
    object(
        &site.name,
        json!({
            "gridNetworkRef": "prod",
            "egress": { "address": format!("{}:8443", site.address) },
            "trust": { "canonicalFingerprints": [site.identity.pin()] },
        }),
    )
}

impl Fixture {
    fn new() -> Self {
        let (api, authority) = (ApiServer::start(), Authority::new());
        let atlas = Site::new("atlas", &authority);
        let mut borealis = Site::new("borealis", &authority);
        borealis.knows(&atlas);
        let network = json!({
            "signalTransport": { "mode": "poll" },
            "peerTrust": null,
            "tls": { "siteSecretRef": reference("identity") },
        });
        api.state().lists.extend([
            ("gridnetworks", vec![object("prod", network)]),
            ("gridsites", vec![grid_site(&atlas), grid_site(&borealis)]),
        ]);
        api.set_secret(
            "identity",
            &[
                ("tls.crt", &atlas.identity.pem),
                ("tls.key", &atlas.identity.key),
            ],
        );
        let kubeconfig = json!({
            "clusters": [{ "name": "mock", "cluster": { "server": format!("http://{}", api.address) } }],
            "contexts": [{ "name": "mock", "context": { "cluster": "mock" } }],
        });
        fs::write(atlas.folder().join("kubeconfig"), kubeconfig.to_string()).unwrap();
        let (address, state) = (atlas.address, atlas.folder().join("state"));
        let mut config = format!(
            "port = {PORT}\nstate = {state:?}\nmetrics = \"{address}:{METRICS}\"\nswim.port = {SWIM_PORT}\n\
             [settings]\nlisten = \"{address}\"\n"
        );
        for (key, value) in &atlas.settings {
            config += &format!("{key} = {value}\n");
        }
        fs::write(atlas.config(), config).unwrap();
        Self {
            api,
            atlas,
            borealis,
            daemon: None,
        }
    }

    fn spawn(&mut self, resync: &str) {
        let directory = self.atlas.folder();
        let daemon = Command::new(env!("CARGO_BIN_EXE_grid"))
            .args("-v site run --kubernetes --site atlas --context mock".split(' '))
            .args(["--resync", resync, "--config"])
            .arg(self.atlas.config())
            .env_clear()
            .env("KUBECONFIG", directory.join("kubeconfig"))
            .stderr(File::create(directory.join("log")).unwrap())
            .spawn();
        self.daemon = Some(daemon.unwrap());
    }

    fn start(&mut self, resync: &str) {
        self.spawn(resync);
        self.status_has("\"pid\"");
    }

    fn exit_code(&mut self) -> Option<i32> {
        self.daemon.as_mut().unwrap().try_wait().unwrap()?.code()
    }

    fn exits(&mut self, code: i32, message: &str) {
        assert_eq!(until("the daemon exits", || self.exit_code()), code);
        assert!(self.atlas.log().contains(message), "{message}");
    }

    fn status_has(&mut self, text: &str) {
        until(&format!("the status has {text}"), || {
            assert_eq!(self.exit_code(), None);
            self.atlas
                .json("status.json")?
                .to_string()
                .contains(text)
                .then_some(())
        });
    }

    fn keeps_polling(&self) {
        let polls = || {
            self.atlas
                .counter("grid_peer_poll_total{peer=\"borealis\",outcome=\"success\"}")
        };
        let before = polls();
        until("another poll succeeds", || (polls() > before).then_some(()));
    }

    fn declare(&self, field: &str, value: Value) {
        self.api.state().lists.get_mut("gridnetworks").unwrap()[0]["spec"][field] = value;
    }

    fn configure(&self, text: &str) {
        let mut file = File::options()
            .append(true)
            .open(self.atlas.config())
            .unwrap();
        file.write_all(text.as_bytes()).unwrap();
    }
}

impl Drop for Fixture {
    fn drop(&mut self) {
        if let Some(daemon) = &mut self.daemon {
            let _ = daemon.kill();
            let _ = daemon.wait();
        }
    }
}

#[test]
fn polling_continues_through_api_failures_and_a_missed_change_applies_afterwards() {
    let mut fixture = Fixture::new();
    fixture.borealis.start();
    fixture.start("1");
    let statuses = [401, 403, 404, 429]
        .map(|code| (Fault::Status(code), format!("returned {code}: injected")));
    let outages = [
        (Fault::Disconnect, "connection closed".to_owned()),
        (Fault::Hang, "did not answer within 10s".to_owned()),
    ];
    for (fault, cause) in statuses.into_iter().chain(outages) {
        fixture.api.state().fault = Some(fault);
        fixture.status_has(&cause);
        fixture.keeps_polling();
    }
    fixture.declare("signalTransport", Value::Null);
    fixture.api.state().fault = None;
    fixture.exits(75, "mode = \"gossip\" is declared");
}

#[test]
fn a_failure_at_startup_is_named_and_throttling_is_retried() {
    let mut fixture = Fixture::new();
    for code in [401, 403, 404] {
        fixture.api.state().fault = Some(Fault::Status(code));
        fixture.spawn("1");
        fixture.exits(1, &format!("returned {code}: injected"));
    }
    fixture.api.state().fault = Some(Fault::Status(429));
    fixture.spawn("1");
    until("the daemon retries", || {
        fixture.atlas.log().find("retrying")
    });
    fixture.api.state().fault = None;
    fixture.status_has("\"mode\":\"poll\"");
}

#[test]
fn a_status_write_causes_no_read_and_an_expired_watch_does() {
    let mut fixture = Fixture::new();
    fixture.start("3600");
    let mut watch = fixture.api.next_network_watch();
    // Let the reads that follow the start of each watch finish.
    std::thread::sleep(Duration::from_secs(2));
    fixture.declare("signalTransport", json!({ "mode": "gossip" }));
    writeln!(
        watch,
        "{}",
        json!({ "type": "MODIFIED", "object": object("prod", json!({})) })
    )
    .unwrap();
    std::thread::sleep(Duration::from_secs(1));
    assert_eq!(fixture.exit_code(), None);
    writeln!(
        watch,
        "{}",
        json!({ "type": "ERROR", "object": status(410) })
    )
    .unwrap();
    fixture.exits(75, "mode = \"gossip\" is declared");
}

#[test]
fn invalid_sites_and_a_deleted_secret_do_not_block_the_removal_of_a_peer() {
    let mut fixture = Fixture::new();
    fixture.start("1");
    fixture.status_has("\"peers\":1");
    fixture.api.state().documents.remove("identity");
    let sites = vec![
        grid_site(&fixture.atlas),
        object("foreign", json!({ "gridNetworkRef": "staging" })),
        object(
            "bad-pin",
            json!({ "gridNetworkRef": "prod", "trust": { "canonicalFingerprints": ["x"] } }),
        ),
        object(
            "bad-host",
            json!({ "gridNetworkRef": "prod", "egress": { "address": "a b" } }),
        ),
    ];
    fixture.api.state().lists.insert("gridsites", sites);
    fixture.status_has("\"peers\":0");
    fixture.status_has("GridSite bad-pin is invalid: invalid pin");
    fixture.status_has("GridSite bad-host is invalid");
    fixture.status_has("failed to read Secret grid-system/identity");

    fixture.borealis.identity = fixture.atlas.identity.clone();
    let sites = vec![grid_site(&fixture.atlas), grid_site(&fixture.borealis)];
    fixture.api.state().lists.insert("gridsites", sites);
    fixture.status_has("of GridSite borealis is ignored");
}

#[test]
fn providers_of_this_site_are_scraped_and_invalid_ones_are_named() {
    let mut fixture = Fixture::new();
    let exporter = Provider::new("backlog{name=\"chat\"} 2\nbacklog{name=\"other\"} 40\n");
    let provider = |name, field: &str, value| {
        let mut spec = json!({
            "gridNetworkRef": "prod",
            "endpoint": exporter.url.strip_suffix("metrics"),
            "metricsConfig": { "poolName": "chat", "signalNames": { "queueDepth": "backlog", "healthy": null } },
        });
        spec[field] = value;
        object(name, spec)
    };
    let providers = vec![
        provider("chat", "models", json!([{ "name": "llama" }])),
        provider(
            "remote",
            "siteSelector",
            json!({ "matchLabels": { "gpu": "" } }),
        ),
        provider("bad-url", "endpoint", json!("ftp://127.0.0.1")),
        provider(
            "bad-scale",
            "metricsConfig",
            json!({ "signalNames": { "healthy": "backlog" } }),
        ),
        provider(
            "no-ca",
            "tls",
            json!({ "caConfigMapRef": reference("absent") }),
        ),
        provider(
            "no-token",
            "metricsConfig",
            json!({ "auth": { "type": "serviceAccountToken" } }),
        ),
    ];
    fixture
        .api
        .state()
        .lists
        .insert("inferenceproviders", providers);
    fixture.start("1");
    for name in ["bad-url", "bad-scale", "no-ca", "no-token"] {
        fixture.status_has(&format!("InferenceProvider {name} is invalid"));
    }
    let rows = until("the provider is scraped", || {
        let rows = fixture.atlas.json("overlay.json")?["rows"].take();
        (rows[0]["signals"]["queue_depth"]["value"] == 2.0).then_some(rows)
    });
    assert_eq!(rows.as_array().unwrap().len(), 1, "{rows}");
    let routing = until("the routes are written", || {
        fixture.atlas.json("routing-overlay.json")
    });
    assert_eq!(routing["overlay"]["candidates"][0]["name"], "llama");
}

#[test]
fn rendered_resources_rank_the_providers_of_all_sites_as_declared() {
    let exporter = Provider::new("backlog 9\n");
    let url = &exporter.url;
    let bench = Bench::new(&format!(
        r#"mesh.name = "prod"
        signals = {{ resources.layout = "0.3", routing.gateway = "edge" }}
        nodes.atlas = {{ address = "127.0.0.2", courier = "manifests", folder = "atlas" }}
        nodes.borealis = {{ address = "127.0.0.3", courier = "manifests", folder = "borealis" }}
        [services.unscored]
        node = "atlas"
        metrics = "{url}"
        signals.models = ["llama"]
        signals.map.queue-depth = ["backlog"]
        [services.chat]
        node = "borealis"
        metrics = "{url}"
        signals.models = ["llama"]
        signals.map.queue-depth = ["backlog"]
        signals.score = {{ by = "queue-depth", capacity = 10 }}"#
    ));
    bench.grid(&["push", "--all"]).exits(0);
    let output = bench
        .grid(&["signals", "render", "--site", "atlas", "--json"])
        .exits(0);
    let list: Value = serde_json::from_slice(output.raw()).unwrap();
    let (network, provider) = (&list["items"][0], &list["items"][3]);
    let annotate = |fixture: &Fixture, annotations: Value| {
        let mut state = fixture.api.state();
        state.lists.get_mut("gridnetworks").unwrap()[0]["metadata"]["annotations"] = annotations;
    };

    let mut fixture = Fixture::new();
    annotate(&fixture, network["metadata"]["annotations"].clone());
    fixture.declare("scoringPolicy", network["spec"]["scoringPolicy"].clone());
    let providers = vec![object("unscored", provider["spec"].clone())];
    fixture
        .api
        .state()
        .lists
        .insert("inferenceproviders", providers);
    fixture.borealis.scrapes.push(("chat", url.clone()));
    fixture.borealis.start();
    fixture.start("1");
    let routing = until("both providers have readings", || {
        let routing = fixture.atlas.json("routing-overlay.json")?;
        (0..2)
            .all(|rank: usize| routing["overlay"]["candidates"][rank]["fresh"] == true)
            .then_some(routing)
    });
    let candidates = &routing["overlay"]["candidates"];
    assert_eq!(candidates[0]["cluster"], "unscored-atlas");
    assert_eq!(candidates[0]["admission_state"], "new_and_existing");
    assert_eq!(candidates[1]["name"], "llama");
    assert_eq!(candidates[1]["admission_state"], "existing_only");
    assert_eq!(routing["scope"]["gateway"], "edge");

    annotate(&fixture, json!({ "grid.internal/providers": "{" }));
    fixture.status_has("the annotation grid.internal/providers is invalid");
    fixture.keeps_polling();
}

#[test]
fn a_provider_is_scraped_with_the_referenced_certificates_and_a_mounted_token() {
    let mut fixture = Fixture::new();
    // The listener of borealis serves as a metrics endpoint that requires a client certificate.
    fixture.borealis.start();
    let token = fixture.atlas.folder().join("token");
    fs::write(&token, "token\n").unwrap();
    fixture.configure(&format!(
        "[scrape.chat]\nserver_name = \"x.grid.internal\"\nsecret = {token:?}\n"
    ));
    let spec = json!({
        "gridNetworkRef": "prod",
        "tls": { "caConfigMapRef": reference("ca"), "clientCertificateSecretRef": reference("identity") },
        "metricsConfig": {
            "metricsEndpoint": format!("https://{}", fixture.borealis.socket()),
            "path": "/v1/site/signals",
            "auth": { "type": "serviceAccountToken" },
        },
    });
    fixture
        .api
        .state()
        .lists
        .insert("inferenceproviders", vec![object("chat", spec)]);
    let ca = json!({ "data": { "ca.crt": fixture.atlas.authorities } });
    fixture.api.state().documents.insert("ca", ca);
    fixture.start("1");
    until("the empty response is read", || {
        fixture
            .atlas
            .metrics()
            .find("provider=\"chat\",outcome=\"empty\"")
    });
}

#[test]
fn swim_runs_only_with_a_valid_key_and_a_policy_that_grid_can_follow() {
    let mut fixture = Fixture::new();
    let seed = UdpSocket::bind("127.0.0.1:0").unwrap();
    seed.set_read_timeout(Some(Duration::from_secs(60)))
        .unwrap();
    fixture.declare(
        "membership",
        json!({ "mode": "Swim", "swim": { "seeds": [seed.local_addr().unwrap(), "a b"] } }),
    );
    fixture.declare(
        "tls",
        json!({ "siteSecretRef": reference("identity"), "swimKeyRef": reference("swim") }),
    );
    fixture.api.set_secret("swim", &[("key", "short")]);
    fixture.start("1");
    fixture.status_has("SWIM is off: Secret grid-system/swim");
    fixture.status_has("a seed of the GridNetwork is ignored");

    fixture.api.set_secret("swim", &[("key", &"k".repeat(32))]);
    let (_, sender) = seed.recv_from(&mut [0; 1500]).unwrap();
    assert_eq!(sender, (fixture.atlas.address, SWIM_PORT).into());
    fixture.declare("membership", json!({ "mode": "Local" }));
    until("the SWIM port is closed", || UdpSocket::bind(sender).ok());

    fixture.declare("membership", Value::Null);
    fixture.declare("peerTrust", json!({ "signedState": "enforce" }));
    fixture.status_has("SWIM is off: spec.peerTrust.signedState");
}

#[test]
fn startup_errors_name_their_source_and_quote_no_secret() {
    let mut fixture = Fixture::new();
    fixture.api.set_secret(
        "identity",
        &[("tls.crt", "hunter2"), ("tls.key", "hunter2")],
    );
    let fails = |fixture: &mut Fixture, code, message| {
        fixture.spawn("1");
        fixture.exits(code, message);
        assert!(!fixture.atlas.log().contains("hunter2"));
    };
    fails(
        &mut fixture,
        1,
        "tls.crt of Secret grid-system/identity: no PEM certificate",
    );
    fixture
        .api
        .state()
        .documents
        .insert("identity", json!({ "data": "hunter2" }));
    fails(&mut fixture, 1, "response is invalid");
    fixture.declare("signalTransport", json!({ "mode": "swim" }));
    fails(&mut fixture, 3, "GridNetwork prod is invalid");
    fixture
        .api
        .state()
        .documents
        .insert("apis", json!({ "groups": [] }));
    fails(&mut fixture, 1, "does not define GridNetwork");
    let kubeconfig = fixture.atlas.folder().join("kubeconfig");
    fs::write(&kubeconfig, "contexts: []\n").unwrap();
    fails(&mut fixture, 1, "no context \"mock\"");
    fs::write(&kubeconfig, "users:\n- user: {token: hunter2]\n").unwrap();
    fails(&mut fixture, 1, "the kubeconfig is invalid at line 2");
    fixture.configure("mode = \"poll\"\n");
    fails(&mut fixture, 3, "unknown field `mode`");
}
