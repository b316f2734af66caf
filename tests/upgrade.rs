//! Data written by a released grid opens whole. `fixtures/upgrade/generate.sh` describes the fixture of de2d415.

mod backups;
mod callees;
mod data;
mod deployments;
mod digests;
mod emergencies;
mod handovers;
mod health;
mod inputs;
mod jobs;
mod keys;
mod mysql_admin;
mod neighbours;
mod overview;
mod paths;
mod records;
mod recovery;
mod restarts;
mod runtimes;
mod tunnels;
mod uploads;

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::path::PathBuf;
use std::process::{Child, Command};

use grid::testing::store::{Holder, Identity, MeshStore, Store as _, StoreDir, StoreLocation};
use serde_json::Value;

use crate::support::delivery::sshd::runs;
use crate::support::site::until;
use crate::support::{Bench, Seen, clock};

const SITE_CONFIG: &str = "machines/atlas/grid/current/services/site/site.toml";

struct Fixture {
    bench: Bench,
    /// Sets the clock to a minute after the fixture was written, so that its certificates never expire.
    clock_offset: String,
    /// The value of `GRID_STORE`.
    store: String,
    daemon: Option<Child>,
    _lock: File,
}

/// The upgrade step for an image with neither `port` nor `network`. It must change no version and restart nothing.
fn state_host_network(bench: &Bench) {
    for source in ["{ path = \"oci\"", "{ build = \"worker\""] {
        if bench.read("mesh.toml").contains(source) {
            bench.edit(source, &format!("{source}, network = \"host\""));
        }
    }
}

impl Fixture {
    fn unpack() -> Self {
        Self::unpack_at("de2d415", "/tmp/grid-upgrade-fixture")
    }

    /// The store records absolute roots, so a fixture works only in the directory in which it was written.
    fn unpack_at(release: &str, directory: &str) -> Self {
        let repository = env!("CARGO_MANIFEST_DIR");
        let archive = format!("{repository}/tests/fixtures/upgrade/{release}.tar.gz");
        let lock_path = format!("{directory}.lock");
        // The file may belong to another user, and a lock needs only read access.
        let lock = File::open(&lock_path)
            .or_else(|_| File::create(&lock_path))
            .unwrap();
        // Unbounded, because the tests of a fixture take turns. The runner ends a test that hangs.
        lock.lock().unwrap();
        let _ = fs::remove_dir_all(directory);
        fs::create_dir(directory).unwrap();
        runs("tar", &["-xpzf", &archive, "-C", directory]);
        let mut bench = Bench::bare();
        bench.mesh = directory.into();
        state_host_network(&bench);
        let written: i64 = bench.read("expected/time").trim().parse().unwrap();
        let offset = written + 60 - jiff::Timestamp::now().as_second();
        Self {
            bench,
            clock_offset: format!("{offset:+}"),
            store: String::new(),
            daemon: None,
            _lock: lock,
        }
    }

    fn command(&self, arguments: &[&str]) -> Command {
        let mut command = self.bench.command(arguments);
        command
            .env("GRID_IDENTITY", self.bench.path("identity.txt"))
            .env("GRID_STORE", &self.store)
            .env("FAKETIME_DONT_FAKE_MONOTONIC", "1")
            .envs(clock::off_by(&self.clock_offset));
        command
    }

    #[track_caller]
    fn grid(&self, arguments: &[&str]) -> Seen {
        self.run(arguments).exits(0)
    }

    fn run(&self, arguments: &[&str]) -> Seen {
        let output = self.command(arguments).output().unwrap();
        self.bench.seen(output, arguments)
    }

    fn json(&self, arguments: &[&str]) -> Value {
        serde_json::from_slice(self.grid(&[arguments, &["--json"]].concat()).raw()).unwrap()
    }

    fn json_file(&self, path: &str) -> Value {
        serde_json::from_str(&self.bench.read(path)).unwrap()
    }

    /// Matches patterns against the loaded state, for the fields that no command prints.
    fn assert_stored(&self, fields: &[&str]) {
        let identity = Identity::read(&self.bench.path("identity.txt")).unwrap();
        let holder = Holder::here("maria", "read", jiff::Timestamp::now());
        let directory = StoreDir::beside(&self.bench.mesh);
        let mut store = MeshStore::reading(StoreLocation::directory(directory), identity, holder);
        let state = format!("{:?}", store.load().unwrap());
        for field in fields {
            assert!(
                regex::Regex::new(field).unwrap().is_match(&state),
                "{field}"
            );
        }
    }

    /// The files of every service on every machine: bindings, grant lists and site keys among them.
    fn service_files(&self) -> BTreeMap<PathBuf, String> {
        let pattern = self.bench.path("machines/*/grid/current/services/**/*");
        let files = glob::glob(pattern.to_str().unwrap())
            .unwrap()
            .flatten()
            .filter(|path| path.is_file());
        files
            .map(|path| (path.clone(), fs::read_to_string(path).unwrap()))
            .collect()
    }
}

impl Drop for Fixture {
    fn drop(&mut self) {
        if let Some(daemon) = &mut self.daemon {
            let _ = daemon.kill();
            let _ = daemon.wait();
        }
        let _ = fs::remove_dir_all(&self.bench.mesh);
    }
}

