//! Generates a declaration, edits and commands, and at the end follows grid's hints to a complete push.

use std::collections::{BTreeMap, BTreeSet};

use fastrand::Rng;

use super::commands::Controller;
use super::trace;
use super::world::{FILES, Fault};
use crate::data::archive::Archive;
use crate::data::problems::DataState;
use crate::push::plan::Plan;
use crate::push::problems::data_problems;
use crate::push::{DataOptions, PushResult, Verdict};
use crate::types::ServiceName;

pub const NODES: [&str; 3] = ["m0", "m1", "m2"];
const OPERATIONS: usize = 5;

/// `app` and `api` each have a database on `db`. Machines are positions in [`NODES`].
#[derive(Debug, Default)]
pub struct Declaration {
    pub db: usize,
    pub app: usize,
    pub api: Option<usize>,
    pub balancer: Option<usize>,
    pub version: u32,
    pub has_files: bool,
    pub has_image: bool,
    pub migrates: bool,
    pub starts_first: bool,
    pub encrypts: bool,
}

impl Declaration {
    pub fn text(&self) -> String {
        let Self {
            db, app, version, ..
        } = self;
        let mut text = format!("[services.db]\nnode = 'm{db}'\nprovides.kind = 'postgresql'\n");
        if self.encrypts {
            text.insert_str(0, &super::tunnels::header("true", NODES.len()));
        }
        if let Some(node) = self.api {
            text += &format!("[services.api]\nnode = 'm{node}'\nconsumes = ['db']\n");
        }
        text += &format!(
            "[services.app]\nnode = 'm{app}'\nconsumes = ['db']\nrun.web = ['serve', '{version}']\n"
        );
        if let Some(node) = self.balancer {
            // An ACME account would cost an RSA key for each history.
            text += &format!(
                "web = {{ domains = ['shop.example'], https = false, on = ['m{node}'] }}\n"
            );
        }
        let keys = [
            (
                self.has_image,
                "image = { name = 'shop:1', network = 'host' }\n",
            ),
            (self.has_files && self.has_image, "persist = ['/media/']\n"),
            (self.has_files && !self.has_image, "persist = ['media/']\n"),
            (self.migrates, "migrate = ['true']\n"),
            (self.starts_first, "move = 'start-first'\n"),
        ];
        text.extend(
            keys.into_iter()
                .filter_map(|(is_set, line)| is_set.then_some(line)),
        );
        text
    }
}

struct History {
    seed: u64,
    random: Rng,
    declaration: Declaration,
    controller: Controller,
    archives: BTreeMap<&'static str, Archive>,
    /// Whether data or a machine was destroyed since the last complete push to all machines.
    has_hidden_damage: bool,
    /// Whether nothing has happened that a plan cannot know since the last complete push.
    is_predictable: bool,
}

fn datasets(service: &str) -> Vec<String> {
    let names: &[&str] = if service == "db" {
        &["app", "api"]
    } else {
        &[FILES]
    };
    names.iter().map(ToString::to_string).collect()
}

