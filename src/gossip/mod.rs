//! SWIM membership and the gossip of provider load, as a state machine without I/O.
//!
//! A driver passes datagrams and the monotonic time to a [`GossipNode`] and sends the datagrams that it returns. Only
//! declared sites can join, so the declaration bounds all state. No decision compares the clocks of two machines.
//!
//! The module is public for the simulation and the benchmark, and is not a stable interface.

pub(crate) mod config;
mod detector;
mod keyring;
mod message;
mod node;
mod peer;
mod replica;
mod sample;
mod suspicions;

pub(crate) use config::{SwimConfig, SwimFile};
pub use keyring::{Keyring, MAX_DATAGRAM_BYTES};
pub use message::DropReason;
pub use node::GossipNode;

const ROUNDS_PER_PROBE: u64 = 10;
