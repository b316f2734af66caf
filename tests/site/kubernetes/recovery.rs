//! Failures that last, and credential plugins. tests/beds/kubernetes/kube-access.sh has the cases for a real API server.

use std::fs;
use std::io::{BufRead as _, BufReader, Write as _};
use std::net::TcpListener;
use std::process::Command;
use std::time::Duration;

use serde_json::{Value, json};

use super::api_server::{Fault, object};
use super::{Fixture, grid_site};
use crate::site::routing_overlay::accepted_candidates;
use crate::support::site::until;

impl Fixture {
    fn edit_kubeconfig(&self, edit: impl FnOnce(&mut Value)) {
        let path = self.atlas.folder().join("kubeconfig");
        let mut kubeconfig = serde_json::from_slice(&fs::read(&path).unwrap()).unwrap();
        edit(&mut kubeconfig);
        let staged = path.with_extension("next");
        fs::write(&staged, kubeconfig.to_string()).unwrap();
        fs::rename(staged, path).unwrap();
    }

    fn set_user(&self, user: Value) {
        self.edit_kubeconfig(|kubeconfig| {
            kubeconfig["users"] = json!([{ "name": "mock", "user": user }]);
            kubeconfig["contexts"][0]["context"]["user"] = "mock".into();
        });
    }

    fn remove_borealis(&self) {
        let sites = vec![grid_site(&self.atlas)];
        self.api.state().lists.insert("gridsites", sites);
    }

    /// Starts atlas with one provider and a scope that is not the default.
    fn start_with_routes(&mut self) {
        self.declare(
            "gatewayRefs",
            json!([{ "name": "edge", "namespace": "llm" }]),
        );
        let spec =
            json!({ "gridNetworkRef": "prod", "endpoint": format!("http://{}", self.api.address) });
        let providers = vec![object("chat", spec)];
        self.api
            .state()
            .lists
            .insert("inferenceproviders", providers);
        self.start("1");
        until("the provider is a candidate", || {
            (accepted_candidates(&self.atlas)[0]["name"] == "chat").then_some(())
        });
    }

    fn expect_no_routes(&self) {
        until("the routes are withdrawn", || {
            (accepted_candidates(&self.atlas)[0]["admission_state"] == "none").then_some(())
        });
        assert_eq!(
            self.atlas.json("routing-overlay.json").unwrap()["scope"],
            json!({ "network": "prod", "gateway": "edge", "namespace": "llm", "local_site": "atlas" })
        );
    }

    fn config_age(&self) -> u64 {
        self.atlas.counter("grid_site_config_age_seconds")
    }
}

fn plugin(script: &str) -> Value {
    json!({ "exec": { "command": "/bin/sh", "args": ["-c", script] } })
}

