//! Random histories with `drain`, `assets`, `serving` and early builds. The crate includes this file as a unit test,
//! because the simulated machines implement its private trait. The variables of mod.rs apply.

use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write as _;
use std::sync::{Arc, Mutex};

use camino::Utf8PathBuf;
use fastrand::Rng;

use super::plan::Plan;
use super::{
    DeployOptions, DryRunDispatch, Hooks, Named, Ports, PushOptions, Remote, Report, Verdict,
    push_with_hooks,
};
use crate::data::decision::Assumption;
use crate::delivery::traffic::assets::{AssetAction, AssetDirectories};
use crate::delivery::traffic::balancer::BalancerAction;
use crate::delivery::traffic::{Machines, Operation, Results, ScriptError};
use crate::delivery::{
    Applied, DeliveryEvent, Dispatch, Failure, Gate, Outcome, Secrets, SendHook, SendRequest,
    StepKind, Target, failure,
};
use crate::mesh::Loaded;
use crate::ops::push::DryRunStore;
use crate::ops::sources::FsSources;
use crate::state::Release;
use crate::store::{Change, IdentityError, MemoryStore, Store, SystemRandom};
use crate::types::{Digest, Era, NodeName, ServiceName, StoreId};

const APPS: [&str; 2] = ["app", "api"];
const MACHINES: usize = 5;
/// Assets for a new machine, balancers with different lists, and a machine that no balancer lists yet.
const RARE_HISTORIES: [u64; 3] = [113, 176, 981];

type Names = BTreeSet<String>;

/// One send as the machine saw it: its name, and the services that it restarted or removed, drained, and started.
type Executed = (String, Names, Names, Names);

#[derive(Debug, Default)]
struct World {
    releases: BTreeMap<String, Arc<Release>>,
    prepared: BTreeMap<String, Arc<Release>>,
    /// By machine, service and version: the versions whose assets that directory has besides its own.
    assets: BTreeMap<(String, String, String), Names>,
    /// Balancer, service and machine.
    drained: BTreeSet<(String, String, String)>,
    on_hold: Names,
    /// The machines whose next activation fails.
    failing: Names,
    /// The machines that an operator has put in maintenance, which only the balancers know.
    in_maintenance: Names,
    batches: Vec<Vec<Executed>>,
    /// The early builds in progress, with their releases.
    building: BTreeMap<NodeName, Digest>,
    /// The early builds of this push, each with the number of batches that had begun.
    built_early: BTreeSet<(NodeName, usize)>,
    /// Whether the controller dies in its next wait for an early build.
    kills_controller: bool,
    seen: BTreeSet<&'static str>,
}

/// Prints the course of a history that is replayed.
#[allow(clippy::print_stderr)]
fn trace(line: std::fmt::Arguments<'_>) {
    if std::env::var_os("GRID_SIM_SEED").is_some() {
        eprintln!("{line}");
    }
}

fn file_of(release: &Release, service: &str, path: &str) -> Option<String> {
    let mut files = release.services.get(service)?.files.iter();
    files
        .find(|file| file.path.as_str() == path)
        .map(|file| file.sha256.short())
}

fn version_of(release: &Release, service: &str) -> Option<String> {
    file_of(release, service, &format!("services/{service}/version"))
}

impl World {
    fn version(&self, node: &str, service: &str) -> Option<String> {
        version_of(self.releases.get(node)?, service)
    }

    fn balancers(&self) -> Vec<String> {
        let balancers = self
            .releases
            .keys()
            .filter(|node| self.version(node, "proxy").is_some());
        balancers
            .filter(|node| !self.on_hold.contains(*node))
            .cloned()
            .collect()
    }

    fn listed(&self, balancer: &str, service: &str) -> Names {
        let marker = |node: &String| format!("commands/proxy/serving.{service}.{node}");
        let nodes = (0..MACHINES).map(|index| format!("m{index}"));
        nodes
            .filter(|node| file_of(&self.releases[balancer], "proxy", &marker(node)).is_some())
            .collect()
    }

