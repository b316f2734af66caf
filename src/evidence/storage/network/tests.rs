//! The write path against a scripted API server.

use std::collections::VecDeque;
use std::convert::Infallible;
use std::sync::{Arc, Mutex, MutexGuard};

use ::kube::api::{ApiResource, GroupVersionKind};
use http_body_util::BodyExt as _;
use hyper::body::Incoming;
use hyper::{Method, Request, Response};
use tokio::runtime::Runtime;

use super::*;
use crate::evidence::{Epoch, Event, Outcome, Protocol, Report, Submission, Writer};
use crate::types::Replica;

const TIMEOUT: Duration = Duration::from_secs(30);

#[derive(Debug, Clone, Copy)]
enum Fault {
    Status(u16),
    /// Drops a field of the status.
    Prune(&'static str),
    Hang,
}

#[derive(Default)]
struct State {
    status: Value,
    /// The number of successful writes, which is also the resource version.
    writes: u32,
    read_faults: VecDeque<Fault>,
    write_faults: VecDeque<Fault>,
}

async fn respond(
    state: Arc<Mutex<State>>,
    request: Request<Incoming>,
) -> Result<Response<String>, Infallible> {
    let is_write = request.method() == Method::PATCH;
    let is_dry_run = request.uri().to_string().contains("dryRun=All");
    let body = request.collect().await.unwrap().to_bytes();
    let fault = if is_write {
        state.lock().unwrap().write_faults.pop_front()
    } else {
        state.lock().unwrap().read_faults.pop_front()
    };
    match fault {
        Some(Fault::Hang) => std::future::pending().await,
        Some(Fault::Status(code)) => {
            let status = json!({ "kind": "Status", "code": code, "message": "scripted" });
            return Ok(Response::builder()
                .status(code)
                .body(status.to_string())
                .unwrap());
        }
        Some(Fault::Prune(_)) | None => {}
    }
    let mut state = state.lock().unwrap();
    let mut status = state.status.clone();
    if is_write {
        let mut patch: Value = serde_json::from_slice(&body).unwrap();
        assert_eq!(
            patch["metadata"]["resourceVersion"],
            json!(state.writes.to_string())
        );
        status = patch["status"].take();
    }
    if let Some(Fault::Prune(field)) = fault {
        status.as_object_mut().unwrap().remove(field);
    }
    if is_write && !is_dry_run {
        state.status = status.clone();
        state.writes += 1;
    }
    let metadata =
        json!({ "name": "prod", "resourceVersion": state.writes.to_string(), "generation": 7 });
    Ok(Response::new(
        json!({ "metadata": metadata, "status": status }).to_string(),
    ))
}

struct Server {
    state: Arc<Mutex<State>>,
    api: Api<DynamicObject>,
    runtime: Runtime,
}

impl Server {
    fn start() -> Self {
        let runtime = Runtime::new().unwrap();
        let listener = runtime
            .block_on(tokio::net::TcpListener::bind("127.0.0.1:0"))
            .unwrap();
        let url = format!("http://{}", listener.local_addr().unwrap());
        let state = Arc::new(Mutex::default());
        let shared = Arc::clone(&state);
        runtime.spawn(async move {
            while let Ok((stream, _)) = listener.accept().await {
                let state = Arc::clone(&shared);
                let service =
                    hyper::service::service_fn(move |request| respond(Arc::clone(&state), request));
                let stream = hyper_util::rt::TokioIo::new(stream);
                tokio::spawn(
                    hyper::server::conn::http1::Builder::new().serve_connection(stream, service),
                );
            }
        });
        let mut config = ::kube::Config::new(url.parse().unwrap());
        config.default_retry = false;
        config.root_cert = Some(Vec::new());
        let client = runtime.block_on(async { config.try_into() }).unwrap();
        let kind = GroupVersionKind::gvk("grid.praxis.fast", "v1alpha1", "GridNetwork");
        let api = Api::all_with(client, &ApiResource::from_gvk(&kind));
        Self {
            state,
            api,
            runtime,
        }
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap()
    }

    fn reason(&self) -> Value {
        self.state().status["conditions"][0]["reason"].clone()
    }

