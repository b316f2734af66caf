//! Pushes to machines that always succeed. The bed `on-call` has real balancers.

use std::cell::RefCell;
use std::sync::Arc;

use super::*;
use crate::compose::sources::Sources;
use crate::data::decision::Assumption;
use crate::delivery::Gate;
use crate::ops::push::Targets;
use crate::ops::sources::FsSources;
use crate::push::{
    DeployOptions, DryRunDispatch, Hooks, Ports, PushOptions, Remote, Scope, Verdict,
    push_with_hooks, roll_back,
};
use crate::state::manifest::ServiceManifest;
use crate::state::steps::MAINTENANCE_PAGE;
use crate::store::{IdentityError, MemoryStore, Store as _, SystemRandom};
use crate::types::{Digest, Era, Finding, StoreId};

const TODAY: jiff::civil::Date = jiff::civil::date(2026, 1, 1);
const MESH: &str = "mesh.name = 'shop'
defaults.firewall = false
nodes.a = { courier = 'local', root = 'a', address = '10.0.0.1' }
nodes.b = { courier = 'local', root = 'b', address = '10.0.0.2' }
[services.db]
node = 'b'
provides.kind = 'rabbitmq'
[services.blog]
node = 'a'
files = [{ path = 'post', content = 'blog 1' }]
run.web = ['serve']
web = { domains = ['blog.example'], https = false }
[services.app]
node = 'a'
consumes = ['db']
files = [{ path = 'code', content = 'app 1' }]
run.web = ['serve']
run.worker = ['work']
web = { domains = ['shop.example'], https = false, on = ['a', 'b'] }
";

struct Shop {
    declaration: String,
    /// The machines' roots are in it, and their paths enter the units.
    directory: tempfile::TempDir,
    store: MemoryStore,
    /// The findings of the last push.
    output: String,
}

fn on(freezes: bool) -> Order {
    let page = None;
    Order::On { page, freezes }
}

impl Shop {
    fn deployed() -> Self {
        let mut shop = Self {
            declaration: MESH.to_owned(),
            directory: tempfile::tempdir().unwrap(),
            store: MemoryStore::new(StoreId([7; 8]), Era(1)),
            output: String::new(),
        };
        assert!(shop.push(), "{}", shop.output);
        shop
    }

    fn edit(&mut self, old: &str, new: &str) {
        assert!(self.declaration.contains(old));
        self.declaration = self.declaration.replace(old, new);
    }

    /// Whether the push is complete.
    fn run(
        &mut self,
        targets: Targets,
        deploy: DeployOptions,
        prepare: impl FnOnce(&Mesh, &mut MemoryStore, &Arc<dyn Sources>),
    ) -> bool {
        let path = Utf8Path::from_path(self.directory.path()).unwrap();
        fs::write(path.join("mesh.toml"), &self.declaration).unwrap();
        let loaded = crate::mesh::load(path).unwrap_or_else(|errors| panic!("{errors}"));
        let no_identity = Box::new(|| Err(IdentityError::NoHome));
        let sources = FsSources::for_declaration(path.to_owned(), &loaded, no_identity);
        let (mesh, sources) = (&loaded.mesh, Arc::new(sources) as Arc<dyn Sources>);
        prepare(mesh, &mut self.store, &sources);
        let options = PushOptions {
            named: targets.resolve(mesh, &self.state().fleet, TODAY).unwrap(),
            ..PushOptions::behind(TODAY)
        };
        let ports = Ports {
            store: &mut self.store,
            couriers: &mut DryRunDispatch,
            sources,
            chance: &mut SystemRandom,
            gate: Gate::default(),
            hear: &mut drop,
        };
        let output = RefCell::new(String::new());
        let note = |finding: Finding| output.borrow_mut().push_str(&format!("{finding}\n"));
        let hooks = Hooks {
            note: Some(&note),
            remote: Some(Remote::dry_run(Assumption::Available)),
            ..Hooks::default()
        };
        let deploy = DeployOptions {
            keeps_all_versions: true,
            ..deploy
        };
        let result = push_with_hooks(mesh, &options, deploy, ports, hooks).unwrap();
        self.output = output.take();
        result.verdict() == Verdict::Done
    }

