//! Which changes restart a service.

use std::collections::BTreeSet;
use std::sync::Arc;

use camino::Utf8Path;

use crate::delivery::{
    DeliveryEvent, Dispatch, Gate, QueryRequest, SendRequest, applied_services, skippable_steps,
};
use crate::ops::sources::FsSources;
use crate::push::dry_run::DryRunDispatch;
use crate::push::{DeployOptions, Named, Ports, PushOptions, Verdict, push_with};
use crate::state::Release;
use crate::state::manifest::Manifest;
use crate::store::{IdentityError, MemoryStore, SystemRandom};
use crate::types::{Digest, Era, NodeName, StoreId};

const MESH: &str = "
mesh.name = 'shop'
defaults.firewall = false
nodes = { a.address = '10.0.0.11', b.address = '10.0.0.12' }
secrets.admin.command = ['echo', 'password']
services.db = { node = 'b', provides = { kind = 'postgresql', via = ['env'] } }
services.proxy.node = 'b'
services.lead.node = 'a'
[services.app]
";

/// Records what the machines would do to `app`.
#[derive(Default)]
struct Machines {
    sends: usize,
    has_restarted: bool,
    steps: Vec<&'static str>,
}

impl Dispatch for Machines {
    fn is_dry_run(&self) -> bool {
        true
    }

    fn send(&mut self, requests: Vec<SendRequest>, hear: &mut dyn FnMut(&NodeName, DeliveryEvent)) {
        for request in &requests {
            let Some(base) = &request.base else { continue };
            let applied = applied_services(base, &request.bundle.manifest);
            self.has_restarted |= applied.iter().any(|name| name.as_str() == "app");
            let steps = skippable_steps(&request.bundle, Some(base));
            self.steps.extend(steps.iter().map(|(step, _)| step.name));
            self.sends += 1;
        }
        DryRunDispatch.send(requests, hear);
    }

    fn ask(&mut self, queries: Vec<QueryRequest>, hear: &mut dyn FnMut(&NodeName, DeliveryEvent)) {
        DryRunDispatch.ask(queries, hear);
    }
}

fn push(store: &mut MemoryStore, keys: &str) -> Machines {
    let directory = tempfile::tempdir().unwrap();
    let path = Utf8Path::from_path(directory.path()).unwrap();
    let node = if keys.contains("nodes =") || keys.contains("\nnode =") {
        ""
    } else {
        "node = 'a'"
    };
    std::fs::write(path.join("mesh.toml"), format!("{MESH}{node}\n{keys}")).unwrap();
    std::fs::write(path.join("lock"), "1").unwrap();
    let loaded = crate::mesh::load(path).unwrap_or_else(|errors| panic!("{keys}: {errors:?}"));
    let no_identity = Box::new(|| Err(IdentityError::NoHome));
    let options = PushOptions {
        named: Named::Behind,
        max_rounds: None,
        max_failures: None,
        take_over: false,
        sender: "test".to_owned(),
        today: jiff::civil::date(2027, 1, 1),
    };
    let mut machines = Machines::default();
    let ports = Ports {
        store,
        couriers: &mut machines,
        sources: Arc::new(FsSources::for_declaration(
            path.to_owned(),
            &loaded,
            no_identity,
        )),
        chance: &mut SystemRandom,
        gate: Gate::default(),
        hear: &mut |_| (),
    };
    let report = push_with(&loaded.mesh, &options, DeployOptions::default(), ports).unwrap();
    assert_eq!(report.verdict(), Verdict::Done, "{keys}: {report:?}");
    machines
}

fn deployed(keys: &str) -> MemoryStore {
    let mut store = MemoryStore::new(StoreId([1; 8]), Era(1));
    push(&mut store, keys);
    store
}

const RUN: &str = "run.web = ['serve']";
const SOCKET: &str = "run.web = { command = ['serve'], socket = 8000 }";
const WORKERS: &str = "run = { web = ['serve'], worker = ['work'] }";
const WEB: &str = "run.web = ['serve']\nweb.domains = ['shop.example']\nweb.https = false";
const CHECKED_WEB: &str =
    "run.web = ['serve']\nweb.domains = ['shop.example']\nweb.https = false\ncheck.http = '/'";
const IMAGE: &str = "image.name = 'registry.example/app:1'\nimage.network = 'host'";
const PRIVATE_IMAGE: &str =
    "image.name = 'registry.example/app:1'\nimage.port = 80\nimage.publish = 8000";
