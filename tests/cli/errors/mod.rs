//! Errors and warnings, with their causes and hints.

mod accounts;
mod arguments;
mod exported;
mod forget;
mod holds;
mod lint;
mod machines;
mod pushes;
mod secrets;
mod store;
mod templates;

use crate::support::{Seen, told};

/// What is said to do next.
fn next(seen: &[Seen]) -> String {
    let all = told(seen);
    let is_told = |line: &&str| line.starts_with("$ ") || line.starts_with("! next: ");
    all.lines().filter(is_told).collect::<Vec<_>>().join("\n")
}