    fn active(&self, balancer: &str, service: &str) -> Names {
        let mut servers = self.listed(balancer, service);
        servers.retain(|node| {
            !self.in_maintenance.contains(node)
                && !self
                    .drained
                    .contains(&(balancer.into(), service.into(), node.clone()))
        });
        servers
    }

    fn disable(&mut self, balancer: &str, service: &str, node: &str) -> String {
        if !self.listed(balancer, service).contains(node) {
            return "unlisted".into();
        }
        if self.active(balancer, service) == Names::from([node.to_owned()]) {
            // A machine that no balancer lists yet serves only as far as the store knows.
            let is_listed = |other: &String| {
                self.version(other, service).is_none()
                    || self.listed(balancer, service).contains(other)
            };
            let is_leaving = version_of(&self.prepared[node], service).is_none();
            assert!(
                !self.in_maintenance.is_empty()
                    || is_leaving
                    || !self.releases.keys().all(is_listed),
                "the planner drains {node}, the last machine that serves {service}"
            );
            self.seen.insert("a balancer keeps its last server");
            return "last".into();
        }
        self.drained
            .insert((balancer.into(), service.into(), node.into()));
        String::new()
    }

    fn share(
        &mut self,
        node: &str,
        action: AssetAction<'_>,
        directories: AssetDirectories<'_>,
    ) -> String {
        let service = directories.service.as_str();
        let running = self.version(node, service);
        let own = match directories.release {
            Some(_) => version_of(&self.prepared[node], service),
            None => running.clone(),
        };
        let own = own.unwrap();
        let others = self
            .assets
            .entry((node.into(), service.into(), own.clone()))
            .or_default();
        match action {
            AssetAction::Identify => return format!("set {own}"),
            AssetAction::Pack => return format!("data {own}"),
            AssetAction::Prepare if running.as_ref() == Some(&own) => return "same".into(),
            AssetAction::Prepare => {
                others.extend(running);
                return format!("set {own}");
            }
            AssetAction::Add(archive) => _ = others.insert(archive.0.trim().to_owned()),
        }
        String::new()
    }

    /// The machine's services that `release` restarts or removes, and those that it starts.
    fn changes(&self, node: &str, release: &Release) -> (Names, Names) {
        let old = self.releases.get(node);
        let inputs = |release: &Release, name: &ServiceName| {
            let service = release.services.get(name)?;
            let own = service.files.iter().filter(|file| {
                !file
                    .path
                    .as_str()
                    .ends_with(&format!("commands/{name}/version"))
            });
            Some((
                own.map(|file| file.sha256).collect::<Vec<_>>(),
                service.again,
            ))
        };
        let held = old.into_iter().flat_map(|old| {
            old.services
                .keys()
                .filter(|name| inputs(old, name) != inputs(release, name))
        });
        let started = release
            .services
            .keys()
            .filter(|name| old.is_none_or(|old| !old.services.contains_key(*name)));
        (
            held.map(ToString::to_string).collect(),
            started.map(ToString::to_string).collect(),
        )
    }

    /// Checks a restart or removal of `service` on `node`, with every drain of its batch in force.
    fn assert_undisturbed(&mut self, node: &str, service: &str) {
        for balancer in self.balancers() {
            let active = self.active(&balancer, service);
            assert!(
                !active.contains(node) || active.len() == 1,
                "{service} restarts on {node} undrained, although {active:?} serve"
            );
            self.seen.extend(
                active
                    .contains(node)
                    .then_some("the last machine restarts undrained"),
            );
        }
    }

    fn assert_assets(&mut self, node: &str, service: &str) {
        let own = self.version(node, service).unwrap();
        for other in self
            .releases
            .keys()
            .filter(|other| !self.on_hold.contains(*other))
        {
            let Some(theirs) = self.version(other, service).filter(|theirs| *theirs != own) else {
                continue;
            };
            for (machine, version, needed) in [(node, &own, &theirs), (other, &theirs, &own)] {
                let found = self
                    .assets
                    .get(&(machine.into(), service.into(), version.clone()));
                assert!(
                    found.is_some_and(|found| found.contains(needed)),
                    "{machine} lacks the assets of another version of {service}"
                );
            }
            self.seen.insert("two versions share their assets");
        }
    }
}