const UNITS: &str = "units = ['nginx']";
const APPLY: &str = "apply = ['reload']";
const POSTGRESQL: &str = "packages = ['postgresql']\nprovides.kind = 'postgresql'";
const MARIADB: &str = "packages = ['mariadb-server']\nprovides.kind = 'mysql'";
const REDIS: &str = "packages = ['redis-server']\nprovides.kind = 'redis'";
const LOCK: &str = "run.web = ['serve']\nfiles = [{ path = 'lock', source = 'lock' }]";

/// The other keys of the service, a key before and after, and whether that change restarts the service. Its reverse
/// must do the same.
#[rustfmt::skip]
const CHANGES: &[(&str, &str, &str, bool)] = &[
    (RUN, "", "apply = ['true']", true),
    (RUN, "apply = ['touch', 'a']", "apply = ['touch']", true),
    (UNITS, "apply = ['touch', 'a']", "apply = ['touch', 'b']", true),
    (POSTGRESQL, "", "apply = ['true']", true),
    ("env.A = '1'", "apply = ['touch', 'a']", "apply = ['touch']", true),
    ("", "apply = ['touch', 'a']", "apply = ['touch']", true),
    (RUN, "", "assets = ['static/']", false),
    (IMAGE, "", "assets = ['/static/']", true),
    (RUN, "", "build = ['make']", true),
    (APPLY, "build = ['make']", "build = ['make', 'all']", true),
    (RUN, "", "caches = ['tmp/']", false),
    (RUN, "", "check = ['true']", false),
    (SOCKET, "", "check = ['true']", false),
    (IMAGE, "", "check = ['true']", false),
    (PRIVATE_IMAGE, "", "check.http = 'http://127.0.0.1:8000/'", false),
    (WEB, "check.http = '/'", "check.http = '/up'", false),
    (WEB, "check.http = '/'", "check = { http = '/', restart = false }", false),
    (RUN, "", "consumes = ['db']", true),
    (APPLY, "consumes.db.env.A = 'uri'", "consumes.db.env.B = 'uri'", true),
    (LOCK, "", "dependencies = { inputs = ['lock'], output = 'vendor', build = ['true'] }", true),
    ("apply = ['true']\nenv.A = '1'", "", "docker_env = true", true),
    (RUN, "", "drain = { via = 'proxy', disable = ['true'], enable = ['true'] }", false),
    (RUN, "env.A = '1'", "env.A = '2'", true),
    (APPLY, "", "env.A = '1'", true),
    (IMAGE, "", "env.A = '1'", true),
    (RUN, "", "files = [{ path = 'a', content = '1' }]", true),
    (UNITS, "files = [{ path = '/etc/a', content = '1' }]", "files = [{ path = '/etc/a', content = '1', mode = '0600' }]", true),
    (RUN, "", "follows = 'lead'", false),
    (IMAGE, "", "image.shm_size = '1g'", true),
    (IMAGE, "", "image.options = ['--read-only']", true),
    ("image.name = 'app:1'", "image.network = 'host'", "image.network = 'private'", true),
    (IMAGE, "image.entrypoint = ['a']", "image.entrypoint = ['b']", true),
    (RUN, "", "limits = { apply = '5m', check = '5m' }", false),
    (POSTGRESQL, "", "listen.from = ['10.0.0.0/8']", true),
    ("packages = ['redis-server']\nprovides.kind = 'redis'\napply = ['true']", "listen = true", "listen = false", true),
    (RUN, "", "metrics = 'http://127.0.0.1:8000/metrics'", false),
    (RUN, "", "migrate = ['true']", false),
    (RUN, "", "move = 'start-first'", false),
    (RUN, "node = 'a'", "nodes = ['a', 'b']", false),
    (RUN, "nodes = ['a', 'b']", "node = 'a'", false),
    ("apply = ['true']\nfiles = [{ path = 'a', content = '1' }]", "", "owner = 'daemon'", true),
    (RUN, "", "packages = ['curl']", false),
    (RUN, "", "persist = ['media/']", false),
    ("run.main = ['a']\nuser = 'shop'", "private = true", "private = false", false),
    (IMAGE, "", "persist = ['/media/']", true),
    (POSTGRESQL, "provides.host = '10.0.1.11'", "provides.host = '10.0.1.1'", true),
    (POSTGRESQL, "", "provides.port = 5433", true),
    (POSTGRESQL, "", "provides.tls = true", true),
    (MARIADB, "", "provides.admin = { user = 'grid', secret = 'admin' }", true),
    (REDIS, "", "provides.port = 6380", true),
    (REDIS, "", "provides.tls = true", true),
    (RUN, "", "provides = { kind = 'custom', port = 8000 }", false),
    (RUN, "", "remove = ['true']", false),
    (RUN, "", "renamed_from = 'former'", false),
    (RUN, "", "rollout.waves = [1]", false),
    ("", "run.web = ['serve']", "run.web = ['serve', '--fast']", true),
    (RUN, "", "run.job = { command = ['true'], schedule = 'daily' }", true),
    (RUN, "runtime.node = '22'", "runtime.node = '24'", true),
    (APPLY, "", "runtime.node = '24'", true),
    (RUN, "", "setup = ['true']", false),
    ("run.web = ['serve']\nmetrics = 'http://127.0.0.1:8000/metrics'", "", "signals = {}", false),
    (WORKERS, "", "stopped = ['worker']", false),
    (WORKERS, "stopped = ['web']", "stopped = ['worker']", false),
    (SOCKET, "", "stopped = ['web']", false),
    ("run.job = { command = ['true'], schedule = 'daily' }", "", "stopped = ['job']", false),
    ("stopped = ['job']\nrun.job.schedule = 'daily'", "run.job.command = ['a']", "run.job.command = ['b']", true),
    (WORKERS, "env.A = '1'", "stopped = ['worker']\nenv.A = '2'", true),
    ("run.worker.command = ['work']", "", "run.worker.count = 4", false),
    ("run.worker.command = ['work']", "run.worker.count = 2", "stopped = ['worker']", false),
    ("run.worker.count = 2", "run.worker.command = ['a']", "run.worker.command = ['b']", true),
    ("image = { name = 'app:1', network = 'host' }\nrun.worker.command = ['work']", "", "run.worker.count = 4", false),
    (RUN, "", "test = ['true']", false),
    ("", "units = ['nginx']", "units = ['nginx', 'cron']", true),
    (RUN, "", "user = 'shop'", true),
    (APPLY, "user = 'shop'", "user = 'other'", true),
    (WEB, "", "web.port = 8000", true),
    (CHECKED_WEB, "", "web.overlap = true", true),
    (WEB, "", "web.pages = ['/']", false),
];