    fn push(&mut self) -> bool {
        self.run(Targets::Behind, DeployOptions::default(), |_, _, _| ())
    }

    fn order(&mut self, service: &str, order: Order) -> bool {
        let route: ServiceName = format!("{service}-web").parse().unwrap();
        let deploy = DeployOptions {
            scope: Scope::Maintenance(route.clone()),
            ..DeployOptions::default()
        };
        self.run(Targets::Holders(route.clone()), deploy, |mesh, store, _| {
            let (names, now) = ((&service.parse().unwrap(), &route), Timestamp::UNIX_EPOCH);
            let changes = changes(mesh, &store.load().unwrap(), names, &order, now);
            store.commit(&changes.unwrap()).unwrap();
        })
    }

    fn roll_back(&mut self, scope: Scope) -> bool {
        let deploy = DeployOptions {
            scope,
            ..DeployOptions::default()
        };
        self.run(Targets::Behind, deploy, |mesh, store, sources| {
            let app = &mesh.services["app"];
            roll_back(mesh, &[app], None, store, sources, None).unwrap();
        })
    }

    fn state(&mut self) -> State {
        self.store.load().unwrap()
    }

    /// Each instance, as `MACHINE/SERVICE`.
    fn instances(&mut self) -> Vec<(String, ServiceManifest)> {
        let mut all = Vec::new();
        for (node, machine) in &self.state().fleet {
            let services = machine.services();
            all.extend(services.map(|(name, held)| (format!("{node}/{name}"), held.clone())));
        }
        all
    }

    fn instances_with(&mut self, is_wanted: impl Fn(&str, Digest) -> bool) -> String {
        let mut all = self.instances();
        all.retain(|(_, held)| {
            let mut files = held.files.iter();
            files.any(|file| is_wanted(file.path.as_str(), file.sha256))
        });
        let names: Vec<_> = all.into_iter().map(|(name, _)| name).collect();
        names.join(" ")
    }

    fn closed_routes(&mut self) -> String {
        self.instances_with(|path, _| path.ends_with(MAINTENANCE_PAGE))
    }

    fn holders_of(&mut self, content: &[u8]) -> String {
        self.instances_with(|_, digest| digest == Digest::of(content))
    }

    fn says(&self, text: &str) {
        assert!(self.output.contains(text), "{}", self.output);
    }
}

#[test]
fn the_command_changes_only_its_route_and_leaves_no_trace() {
    let mut shop = Shop::deployed();
    let files = |shop: &mut Shop| -> Vec<_> {
        let all = shop.instances().into_iter();
        all.map(|(name, held)| (name, held.files)).collect()
    };
    let before = files(&mut shop);
    shop.edit(" 1'", " 2'");
    shop.edit("shop.example", "new.example");
    assert!(shop.order("app", on(false)));
    let during = files(&mut shop);
    let changed = before.iter().zip(&during).filter(|(old, new)| old != new);
    let changed: Vec<_> = changed.map(|(old, _)| old.0.as_str()).collect();
    assert_eq!(changed, ["a/app-web", "b/app-web"]);

    shop.declaration = MESH.to_owned();
    assert!(shop.push());
    assert_eq!(files(&mut shop), during);

    shop.declaration = MESH.split("[services.app]").next().unwrap().to_owned();
    assert!(shop.order("app", Order::Off));
    assert_eq!(files(&mut shop), before);
    assert!(shop.state().deployments.maintenance.is_empty());
}

#[test]
fn pushes_deploy_behind_the_page_and_give_it_to_a_new_balancer() {
    let mut shop = Shop::deployed();
    let page = Some(Page::new(b"\xff\0soon".into(), None));
    let freezes = true;
    assert!(shop.order("blog", Order::On { page, freezes }));
    assert!(shop.order("blog", on(false)));
    shop.edit("blog 1", "blog 2");
    shop.edit("['blog.example']", "['blog.example'], on = ['a', 'b']");
    assert!(shop.push());
    shop.says("blog is in maintenance since 1970-01-01 00:00 UTC;");
    assert_eq!(shop.holders_of(b"blog 2"), "a/blog");
    assert_eq!(shop.holders_of(b"\xff\0soon"), "a/blog-web b/blog-web");
}

