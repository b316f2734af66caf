//! Random edits of the placement and the name of a site, with faults. [`Site`] checks every step.

use std::collections::BTreeSet;

use fastrand::Rng;

use super::commands::Controller;
use super::history::NODES;
use super::site::Site;
use super::world::Fault;
use crate::data::problems::DataState;
use crate::push::problems::OpenProblem;
use crate::push::{DataOptions, PushResult, Verdict};

pub const RARE_HISTORIES: &[u64] = &[130, 1006, 1116, 1301];
pub const EXPECTED_EVENTS: [&str; 7] = [
    "a balancer is released",
    "a build fails",
    "a database moves",
    "a rename completes",
    "files merge",
    "files move",
    "a build logs in",
];
const NAMES: [&str; 3] = ["app", "shop", "mall"];
const OPERATIONS: usize = 4;

type Nodes = BTreeSet<String>;

pub fn nodes(names: &[&str]) -> Nodes {
    names.iter().map(ToString::to_string).collect()
}

#[derive(Debug, Clone, Default)]
pub struct Layout {
    pub db: usize,
    pub servers: Nodes,
    /// Without any, the servers are the balancers.
    pub on: Nodes,
    /// A position in [`NAMES`].
    pub name: usize,
    pub lacks_renamed_from: bool,
    pub version: u32,
    pub has_files: bool,
    pub migrates: bool,
    pub builds: bool,
    pub has_test: bool,
    pub stops_first: bool,
    pub has_units: bool,
}

impl Layout {
    fn balancers(&self) -> &Nodes {
        if self.on.is_empty() {
            &self.servers
        } else {
            &self.on
        }
    }

    pub fn text(&self) -> String {
        let (db, name, version) = (self.db, NAMES[self.name], self.version);
        let [servers, on] = [&self.servers, self.balancers()].map(Vec::from_iter);
        let keys = [
            (
                true,
                format!("[services.db]\nnode = 'm{db}'\nprovides.kind = 'postgresql'\n"),
            ),
            (
                true,
                format!(
                    "[services.{name}]\nnodes = {servers:?}\nconsumes = ['db']\nrun.web = ['serve', '{version}']\n"
                ),
            ),
            (
                true,
                format!("web = {{ domains = ['shop.example'], https = false, on = {on:?} }}\n"),
            ),
            (
                self.name > 0 && !self.lacks_renamed_from,
                format!("renamed_from = {:?}\n", &NAMES[..self.name]),
            ),
            (self.has_files, "persist = ['media/']\n".to_owned()),
            (self.migrates, "migrate = ['true']\n".to_owned()),
            (self.builds, "build = ['true']\n".to_owned()),
            (self.has_test, "test = ['true']\n".to_owned()),
            (self.has_units, "units = ['nginx']\n".to_owned()),
            (self.stops_first, "move = 'stop-first'\n".to_owned()),
        ];
        keys.into_iter()
            .filter_map(|(is_set, line)| is_set.then_some(line))
            .collect()
    }
}

/// An operator of a deployed site.
pub struct Operator {
    pub layout: Layout,
    pub controller: Controller,
}

impl Operator {
    pub fn deploy(layout: Layout, has_uploads: bool) -> Self {
        let (controller, mut site) = (Controller::new(&layout.text()), Site::default());
        (site.earlier, site.may_be_down, site.takes_uploads) =
            (layout.balancers().clone(), true, has_uploads);
        controller.network.world().site = Some(site);
        let mut operator = Self { layout, controller };
        assert!(operator.push());
        operator.controller.network.world().write();
        operator
    }

    pub fn edit(&mut self, change: impl FnOnce(&mut Layout)) {
        let before = self.layout.balancers().clone();
        change(&mut self.layout);
        self.controller.declare(&self.layout.text());
        let world = &mut *self.controller.network.world();
        let site = world.site.as_mut().unwrap();
        site.is_alone &= self.layout.servers.len() == 1;
        if before != *self.layout.balancers() {
            let has_route = |node: &String| {
                NAMES
                    .iter()
                    .any(|name| world.machines[node].holds(&format!("{name}-web")))
            };
            site.earlier.extend(before.into_iter().filter(has_route));
        }
    }

    /// Returns whether the command exits with 0.
    pub fn run(&mut self, targets: &[&str], data: DataOptions) -> bool {
        let must_end_up = self.begin();
        let mut result = self.controller.push(targets, data);
        if result.as_ref().is_some_and(waits_only_for_split) {
            let accept = DataOptions {
                accepted: [NAMES[self.layout.name].parse().unwrap()].into(),
                ..DataOptions::default()
            };
            result = self.controller.push(targets, accept);
        }
        let is_done = result.is_some_and(|result| result.verdict() == Verdict::Done);
        let world = &mut *self.controller.network.world();
        let (site, had_fault) = (world.site.as_mut().unwrap(), world.fault.take().is_some());
        site.may_be_down = !site.is_up(&world.machines);
        assert!(
            !must_end_up || !site.may_be_down,
            "the command left the site down"
        );
        if is_done {
            assert!(
                site.serving_balancers(&world.machines)
                    .is_superset(self.layout.balancers()),
                "exit 0, and a balancer does not serve"
            );
            assert!(
                had_fault || !site.may_be_down,
                "exit 0, and the earlier balancers do not serve"
            );
            site.assert_has_uploads(&world.machines, NAMES[self.layout.name]);
            site.is_alone = self.layout.servers.len() == 1;
            world
                .seen
                .extend((self.layout.name > 0).then_some("a rename completes"));
        }
        world.broken_builder = None;
        is_done
    }

