//! The order of a push. A stage returns the steps of one kind that are due.
//!
//! The push runs the first step that is due, and then plans again from the top. So a stage runs only while all earlier
//! ones are idle, and its result can make them due again. [`ROUNDS`] is the central loop.

use super::planner::Planner;
use super::step::{Step, Steps, boxed};

type Stage = fn(&Planner<'_>) -> Steps;

/// Composition needs the places of data, the IDs of images and the reachable balancers. These are planned once.
const PREPARATIONS: &[Stage] = &[
    |planner| boxed(planner.unfinished_transfers()),
    |planner| boxed(planner.relocated_machines()),
    |planner| boxed(planner.first_counts()),
    |planner| planner.image_steps(),
    |planner| boxed(planner.retained_balancers()),
    |planner| boxed(planner.cut_runs()),
];

const STAGES: &[&[Stage]] = &[
    LOCKS,
    ISOLATION,
    TUNNELS,
    SAFEGUARDS,
    ROUNDS,
    MOVES,
    CONFIRMATIONS,
    DATA_RECORDS,
    RESTARTS,
    FINAL_TESTS,
];

/// This comes first, because the application may hang until it has run.
const LOCKS: &[Stage] = &[|planner| boxed(planner.killed_migrations())];

/// This contacts no machine, and changes the releases on which all other steps depend.
const ISOLATION: &[Stage] = &[|planner| boxed(planner.next_isolation())];

/// These come next, because any later step may connect one machine to another.
const TUNNELS: &[Stage] = &[
    |planner| boxed(planner.tunnel_preflight()),
    |planner| boxed(planner.tunnel_repairs()),
    |planner| boxed(planner.first_handshakes()),
];

/// These precede every send, because the send depends on their result, or would remove the data or service in question.
const SAFEGUARDS: &[Stage] = &[
    |planner| boxed(planner.next_firewall_test()),
    |planner| boxed(planner.awaited_inspections()),
    |planner| planner.leftover_steps(),
    |planner| boxed(planner.merges()),
    |planner| boxed(planner.standby_for_removals()),
];

/// Mints, composes and sends for the named machines, and then flushes until no machine is behind.
const ROUNDS: &[Stage] = &[
    // Work in progress ends first, because its acknowledgements decide which machines are behind.
    |planner| planner.continue_round(),
    |planner| planner.continue_verification(),
    // In a dry run, this replaces the rounds of a rollout's middle waves.
    |planner| boxed(planner.forecast()),
    |planner| boxed(planner.first_round()),
    |planner| boxed(planner.flush()),
    // All waves share one wait, after which a flush closes the old accounts.
    |planner| boxed(planner.awaited_runs()),
];

/// A move pauses its services, so it follows every send that can go without it. A flush then starts them.
const MOVES: &[Stage] = &[|planner| planner.move_steps()];

/// Only after the rounds is it known which wave was the last, and which named machines no send has verified.
const CONFIRMATIONS: &[Stage] = &[
    |planner| boxed(planner.last_soak()),
    |planner| planner.verification(),
];

/// These record the effect of starts and migrations on databases, so they follow all sends and repairs.
const DATA_RECORDS: &[Stage] = &[
    |planner| boxed(planner.first_contents()),
    |planner| boxed(planner.unstamped_migrations()),
];

/// `grid restart site` follows the sends, so that each daemon starts with its final program and files.
const RESTARTS: &[Stage] = &[|planner| boxed(planner.daemon_restarts())];

/// These come last, because the report must describe the state that the push leaves.
const FINAL_TESTS: &[Stage] = &[
    |planner| boxed(planner.last_handshakes()),
    |planner| boxed(planner.final_test()),
    |planner| boxed(planner.login_test()),
    |planner| boxed(planner.stranger_logins()),
    |planner| boxed(planner.address_test()),
    |planner| boxed(planner.web_visits()),
    |planner| boxed(planner.daemon_faults()),
    |planner| boxed(planner.possible_clones()),
    |planner| boxed(planner.last_counts()),
];

impl Planner<'_> {
    pub fn preparations(&self) -> Steps {
        PREPARATIONS.iter().flat_map(|stage| stage(self)).collect()
    }

    /// The steps that are due. Only one may run before the push plans again.
    pub fn steps(&self) -> impl Iterator<Item = Box<dyn Step>> {
        STAGES
            .iter()
            .filter(|_| !self.progress.tunnel.is_refused())
            .copied()
            .flatten()
            .flat_map(|stage| stage(self))
    }
}
