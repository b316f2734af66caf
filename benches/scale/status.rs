//! `grid status` of 1,000 simulated machines in each layout, with a short and a long journal.

use std::time::Duration;

use grid::testing::store::{
    Change, Entry, MeshLock, MeshStore, Outcome, Store as _, StoreDir, Touch, Touched,
};
use jiff::Timestamp;

use crate::bed::{self, Operator, Used, measure, middle};
use crate::{credentials, providers, show, simulate_push};

const MACHINES: usize = 1_000;
const RUNS: usize = 5;
/// The overview reads the entries of this many pushes.
const RECENT_PUSHES: u64 = 8;

pub(crate) fn compare() {
    let operator = Operator::new();
    simulate_push(&operator, MACHINES, &mut open(&operator));
    // Another build may compose other provider scripts. On hold, their machines are composed, but are not behind.
    for n in 0..providers(MACHINES) {
        operator.grid(&["hold", &format!("m{n}"), "bench"]);
    }
    let mut pushes = 0;
    for total in [RECENT_PUSHES, 1_000] {
        journal_pushes(&mut open(&operator), pushes + 1, total);
        pushes = total;
        println!("{MACHINES} machines, {} journal entries", 2 * total);
        // The first reader replays sled's log.
        operator.grid(&["status", "--quiet"]);
        compare_layouts(&operator);
    }
}

fn open(operator: &Operator) -> MeshStore {
    let (identity, holder) = credentials(operator);
    let lock = MeshLock::take(&StoreDir::beside(&operator.mesh), holder, Duration::ZERO).unwrap();
    MeshStore::open_or_create(lock, identity, &[], Timestamp::now()).unwrap()
}

/// The recent pushes name every machine, which is the worst case for the overview. The others name ten.
fn journal_pushes(store: &mut MeshStore, first: u64, last: u64) {
    let fleet = store.load().unwrap().fleet;
    let machines = fleet.iter().map(|(node, machine)| {
        let digest = machine.sent.as_ref().map(|sent| sent.manifest.digest());
        (
            node.clone(),
            Touched {
                digest,
                ..Touched::new(Touch::Applied)
            },
        )
    });
    let entry = |push, outcome, count| {
        Change::Journal(Entry {
            started: Timestamp::now(),
            ended: None,
            who: "bench@host".to_owned(),
            identity: None,
            taken_out: Vec::new(),
            keeps_versions: false,
            branch: None,
            ci: None,
            command: "push --behind".to_owned(),
            push: Some(push),
            machines: machines.clone().take(count).collect(),
            declaration: None,
            commit: None,
            version: "0.1.0".to_owned(),
            outcome,
        })
    };
    let mut changes = vec![Change::Push(last)];
    for push in first..=last {
        let count = if last - push < RECENT_PUSHES {
            MACHINES
        } else {
            10
        };
        changes.extend([
            entry(push, Outcome::Begun, 0),
            entry(push, Outcome::Exit(0), count),
        ]);
    }
    store.commit(&changes).unwrap();
}

/// The programs take turns, so that a change of the machine's load affects both.
fn compare_layouts(operator: &Operator) {
    let baseline = bed::baseline();
    let mut cases: Vec<_> = baseline
        .iter()
        .map(|program| ("the baseline", program.as_path(), None))
        .collect();
    let layouts = ["--format=plain", "--format=overview", "--json"];
    cases.extend(layouts.map(|flag| (flag, bed::grid(), Some(flag))));
    let mut runs = vec![Vec::<Used>::new(); cases.len()];
    for _ in 0..RUNS {
        for ((_, program, flag), runs) in cases.iter().zip(&mut runs) {
            let used = measure(
                operator,
                program,
                &[&["status", "--exit-code"], flag.as_slice()].concat(),
            );
            assert_eq!(used.code, 0, "{}", operator.printed());
            runs.push(used);
        }
    }
    let mut first = None;
    for ((label, ..), runs) in cases.iter().zip(runs) {
        let used = middle(runs, |used| used.cpu);
        let ratio = used.cpu / *first.get_or_insert(used.cpu);
        show(&format!("  {label}, {ratio:.2} × the CPU time"), used);
    }
}