    fn writer(&self) -> Writer<NetworkStatusStore> {
        Writer::new(NetworkStatusStore::new(
            self.api.clone(),
            "prod",
            self.runtime.handle().clone(),
        ))
    }
}

fn report(epoch: u8, sequence: u64, skew: u64) -> Submission {
    let replica = Replica::extended("Gateway_0").unwrap();
    Submission {
        report: Report::new(
            Epoch::from_bytes([epoch; 16]),
            sequence,
            skew,
            true,
            replica,
        )
        .unwrap(),
        protocol: Protocol::Standard,
    }
}

#[track_caller]
fn submit(
    writer: &mut Writer<NetworkStatusStore>,
    reports: &[Submission],
    expected: &[u16],
) -> Outcome {
    let outcome = writer.submit(reports, Timestamp::now(), &|| TIMEOUT);
    let codes = outcome
        .answers
        .iter()
        .map(|answer| Protocol::Standard.status(*answer));
    assert_eq!(codes.collect::<Vec<_>>(), expected, "{:?}", outcome.failure);
    outcome
}

fn refresh(writer: &mut Writer<NetworkStatusStore>) {
    writer
        .refresh(Timestamp::now(), &|| TIMEOUT, &mut Vec::new())
        .unwrap();
}

#[test]
fn a_batch_and_its_condition_take_one_write_and_idling_takes_none() {
    let server = Server::start();
    let mut writer = server.writer();
    refresh(&mut writer);
    let batch = [report(1, 5, 3), report(2, 1, 0)];
    submit(&mut writer, &batch, &[204, 204]);
    submit(&mut writer, &batch, &[204, 204]);
    refresh(&mut writer);
    assert_eq!(server.reason(), "GatewayAgesRejected");
    let state = server.state();
    assert_eq!(state.writes, 1);
    assert_eq!(state.status["conditions"][0]["observedGeneration"], 7);
    let entry = &state.status["gatewayAgeReports"][0];
    let expected = json!({
        "replica": "Gateway_0", "epoch": "01".repeat(16), "sequence": 5, "skew": 3,
        "rejected": true, "reportedRejected": false, "receivedAt": entry["receivedAt"],
    });
    assert_eq!(*entry, expected);
}

#[test]
fn api_errors_are_write_failures_and_a_retry_succeeds() {
    let server = Server::start();
    let mut writer = server.writer();
    for code in [401, 403, 404, 422, 429, 500] {
        let batch = [report(1, code.into(), 0)];
        server.state().read_faults.push_back(Fault::Status(code));
        server.state().write_faults.push_back(Fault::Status(code));
        for doing in [READ, WRITE] {
            let outcome = submit(&mut writer, &batch, &[503]);
            assert_eq!(outcome.events, [Event::WriteFailure]);
            let expected = format!("{doing} prod: the API server returned {code}: scripted");
            assert_eq!(outcome.failure.unwrap().to_string(), expected);
        }
        submit(&mut writer, &batch, &[204]);
    }
}

#[test]
fn each_conflict_is_counted_and_the_third_gives_up() {
    use Event::{Conflict, ConflictExhausted};
    let server = Server::start();
    let mut writer = server.writer();
    server.state().write_faults = [Fault::Status(409); 5].into();
    let outcome = submit(&mut writer, &[report(1, 1, 0)], &[503]);
    assert_eq!(
        outcome.events,
        [Conflict, Conflict, Conflict, ConflictExhausted]
    );
    let outcome = submit(&mut writer, &[report(1, 1, 0)], &[204]);
    assert_eq!(outcome.events, [Conflict, Conflict]);
}

#[test]
fn a_pruned_write_is_not_acknowledged_even_when_resent() {
    for field in ["gatewayAgeReports", "conditions"] {
        let server = Server::start();
        let mut writer = server.writer();
        for sequence in [1, 2] {
            let batch = [report(1, sequence, 1)];
            server.state().write_faults = [Fault::Prune(field); 2].into();
            for _ in 0..2 {
                let outcome = submit(&mut writer, &batch, &[503]);
                assert_eq!(outcome.events, [Event::WriteFailure]);
            }
            // Only the first report has a dry run.
            assert_eq!(server.state().writes == 0, sequence == 1);
            submit(&mut writer, &batch, &[204]);
        }
    }
}

#[test]
fn a_hung_write_times_out() {
    let server = Server::start();
    server.state().write_faults.push_back(Fault::Hang);
    let outcome = server
        .writer()
        .submit(&[report(1, 1, 0)], Timestamp::now(), &|| {
            Duration::from_millis(300)
        });
    assert_eq!(outcome.answers[0].status(), 503);
    assert_eq!(outcome.events, [Event::WriteFailure]);
    assert!(outcome.failure.unwrap().to_string().contains("timed out"));
}

#[test]
fn an_invalid_status_is_not_overwritten() {
    let server = Server::start();
    server.state().status = json!({ "gatewayAgeReports": [{ "skew": -1 }] });
    submit(&mut server.writer(), &[report(1, 1, 0)], &[503]);
    assert_eq!(server.state().writes, 0);
}

#[test]
fn a_rejection_becomes_stale_after_a_restart_or_300_seconds() {
    let server = Server::start();
    submit(&mut server.writer(), &[report(1, 1, 1)], &[204]);
    let mut writer = server.writer();
    submit(&mut writer, &[report(1, 1, 1)], &[204]);
    assert_eq!(server.reason(), "GatewayEvidenceStale");
    submit(&mut writer, &[report(1, 2, 2)], &[204]);
    assert_eq!(server.reason(), "GatewayAgesRejected");
    let received = Timestamp::now() - Duration::from_secs(301);
    server.state().status["gatewayAgeReports"][0]["receivedAt"] = json!(received);
    refresh(&mut writer);
    assert_eq!(server.reason(), "GatewayEvidenceStale");
    submit(&mut writer, &[report(1, 3, 2)], &[204]);
    assert_eq!(server.reason(), "GatewayAgesAccepted");
}

#[test]
fn overflow_survives_a_failed_write_a_restart_and_recovery() {
    let server = Server::start();
    let mut writer = server.writer();
    let all = |sequence| (0..128).map(|n| report(n, sequence, 1)).collect::<Vec<_>>();
    submit(&mut writer, &all(1), &[204; 128]);
    server.state().write_faults.push_back(Fault::Status(429));
    let outcome = submit(&mut writer, &[report(128, 1, 0)], &[503]);
    assert_eq!(outcome.events, [Event::Overflow, Event::WriteFailure]);
    refresh(&mut writer);
    submit(&mut server.writer(), &all(2), &[204; 128]);
    assert_eq!(server.state().status["gatewayAgeReportOverflow"], true);
    assert_eq!(server.reason(), "GatewayEvidenceStale");
}

#[test]
fn a_report_evicted_within_its_batch_is_not_acknowledged() {
    let server = Server::start();
    let mut writer = server.writer();
    let rejected: Vec<_> = (0..127).map(|n| report(n, 1, 1)).collect();
    submit(&mut writer, &rejected, &[204; 127]);
    submit(
        &mut writer,
        &[report(200, 1, 0), report(201, 1, 0)],
        &[503, 204],
    );
}