impl History {
    fn node(&mut self) -> &'static str {
        NODES[self.random.usize(..NODES.len())]
    }

    fn relocate(&mut self, service: &str) {
        let node = self.random.usize(..NODES.len());
        match service {
            "db" => self.declaration.db = node,
            "app" => self.declaration.app = node,
            "api" => self.declaration.api = Some(node),
            _ => self.declaration.balancer = self.declaration.balancer.map(|_| node),
        }
        self.controller.declare(&self.declaration.text());
    }

    fn edit(&mut self) {
        match self.random.usize(..8) {
            index @ 0..4 => self.relocate(["db", "app", "api", "balancer"][index]),
            4 if self.declaration.has_image => {
                self.controller.network.world().image += 1;
                self.is_predictable = false;
            }
            4 | 5 => {
                self.declaration.version += 1;
                self.controller.declare(&self.declaration.text());
            }
            _ => {}
        }
    }

    /// Injects a fault into about half of the commands.
    fn inject_fault(&mut self) {
        let limit = [12, 24, 48][self.random.usize(..3)];
        let step = self.random.usize(..limit);
        let fault = match self.random.usize(..4) {
            0 => Some(Fault::Crash { step }),
            1 => Some(Fault::Outage {
                node: self.node().to_owned(),
                step,
            }),
            _ => None,
        };
        let mut world = self.controller.network.world();
        world.refuses_certificates = self.random.usize(..10) == 0;
        self.is_predictable &= fault.is_none() && !world.refuses_certificates;
        world.fault = fault;
    }

    fn remove_fault(&self) {
        let mut world = self.controller.network.world();
        (world.fault, world.refuses_certificates) = (None, false);
    }

    fn push(&mut self, nodes: &[&str], data: DataOptions) -> Option<PushResult> {
        let is_plain =
            data.moves.is_empty() && data.accepted.is_empty() && data.migrated.is_empty();
        let plan = (is_plain && self.is_predictable).then(|| self.controller.plan(nodes));
        let result = self.controller.push(nodes, data)?;
        if let Some((plan, predicted)) = plan {
            self.compare(&plan, &predicted, &result);
        }
        if result.verdict() != Verdict::Done {
            return Some(result);
        }
        // Only a push to all machines answers for the health of all.
        let problems = self.controller.status();
        if nodes == NODES {
            assert_eq!(
                problems,
                [],
                "{}: the status contradicts the push",
                self.seed
            );
            self.has_hidden_damage = false;
        }
        if problems.is_empty() && !self.has_hidden_damage {
            self.controller.network.world().assert_working();
            self.is_predictable = true;
        }
        Some(result)
    }

    fn compare(&self, plan: &Plan, predicted: &PushResult, result: &PushResult) {
        let (mut world, seed) = (self.controller.network.world(), self.seed);
        let names = |names: &[ServiceName]| {
            names
                .iter()
                .map(ToString::to_string)
                .collect::<BTreeSet<_>>()
        };
        let sends = plan.rounds.iter().flat_map(|round| &round.sends);
        let sends = sends.map(|send| {
            (
                send.node.to_string(),
                names(&send.starts),
                names(&send.removals),
            )
        });
        assert_eq!(
            sends.collect::<Vec<_>>(),
            world.sends,
            "{seed}: the push differs from its plan"
        );
        let outcome = |result: &PushResult| {
            (
                result.report.verdict(),
                result.report.rounds,
                result.report.waiting.clone(),
            )
        };
        assert_eq!(
            outcome(predicted),
            outcome(result),
            "{seed}: the result differs from the plan"
        );
        world.seen.insert("a push equals its plan");
        world.seen.extend(
            predicted
                .problems
                .iter()
                .any(|problem| problem.assumed)
                .then_some("a plan shows a wait"),
        );
    }

    fn move_data(&mut self, service: &str) {
        let options = self.controller.move_options(Some(service));
        self.push(&[], options);
    }

    fn accept(&mut self, service: &str) {
        self.controller
            .network
            .world()
            .accepted
            .extend(datasets(service));
        self.is_predictable = false;
        self.push(
            &[],
            DataOptions {
                accepted: [service.parse().unwrap()].into(),
                ..DataOptions::default()
            },
        );
    }

    fn restore(&mut self, service: &str) {
        if self
            .archives
            .get(service)
            .is_some_and(|archive| self.controller.restore(service, archive))
        {
            self.controller
                .network
                .world()
                .seen
                .insert("a restore succeeds");
        }
    }

    fn reinstall(&mut self, node: &str) {
        trace(format_args!("reinstall {node}"));
        let (reported, is_uncertain) = (
            self.controller.reported_datasets(),
            self.controller.is_uncertain(node),
        );
        let mut world = self.controller.network.world();
        for dataset in world.reinstall(node) {
            // A first send whose receipt and disk are both lost cannot be told from one that never arrived.
            if is_uncertain && !reported.contains(&dataset) {
                world.acknowledged.remove(&dataset);
            }
        }
        (self.has_hidden_damage, self.is_predictable) = (true, false);
    }

    fn operate(&mut self) {
        let service = if self.declaration.has_files && self.random.bool() {
            "app"
        } else {
            "db"
        };
        let node = self.node();
        let choice = self.random.usize(..16);
        if choice < 2 {
            return self.reinstall(node);
        }
        self.edit();
        self.inject_fault();
        match choice {
            2..=4 => _ = self.push(&[], DataOptions::default()),
            5 => _ = self.push(&[node], DataOptions::default()),
            6 => _ = self.push(&NODES, DataOptions::default()),
            7..=10 => {
                self.relocate(service);
                self.move_data(service);
            }
            11 => self.move_data(service),
            12..=14 => self.restore(service),
            _ => self.accept(service),
        }
        self.remove_fault();
    }

    fn is_lost(&self, service: &str) -> bool {
        let world = self.controller.network.world();
        datasets(service)
            .iter()
            .any(|name| world.destroyed.contains(name) || world.accepted.contains(name))
    }

    /// Only data that was destroyed may need `--accept-data`.
    fn recover(&mut self) {
        let mut moved = BTreeSet::new();
        for _ in 0..6 {
            let result = self.push(&NODES, DataOptions::default()).unwrap();
            if result.verdict() == Verdict::Done {
                return;
            }
            let Some(problem) = data_problems(&result.problems)
                .into_iter()
                .min_by_key(|problem| (!self.is_lost(problem.service.as_str()), problem.state))
            else {
                continue;
            };
            let service = problem.service.as_str();
            if problem.state == DataState::Unmigrated {
                self.push(
                    &[],
                    DataOptions {
                        migrated: [problem.service].into(),
                        ..DataOptions::default()
                    },
                );
            } else if problem.state == DataState::Elsewhere && moved.insert(problem.service.clone())
            {
                self.move_data(service);
            } else {
                let is_lost = self.is_lost(service);
                let mut world = self.controller.network.world();
                assert!(
                    is_lost,
                    "{}: intact data is out of reach: {}",
                    self.seed, problem.message
                );
                world.seen.insert("lost data is accepted");
                drop(world);
                self.accept(service);
            }
        }
        panic!("{}: the hints do not lead to a complete push", self.seed);
    }
}