#[test]
fn errors_quote_no_plugin_output() {
    let mut fixture = Fixture::new();
    let prints = |status: Value| plugin(&format!("printf %s '{}'", json!({ "status": status })));
    let script = fixture.atlas.folder().join("script");
    fs::write(&script, "echo hunter2; exit 1").unwrap();
    let config = json!({ "cmd-path": "/bin/sh", "cmd-args": script });
    let broken_pem = "-----BEGIN hunter2\n";
    for (user, message) in [
        (
            plugin("echo hunter2; echo hunter2 >&2; exit 1"),
            "plugin \"/bin/sh\" failed (exit status: 1)",
        ),
        (
            plugin(r#"echo Notice; echo '{"status": {"token": "hunter2"}}'"#),
            "no valid ExecCredential",
        ),
        (
            plugin("while echo hunter2 hunter2 hunter2; do :; done"),
            "printed more than",
        ),
        (prints(json!("hunter2")), "no valid ExecCredential"),
        (
            prints(json!({ "token": "a", "expirationTimestamp": "hunter2" })),
            "no valid ExecCredential",
        ),
        (
            prints(json!({ "clientKeyData": "hunter2" })),
            "neither a token nor a certificate",
        ),
        (prints(json!({ "token": "hunter2\nhunter2" })), "line break"),
        (
            prints(json!({ "clientCertificateData": broken_pem, "clientKeyData": broken_pem })),
            "not valid PEM",
        ),
        (
            json!({ "auth-provider": { "name": "gcp", "config": config } }),
            "failed (exit status: 1)",
        ),
    ] {
        fixture.set_user(user);
        fixture.spawn("1");
        fixture.exits(1, message);
        assert!(!fixture.atlas.log().contains("hunter2"), "{message}");
    }
}

#[test]
fn a_plugin_runs_again_after_a_401_and_its_failure_is_named() {
    let mut fixture = Fixture::new();
    let logged_out = fixture.atlas.folder().join("logged-out");
    fixture.set_user(plugin(&format!(
        r#"echo '{{"status": {{"token": "hunter2"}}}}'; [ ! -e {logged_out:?} ]"#
    )));
    fixture.start("1");
    fs::write(&logged_out, "").unwrap();
    fixture.api.state().fault = Some(Fault::Status(401));
    fixture.status_has("failed to renew the credentials: the credential plugin");
    assert!(!fixture.atlas.log().contains("hunter2"));
}

#[test]
fn the_configuration_ages_until_the_kubeconfig_names_a_working_server() {
    slow!();
    let (mut fixture, moved) = (Fixture::new(), Fixture::new());
    fixture.start("1");
    fixture.api.state().fault = Some(Fault::Disconnect);
    until("the age grows", || {
        (fixture.config_age() >= 3).then_some(())
    });
    let sites = vec![grid_site(&fixture.atlas)];
    moved.api.state().lists.insert("gridsites", sites);
    let identity = fixture.api.state().documents["identity"].clone();
    moved.api.state().documents.insert("identity", identity);
    fixture.edit_kubeconfig(|kubeconfig| {
        kubeconfig["clusters"][0]["cluster"]["server"] =
            format!("http://{}", moved.api.address).into();
    });
    fixture.status_has("\"peers\":0");
    until("the age is reset", || {
        (fixture.config_age() < 3).then_some(())
    });
}

#[test]
fn a_deeply_nested_site_is_skipped_and_named() {
    slow!();
    let mut fixture = Fixture::new();
    let nested = (0..130).fold(json!(1), |inner, _| json!({ "a": inner }));
    let site = object("deep", json!({ "gridNetworkRef": "prod", "extra": nested }));
    fixture
        .api
        .state()
        .lists
        .get_mut("gridsites")
        .unwrap()
        .push(site);
    fixture.start("1");
    fixture.status_has("GridSite deep is invalid: a value is nested too deeply");
    fixture.status_has("\"peers\":1");
}

#[test]
fn unreadable_networks_providers_and_secrets_do_not_block_the_removal_of_a_peer() {
    slow!();
    let mut fixture = Fixture::new();
    fixture.start("1");
    fixture.status_has("\"peers\":1");
    fixture.declare("signalTransport", json!({ "mode": "swim" }));
    let unreadable = ["inferenceproviders", "identity"].map(|name| (name, json!("unreadable")));
    fixture.api.state().documents.extend(unreadable);
    fixture.status_has("GridNetwork prod is invalid");
    fixture.remove_borealis();
    fixture.status_has("\"peers\":0");
    fixture.status_has("failed to list InferenceProviders");
    fixture.status_has("failed to read Secret grid-system/identity");
    assert_eq!(fixture.atlas.counter("grid_site_files_taken_up"), 0);
}

#[test]
fn an_invalid_certificate_does_not_block_the_removal_of_a_peer() {
    slow!();
    let mut fixture = Fixture::new();
    fixture.start("1");
    let valid = fixture.api.state().documents["identity"].clone();
    let entries = [("tls.crt", "invalid"), ("tls.key", "invalid")];
    fixture.api.set_secret("identity", &entries);
    fixture.status_has("tls.crt of Secret grid-system/identity: no PEM certificate");
    fixture.remove_borealis();
    fixture.status_has("\"peers\":0");
    assert_eq!(fixture.atlas.counter("grid_site_files_taken_up"), 0);
    fixture.api.state().documents.insert("identity", valid);
    until("the configuration loads", || {
        (fixture.atlas.counter("grid_site_files_taken_up") == 1).then_some(())
    });
}

#[test]
fn deleting_the_network_withdraws_its_routes() {
    let mut fixture = Fixture::new();
    fixture.start_with_routes();
    let networks = fixture.api.state().lists.insert("gridnetworks", Vec::new());
    fixture.exits(75, "mode = \"gossip\" is declared");
    fixture.spawn("1");
    fixture.expect_no_routes();
    fixture
        .api
        .state()
        .lists
        .insert("gridnetworks", networks.unwrap());
    fixture.exits(75, "mode = \"poll\" is declared");
    fixture.start_with_routes();
}

#[test]
fn deleting_the_definitions_withdraws_the_routes_and_stops_the_daemon() {
    slow!();
    let mut fixture = Fixture::new();
    fixture.start_with_routes();
    let mut state = fixture.api.state();
    state.lists.clear();
    state.documents.insert("apis", json!({ "groups": [] }));
    drop(state);
    fixture.exits(1, "grid signals crd");
    fixture.expect_no_routes();
}

#[test]
fn a_definition_that_moves_during_a_restart_does_not_stop_the_daemon() {
    slow!();
    let mut fixture = Fixture::new();
    fixture.start_with_routes();
    let has_retried = |fixture: &mut Fixture, cause: &str| {
        until(&format!("the daemon retries after {cause}"), || {
            assert_eq!(fixture.exit_code(), None);
            let log = fixture.atlas.log();
            let mut retries = log.lines().filter(|line| line.contains("retrying"));
            retries.any(|line| line.contains(cause)).then_some(())
        });
    };
    let mut state = fixture.api.state();
    let sites = state.lists.remove("gridsites").unwrap();
    state.documents.insert("apis", json!({ "groups": [] }));
    drop(state);
    has_retried(&mut fixture, "does not define GridNetwork");

    let api = "grid.praxis.fast/v1beta1";
    let group = json!({ "name": "grid.praxis.fast", "versions": [{ "groupVersion": api, "version": "v1beta1" }] });
    fixture.api.state().documents.extend([
        ("apis", json!({ "groups": [group] })),
        (
            "v1beta1",
            json!({ "groupVersion": api, "resources": [{ "kind": "GridNetwork" }] }),
        ),
    ]);
    has_retried(&mut fixture, "returned 404");

    fixture.api.state().lists.insert("gridsites", sites);
    until("the daemon connects again", || {
        assert_eq!(fixture.exit_code(), None);
        fixture.atlas.log().find(api)
    });
}

#[test]
fn no_token_leaves_the_host_without_tls() {
    let mut fixture = Fixture::new();
    let proxy = TcpListener::bind("127.0.0.1:0").unwrap();
    proxy.set_nonblocking(true).unwrap();
    let proxy_url = format!("http://{}", proxy.local_addr().unwrap());
    fixture.set_user(json!({ "token": "hunter2", "as": "reader" }));
    fixture.edit_kubeconfig(|kubeconfig| {
        kubeconfig["clusters"][0]["cluster"]["proxy-url"] = proxy_url.into();
    });
    fixture.spawn("1");
    let (stream, _) = until("the daemon connects", || proxy.accept().ok());
    stream.set_nonblocking(false).unwrap();
    stream
        .set_read_timeout(Some(Duration::from_secs(60)))
        .unwrap();
    let mut lines = BufReader::new(&stream).lines().map(Result::unwrap);
    let mut head = || {
        let head: Vec<_> = lines.by_ref().take_while(|line| !line.is_empty()).collect();
        head.join("\n")
    };
    assert!(head().starts_with("CONNECT"));
    (&stream).write_all(b"HTTP/1.1 200 OK\r\n\r\n").unwrap();
    let request = head();
    assert!(request.contains("impersonate-user: reader"), "{request}");
    assert!(!request.contains("hunter2"), "{request}");
}

#[test]
fn a_plugin_does_not_receive_the_keys_of_the_store() {
    let fixture = Fixture::new();
    let names = ["GRID_IDENTITY", "GRID_ETCD_PASSWORD", "GRID_ETCD_KEY"];
    fixture.set_user(plugin(&format!(
        r#"[ -z "${}" ] && exit 7"#,
        names.join("$")
    )));
    let output = Command::new(env!("CARGO_BIN_EXE_grid"))
        .args("site run --kubernetes --site atlas --context mock".split(' '))
        .env_clear()
        .env("KUBECONFIG", fixture.atlas.folder().join("kubeconfig"))
        .envs(names.map(|name| (name, "hunter2")))
        .output()
        .unwrap();
    let stderr = String::from_utf8_lossy(&output.stderr);
    assert!(stderr.contains("(exit status: 7)"), "{stderr}");
}
