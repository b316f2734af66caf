//! `grid` deploys services to a mesh of machines and manages the accounts that they need on each other.
//!
//! [`Push`] deploys a declaration, as `grid push` does. To supply your own store or couriers, call [`push::push_with`]
//! with [`mesh::load()`] and [`FsSources::for_declaration`](cli::sources::FsSources::for_declaration). It takes a
//! [`Store`](store::Store), such as that of [`MeshStore::open_or_create`](store::MeshStore::open_or_create), and a
//! [`Dispatch`](delivery::Dispatch), such as [`Couriers`](delivery::Couriers).
//!
//! Later releases keep these items. The types that their signatures reach may change.
//!
//! # The source
//!
//! The program starts in [`cli::run`], and has two halves.
//!
//! **Delivery** runs on the operator's machine. `grid push` enters at [`ops::push::run_push`], which locks the [`store`].
//!
//! - [`mesh`] loads the declaration, and [`init`] drafts one.
//! - [`push`] has the central loop: mint, compose and send for the named machines, and then *flush*, which does the
//!   same for every machine that is *behind* its desired release. Start in `push/mod.rs`.
//! - [`provision`] mints accounts, [`compose`] derives each machine's release, and [`delivery`] sends it.
//! - [`data`] backs up, restores and moves the services' data.
//!
//! **Signals** run in a daemon on each site, which a push configures. `grid site run` enters at [`site::run()`].
//!
//! - [`signals`] scores the providers' load, and ranks them for gateways.
//! - [`site`] exchanges the load with peers, by polling or through `gossip`.
//! - [`evidence`] records the gateways' reports.
//!
//! The modules are layers, and each imports only lower ones. docs/architecture.md lists them in order.
#![forbid(unsafe_code)]
#![allow(
    rustdoc::private_intra_doc_links,
    reason = "the maps of the source are for --document-private-items"
)]

pub mod cli;
mod compose;
mod data;
pub mod delivery;
mod evidence;
mod git;
mod gossip;
mod image;
mod init;
mod kinds;
mod kube;
mod login;
pub mod mesh;
mod ops;
mod provision;
pub mod push;
mod shell_library;
mod signals;
mod site;
pub mod state;
pub mod store;
mod template;
#[doc(hidden)]
pub mod testing;
pub mod types;

pub use cli::commands::Push;
