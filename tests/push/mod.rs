//! Whole pushes.

mod controller_faults;
mod drift;
mod fence;
mod interrupt;
mod leaders;
mod machine_changes;
mod provider_files;
mod reapply;
mod restarts;
mod rollouts;
mod secret_leaks;
pub mod simulation;