struct Killed;

#[derive(Debug, Default)]
struct SimulatedMachines(Mutex<World>);

impl SimulatedMachines {
    fn world(&self) -> std::sync::MutexGuard<'_, World> {
        self.0.lock().unwrap()
    }
}

impl Machines for SimulatedMachines {
    fn send(
        &self,
        _: &mut dyn Dispatch,
        requests: Vec<SendRequest>,
        hook: Option<Arc<dyn SendHook>>,
        on_event: &mut dyn FnMut(&NodeName, DeliveryEvent),
    ) {
        let mut batch = Vec::new();
        for request in &requests {
            assert!(
                !self
                    .world()
                    .building
                    .contains_key(&request.target.node.name),
                "a send meets the lock of an early build"
            );
            let (node, release) = (
                request.target.node.name.to_string(),
                &request.bundle.manifest,
            );
            self.world()
                .prepared
                .insert(node.clone(), Arc::clone(release));
            let (disturbed, started) = self.world().changes(&node, release);
            let services: BTreeSet<ServiceName> = disturbed
                .union(&started)
                .map(|name| name.parse().unwrap())
                .collect();
            if !services.is_empty() {
                hook.as_ref()
                    .unwrap()
                    .before_disturbing(request, &services)
                    .unwrap();
            }
            let world = self.world();
            let drained = world
                .drained
                .iter()
                .filter(|(_, service, machine)| *machine == node && disturbed.contains(service));
            let drained = drained.map(|(_, service, _)| service.clone()).collect();
            batch.push((node, disturbed, drained, started));
        }
        let mut world = self.world();
        let balancers = world.balancers();
        let lists = balancers
            .iter()
            .map(|on| (on, APPS.map(|service| world.listed(on, service))));
        trace(format_args!(
            "  send {batch:?}, listed: {:?}",
            lists.collect::<Vec<_>>()
        ));
        for (node, disturbed, ..) in &batch {
            APPS.iter()
                .filter(|service| disturbed.contains(**service))
                .for_each(|service| world.assert_undisturbed(node, service));
            let is_reloaded = disturbed.contains("proxy");
            assert!(
                !is_reloaded || world.drained.iter().all(|(.., machine)| machine == node),
                "{node} reloads during a drain"
            );
        }
        let mut outcomes = Vec::new();
        for (request, (node, disturbed, _, started)) in requests.iter().zip(&batch) {
            let mut changed = disturbed.union(started);
            if let Some(service) = changed.next().filter(|_| world.failing.remove(node)) {
                let failure = Failure {
                    service: service.parse().ok(),
                    ..failure(StepKind::Check, "injected")
                };
                outcomes.push(Outcome::RolledBack {
                    failure,
                    lists: BTreeSet::new(),
                });
                continue;
            }
            let before = world.version(node, "app");
            world
                .releases
                .insert(node.clone(), Arc::clone(&request.bundle.manifest));
            if world
                .version(node, "app")
                .is_some_and(|now| Some(now) != before)
                && before.is_some()
            {
                world.assert_assets(node, "app");
            }
            outcomes.push(Outcome::Applied(Applied::default()));
        }
        for balancer in world.balancers() {
            for service in APPS {
                let gone = world
                    .listed(&balancer, service)
                    .into_iter()
                    .find(|node| world.version(node, service).is_none());
                assert_eq!(gone, None, "{balancer} lists a machine without {service}");
            }
        }
        if requests
            .iter()
            .any(|request| !request.replaces.contains(&request.token))
        {
            world.batches.push(batch);
        }
        drop(world);
        for (request, outcome) in requests.iter().zip(outcomes) {
            on_event(&request.target.node.name, DeliveryEvent::Settled(outcome));
        }
    }

