//! Commands and their output.

mod account_warnings;
mod ansible_templates;
mod commands;
mod completions;
mod diff;
mod directories;
mod docs;
mod environments;
mod errors;
mod exec;
mod exec_input;
mod failure_reports;
mod generated_secrets;
mod graph;
mod hints;
mod json_output;
mod moved_data;
mod operator_identity;
mod project_source;
mod push;
mod push_notes;
mod schemas;
mod screens;
mod stale_checkouts;
mod undefined;
mod variables;
