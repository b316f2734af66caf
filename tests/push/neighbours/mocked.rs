//! Failures of packages and site daemons, which would change the test's host. The machine is a mock.

use std::sync::Arc;

use grid::testing::cli::sources::FsSources;
use grid::testing::delivery::{
    DeliveryEvent, Dispatch, FailedStep, Failure, Gate, Outcome, QueryRequest, SendRequest,
};
use grid::testing::push::{DeployOptions, DryRunDispatch, Named, Ports, PushOptions, Verdict};
use grid::testing::store::{IdentityError, MemoryStore, SystemRandom};
use grid::testing::types::{Era, NodeName, StoreId};

use crate::support::Bench;

const MESH: &str = "mesh.name = 'prod'
defaults.firewall = false
nodes.m = { courier = 'local', root = 'm', address = '127.0.0.1' }
[signals]
managed = true
binary = 'program'
[services.base]
node = 'm'
packages = ['jq']
[services.app]
node = 'm'
follows = 'base'
run.web = ['app-v1']
check.http = '/'
metrics = '/metrics'
web = { domains = ['app.example'], https = false, port = 8000 }
[services.blog]
node = 'm'
run.web = ['blog-v1']
check.http = '/'
web = { domains = ['blog.example'], https = false, port = 8001 }
";

/// Refuses every change of this service.
struct Refusing(&'static str);

impl Dispatch for Refusing {
    fn is_dry_run(&self) -> bool {
        true
    }

    fn send(&mut self, requests: Vec<SendRequest>, hear: &mut dyn FnMut(&NodeName, DeliveryEvent)) {
        let is_refused = |request: &&SendRequest| {
            let new = request.bundle.manifest.services.get(self.0);
            request
                .base
                .as_ref()
                .is_some_and(|base| base.services.get(self.0) != new)
        };
        let Some(request) = requests.iter().find(is_refused) else {
            return DryRunDispatch.send(requests, hear);
        };
        let outcome = Outcome::Refused(Failure {
            step: FailedStep::Test,
            service: self.0.parse().ok(),
            cause: "refused".to_owned(),
            output: Vec::new(),
            hint: None,
        });
        hear(&request.target.node.name, DeliveryEvent::Settled(outcome));
    }

    fn ask(&mut self, queries: Vec<QueryRequest>, hear: &mut dyn FnMut(&NodeName, DeliveryEvent)) {
        DryRunDispatch.ask(queries, hear);
    }
}

pub fn push(bench: &Bench, store: &mut MemoryStore, couriers: &mut dyn Dispatch) -> Verdict {
    push_with(bench, store, couriers, DeployOptions::default())
}

pub fn push_with(
    bench: &Bench,
    store: &mut MemoryStore,
    couriers: &mut dyn Dispatch,
    mut deploy: DeployOptions,
) -> Verdict {
    let directory = camino::Utf8PathBuf::try_from(bench.path(".")).unwrap();
    let loaded = grid::testing::mesh::load(&directory).unwrap();
    let no_identity = Box::new(|| Err(IdentityError::NoHome));
    let options = PushOptions {
        named: Named::Behind,
        max_rounds: None,
        max_failures: None,
        take_over: false,
        sender: "test".into(),
        today: jiff::civil::date(2026, 1, 1),
    };
    let ports = Ports {
        store,
        couriers,
        sources: Arc::new(FsSources::for_declaration(directory, &loaded, no_identity)),
        chance: &mut SystemRandom,
        gate: Gate::default(),
        hear: &mut |_| {},
    };
    deploy.keeps_all_versions = true;
    grid::testing::push::push_with(&loaded.mesh, &options, deploy, ports)
        .unwrap()
        .verdict()
}

/// The services that `edits` change, while the change of `failing` fails.
fn delivered(failing: &'static str, edits: &[(&str, &str)]) -> String {
    let (bench, mut store) = (Bench::new(MESH), MemoryStore::new(StoreId([1; 8]), Era(1)));
    bench.file("program", "");
    assert_eq!(push(&bench, &mut store, &mut DryRunDispatch), Verdict::Done);
    let before = store.state.fleet["m"].clone();
    edits.iter().for_each(|(old, new)| bench.edit(old, new));
    assert_eq!(
        push(&bench, &mut store, &mut Refusing(failing)),
        Verdict::Incomplete
    );
    let services = store.state.fleet["m"].services();
    let changed = services.filter(|(name, now)| before.holds(name) != Some(*now));
    changed
        .map(|(name, _)| name.as_str())
        .collect::<Vec<_>>()
        .join(" ")
}

#[test]
fn failed_packages_hold_only_the_followers() {
    let edits = [
        ("'jq'", "'absent'"),
        ("app-v1", "app-v2"),
        ("blog-v1", "blog-v2"),
    ];
    assert_eq!(delivered("base", &edits), "blog");
}

#[test]
fn a_failed_site_daemon_holds_the_routes_that_change_with_it() {
    let unmanaged = ("managed = true", "");
    let edits = [
        unmanaged,
        ("app-v1", "app-v2"),
        ("'blog.example'", "'blog.example', 'news.example'"),
    ];
    assert_eq!(delivered("site", &edits), "app blog-web");
    assert_eq!(
        delivered("site", &[unmanaged, ("port = 8000", "port = 8002")]),
        ""
    );
    let other_agent = ("[signals]", "[signals]\nrouting.agent = '127.0.0.1:7000'");
    assert_eq!(delivered("site", &[other_agent]), "");
}

#[test]
fn a_failed_firewall_holds_only_the_changes_that_would_open_a_port() {
    let edits = [
        ("port = 8000", "port = 8002"),
        ("blog-v1", "blog-v2"),
        (
            "[services.base]",
            "[services.new]\nnode = 'm'\nrun.web = ['new']\nweb = { domains = ['new.example'], https = false }\n[services.base]",
        ),
    ];
    for key in ["", "defaults.firewall = true"] {
        let edits = [&edits[..], &[("defaults.firewall = false", key)]].concat();
        // The site daemon scrapes the declared port.
        assert_eq!(delivered("grid-firewall", &edits), "blog site", "{key}");
    }
}
