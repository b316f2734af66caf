//! Checks the scripts as grid assembles them. This is a unit test, because most scripts have no public interface.
//!
//! The scripts come from a simulated push of `mesh/mesh.toml`, and from operations on machines whose shell only saves
//! its input. `check.py` then fails for any fragment that needs a variable, and is in none of the scripts.

#[allow(
    dead_code,
    unused_macros,
    clippy::print_stderr,
    reason = "shared with the integration tests"
)]
#[path = "../support/requirements.rs"]
mod requirements;

use std::path::Path;
use std::process::Command;
use std::sync::Arc;

use camino::Utf8Path;

use crate::compose::sources::Sources;
use crate::data::action::{Action, Call, DataMachines as _, Outputs, Request};
use crate::data::decision::Assumption;
use crate::delivery::exec::ExecRequest;
use crate::delivery::invocation::ScriptExit;
use crate::delivery::traffic::visit::Visit;
use crate::delivery::traffic::{Machines, Operation};
use crate::delivery::{
    CourierSettings, Couriers, DeliveryEvent, Dispatch, Gate, QueryRequest, Secrets, SendRequest,
    Target,
};
use crate::image::{Delivered, Delivery, Engines, ImageError, Images, Lookup, Resolution};
use crate::mesh::{self, CourierKind, Loaded};
use crate::ops;
use crate::ops::sources::FsSources;
use crate::push::{
    DeployOptions, DryRunDispatch, Hooks, Named, Ports, PushOptions, Remote, push_with_hooks,
};
use crate::state::bundle::Content;
use crate::state::data::Place;
use crate::state::deployment::DeploymentUpdate;
use crate::state::images::ImageRecord;
use crate::state::maintenance::Window;
use crate::store::{Change, IdentityError, MemoryStore, State, Store as _, SystemRandom};
use crate::types::{Digest, Era, NodeName, StoreId};

const STORE: StoreId = StoreId([7; 8]);
const TODAY: jiff::civil::Date = jiff::civil::date(2026, 1, 1);
/// Takes the place of the loader, and saves the script in the directory `$0` without running it.
const RECORDING_SHELL: &str =
    r#"echo grid-ready; read -r length; head -c "$length" >"$0/operation.$$""#;

/// Saves the generated files of each release in a directory.
struct ReleaseRecorder<'a>(&'a Path);

impl Dispatch for ReleaseRecorder<'_> {
    fn send(
        &mut self,
        requests: Vec<SendRequest>,
        on_event: &mut dyn FnMut(&NodeName, DeliveryEvent),
    ) {
        for (digest, content) in requests.iter().flat_map(|request| &request.bundle.contents) {
            if let Content::Bytes(bytes) = content {
                std::fs::write(self.0.join(digest.to_string()), bytes.as_slice()).unwrap();
            }
        }
        DryRunDispatch.send(requests, on_event);
    }

    fn ask(
        &mut self,
        queries: Vec<QueryRequest>,
        on_event: &mut dyn FnMut(&NodeName, DeliveryEvent),
    ) {
        DryRunDispatch.ask(queries, on_event);
    }
}

struct FakeImages;

impl Images for FakeImages {
    fn resolve(&self, lookup: &Lookup<'_>) -> Result<Resolution, ImageError> {
        Ok(Resolution::New(ImageRecord {
            key: lookup.key,
            id: lookup.key,
            volumes: Vec::new(),
            is_rebuilt: false,
            has_user: false,
            gaps: None,
            created: None,
        }))
    }

    fn deliver(&self, _: &Delivery<'_>) -> Delivered {
        Ok(None)
    }
}

fn record_releases(loaded: &Loaded, sources: Arc<dyn Sources>, output: &Path) -> State {
    let mut store = MemoryStore::new(STORE, Era(1));
    let window = Window {
        since: jiff::Timestamp::UNIX_EPOCH,
        is_frozen: false,
        page: Default::default(),
    };
    let update = DeploymentUpdate {
        maintenance: Some([("app".parse().unwrap(), window)].into()),
        ..DeploymentUpdate::default()
    };
    store.commit(&[Change::Deployments(update)]).unwrap();
    let options = PushOptions {
        named: Named::Behind,
        max_rounds: None,
        max_failures: None,
        take_over: false,
        sender: "test".into(),
        today: TODAY,
    };
    let ports = Ports {
        store: &mut store,
        couriers: &mut ReleaseRecorder(output),
        sources,
        chance: &mut SystemRandom,
        gate: Gate::default(),
        hear: &mut drop,
    };
    let hooks = Hooks {
        remote: Some(Remote {
            images: Arc::new(FakeImages),
            ..Remote::dry_run(Assumption::Available)
        }),
        ..Hooks::default()
    };
    let result = push_with_hooks(
        &loaded.mesh,
        &options,
        DeployOptions::default(),
        ports,
        hooks,
    )
    .unwrap();
    assert!(result.problems.is_empty(), "{:#?}", result.report);
    store.load().unwrap()
}

// No operation below gets an answer, so the results are ignored.

