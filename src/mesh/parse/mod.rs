//! Reads the declaration's files and converts their TOML into the model, collecting all errors.

pub(super) mod consumption;
mod deserializer;
mod directory;
pub(super) mod environment;
pub(super) mod extensions;
mod file;
pub(super) mod headers;
pub(super) mod input;
pub(super) mod items;
pub(super) mod machine;
pub(super) mod misplaced_keys;
pub(super) mod names;
pub(super) mod provider_options;
mod provider_tls;
pub(super) mod raw;
pub(super) mod read_error;
pub(super) mod reader;
pub(super) mod service;
mod service_signals;
pub(super) mod signals;
pub(super) mod source;
mod special_file;
pub(super) mod strings;
pub(super) mod syntax;
mod syntax_hints;
pub(super) mod variables;