#[test]
fn a_balancer_that_is_left_out_fails_the_command_and_follows_later() {
    let held = MESH.replace("root = 'b'", "root = 'b', hold = 'repair'");
    let mut shop = Shop::deployed();
    for (order, fault, closed) in [
        (
            on(false),
            "b may still let visitors in",
            "a/app-web b/app-web",
        ),
        (Order::Off, "b may still answer 503", ""),
    ] {
        shop.declaration.clone_from(&held);
        assert!(!shop.order("app", order));
        shop.says(fault);
        assert!(shop.push(), "{}", shop.output);
        shop.says(fault);
        shop.declaration = MESH.to_owned();
        assert!(shop.push());
        assert_eq!(shop.closed_routes(), closed);
    }
}

#[test]
fn a_maintenance_that_reaches_no_balancer_is_withdrawn() {
    let held = MESH.replace("courier =", "hold = 'repair', courier =");
    let mut shop = Shop::deployed();
    let before = shop.instances();
    shop.declaration.clone_from(&held);
    assert!(!shop.order("app", on(true)));
    shop.says("app is not in maintenance, because the change has reached no balancer");
    assert!(
        !shop.output.contains("is in maintenance"),
        "{}",
        shop.output
    );
    shop.declaration = MESH.to_owned();
    assert!(shop.push());
    assert_eq!(shop.instances(), before);

    // One that has begun stays, so its freeze can end while no balancer answers.
    assert!(shop.order("app", on(true)));
    shop.declaration = held;
    shop.order("app", on(false));
    let windows = shop.state().deployments.maintenance;
    assert!(!windows["app"].is_frozen);
}

#[test]
fn a_freeze_holds_back_only_another_version_of_its_service() {
    let mut shop = Shop::deployed();
    assert!(shop.order("app", on(true)));
    shop.edit("blog 1", "blog 2");
    shop.edit("run.worker", "stopped = ['worker']\nrun.worker");
    assert!(shop.push(), "{}", shop.output);
    shop.edit("blog 2", "blog 3");
    shop.edit("app 1", "app 2");
    for _ in 0..2 {
        assert!(!shop.push());
        shop.says("app keeps its version, because its maintenance is frozen");
        assert_eq!(shop.holders_of(b"app 1"), "a/app");
        assert_eq!(shop.holders_of(b"blog 3"), "a/blog");
        assert_eq!(shop.closed_routes(), "a/app-web b/app-web");
    }
    assert!(shop.order("app", on(false)));
    assert_eq!(shop.holders_of(b"app 1"), "a/app");
    assert!(shop.push());
    assert_eq!(shop.holders_of(b"app 2"), "a/app");
}

#[test]
fn a_freeze_lets_a_rollback_through() {
    let rolled_back = ["app".parse().unwrap()].into();
    for scope in [Scope::KeepVersions { rolled_back }, Scope::Everything] {
        for checkout in ["app 1", "app 2", "app 3"] {
            let mut shop = Shop::deployed();
            shop.edit("app 1", "app 2");
            assert!(shop.push());
            assert!(shop.order("app", on(true)));
            shop.edit("app 2", checkout);
            assert!(shop.roll_back(scope.clone()), "{checkout}: {}", shop.output);
            assert_eq!(shop.push(), checkout != "app 3", "{}", shop.output);
            shop.edit(checkout, "app 4");
            assert!(!shop.push());
            assert_eq!(shop.holders_of(b"app 1"), "a/app");
            assert_eq!(shop.closed_routes(), "a/app-web b/app-web");
        }
    }
}

