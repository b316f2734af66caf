//! Commands and their output.

mod account_warnings;
mod commands;
mod completions;
mod docs;
mod errors;
mod failure_reports;
mod hints;
mod json_output;
mod push;
mod schemas;
mod screens;
