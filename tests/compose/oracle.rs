//! Compares the composition rules with an independent model (`oracle/rules_model.py`) over random histories.
//!
//! One difference is intended: in grid, a machine with grant lists newer than its release is behind until a release
//! contains them. `push::simulation` covers the model's omissions: `wait = false`, consumer settings, addresses, files,
//! fences and eras.
//!
//! `GRID_ORACLE_HISTORIES=n` sets the number of histories.

use crate::push::simulation::declared;

use std::collections::{BTreeMap, BTreeSet};
use std::io::{BufRead, BufReader};
use std::process::{Command, Stdio};
use std::sync::Arc;

use serde::Deserialize;

use declared::{Consumes, Declared, DeclaredService, NoFiles, machine, service, wants};
use grid::testing::compose::rules::services::Wait;
use grid::testing::compose::{Composer, World};
use grid::testing::provision::{Credential, Provision, ProvisionId, Provisions, State};
use grid::testing::state::Release;
use grid::testing::state::location::Location;
use grid::testing::state::manifest::{Bound, FORMAT, Grant, Grants, Manifest, ServiceManifest};
use grid::testing::state::sent::{Attempt, Fleet, Machine, Sent};
use grid::testing::types::{
    Digest, Era, Generation, MeshName, NodeName, Salt, Secret, ServiceName, StoreId, Token,
};

/// One state of the model, and what it makes of it.
#[derive(Debug, Deserialize)]
struct Told {
    services: BTreeMap<String, ToldService>,
    provisions: Vec<(String, String, bool, Vec<String>)>,
    gone: Vec<(String, String)>,
    machines: BTreeMap<String, ToldMachine>,
}

#[derive(Debug, Deserialize)]
struct ToldService {
    nodes: Vec<String>,
    provides: bool,
    consumes: Vec<String>,
    #[serde(rename = "move")]
    moves: String,
    ver: u32,
    has_test: bool,
}

/// Version, bindings, grants.
type Content = (
    u32,
    BTreeMap<String, (u32, Vec<String>)>,
    Option<Vec<(String, u32)>>,
);
type Bundle = BTreeMap<String, Content>;

#[derive(Debug, Deserialize)]
struct ToldMachine {
    base: Option<Bundle>,
    lists: BTreeMap<String, Vec<(String, u32)>>,
    attempt: Option<Bundle>,
    hold: bool,
    composed: Bundle,
    waits: BTreeMap<String, (String, Vec<String>)>,
    behind: bool,
}

fn index(name: &str) -> usize {
    name[1..].parse().unwrap()
}

fn node(name: &str) -> NodeName {
    machine(index(name))
}

fn named(name: &str) -> ServiceName {
    service(index(name))
}

fn generation(number: u32) -> Generation {
    Generation {
        number,
        era: Era(1),
    }
}

fn grants(list: &[(String, u32)]) -> Grants {
    let grant = |(consumer, number): &(String, u32)| Grant {
        consumer: named(consumer),
        generation: generation(*number),
        wants: wants(0),
    };
    list.iter().map(grant).collect()
}

fn declaration(told: &Told) -> Declared {
    let services = told.services.values().map(|s| DeclaredService {
        declared: true,
        machines: s.nodes.iter().map(|name| index(name)).collect(),
        provides: s.provides,
        consumes: s
            .consumes
            .iter()
            .map(|provider| {
                let consumes = Consumes {
                    wait: true,
                    wants: 0,
                };
                (index(provider), consumes)
            })
            .collect(),
        start_first: s.moves == "start-first",
        version: s.ver,
        has_shared_source: false,
        has_test: s.has_test,
    });
    let hold = |(name, machine): (&String, &ToldMachine)| machine.hold.then(|| index(name));
    Declared {
        has_secret: false,
        machines: told.machines.len(),
        hold: told.machines.iter().filter_map(hold).collect(),
        addresses: BTreeMap::new(),
        roots: BTreeMap::new(),
        misrooted: BTreeSet::new(),
        services: services.collect(),
    }
}

/// Secrets that depend on nothing but their names, so that the same content has the same bytes in every history.
fn provisions(told: &Told) -> Provisions {
    let mut all = Provisions::default();
    for (provider, consumer, by_hand, states) in &told.provisions {
        let credentials = states.iter().zip(1..).map(|(state, number)| Credential {
            generation: generation(number),
            state: match state.as_str() {
                "live" => State::Live,
                "revoked" => State::Revoked,
                "cut" => State::Cut,
                other => panic!("no state {other}"),
            },
            secret: Secret::new(format!("{provider}-{consumer}-{number}")),
            salt: Salt([7; 16]),
        });
        let id = ProvisionId {
            provider: named(provider),
            consumer: named(consumer),
        };
        let provision = Provision::from_stored(*by_hand, credentials.collect());
        all.insert(id, provision.unwrap());
    }
    all
}

/// Services as they were composed: by name and content.
#[derive(Default)]
struct Composed(BTreeMap<(String, Content), ServiceManifest>);

impl Composed {
    fn manifest(&self, on: &str, bundle: &Bundle) -> Arc<Release> {
        let services = bundle.iter().map(|(name, content)| {
            let known = self.0.get(&(name.clone(), content.clone()));
            let known = known.unwrap_or_else(|| panic!("{name} was never composed as {content:?}"));
            (named(name), known.clone())
        });
        Arc::new(Release::of(Manifest {
            format: FORMAT,
            mesh: MeshName::new("sim").unwrap(),
            node: node(on),
            services: services.collect(),
            site: None,
        }))
    }