    fn can_stand_by(&self) -> bool {
        true
    }

    fn build_early(&self, requests: Vec<SendRequest>) {
        let mut world = self.world();
        for request in requests {
            let (node, version) = (
                &request.target.node.name,
                version_of(&request.bundle.manifest, "app"),
            );
            assert!(
                world
                    .releases
                    .values()
                    .any(|release| version_of(release, "app") == version),
                "{node} builds a version that no machine has built"
            );
            assert!(
                !world.on_hold.contains(node.as_str())
                    && world.version(node.as_str(), "app").is_some()
            );
            let batches = world.batches.len();
            world.built_early.insert((node.clone(), batches));
            assert_eq!(
                world.building.insert(node.clone(), request.bundle.digest),
                None
            );
        }
    }

    fn finish_early_builds(&self, releases: &BTreeMap<NodeName, Digest>) {
        let mut world = self.world();
        if !world.building.is_empty() && std::mem::take(&mut world.kills_controller) {
            drop(world);
            std::panic::resume_unwind(Box::new(Killed));
        }
        for (node, digest) in releases {
            if world.building.remove(node) == Some(*digest) {
                world.seen.insert("a wave uses its early build");
            }
        }
    }

    fn discard_early_builds(&self) {
        let mut world = self.world();
        if !std::mem::take(&mut world.building).is_empty() {
            world.seen.insert("a rollout halts during an early build");
        }
    }

    fn sleep(&self, _: std::time::Duration) {}

    fn run(&self, operation: Operation<'_>, targets: &[Target], _: &Secrets) -> Results<String> {
        let mut world = self.world();
        let mut run = |on: &str| match operation {
            Operation::Assets(action, directories) => world.share(on, action, directories),
            Operation::Backend(BalancerAction::List, drain) => {
                let service = APPS
                    .iter()
                    .find(|name| format!("{:?}", drain.method).contains(**name))
                    .unwrap();
                world
                    .active(on, service)
                    .iter()
                    .fold(String::new(), |text, node| format!("{text}up {node}\n"))
            }
            Operation::Member(action, member) => {
                let (service, node) = (member.service.as_str(), member.machine.node.name.as_str());
                match action {
                    BalancerAction::Disable | BalancerAction::Withdraw => {
                        return world.disable(on, service, node);
                    }
                    BalancerAction::Enable => {
                        _ = world
                            .drained
                            .remove(&(on.into(), service.into(), node.into()))
                    }
                    _ => {}
                }
                String::new()
            }
            _ => operation.assumed_output(),
        };
        let results = targets.iter().map(|target| {
            (
                target.node.name.clone(),
                Ok::<_, ScriptError>(run(target.node.name.as_str())),
            )
        });
        results.collect()
    }
}

#[derive(Debug, Default)]
struct Declaration {
    nodes: BTreeMap<&'static str, BTreeSet<usize>>,
    versions: BTreeMap<&'static str, u32>,
    waves: BTreeMap<&'static str, &'static str>,
    on_hold: BTreeSet<usize>,
}

impl Declaration {
    fn text(&self) -> String {
        let mut text = "[mesh]\nname = 'sim'\n[nodes]\n".to_owned();
        for index in 0..MACHINES {
            let hold = if self.on_hold.contains(&index) {
                "hold = 'held'"
            } else {
                ""
            };
            writeln!(text, "m{index} = {{ {hold} }}").unwrap();
        }
        for (name, nodes) in &self.nodes {
            let nodes: Vec<_> = nodes.iter().map(|index| format!("m{index}")).collect();
            let version = format!(
                "{{ path = 'version', content = '{}' }}",
                self.versions[name]
            );
            writeln!(
                text,
                "[services.{name}]\nnodes = {nodes:?}\napply = ['true']\n{}",
                self.waves[name]
            )
            .unwrap();
            text += &match *name {
                "proxy" => format!(
                    "files = [{version}, {{ path = 'servers', template = 'servers.j2' }}]\n"
                ),
                _ => format!(
                    "files = [{version}]\nmove = 'start-first'\ndrain = {{ via = 'proxy', haproxy = '{name}' }}\n"
                ),
            };
            text += if *name == "app" {
                "assets = ['static/']\nbuild = ['true']\n"
            } else {
                ""
            };
        }
        text
    }
}

