//! The order of a push. A stage returns the steps of one kind that are due.
//!
//! The push runs the first step that is due, and then plans again from the top. So a stage runs only while all earlier
//! ones are idle, and its result can make them due again. [`ROUNDS`] is the central loop.

use super::planner::Planner;
use super::step::{Step, Steps, boxed};

type Stage = fn(&Planner<'_>) -> Steps;

/// Composition needs the secrets, the places of data, the IDs of images and the reachable balancers. These are planned once.
const PREPARATIONS: &[Stage] = &[
    |planner| boxed(planner.adopt_secrets()),
    |planner| boxed(planner.test_backup_keys()),
    |planner| boxed(planner.resume_transfers()),
    |planner| boxed(planner.compare_relocated_disks()),
    |planner| boxed(planner.count_data_left_behind()),
    |planner| planner.prepare_images(),
    |planner| boxed(planner.reach_retained_balancers()),
    |planner| boxed(planner.warn_of_runs_losing_accounts()),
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

/// `grid restart` delivers nothing, so it neither prepares a change nor moves data.
const RESTART_STAGES: &[&[Stage]] = &[ISOLATION, ROUNDS, CONFIRMATIONS, RESTARTS, FINAL_TESTS];

/// `grid maintenance` must also work for a broken service, and must not repair it.
const MAINTENANCE_STAGES: &[&[Stage]] = &[ROUNDS, ROUTE_TESTS];

const ROUTE_TESTS: &[Stage] = &[
    |planner| boxed(planner.test_affected_services()),
    |planner| boxed(planner.visit_web_services()),
];

/// This comes first, because the application may hang until it has run.
const LOCKS: &[Stage] = &[|planner| boxed(planner.end_migration_sessions())];

/// This contacts no machine, and changes the releases on which all other steps depend.
const ISOLATION: &[Stage] = &[|planner| boxed(planner.isolate_failed_services())];

/// These come next, because any later step may connect one machine to another.
const TUNNELS: &[Stage] = &[
    |planner| boxed(planner.check_tunnel_requirements()),
    |planner| boxed(planner.repair_tunnels()),
    |planner| boxed(planner.test_new_tunnels()),
];

/// These precede every send, because the send depends on their result, or would remove the data or service in question.
const SAFEGUARDS: &[Stage] = &[
    |planner| boxed(planner.test_firewalls()),
    |planner| boxed(planner.inspect_awaited_data()),
    |planner| planner.inspect_leftover_data(),
    |planner| boxed(planner.merge_data()),
    |planner| boxed(planner.prepare_successors()),
];

/// Mints, composes and sends for the named machines, and then flushes until no machine is behind.
const ROUNDS: &[Stage] = &[
    // Work in progress ends first, because its acknowledgements decide which machines are behind.
    |planner| planner.continue_round(),
    |planner| planner.continue_verification(),
    // In a dry run, this replaces the rounds of a rollout's middle waves.
    |planner| boxed(planner.forecast_waves()),
    |planner| boxed(planner.open_first_round()),
    |planner| boxed(planner.flush()),
    // All waves share one wait, after which a flush closes the old accounts.
    |planner| boxed(planner.await_scheduled_runs()),
];

/// A move pauses its services, so it follows every send that can go without it. A flush then starts them.
const MOVES: &[Stage] = &[|planner| planner.move_data()];

/// Only after the rounds is it known which wave was the last, and which named machines no send has verified.
const CONFIRMATIONS: &[Stage] = &[
    |planner| boxed(planner.soak_last_wave()),
    |planner| planner.verify_machines(),
];

/// These record the effect of starts and migrations on databases, so they follow all sends and repairs.
const DATA_RECORDS: &[Stage] = &[
    |planner| boxed(planner.record_first_contents()),
    |planner| boxed(planner.stamp_migrations()),
];

/// `grid restart site` follows the sends, so that each daemon starts with its final program and files.
const RESTARTS: &[Stage] = &[|planner| boxed(planner.restart_site_daemons())];

/// These come last, because the report must describe the state that the push leaves.
const FINAL_TESTS: &[Stage] = &[
    |planner| boxed(planner.test_remaining_tunnels()),
    |planner| boxed(planner.test_affected_services()),
    |planner| boxed(planner.test_logins()),
    |planner| boxed(planner.test_logins_without_account()),
    |planner| boxed(planner.test_callee_addresses()),
    |planner| boxed(planner.visit_web_services()),
    |planner| boxed(planner.read_site_daemon_faults()),
    |planner| boxed(planner.detect_clones()),
    |planner| boxed(planner.recount_data_left_behind()),
];

impl Planner<'_> {
    pub fn preparations(&self) -> Steps {
        let stages = PREPARATIONS.iter().filter(|_| !self.only_restarts());
        stages.flat_map(|stage| stage(self)).collect()
    }

    fn only_restarts(&self) -> bool {
        self.inputs.deploy.scope.restarted().is_some()
    }

    /// The steps that are due. Only one may run before the push plans again.
    pub fn steps(&self) -> impl Iterator<Item = Box<dyn Step>> {
        let stages = if self.inputs.deploy.scope.maintained_route().is_some() {
            MAINTENANCE_STAGES
        } else if self.only_restarts() {
            RESTART_STAGES
        } else {
            STAGES
        };
        stages
            .iter()
            .filter(|_| !self.progress.tunnel.is_refused())
            .copied()
            .flatten()
            .flat_map(|stage| stage(self))
    }
}