    /// Every service with the same content has the same bytes, as it was declared and as it is kept.
    fn learn(&mut self, name: &str, content: &Content, manifest: &ServiceManifest) {
        let key = (name.to_owned(), content.clone());
        let known = self.0.entry(key).or_insert_with(|| manifest.clone());
        assert_eq!(
            known, manifest,
            "{name} composes differently as {content:?}"
        );
    }
}

fn fleet(told: &Told, composed: &Composed) -> Fleet {
    let token = |n| Token {
        store: StoreId([7; 8]),
        era: Era(1),
        push: n,
        random: [0; 8],
    };
    let mut fleet = Fleet::new();
    for (name, machine) in &told.machines {
        let sent = machine.base.as_ref().map(|base| Sent {
            manifest: composed.manifest(name, base),
            lists: machine
                .lists
                .iter()
                .map(|(provider, list)| (named(provider), grants(list)))
                .collect(),
            at: Location {
                address: name.clone(),
                root: None,
            },
            is_foreign: false,
            is_hearsay: false,
        });
        let attempt = machine.attempt.as_ref().map(|bundle| Attempt {
            token: token(2),
            manifest: composed.manifest(name, bundle),
            at: None,
            is_refused: false,
        });
        let known = Machine {
            notes: BTreeMap::new(),
            token: sent.is_some().then(|| token(1)),
            sent,
            put_back: None,
            attempt,
            rolled_back: None,
            forgotten: told
                .gone
                .iter()
                .filter(|(on, _)| on == name)
                .map(|(_, service)| named(service))
                .collect(),
            unwell: grid::testing::state::health::FailedChecks::no(),
            former: Vec::new(),
            again: BTreeMap::new(),
            reloads: BTreeMap::new(),
        };
        fleet.insert(node(name), known);
    }
    fleet
}

fn as_told(name: &str, manifest: &ServiceManifest, content: &Content) -> bool {
    let (version, bindings, list) = content;
    let bound = |(provider, (number, nodes)): (&String, &(u32, Vec<String>))| {
        let bound = Bound {
            generation: generation(*number),
            wants: wants(0),
            nodes: nodes.iter().map(|name| node(name)).collect(),
        };
        (named(provider), bound)
    };
    let text = Digest::of(format!("{name} {version}").as_bytes());
    manifest.bindings == bindings.iter().map(bound).collect()
        && manifest.grants == list.as_deref().map(grants)
        && manifest.files.iter().any(|file| file.sha256 == text)
}

fn compare(told: &Told, composed: &mut Composed) {
    let mut mesh = declaration(told).mesh();
    // The model knows no hosts: one is declared for each provider, however many machines it is on.
    for (name, service) in &mut mesh.services {
        let provides = service.provides.iter_mut();
        provides.for_each(|provides| provides.host = Some(format!("all-of-{name}")));
    }
    let provisions = provisions(told);
    let fleet = fleet(told, composed);
    let world = World::new(&mesh, &provisions, &fleet);
    let composer = Composer::new(&mesh, NoFiles::shared());
    for (name, machine) in &told.machines {
        let standing = grid::testing::push::evaluate(&composer, &world, &node(name));
        let composition = standing.composition.as_ref().unwrap();
        let services = &composition.bundle.manifest.services;
        let names: BTreeSet<ServiceName> = services.keys().cloned().collect();
        let expected: BTreeSet<ServiceName> = machine.composed.keys().map(|s| named(s)).collect();
        assert_eq!(names, expected, "on {name} of {told:#?}");
        for (service, content) in &machine.composed {
            let manifest = &services[&named(service)];
            assert!(
                as_told(service, manifest, content),
                "{service} on {name}: {content:?}, not {manifest:?} of {told:#?}"
            );
            composed.learn(service, content, manifest);
        }
        let waits: BTreeMap<ServiceName, Wait> = machine
            .waits
            .iter()
            .map(|(waiting, (kind, whom))| {
                let wait = match kind.as_str() {
                    "grant" => Wait::Grant(whom.iter().map(|name| named(name)).collect()),
                    "removal" => Wait::Removal(whom.iter().map(|name| node(name)).collect()),
                    other => panic!("no wait {other}"),
                };
                (named(waiting), wait)
            })
            .collect();
        assert_eq!(composition.outline.waits, waits, "on {name} of {told:#?}");
        let behind = machine.behind || !machine.lists.is_empty();
        assert_eq!(standing.is_behind(), behind, "{name} of {told:#?}");
    }
}

#[test]
fn composition_matches_reference_model() {
    require!("python3");
    let histories = std::env::var("GRID_ORACLE_HISTORIES").unwrap_or_else(|_| "150".to_owned());
    let driver = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/oracle/driver.py");
    let model = Command::new("python3")
        .args(["-B", driver, &histories])
        .stdout(Stdio::piped())
        .spawn();
    let mut model = model.unwrap();
    let mut composed = Composed::default();
    let (mut states, mut waits, mut attempts, mut lists) = (0, 0, 0, 0);
    for line in BufReader::new(model.stdout.take().unwrap()).lines() {
        let told: Told = serde_json::from_str(&line.unwrap()).unwrap();
        compare(&told, &mut composed);
        states += 1;
        for machine in told.machines.values() {
            waits += machine.waits.len();
            attempts += usize::from(machine.attempt.is_some());
            lists += machine.lists.len();
        }
    }
    assert!(model.wait().unwrap().success(), "the model failed");
    println!(
        "{states} states of {histories} histories; {waits} waits, {attempts} attempts, {lists} newer lists"
    );
    assert!(states > 500 && waits > 100 && attempts > 20 && lists > 0);
}
