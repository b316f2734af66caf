//! The readiness probe. tests/beds/kubernetes/kube-pod.sh runs it under a kubelet.

use std::io::{Read as _, Write as _};
use std::net::TcpStream;

use serde_json::json;

use super::api_server::Fault;
use super::{Fixture, grid_site, reference};
use crate::support::site::{METRICS, until};

impl Fixture {
    fn probe_answers(&self, status: u16, text: &str) {
        until(&format!("/ready answers {status} with {text}"), || {
            let mut stream = TcpStream::connect((self.atlas.address, METRICS)).ok()?;
            stream.write_all(b"GET /ready HTTP/1.1\r\n\r\n").ok()?;
            let mut response = String::new();
            stream.read_to_string(&mut response).ok()?;
            (response.starts_with(&format!("HTTP/1.1 {status}")) && response.contains(text))
                .then_some(())
        });
    }
}

#[test]
fn readiness_needs_the_own_site_but_neither_peers_nor_the_api_server() {
    let mut fixture = Fixture::new();
    let mut own = grid_site(&fixture.atlas);
    fixture.start("1");
    fixture.status_has("a successful poll of borealis");
    fixture.status_has("does not define InferenceProvider");
    fixture.probe_answers(200, "ready");
    fixture.api.state().fault = Some(Fault::Status(500));
    fixture.status_has("returned 500");
    fixture.probe_answers(200, "ready");
    fixture.api.state().fault = None;

    own["spec"]["trust"] = grid_site(&fixture.borealis)["spec"]["trust"].clone();
    fixture
        .api
        .state()
        .lists
        .insert("gridsites", vec![own.clone()]);
    fixture.probe_answers(503, "not among the pins");
    own["spec"]["gridNetworkRef"] = "staging".into();
    fixture.api.state().lists.insert("gridsites", vec![own]);
    fixture.probe_answers(503, "GridNetwork prod has no GridSite atlas");
}

#[test]
fn a_gossiping_site_is_not_ready_without_its_key_or_with_another_sites_certificate() {
    let mut fixture = Fixture::new();
    fixture.declare("signalTransport", json!({ "mode": "gossip" }));
    let other = &fixture.borealis.identity;
    let entries = [("tls.crt", other.pem.as_str()), ("tls.key", &other.key)];
    fixture.api.set_secret("identity", &entries);
    fixture.start("1");
    fixture.probe_answers(503, "belongs to site borealis");
    fixture.declare("tls", json!({ "swimKeySecretRef": reference("absent") }));
    fixture.probe_answers(503, "SWIM is off");
}