#[test]
fn a_freeze_lets_a_revocation_and_a_recovery_through() {
    let frozen = || {
        let mut shop = Shop::deployed();
        assert!(shop.order("app", on(true)));
        shop.edit("app 1", "app 2");
        shop
    };
    let mut shop = frozen();
    shop.run(
        Targets::Behind,
        DeployOptions::default(),
        |mesh, store, _| {
            let mut state = store.load().unwrap();
            let revoked = crate::ops::accounts::revoke(mesh, &mut state, &["db/app".to_owned()]);
            let id = revoked.unwrap().pop().unwrap().0;
            let provision = state.provisions.get(&id.provider, &id.consumer).cloned();
            store
                .commit(&[Change::Provision(id, provision.unwrap())])
                .unwrap();
        },
    );
    assert_eq!(shop.holders_of(b"app 1") + &shop.holders_of(b"app 2"), "");
    let mut grants = shop
        .instances()
        .into_iter()
        .filter_map(|(_, held)| held.grants);
    assert!(grants.next().unwrap().is_empty());
    let issue = |mesh: &Mesh, store: &mut MemoryStore, _: &Arc<dyn Sources>| {
        let mut provisions = store.load().unwrap().provisions;
        let (id, _) = provisions.iter().next().unwrap();
        provisions.issue(mesh, &id, Era(1), &mut SystemRandom);
        let provision = provisions.get(&id.provider, &id.consumer).unwrap().clone();
        store.commit(&[Change::Provision(id, provision)]).unwrap();
    };
    assert!(!shop.run(Targets::Behind, DeployOptions::default(), issue));
    assert_eq!(shop.holders_of(b"app 2"), "");
    assert_eq!(shop.closed_routes(), "a/app-web b/app-web");
    shop.edit("app 2", "app 1");
    assert!(shop.push(), "{}", shop.output);
    assert_eq!(shop.holders_of(b"app 1"), "a/app");

    let mut shop = frozen();
    let recovery = DeployOptions {
        recovers: true,
        ..DeployOptions::default()
    };
    assert!(shop.run(Targets::Behind, recovery, |_, _, _| ()));
    assert_eq!(shop.closed_routes(), "a/app-web b/app-web");
}

#[test]
fn a_successor_inherits_the_maintenance_unless_it_is_frozen() {
    for header in ["[services.news]\nrenamed_from = 'blog'", "[services.news]"] {
        let mut shop = Shop::deployed();
        assert!(shop.order("blog", on(true)));
        shop.edit("[services.blog]", header);
        assert!(!shop.push());
        shop.says("news does not replace blog, whose maintenance is frozen");
        assert_eq!(shop.holders_of(b"blog 1"), "a/blog");
        assert_eq!(shop.closed_routes(), "a/blog-web");

        assert!(shop.order("blog", on(false)));
        for _ in 0..2 {
            assert!(shop.push(), "{}", shop.output);
            assert_eq!(shop.closed_routes(), "a/news-web");
        }
        assert!(shop.order("news", Order::Off));
        assert!(shop.state().deployments.maintenance.is_empty());
        assert!(shop.push());
        assert_eq!(shop.closed_routes(), "");
    }
}

#[test]
fn a_checkout_without_the_service_ends_no_maintenance() {
    let mut shop = Shop::deployed();
    let without = MESH.split("[services.app]").next().unwrap();
    assert!(shop.order("app", on(true)));
    shop.declaration = without.to_owned();
    assert!(!shop.push());
    assert_eq!(shop.holders_of(b"app 1"), "a/app");
    assert_eq!(shop.closed_routes(), "a/app-web b/app-web");

    assert!(shop.order("app", on(false)));
    assert!(shop.push());
    assert_eq!(shop.holders_of(b"app 1"), "");
    shop.declaration = MESH.to_owned();
    assert!(shop.push());
    assert_eq!(shop.closed_routes(), "a/app-web b/app-web");

    shop.declaration = without.to_owned();
    assert!(shop.push());
    assert!(shop.order("app", Order::Off));
    assert!(shop.state().deployments.maintenance.is_empty());
}

#[test]
fn the_content_type_follows_the_extension_and_the_encoding() {
    for (body, extension, content_type) in [
        (&b"\xc3\xa9"[..], None, "text/html; charset=utf-8"),
        (b"\xe9", Some("htm"), "text/html"),
        (b"soon", Some("TXT"), "text/plain; charset=utf-8"),
        (b"{}", Some("json"), "application/json"),
    ] {
        assert_eq!(Page::new(body.into(), extension).content_type, content_type);
    }
}
