//! Commands and their output.

mod account_warnings;
mod commands;
mod completions;
mod docs;
mod errors;
mod failure_reports;
mod hints;
mod json_output;
mod operator_identity;
mod push;
mod push_notes;
mod schemas;
mod screens;
mod stale_checkouts;
