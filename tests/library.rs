//! The entry points on the crate's front page.

use std::sync::Arc;
use std::sync::atomic::AtomicBool;
use std::time::Duration;

use camino::Utf8PathBuf;
use grid::Push;
use grid::cli::exit::Exit;
use grid::cli::sources::FsSources;
use grid::delivery::{
    Answer, Applied, CourierSettings, Couriers, DeliveryEvent, Dispatch, FailedStep, Failure, Gate,
    Outcome, QueryRequest, RemoteState, SendRequest,
};
use grid::push::{DeployOptions, Event, Named, Ports, Problem, PushOptions, Report, Verdict};
use grid::state::bundle::Content;
use grid::store::{
    Holder, Identity, IdentityError, MemoryStore, MeshLock, MeshStore, Store, StoreDir,
    SystemRandom,
};
use grid::types::{Era, NodeName, StoreId};

use crate::support::Bench;

const MESH: &str = r#"
[mesh]
name = "shop"
[vars]
greeting = "hello"
[nodes]
a = { courier = "local", root = "a" }
b = { courier = "local", root = "b" }
[services.app]
nodes = ["a", "b"]
files = [{ path = "greeting", template = "greeting.j2" }]
migrate = ["sh", "-c", "echo migrated >>'LOG'"]
rollout = { waves = [1] }
"#;

fn bench() -> Bench {
    let bench = Bench::new(MESH);
    bench.edit("LOG", path(&bench, "log").as_str());
    bench.file("greeting.j2", "{{ vars.greeting }}");
    bench
}

fn path(bench: &Bench, path: &str) -> Utf8PathBuf {
    bench.path(path).try_into().unwrap()
}

fn push(bench: &Bench) -> Push {
    Push::new(path(bench, ".")).identity(path(bench, "../config/grid/identity.txt"))
}

#[test]
fn push_applies_variables_migrations_and_waves_and_shares_the_store() {
    let bench = bench();
    let mut rounds = Vec::new();
    let report = push(&bench).run(|event| {
        if let Event::Sending { round, .. } = event {
            rounds.push(*round);
        }
    });
    assert_eq!(report.unwrap().verdict(), Verdict::Done);
    assert_eq!(rounds, [0, 1]);
    assert_eq!(bench.read("log"), "migrated\n");
    assert_eq!(bench.read("b/current/services/app/greeting"), "hello");
    bench.grid(&["status", "--exit-code"]).exits(0);
    bench.grid(&["history"]).prints("push --behind");
}

#[test]
fn push_sends_nothing_to_an_unknown_machine_or_after_a_stop() {
    let bench = bench();
    let unknown = push(&bench).machines(["c"]).run(|_| {});
    assert_eq!(unknown.unwrap_err().exit, Exit::Usage);
    let stopped = push(&bench).stop_on(Arc::new(AtomicBool::new(true)));
    assert_eq!(stopped.run(|_| {}).unwrap().verdict(), Verdict::Interrupted);
    assert!(!bench.path("a/current").exists());
}

/// Pushes as a caller that supplies its own ports.
fn push_through(bench: &Bench, couriers: &mut dyn Dispatch) -> Report {
    push_into(
        bench,
        &mut MemoryStore::new(StoreId([1; 8]), Era(1)),
        couriers,
    )
}

fn push_into(bench: &Bench, store: &mut dyn Store, couriers: &mut dyn Dispatch) -> Report {
    let loaded = grid::mesh::load(&path(bench, ".")).unwrap();
    let mesh = &loaded.mesh;
    let no_identity = Box::new(|| Err(IdentityError::NoHome));
    let sources = Arc::new(FsSources::for_declaration(
        path(bench, "."),
        &loaded,
        no_identity,
    ));
    let mut push = |named| {
        let options = PushOptions {
            named,
            max_rounds: None,
            max_failures: None,
            take_over: false,
            sender: "test".into(),
            today: jiff::civil::date(2026, 1, 1),
        };
        let ports = Ports {
            store,
            couriers,
            sources: sources.clone(),
            chance: &mut SystemRandom,
            gate: Gate::default(),
            hear: &mut |_| {},
        };
        grid::push::push_with(mesh, &options, DeployOptions::default(), ports).unwrap()
    };
    // The second push verifies, which may need a drain.
    push(Named::Behind);
    push(Named::Nodes(mesh.nodes.keys().cloned().collect()))
}

fn couriers(bench: &Bench) -> Couriers {
    Couriers::new(CourierSettings::new(path(bench, ".")))
}

/// A caller's courier. It lists the files of each release, unless it has a `refusal`.
#[derive(Default)]
struct Lister {
    files: Vec<String>,
    refusal: Option<&'static str>,
    is_dry_run: bool,
}

