//! Operations behind the commands: they read the store, git and source files, and return results without printing.

pub(crate) mod accounts;
pub(crate) mod background;
pub(crate) mod backup;
pub(crate) mod connect;
pub(crate) mod data;
pub(crate) mod diff;
pub(crate) mod exec;
pub(crate) mod failure;
pub(crate) mod forget;
pub(crate) mod git;
pub(crate) mod identities;
pub(crate) mod known_hosts;
pub(crate) mod layout;
pub(crate) mod lint;
pub(crate) mod maintenance;
pub(crate) mod persist;
pub(crate) mod private_sources;
pub(crate) mod processes;
pub(crate) mod push;
pub(crate) mod ranking;
pub(crate) mod reports;
pub(crate) mod restart;
pub(crate) mod restore;
pub(crate) mod rollback;
pub(crate) mod run;
pub(crate) mod secrets;
pub(crate) mod server_logs;
pub(crate) mod site_service;
pub(crate) mod sites;
pub(crate) mod sources;
pub(crate) mod status;
pub(crate) mod store;
pub(crate) mod swim_keys;
pub(crate) mod unfetched;

pub(crate) use crate::types::text;
