//! Whole pushes.

mod controller_faults;
mod drift;
mod fence;
mod interrupt;
mod machine_changes;
mod reapply;
mod rollouts;
mod secret_leaks;
pub mod simulation;
