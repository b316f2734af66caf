//! Whole pushes.

mod assets;
mod concerns;
mod controller_faults;
mod draining;
mod drift;
mod early_logins;
mod early_sessions;
mod exposures;
mod fence;
mod forecasts;
mod former_secrets;
mod haproxy_credentials;
mod haproxy_draining;
mod haproxy_ties;
mod health;
mod interrupt;
mod leaders;
mod machine_changes;
mod neighbours;
mod provider_files;
mod reapply;
mod redaction;
mod restarts;
mod rollouts;
mod secret_leaks;
mod serving;
pub mod simulation;