struct History {
    random: Rng,
    directory: Utf8PathBuf,
    declaration: Declaration,
    store: MemoryStore,
    machines: Arc<SimulatedMachines>,
}

impl History {
    fn some_machines(&mut self, most: usize) -> BTreeSet<usize> {
        (0..self.random.usize(1..=most))
            .map(|_| self.random.usize(..MACHINES))
            .collect()
    }

    fn change(&mut self) {
        let service = ["app", "app", "api", "proxy"][self.random.usize(..4)];
        let index = self.random.usize(..MACHINES);
        let node = format!("m{index}");
        match self.random.usize(..12) {
            0..=4 => *self.declaration.versions.get_mut(service).unwrap() += 1,
            5 | 6 if service != "proxy" => {
                let nodes = self.some_machines(6);
                self.declaration.nodes.insert(service, nodes);
            }
            7 if !self.declaration.on_hold.remove(&index) && self.random.bool() => {
                _ = self.declaration.on_hold.insert(index)
            }
            8 => _ = self.machines.world().failing.insert(node),
            9 => {
                let maintenance = &mut self.machines.world().in_maintenance;
                *maintenance = maintenance.is_empty().then_some(node).into_iter().collect();
            }
            11 => self.machines.world().kills_controller = true,
            10 => {
                for (node, mut machine) in self.store.load().unwrap().fleet {
                    machine.force_reapply([&service.parse().unwrap()]);
                    self.store
                        .commit(&[Change::Machine(node, machine)])
                        .unwrap();
                }
            }
            _ => {}
        }
    }

    fn run(&mut self, loaded: &Loaded, named: &Named, hooks: Hooks<'_>) -> Report {
        let options = PushOptions {
            named: named.clone(),
            max_rounds: None,
            max_failures: None,
            take_over: false,
            sender: "simulation".into(),
            today: jiff::civil::date(2026, 1, 1),
        };
        let no_identity = Box::new(|| Err(IdentityError::NoHome));
        let mut copy = self.store.clone();
        let mut dry = DryRunStore::new(copy.load().unwrap(), Some(&mut copy));
        let ports = Ports {
            store: if hooks.remote.is_some() {
                &mut self.store
            } else {
                &mut dry
            },
            couriers: &mut DryRunDispatch,
            sources: Arc::new(FsSources::for_declaration(
                self.directory.clone(),
                loaded,
                no_identity,
            )),
            chance: &mut SystemRandom,
            gate: Gate::default(),
            hear: &mut |_| {},
        };
        let deploy = DeployOptions {
            resume: true,
            ..DeployOptions::default()
        };
        push_with_hooks(&loaded.mesh, &options, deploy, ports, hooks)
            .unwrap()
            .report
    }

    fn assert_early_builders_certain(&mut self) {
        let (state, world) = (self.store.load().unwrap(), self.machines.world());
        for (node, _) in &world.built_early {
            let machine = &state.fleet[node];
            assert!(machine.attempt.is_none(), "{node} is uncertain");
            assert_eq!(
                machine.sent.as_ref().unwrap().manifest.digest(),
                world.releases[node.as_str()].digest()
            );
        }
    }

    fn recover_from_kill(&mut self) {
        self.assert_early_builders_certain();
        let mut world = self.machines.world();
        for node in std::mem::take(&mut world.building).keys() {
            for balancer in world.balancers() {
                assert!(
                    !world
                        .drained
                        .contains(&(balancer, "app".into(), node.to_string())),
                    "{node} is drained during its early build"
                );
            }
        }
        world
            .seen
            .insert("the controller dies during an early build");
        drop(world);
        *self.declaration.versions.get_mut("app").unwrap() += 1;
        self.push();
    }