pub fn simulate(seed: u64) -> BTreeSet<&'static str> {
    simulate_with(seed, false)
}

pub fn simulate_with(seed: u64, encrypts: bool) -> BTreeSet<&'static str> {
    let mut random = Rng::with_seed(seed);
    let declaration = Declaration {
        db: random.usize(..3),
        app: random.usize(..3),
        api: Some(random.usize(..9)).filter(|node| *node < 3),
        balancer: Some(random.usize(..9)).filter(|node| *node < 3),
        version: 0,
        has_files: random.bool(),
        has_image: random.usize(..3) == 0,
        migrates: random.usize(..3) == 0,
        starts_first: random.bool(),
        encrypts,
    };
    let controller = Controller::new(&declaration.text());
    controller.network.world().seed = seed;
    let mut history = History {
        seed,
        random,
        declaration,
        controller,
        archives: BTreeMap::new(),
        has_hidden_damage: false,
        is_predictable: false,
    };
    if history.random.usize(..4) == 0 {
        history.inject_fault();
    }
    history.push(&[], DataOptions::default());
    history.remove_fault();
    for service in ["db", "app"] {
        history.archives.extend(
            history
                .controller
                .back_up(service)
                .map(|archive| (service, archive)),
        );
    }
    (0..OPERATIONS).for_each(|_| history.operate());
    history.recover();
    std::mem::take(&mut history.controller.network.world().seen)
}