    /// Returns whether the site must be up after the command.
    fn begin(&self) -> bool {
        let world = &mut *self.controller.network.world();
        let site = world.site.as_mut().unwrap();
        let must_end_up = !site.may_be_down && world.fault.is_none();
        // A replaced balancer that is cut off blocks nothing, and so falls behind.
        let is_cut_off = matches!(&world.fault, Some(Fault::Outage { node, .. }) if site.earlier.contains(node) && !self.layout.balancers().contains(node));
        site.may_be_down |= self.layout.stops_first || is_cut_off;
        must_end_up
    }

    pub fn push(&mut self) -> bool {
        self.run(&NODES, DataOptions::default())
    }

    pub fn move_data(&mut self, service: Option<&str>) -> bool {
        let options = self.controller.move_options(service);
        self.run(&[], options)
    }

    /// Changes DNS, and releases the replaced balancers.
    pub fn release(&mut self) {
        let balancers = self.layout.balancers().clone();
        self.controller
            .network
            .world()
            .site
            .as_mut()
            .unwrap()
            .earlier = balancers.clone();
        for node in &nodes(&NODES) - &balancers {
            self.controller.release(&node);
        }
        assert!(self.push());
        assert_eq!(self.controller.status(), []);
        let world = &mut *self.controller.network.world();
        world
            .seen
            .extend((!world.sends.is_empty()).then_some("a balancer is released"));
        let services = world
            .machines
            .values()
            .flat_map(|machine| &machine.release)
            .flat_map(|release| release.services.keys())
            .filter(|name| name.as_str() != "grid-firewall");
        assert_eq!(
            services.count(),
            1 + self.layout.servers.len() + balancers.len(),
            "an old service is left"
        );
    }
}

/// The operator wants each machine to have its own files.
fn waits_only_for_split(result: &PushResult) -> bool {
    let is_split = |problem: &OpenProblem| problem.state == Some(DataState::Withheld);
    !result.problems.is_empty() && result.problems.iter().all(is_split)
}

fn random_nodes(random: &mut Rng, counts: &[usize]) -> Nodes {
    let count = counts[random.usize(..counts.len())];
    (0..count)
        .map(|_| NODES[random.usize(..3)].to_owned())
        .collect()
}

fn random_edit(random: &mut Rng, layout: &mut Layout) {
    for _ in 0..random.usize(..4) {
        match random.usize(..7) {
            0 => layout.db = random.usize(..3),
            1 | 2 => layout.servers = random_nodes(random, &[1, 1, 2]),
            3 => layout.on = random_nodes(random, &[0, 1, 1, 2]),
            4 if layout.name < 2 => {
                (layout.name, layout.lacks_renamed_from) = (layout.name + 1, random.usize(..3) == 0)
            }
            _ => layout.version += 1,
        }
    }
}

fn inject_fault(random: &mut Rng, operator: &Operator) {
    let mut world = operator.controller.network.world();
    let (step, node) = (random.usize(..48), NODES[random.usize(..3)].to_owned());
    match random.usize(..7) {
        0 => world.fault = Some(Fault::Crash { step }),
        1 => world.fault = Some(Fault::Outage { node, step }),
        2 => world.broken_builder = Some(node),
        _ => {}
    }
}

pub fn simulate(seed: u64) -> BTreeSet<&'static str> {
    let random = &mut Rng::with_seed(seed);
    let layout = Layout {
        db: random.usize(..3),
        servers: random_nodes(random, &[1, 1, 2]),
        on: random_nodes(random, &[0, 1]),
        has_files: random.usize(..3) > 0,
        migrates: random.usize(..3) == 0,
        builds: seed.is_multiple_of(2),
        has_test: seed.is_multiple_of(3),
        stops_first: random.usize(..4) == 0,
        has_units: seed % 5 < 2,
        ..Layout::default()
    };
    let has_uploads = layout.has_files;
    let mut operator = Operator::deploy(layout, has_uploads);
    for _ in 0..OPERATIONS {
        operator.edit(|layout| random_edit(random, layout));
        inject_fault(random, &operator);
        match random.usize(..6) {
            0 => operator.push(),
            1 | 2 => operator.run(&[], DataOptions::default()),
            3 => operator.move_data(Some("db")),
            _ => operator.move_data(None),
        };
    }
    operator.edit(|layout| layout.lacks_renamed_from = false);
    assert!(
        operator.push() || operator.move_data(None),
        "the hint does not lead to exit 0"
    );
    operator.release();
    std::mem::take(&mut operator.controller.network.world().seen)
}
