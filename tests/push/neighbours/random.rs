//! Random edits and faults through the program and the real receiver, since the simulation has no `status` or `setup`.
//!
//! `GRID_SIM_FIRST` and `GRID_SIM_HISTORIES` select the seeds.

use super::Host;
use crate::support::requirements::by_tier;

/// `billing` follows `audit`.
const SERVICES: [&str; 4] = ["audit", "billing", "idle", "shop"];
const STEPS: [&str; 3] = ["build", "test", "check"];
const PUSHES: usize = 8;
/// This history has a held version, and a failed `setup` beside a changed follower.
const FIRST_SEED: u64 = 4;

struct History {
    host: Host,
    random: fastrand::Rng,
    /// The declared versions at each push.
    declared: Vec<[String; 4]>,
    setup: String,
    log: String,
}

impl History {
    fn new(seed: u64) -> Self {
        let host = Host::declared("follows = 'audit'");
        let setup = "setup = ['true']".to_owned();
        let steps = STEPS.map(|step| format!("{step} = ['grep', '-v', '{step}', 'version']\n"));
        let keys = format!(
            "[services.audit]\nlimits.check = '1s'\n{}{setup}",
            steps.concat()
        );
        host.0.edit("[services.audit]", &keys);
        host.push().exits(0);
        Self {
            host,
            random: fastrand::Rng::with_seed(seed),
            declared: vec![SERVICES.map(|_| "1".to_owned())],
            setup,
            log: format!("seed {seed}\n"),
        }
    }

    fn running(&self) -> [String; 4] {
        SERVICES.map(|name| {
            self.host
                .running(name)
                .split(' ')
                .next()
                .unwrap()
                .to_owned()
        })
    }

    /// Returns the declared versions.
    fn edit(&mut self) -> [String; 4] {
        let push = self.declared.len() + 1;
        let mut versions = self.declared.last().unwrap().clone();
        for (index, name) in SERVICES.into_iter().enumerate() {
            versions[index] = match self.random.u8(..12) {
                0..4 => push.to_string(),
                4 => "bad".to_owned(),
                5 => format!("{push}-{}", self.random.choice(STEPS).unwrap()),
                6 => self.random.choice(&self.declared).unwrap()[index].clone(),
                _ => continue,
            };
            self.host.release(name, &versions[index]);
        }
        if self.random.bool() {
            let setup = format!("setup = ['{}', '{push}']", self.random.bool());
            self.host.0.edit(&self.setup, &setup);
            self.setup = setup;
        }
        versions
    }

    fn step(&mut self) {
        let (before, mut versions) = (self.running(), self.declared.last().unwrap().clone());
        let name = self.random.choice(["idle", "shop"]).unwrap();
        let command = match self.random.u8(..8) {
            0 => format!("rollback {name}"),
            1 => format!(
                "rollback {name} --to {}",
                self.random.usize(1..=self.declared.len())
            ),
            other => {
                if other == 2 {
                    self.host.grid("rotate --all").exits(0);
                }
                versions = self.edit();
                "push --behind".to_owned()
            }
        };
        let seen = self.host.grid(&command);
        self.log += &format!("{versions:?} {}\n{}", self.setup, seen.all());
        // A refused rollback is no push.
        if seen.code() == 2 {
            return;
        }
        self.declared.push(versions);
        let running = self.running();
        if seen.all().contains(" of audit: ") {
            assert_eq!(
                running[1], before[1],
                "the follower passed its leader: {}",
                self.log
            );
        }
        for (index, push) in self.host.versions(SERVICES).into_iter().enumerate() {
            let named = (push as usize)
                .checked_sub(1)
                .map(|earlier| &self.declared[earlier][index]);
            let name = SERVICES[index];
            assert_eq!(
                named,
                Some(&running[index]),
                "status names push {push} for {name}: {}",
                self.log
            );
            if let Some((_, line)) = seen.stdout().split_once(&format!("\n{name} on m ")) {
                assert!(
                    line.starts_with(&format!("runs the version of push {push}:")),
                    "{name}: {}",
                    self.log
                );
            }
        }
    }
}

#[test]
fn status_names_the_running_versions_and_no_follower_passes_a_failed_leader() {
    let number = |name| {
        std::env::var(name)
            .ok()
            .and_then(|value| value.parse().ok())
    };
    let first = number("GRID_SIM_FIRST").unwrap_or(FIRST_SEED);
    let count = number("GRID_SIM_HISTORIES").unwrap_or(by_tier(1, 1, 20));
    for seed in first..first + count {
        let mut history = History::new(seed);
        for _ in 0..PUSHES {
            history.step();
        }
    }
}