impl Lister {
    fn list(&mut self, request: &SendRequest) -> Outcome {
        let mut applied = Applied::default();
        if let Some(cause) = self.refusal {
            return Outcome::Refused(Failure {
                step: FailedStep::Source,
                service: None,
                cause: cause.to_owned(),
                output: Vec::new(),
                hint: None,
            });
        }
        for file in request.bundle.manifest.files() {
            let content = request.bundle.contents.get(&file.sha256);
            assert!(matches!(content, Some(Content::Bytes(_))), "{}", file.path);
            self.files
                .push(format!("{}: {}", request.target.node.name, file.path));
            applied.files += 1;
        }
        Outcome::Applied(applied)
    }
}

impl Dispatch for Lister {
    fn is_dry_run(&self) -> bool {
        self.is_dry_run
    }

    fn send(
        &mut self,
        requests: Vec<SendRequest>,
        on_event: &mut dyn FnMut(&NodeName, DeliveryEvent),
    ) {
        for request in requests {
            on_event(
                &request.target.node.name,
                DeliveryEvent::Settled(self.list(&request)),
            );
        }
    }

    fn ask(
        &mut self,
        queries: Vec<QueryRequest>,
        on_event: &mut dyn FnMut(&NodeName, DeliveryEvent),
    ) {
        for query in queries {
            let answer = Answer::Holds(RemoteState::default());
            on_event(&query.target.node.name, DeliveryEvent::Answered(answer));
        }
    }
}

#[test]
fn a_callers_courier_gets_every_release_and_reports_its_own_failure() {
    let bench = bench();
    let mut lister = Lister::default();
    assert_eq!(push_through(&bench, &mut lister).verdict(), Verdict::Done);
    for file in ["a: services/app/greeting", "b: services/app/greeting"] {
        assert!(
            lister.files.iter().any(|listed| listed == file),
            "{:?}",
            lister.files
        );
    }
    assert!(!bench.path("a/current").exists());

    lister.refusal = Some("no room");
    let report = push_through(&bench, &mut lister);
    let Some(Problem::Refused(failure)) = report.failed.get("a") else {
        panic!("{report:?}")
    };
    assert_eq!(failure.cause, "no room");
}

#[test]
fn the_command_opens_a_store_that_a_caller_has_created() {
    let bench = bench();
    let identity = Identity::read(&bench.path("../config/grid/identity.txt")).unwrap();
    let now = jiff::Timestamp::now();
    let directory = StoreDir::beside(&bench.mesh);
    let lock = MeshLock::take(
        &directory,
        Holder::here("maria", "push", now),
        Duration::ZERO,
    )
    .unwrap();
    let mut store = MeshStore::open_or_create(lock, identity, &[], now).unwrap();
    let report = push_into(&bench, &mut store, &mut couriers(&bench));
    assert_eq!(report.verdict(), Verdict::Done);
    drop(store);
    bench.grid(&["status", "--exit-code"]).exits(0);
}

#[test]
fn push_with_own_ports_applies_the_declared_settings() {
    let bench = bench();
    bench.edit("rollout =", "persist = ['media/']\nrollout =");
    bench.file("env/staging.toml", "[services.app]\npersist = ['uploads/']");
    assert_eq!(
        push_through(&bench, &mut couriers(&bench)).verdict(),
        Verdict::Done
    );
    assert!(bench.path("a/current/services/app/media").is_symlink());
    assert_eq!(bench.read("b/current/services/app/greeting"), "hello");
    // Each machine has persistent files of its own.
    assert_eq!(bench.read("log"), "migrated\nmigrated\n");
}

#[test]
fn a_dispatcher_that_cannot_drain_fails_the_machine_except_in_a_dry_run() {
    struct Wrapper<D>(D);
    impl<D: Dispatch> Dispatch for Wrapper<D> {
        fn send(
            &mut self,
            requests: Vec<SendRequest>,
            on_event: &mut dyn FnMut(&NodeName, DeliveryEvent),
        ) {
            self.0.send(requests, on_event);
        }
        fn ask(
            &mut self,
            queries: Vec<QueryRequest>,
            on_event: &mut dyn FnMut(&NodeName, DeliveryEvent),
        ) {
            self.0.ask(queries, on_event);
        }
    }
    let bench = bench();
    let drain = "drain = { via = 'proxy', disable = ['true'], enable = ['true'] }\n[services.proxy]\nnode = 'a'";
    bench.edit("rollout = { waves = [1] }", drain);
    assert_eq!(
        push_through(
            &bench,
            &mut Lister {
                is_dry_run: true,
                ..Lister::default()
            }
        )
        .verdict(),
        Verdict::Done
    );
    let report = push_through(&bench, &mut Wrapper(couriers(&bench)));
    let Some(Problem::Refused(failure)) = report.failed.get("b") else {
        panic!("{report:?}")
    };
    assert!(failure.cause.contains("Dispatch::couriers"));
}
