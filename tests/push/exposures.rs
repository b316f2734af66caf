//! Open ports, clear text and shared queues, with machines in memory. The bed `upgrade-exposed` has real ones.

use grid::testing::push::{DeployOptions, DryRunDispatch, Verdict};
use grid::testing::store::MemoryStore;
use grid::testing::types::{Era, StoreId};

use super::neighbours::mocked::{push, push_with};
use crate::support::Bench;

const MESH: &str = "mesh.name = 'prod'
mesh.encrypt = false
defaults.firewall = false
nodes.box.address = '198.51.100.1'
nodes.data.address = '198.51.100.2'
nodes.spare.address = '198.51.100.3'
[services.cache]
node = 'data'
packages = ['redis-server']
provides = { kind = 'redis' }
[services.app]
nodes = ['box']
consumes.cache = { client = 'rq' }
files = [{ path = 'code', content = 'app' }]
run.web = ['app-v1']
web = { domains = ['app.example'], https = false, on = 'box', port = 8000 }
";
const UNSET_ENCRYPT: (&str, &str) = ("mesh.encrypt = false", "");
const UNSET_FIREWALL: (&str, &str) = ("defaults.firewall = false", "");
const NEW_VERSION: (&str, &str) = ("app-v1", "app-v2");

struct Site {
    bench: Bench,
    store: MemoryStore,
}

impl Site {
    fn deployed(edits: &[(&str, &str)]) -> Self {
        let mut site = Self {
            bench: Bench::new(MESH),
            store: MemoryStore::new(StoreId([1; 8]), Era(1)),
        };
        assert_eq!(site.push(edits).0, Verdict::Done);
        site
    }

    /// The verdict, and the instances that have arrived or changed.
    fn push(&mut self, edits: &[(&str, &str)]) -> (Verdict, Vec<String>) {
        let before = self.store.state.fleet.clone();
        for (old, new) in edits {
            self.bench.edit(old, new);
        }
        let verdict = push(&self.bench, &mut self.store, &mut DryRunDispatch);
        let mut changed = Vec::new();
        for (node, machine) in &self.store.state.fleet {
            for (name, now) in machine.services() {
                if before.get(node).and_then(|machine| machine.holds(name)) != Some(now) {
                    changed.push(format!("{name}@{node}"));
                }
            }
        }
        (verdict, changed)
    }

    #[track_caller]
    fn expect(&mut self, edits: &[(&str, &str)], verdict: Verdict, instance: &str, changes: bool) {
        let (found, changed) = self.push(edits);
        let has_changed = changed.iter().any(|other| other == instance);
        assert_eq!(
            (found, has_changed),
            (verdict, changes),
            "{edits:?}: {changed:?}"
        );
    }

    fn closed_ports(&self) -> String {
        let services = self
            .store
            .state
            .fleet
            .values()
            .flat_map(|machine| machine.services());
        let files = services.flat_map(|(_, held)| held.files.iter());
        let markers = files.filter_map(|file| {
            file.path
                .as_str()
                .strip_prefix("commands/grid-firewall/port.")
        });
        let mut ports: Vec<_> = markers
            .filter_map(|marker| marker.split('.').nth(1))
            .collect();
        ports.sort_unstable();
        ports.join(" ")
    }
}

#[test]
fn deployed_ports_stay_open_and_fail_each_push_until_the_key_is_set() {
    let mut site = Site::deployed(&[]);
    site.expect(
        &[UNSET_FIREWALL, NEW_VERSION],
        Verdict::Incomplete,
        "app@box",
        true,
    );
    assert_eq!(site.closed_ports(), "");
    let admin = "[services.admin]\nnode = 'box'\nrun.web = ['admin']\n\
                 web = { domains = ['admin.example'], https = false, port = 8001 }\n[services.app]";
    site.expect(
        &[("[services.app]", admin)],
        Verdict::Incomplete,
        "admin@box",
        true,
    );
    site.expect(&[], Verdict::Incomplete, "grid-firewall@box", false);
    assert_eq!(site.closed_ports(), "8001");
    let decided = (
        "[services.cache]",
        "defaults.firewall = true\n[services.cache]",
    );
    site.expect(&[decided], Verdict::Incomplete, "app@box", false);
    assert_eq!(site.closed_ports(), "8000 8001");
    let closed = ("'redis' }", "'redis', public = false }");
    site.expect(&[closed], Verdict::Done, "cache@data", false);
    assert_eq!(site.closed_ports(), "6379 8000 8001");
    site.expect(
        &[("defaults.firewall = true", "")],
        Verdict::Done,
        "grid-firewall@box",
        false,
    );
}

#[test]
fn a_changed_port_is_new() {
    let mut site = Site::deployed(&[]);
    let edits = [
        UNSET_FIREWALL,
        ("port = 8000", "port = 8002"),
        ("'redis' }", "'redis', port = 16400, data = false }"),
    ];
    site.push(&edits);
    assert_eq!(site.closed_ports(), "16400 8002");
}

#[test]
fn a_loopback_server_needs_no_decision_and_is_closed_when_it_opens() {
    let host = ("'redis' }", "'redis', host = '127.0.0.1' }");
    let mut site = Site::deployed(&[
        host,
        ("node = 'data'", "node = 'box'"),
        ("\nweb = {", "\n#"),
    ]);
    site.expect(&[UNSET_FIREWALL], Verdict::Done, "grid-firewall@box", false);
    site.expect(
        &[(host.1, host.0)],
        Verdict::Done,
        "grid-firewall@box",
        true,
    );
    assert_eq!(site.closed_ports(), "6379");
}