    fn push(&mut self) {
        std::fs::write(self.directory.join("mesh.toml"), self.declaration.text()).unwrap();
        let loaded = crate::mesh::load(&self.directory).unwrap();
        let named = if self.random.bool() {
            Named::Behind
        } else {
            Named::Nodes(
                self.some_machines(4)
                    .iter()
                    .map(|index| format!("m{index}").parse().unwrap())
                    .collect(),
            )
        };
        let plan = RefCell::default();
        let predicted = self.run(
            &loaded,
            &named,
            Hooks {
                plan: Some(&plan),
                ..Hooks::default()
            },
        );

        let mut world = self.machines.world();
        world.on_hold = self
            .declaration
            .on_hold
            .iter()
            .map(|index| format!("m{index}"))
            .collect();
        world.batches.clear();
        world.built_early.clear();
        trace(format_args!(
            "push {named:?} of {:?}; failing: {:?}, in maintenance: {:?}",
            self.declaration, world.failing, world.in_maintenance
        ));
        let has_faults = !world.failing.is_empty() || !world.in_maintenance.is_empty();
        drop(world);
        let remote = Some(Remote {
            machines: Arc::clone(&self.machines) as _,
            ..Remote::dry_run(Assumption::Available)
        });
        let hooks = Hooks {
            remote,
            ..Hooks::default()
        };
        let ended = std::panic::catch_unwind(std::panic::AssertUnwindSafe(|| {
            self.run(&loaded, &named, hooks)
        }));
        let report = match ended {
            Ok(report) => report,
            Err(cause) if cause.is::<Killed>() => return self.recover_from_kill(),
            Err(cause) => std::panic::resume_unwind(cause),
        };
        self.assert_early_builders_certain();
        assert_eq!(self.machines.world().building, BTreeMap::new());

        let mut world = self.machines.world();
        let unexpected = report
            .failed
            .values()
            .find(|problem| !matches!(problem, super::Problem::RolledBack { .. }));
        assert_eq!(unexpected, None);
        let balancers = world.balancers();
        let open = world.drained.iter().find(|(balancer, service, node)| {
            balancers.contains(balancer)
                && world.listed(balancer, service).contains(node)
                && !world.on_hold.contains(node)
        });
        assert_eq!(open, None, "a drain outlasts the push");
        if report.verdict() == Verdict::Done && world.on_hold.is_empty() {
            for (balancer, service) in balancers
                .iter()
                .flat_map(|balancer| APPS.map(|service| (balancer, service)))
            {
                let assigned = self.declaration.nodes[service]
                    .iter()
                    .map(|index| format!("m{index}"))
                    .collect();
                assert_eq!(
                    world.listed(balancer, service),
                    assigned,
                    "the list of {service} on {balancer}"
                );
            }
        }
        if has_faults {
            return;
        }
        let mut executed = std::mem::take(&mut world.batches).into_iter();
        let plan: Plan = plan.into_inner();
        assert_planned_early_builds(&plan, &world.built_early);
        for round in plan.rounds {
            world.seen.extend(
                round
                    .sends
                    .iter()
                    .any(|send| send.batch > 0)
                    .then_some("a round has several batches"),
            );
            for batch in round.sends.chunk_by(|one, other| one.batch == other.batch) {
                let sends = executed.next().expect("a planned batch did not run");
                assert_eq!(sends.len(), batch.len(), "{sends:?} is not {batch:?}");
                for ((node, disturbed, drained, started), planned) in sends.into_iter().zip(batch) {
                    let names = |names: &mut dyn Iterator<Item = &ServiceName>| {
                        names.map(ToString::to_string).collect::<Names>()
                    };
                    assert_eq!(node, planned.node.as_str());
                    assert_eq!(
                        disturbed,
                        names(&mut planned.restarts.iter().chain(&planned.removals))
                    );
                    assert_eq!(started, names(&mut planned.starts.iter()));
                    // A balancer skips the drain of a machine that it does not list, or that is its last.
                    let drains = names(
                        &mut planned
                            .drains
                            .iter()
                            .filter(|(_, drain)| !drain.last)
                            .map(|(name, _)| name),
                    );
                    assert!(
                        drained.is_subset(&drains),
                        "{node} drained {drained:?}, and the plan has {drains:?}"
                    );
                    world.seen.extend(
                        (!drained.is_empty() && drained == drains)
                            .then_some("a planned drain runs"),
                    );
                }
            }
        }
        assert_eq!(executed.next(), None, "a batch was not planned");
        assert_eq!(
            (report.verdict(), report.rounds),
            (predicted.verdict(), predicted.rounds)
        );
    }
}

