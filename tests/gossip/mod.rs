//! The gossip state machine on a simulated network.

mod bad_input;
mod convergence;
mod fuzz;
mod network;
mod outages;
