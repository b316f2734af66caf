//! `grid` deploys services to a mesh of machines and manages the accounts that they need on each other.
//!
//! [`Push`] deploys a declaration, as `grid push` does. To supply your own store or couriers, call [`push::push_with`]
//! with [`FsSources::for_declaration`](cli::sources::FsSources::for_declaration).
//!
//! The modules are layers, and each imports only lower ones. docs/architecture.md lists them in order.
#![forbid(unsafe_code)]

pub mod cli;
pub mod compose;
mod data;
pub mod delivery;
pub mod evidence;
#[doc(hidden)]
pub mod gossip;
mod image;
mod init;
pub mod kinds;
pub mod kube;
pub mod mesh;
mod ops;
pub mod provision;
pub mod push;
mod shell_library;
pub mod signals;
pub mod site;
pub mod state;
pub mod store;
mod template;
pub mod types;

pub use cli::commands::Push;

// Paths released in 0.1.0.
#[doc(hidden)]
pub use types as words;