fn assert_planned_early_builds(plan: &Plan, executed: &BTreeSet<(NodeName, usize)>) {
    let rounds = plan.rounds.iter().enumerate();
    let round_of_batch: Vec<_> = rounds
        .flat_map(|(index, round)| vec![index; round.sends.last().unwrap().batch + 1])
        .collect();
    let planned = plan
        .actions
        .iter()
        .filter(|one| one.action.name == "build-early");
    assert_eq!(
        planned
            .map(|one| (one.action.node.clone().unwrap(), one.after_rounds - 1))
            .collect::<BTreeSet<_>>(),
        executed
            .iter()
            .map(|(node, batches)| (node.clone(), round_of_batch[batches - 1]))
            .collect::<BTreeSet<_>>()
    );
}

fn simulate(seed: u64) -> BTreeSet<&'static str> {
    let directory = tempfile::tempdir().unwrap();
    let template = "{{ mesh.services.app.serving | join }} {{ mesh.services.api.serving | join }}";
    std::fs::write(directory.path().join("servers.j2"), template).unwrap();
    let mut history = History {
        random: Rng::with_seed(seed),
        directory: directory.path().to_owned().try_into().unwrap(),
        declaration: Declaration::default(),
        store: MemoryStore::new(StoreId([1; 8]), Era(1)),
        machines: Arc::default(),
    };
    for (name, most) in [("app", 8), ("api", 4), ("proxy", 2)] {
        let waves = [
            "",
            "",
            "rollout.waves = [1]",
            "rollout.waves = [1, '100%']",
            "rollout = { waves = [2], soak = '1m' }",
        ];
        let nodes = history.some_machines(most);
        history.declaration.nodes.insert(name, nodes);
        history.declaration.versions.insert(name, 0);
        history.declaration.waves.insert(
            name,
            if name == "proxy" {
                ""
            } else {
                waves[history.random.usize(..5)]
            },
        );
    }
    for _ in 0..8 {
        history.push();
        (0..history.random.usize(1..=3)).for_each(|_| history.change());
    }
    std::mem::take(&mut history.machines.world().seen)
}

#[test]
fn a_push_executes_its_plan_and_keeps_a_machine_serving() {
    let number = |name| {
        std::env::var(name)
            .ok()
            .map(|text| text.parse::<u64>().unwrap())
    };
    let default = if std::env::var("GRID_TEST_TIER").is_ok_and(|tier| tier == "all") {
        1_000
    } else {
        50
    };
    let seeds = match number("GRID_SIM_SEED") {
        Some(seed) => BTreeSet::from([seed]),
        None => (0..number("GRID_SIM_HISTORIES").unwrap_or(default))
            .chain(RARE_HISTORIES)
            .collect(),
    };
    let mut seen = BTreeSet::new();
    for &seed in &seeds {
        let result = std::panic::catch_unwind(|| simulate(seed));
        seen.extend(result.unwrap_or_else(|_| {
            panic!("history {seed} breaks an invariant: GRID_SIM_SEED={seed} replays it")
        }));
    }
    assert!(
        seeds.len() < 100 || seen.len() == 8,
        "only {seen:?} occurred"
    );
}