#[test]
fn a_change_restarts_a_service_only_if_its_processes_see_it() {
    let mut wrong = Vec::new();
    for &(others, one, other, restarts) in CHANGES {
        for (before, after) in [(one, other), (other, one)] {
            // A process may have a file open in the directory that it loses.
            let restarts = restarts || before.starts_with("persist");
            let mut store = deployed(&format!("{others}\n{before}"));
            if push(&mut store, &format!("{others}\n{after}")).has_restarted != restarts {
                wrong.push(format!("{others:?}: {before:?} to {after:?}"));
            }
        }
    }
    assert!(wrong.is_empty(), "{wrong:#?}");
}

#[test]
fn the_changes_cover_every_key_of_a_service() {
    let schema = crate::mesh::schema();
    let keys = schema
        .pointer("/$defs/Service/properties")
        .unwrap()
        .as_object()
        .unwrap();
    let keys: BTreeSet<_> = keys.keys().map(String::as_str).collect();
    let changed = CHANGES
        .iter()
        .filter_map(|change| change.2.split([' ', '.']).next());
    assert_eq!(changed.collect::<BTreeSet<_>>(), keys);
}

#[test]
fn another_text_of_a_generated_script_is_delivered_without_a_restart_or_a_build() {
    let application = format!(
        "{CHECKED_WEB}\nweb.overlap = true\nbuild = ['make']\napply = ['true']\nuser = 'shop'"
    );
    let mut altered = BTreeSet::new();
    for keys in [
        &application,
        PRIVATE_IMAGE,
        UNITS,
        POSTGRESQL,
        MARIADB,
        REDIS,
    ] {
        for script in ["apply", "check", "stop", "remove", "exec", "container"] {
            let mut store = deployed(keys);
            let sent = store
                .state
                .fleet
                .get_mut("a")
                .unwrap()
                .sent
                .as_mut()
                .unwrap();
            let mut manifest = Manifest::clone(&sent.manifest);
            let service = manifest.services.get_mut("app").unwrap();
            let mut files = service.files.to_vec();
            let path = format!("commands/app/{script}");
            let Some(file) = files.iter_mut().find(|file| file.path.as_str() == path) else {
                continue;
            };
            file.sha256 = Digest::of(b"the script of another release");
            service.files = files.into();
            sent.manifest = Arc::new(Release::of(manifest));
            altered.insert(script);

            let machines = push(&mut store, keys);
            let outcome = (machines.sends, machines.has_restarted, machines.steps);
            assert_eq!(outcome, (1, false, Vec::new()), "{script} of {keys}");
        }
    }
    assert_eq!(altered.len(), 6);
}