#[test]
fn a_push_after_an_upgrade_changes_no_secret_and_restarts_no_service() {
    require!("faketime");
    let fixture = Fixture::unpack();
    let bench = &fixture.bench;
    assert_eq!(
        fixture.json(&["history"]),
        fixture.json_file("expected/history.json")
    );
    let provisions = fixture.json_file("expected/provisions.json");
    let files = fixture.service_files();
    assert!(files.len() > 30, "{:?}", files.keys());

    fixture.grid(&["push", "atlas", "borealis"]);
    assert_eq!(bench.read("applied"), "");
    // The two sites gain the SWIM key, and nothing else changes.
    let (keys, others): (BTreeMap<_, _>, BTreeMap<_, _>) = fixture
        .service_files()
        .into_iter()
        .partition(|(path, _)| path.ends_with("site/swim.key"));
    assert_eq!(keys.len(), 2);
    assert_eq!(others, files);
    assert_eq!(fixture.json(&["provisions", "--show-secrets"]), provisions);

    // The rotation completes with the secret that the release minted.
    assert!(
        bench
            .read("machines/atlas/accounts")
            .contains("prod.reports.1")
    );
    fixture.grid(&["unhold", "cygnus"]);
    fixture.grid(&["push", "--behind"]);
    assert_eq!(bench.read("applied"), "reports\n");
    assert_eq!(
        bench.read("machines/cygnus/grid/current/services/reports/bindings/accounts/password"),
        provisions["provisions"][2]["generations"][1]["secret"]
    );
    assert!(
        !bench
            .read("machines/atlas/accounts")
            .contains("prod.reports.1")
    );
    // The probe would report that the fixture's daemon is no longer running.
    fs::remove_file(bench.path("site/status.json")).unwrap();
    fixture.grid(&["status", "--probe", "--exit-code"]);

    // The machine still has the file that the release replaced.
    fixture.grid(&["unassign", "billing"]);
    fixture.grid(&["push", "--behind"]);
    assert_eq!(bench.read("installed.conf"), "original\n");
}

#[test]
fn upgrade_keeps_site_evidence_and_delivers_pending_report() {
    require!("faketime");
    let mut fixture = Fixture::unpack();
    let stored = fixture.json_file("site/evidence.json");
    let daemon = fixture
        .command(&["site", "run", "--config", SITE_CONFIG])
        .spawn()
        .unwrap();
    let pid = fixture.daemon.insert(daemon).id();
    until("the daemon runs", || {
        let status: Value = serde_json::from_str(&fixture.bench.read("site/status.json")).ok()?;
        (status["pid"] == pid).then_some(())
    });
    fixture.grid(&["site", "check", "--config", SITE_CONFIG]);
    assert_eq!(
        fixture.json_file("site/evidence.json")["epochs"],
        stored["epochs"]
    );

    fixture.grid(&[
        "evidence",
        "report",
        "--state",
        "reporter.json",
        "--config",
        SITE_CONFIG,
    ]);
    let evidence = fixture.json(&["evidence", "--file", "site/evidence.json"]);
    assert_eq!(evidence["condition"]["reason"], "Rejected");
    assert_eq!(evidence["processes"].as_array().unwrap().len(), 1);
    assert_eq!(
        evidence["processes"][0]["epoch"],
        stored["epochs"][0]["epoch"]
    );
    assert_eq!(evidence["processes"][0]["rejected"], "4");
}

#[test]
fn the_site_check_passes_while_the_released_daemon_still_runs() {
    require!("faketime");
    let fixture = Fixture::unpack();
    fixture.grid(&["push", "atlas"]);
    // A running daemon holds this lock on the status that it wrote.
    let mut status = fixture.json_file("site/status.json");
    status["stopping"] = false.into();
    fixture.bench.file("site/status.json", &status.to_string());
    let lock = File::open(fixture.bench.path("site/status.json")).unwrap();
    lock.try_lock().unwrap();
    fixture.grid(&["site", "check", "--config", SITE_CONFIG]);
}

/// The output of a dry run on the fixture of `fixtures/upgrade/generate-web.sh`.
fn on_web_fixture(arguments: &[&str]) -> String {
    let repository = env!("CARGO_MANIFEST_DIR");
    let archive = format!("{repository}/tests/fixtures/upgrade/30900c1-web.tar.gz");
    let directory = tempfile::tempdir().unwrap();
    let path = directory.path().to_str().unwrap();
    runs("tar", &["-xpzf", &archive, "-C", path, "mesh"]);
    let mut bench = Bench::bare();
    bench.mesh = directory.path().join("mesh");
    state_host_network(&bench);
    bench.edit("user = \"root\" }", "user = \"root\", firewall = false }");

    let identity = ("GRID_IDENTITY", &*format!("{path}/mesh/identity.txt"));
    bench.grid_with(identity, arguments).exits(0).all()
}

/// A new version would end a rollback, and the next rollback would return to the same code.
#[test]
fn an_unchanged_service_keeps_the_version_that_30900c1_gave_it() {
    for service in ["app", "worker"] {
        let differs_from_declared = |push| {
            on_web_fixture(&["rollback", service, "--to", push, "--dry-run"])
                .contains("rolled back to the version")
        };
        assert!(differs_from_declared("1"), "{service}");
        assert!(!differs_from_declared("2"), "{service}");
    }
}

/// The bed `upgrade-web` runs this plan.
#[test]
fn the_plan_after_30900c1_restarts_only_the_services_with_run_or_image() {
    let plan = on_web_fixture(&["plan"]);
    let steps = plan.split("restart ").skip(1);
    let restarted = steps.filter_map(|step| step.split([',', ';', ' ', '\n']).next());
    // Applying the route only reloads the balancer, as the bed `upgrade-web` shows.
    assert_eq!(
        restarted.collect::<Vec<_>>(),
        ["app-web", "app", "worker"],
        "{plan}"
    );
    assert!(!plan.contains("needs a build"), "{plan}");
}
