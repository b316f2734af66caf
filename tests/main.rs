//! Integration tests, laid out like `src/`. They share one binary, so that `support` compiles and links once.
#![allow(
    clippy::unwrap_used,
    clippy::expect_used,
    clippy::panic,
    clippy::indexing_slicing,
    clippy::print_stdout,
    clippy::print_stderr,
    clippy::cast_possible_truncation,
    clippy::cast_possible_wrap,
    reason = "tests panic to fail, and print diagnostics"
)]

#[macro_use]
mod support;

mod cli;
mod compose;
mod delivery;
mod evidence;
mod fuzz_corpus;
mod gossip;
mod kinds;
mod layers;
mod library;
mod mesh;
mod provision;
mod push;
mod signals;
mod site;
mod store;
mod upgrade;

// `fuzz_corpus` compiles the library's private receipt parser, which imports this module from the crate root.
use grid::testing::types;