#[test]
fn a_deployed_connection_in_clear_gets_its_changes_and_a_new_one_waits() {
    let mut site = Site::deployed(&[]);
    site.expect(
        &[UNSET_ENCRYPT, NEW_VERSION],
        Verdict::Incomplete,
        "app@box",
        true,
    );
    let report = "[services.report]\nnode = 'spare'\nconsumes = ['cache']\n[services.app]";
    site.expect(
        &[("[services.app]", report)],
        Verdict::Incomplete,
        "report@spare",
        false,
    );
    site.expect(
        &[("app-v2", "app-v3")],
        Verdict::Incomplete,
        "app@box",
        true,
    );
    let decided = ("[services.cache]", "mesh.encrypt = false\n[services.cache]");
    site.expect(&[decided], Verdict::Done, "report@spare", true);
}

#[test]
fn no_edit_starts_a_connection_in_clear() {
    let local = [
        UNSET_ENCRYPT,
        ("node = 'data'", "node = 'box'"),
        ("'rq'", "'redis-py'"),
    ];
    for (edit, instance) in [
        (("nodes = ['box']", "nodes = ['box', 'spare']"), "app@spare"),
        (("on = 'box'", "on = ['box', 'spare']"), "app-web@spare"),
        (("node = 'box'", "node = 'data'"), "cache@data"),
    ] {
        Site::deployed(&local).expect(&[edit], Verdict::Incomplete, instance, false);
    }
    let private = [
        UNSET_ENCRYPT,
        ("'redis' }", "'redis', host = '10.0.0.2' }"),
        ("'rq'", "'redis-py'"),
    ];
    Site::deployed(&private).expect(
        &[(", host = '10.0.0.2'", "")],
        Verdict::Incomplete,
        "app@box",
        false,
    );
}

#[test]
fn private_addresses_plain_names_and_tls_need_no_decision() {
    for edit in [
        ("198.51.100.2", "10.0.0.2"),
        ("198.51.100.2", "data"),
        ("'redis' }", "'redis', tls = true }"),
    ] {
        Site::deployed(&[UNSET_ENCRYPT, edit]).expect(
            &[NEW_VERSION],
            Verdict::Done,
            "app@box",
            true,
        );
    }
}

#[test]
fn another_application_enters_a_queue_only_if_that_is_shared() {
    // Its name sorts before that of the queue's owner.
    let other = (
        "[services.app]",
        "[services.admin]\nnode = 'box'\nconsumes.cache.client = 'rq'\n\
         files = [{ path = 'code', content = 'admin' }]\n[services.app]",
    );
    let mut site = Site::deployed(&[]);
    site.expect(&[other], Verdict::Incomplete, "admin@box", false);
    let database = (
        "consumes.cache.client",
        "consumes.cache.database = 1\nconsumes.cache.client",
    );
    site.expect(&[database], Verdict::Done, "admin@box", true);
    site.expect(
        &[(database.1, database.0)],
        Verdict::Incomplete,
        "admin@box",
        false,
    );
    site.push(&[("'redis' }", "'redis', shared = true }")]);
    site.expect(&[], Verdict::Done, "admin@box", false);
    site.expect(
        &[(", shared = true", ""), NEW_VERSION],
        Verdict::Incomplete,
        "app@box",
        true,
    );
}

#[test]
fn a_recovery_brings_back_an_open_route_only_if_it_was_deployed() {
    let path = (
        "[services.app]",
        "[services.shop]\nnode = 'box'\nrun.web = ['shop']\n\
         web = { under = 'app', paths = ['/cart'], port = 8001 }\n[services.app]",
    );
    let password = (
        "port = 8000",
        "port = 8000, haproxy = ['http-request auth']",
    );
    let repeated = (
        "port = 8001",
        "port = 8001, haproxy = ['http-request auth']",
    );
    for (was_open, node) in [(true, "box"), (false, "box"), (true, "new"), (false, "new")] {
        let mut site = Site::deployed(&[path]);
        if was_open && node == "new" {
            // No push has recorded this exposure.
            site.bench.edit(password.0, password.1);
        } else if was_open {
            assert_eq!(site.push(&[password]).0, Verdict::Incomplete);
        } else {
            assert_eq!(site.push(&[password, repeated]).0, Verdict::Done);
            site.bench.edit(repeated.1, repeated.0);
        }
        let declaration = site.bench.read("mesh.toml").replace("box", node);
        site.bench.file("mesh.toml", &declaration);
        // The second run follows the loss, or `grid forget`.
        for is_lost in [false, true] {
            if is_lost {
                site.store.state.fleet.remove("box");
            }
            let mut recovery = DeployOptions::default();
            recovery.recovers = true;
            push_with(&site.bench, &mut site.store, &mut DryRunDispatch, recovery);
        }
        let services = site.store.state.fleet[node].services();
        let names: Vec<_> = services.map(|(name, _)| name.as_str()).collect();
        assert!(names.contains(&"app-web"), "{names:?}");
        let name = "shop-web".parse().unwrap();
        let route = site.store.state.fleet[node].holds(&name).unwrap();
        let is_guarded = route
            .files
            .iter()
            .any(|file| file.path.as_str().ends_with("/web.guarded"));
        assert_eq!(is_guarded, !was_open, "{node}");
    }
}