fn record_probes(couriers: &Couriers, loaded: &Loaded, state: &State, target: &Target) {
    let (mesh, node) = (&loaded.mesh, &target.node.name);
    ops::status::health::probe(
        couriers,
        Secrets::default(),
        loaded,
        state,
        &[node.clone()].into(),
        TODAY,
        |_| Default::default(),
    );
    let release = &*state.fleet[node].sent.as_ref().unwrap().manifest;
    ops::processes::probe(couriers, &mesh.name, &[(target.clone(), release)]);
    ops::processes::listing::list(couriers, (mesh, &state.fleet), &[node.clone()].into(), None);
    let route = mesh.routes().next().cloned();
    let visit = Visit {
        route: route.unwrap(),
        balancer: target.clone(),
        servers: Vec::new(),
        units: Vec::new(),
    };
    let peers = [(node.clone(), [[192, 0, 2, 2].into()].into())].into();
    for operation in [
        Operation::Visit(&visit),
        Operation::ScheduledRuns,
        Operation::Listeners,
        Operation::Variables(&["app/KEY"]),
        Operation::Tunnel(crate::delivery::traffic::tunnel::TunnelAction::OpenTrial(
            &peers,
        )),
    ] {
        Machines::run(
            couriers,
            operation,
            std::slice::from_ref(target),
            &Secrets::default(),
        );
    }
}

impl Outputs for std::io::Sink {
    fn end(&mut self, _: ScriptExit) -> std::io::Result<()> {
        Ok(())
    }
}

fn record_data_actions(
    couriers: &Couriers,
    loaded: &Loaded,
    sources: &dyn Sources,
    target: &Target,
) {
    let (mesh, node) = (&loaded.mesh, &target.node);
    for service in mesh.services.values() {
        let place = Place {
            node: node.name.clone(),
            address: node.host().to_owned(),
            root: node.root.clone(),
            server: mesh.endpoint(&service.name),
            former_name: None,
        };
        for action in [Action::Shut, Action::StopConsumer, Action::FindUnsaved] {
            let request = Request {
                call: Call::new(action, &place, &[]),
                mesh,
                service,
                sources,
                store: STORE,
                is_forced: false,
            };
            drop(couriers.run_action(request, None, &mut std::io::sink()));
            if action == Action::StopConsumer {
                drop(couriers.run_actions(&[request], &mut std::io::sink()));
            }
        }
    }
}

fn record_exec(couriers: &Couriers, target: &Target) {
    let request = ExecRequest {
        command: crate::types::Command::new(vec!["true".to_owned()]).unwrap(),
        service: Some("app".parse().unwrap()),
        timeout: std::time::Duration::from_secs(5),
    };
    let jobs = vec![(target.clone(), None)];
    drop(couriers.exec_with_input(jobs, &request, &mut |_, _| ()));
}

fn record_client_sessions(loaded: &Loaded, target: &Target, output: &Path) {
    for (name, service) in &loaded.mesh.services {
        let words = ops::connect::command(&loaded.mesh, (service, &target.node), None, None, true);
        if let Some([_, _, script, _]) = words.as_deref() {
            std::fs::write(output.join(format!("connect-{name}")), script).unwrap();
        }
    }
}

fn record_image_query(couriers: &Couriers, target: &Target) {
    Engines::new(couriers.clone()).is_on_machine(&Delivery {
        target,
        service: &"container".parse().unwrap(),
        id: Digest::of(b"image"),
        source: None,
        holders: &[],
        store: STORE,
        takes_over: false,
        gate: &Gate::default(),
    });
}

#[test]
fn assembled_scripts_are_clean_under_shellcheck() {
    let shellcheck = requirements::tool_program("shellcheck");
    if !requirements::are_met(&[&shellcheck, "python3"]) {
        return;
    }
    let here = Utf8Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/shell");
    let (directory, output) = (here.join("mesh"), tempfile::tempdir().unwrap());
    let loaded = mesh::load(&directory).unwrap_or_else(|errors| panic!("{errors}"));
    let nodes = &loaded.mesh.nodes;
    assert!(
        nodes
            .values()
            .all(|node| node.courier == CourierKind::Local)
    );
    let no_identity = Box::new(|| Err(IdentityError::NoHome));
    let sources = Arc::new(FsSources::for_declaration(
        directory.clone(),
        &loaded,
        no_identity,
    ));
    let state = record_releases(&loaded, sources.clone(), output.path());

    let former_ports = [("app".parse().unwrap(), 8000)].into();
    let script = crate::compose::home_page_script(&loaded.mesh, &former_ports);
    std::fs::write(output.path().join("home-page"), script).unwrap();

    let mut settings = CourierSettings::new(directory);
    let shell = ["sh", "-c", RECORDING_SHELL, output.path().to_str().unwrap()];
    settings.local_shell = shell.map(str::to_owned).into();
    let couriers = Couriers::new(settings);
    let target = Target {
        mesh: loaded.mesh.name.clone(),
        node: Arc::new(nodes["box"].clone()),
    };
    record_probes(&couriers, &loaded, &state, &target);
    record_data_actions(&couriers, &loaded, sources.as_ref(), &target);
    record_image_query(&couriers, &target);
    record_exec(&couriers, &target);
    record_client_sessions(&loaded, &target, output.path());

    let status = Command::new("python3")
        .arg(here.join("check.py"))
        .arg(output.path())
        .env("SHELLCHECK", shellcheck)
        .status();
    assert!(status.unwrap().success());
}
