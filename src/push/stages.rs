//! The order of a push. A stage returns the steps of one kind that are due.

use super::planner::Planner;
use super::step::{Step, Steps, boxed};

type Stage = fn(&Planner<'_>) -> Steps;

/// These precede all composition, and are planned once.
const PREPARATIONS: &[Stage] = &[
    |planner| boxed(planner.unfinished_transfers()),
    |planner| boxed(planner.relocated_machines()),
    |planner| planner.image_steps(),
    |planner| boxed(planner.retained_balancers()),
];

/// The most urgent comes first.
const STAGES: &[Stage] = &[
    |planner| boxed(planner.next_firewall_test()),
    |planner| boxed(planner.awaited_inspections()),
    |planner| planner.leftover_steps(),
    |planner| boxed(planner.merges()),
    |planner| boxed(planner.standby_for_removals()),
    |planner| planner.continue_round(),
    |planner| planner.continue_verification(),
    |planner| boxed(planner.forecast()),
    |planner| boxed(planner.next_round()),
    |planner| planner.move_steps(),
    |planner| boxed(planner.last_soak()),
    |planner| planner.verification(),
    |planner| boxed(planner.first_contents()),
    |planner| boxed(planner.unstamped_migrations()),
    |planner| boxed(planner.final_test()),
    |planner| boxed(planner.binding_test()),
    |planner| boxed(planner.site_visits()),
    |planner| boxed(planner.possible_clones()),
];

impl Planner<'_> {
    pub fn preparations(&self) -> Steps {
        PREPARATIONS.iter().flat_map(|stage| stage(self)).collect()
    }

    /// The steps that are due. Only one may run before the push plans again.
    pub fn steps(&self) -> impl Iterator<Item = Box<dyn Step>> {
        STAGES.iter().flat_map(|stage| stage(self))
    }
}
