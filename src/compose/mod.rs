//! Composition: a pure, deterministic function from the declaration and the stored state to a machine's bundle.
//!
//! The rules choose each machine's services, bindings and grant lists, and [`render`] turns the result into files.

mod application;
mod authorities;
pub(crate) mod backup;
mod chunk_lists;
pub(crate) mod container_data;
pub(crate) mod data_scripts;
pub mod environment;
mod error;
mod files;
pub(crate) mod firewall;
pub(crate) mod includes;
mod masking;
pub mod parts;
pub(crate) mod probe;
pub(crate) mod providers;
mod recorded_sources;
pub mod render;
pub(crate) mod replacements;
pub mod resources;
pub mod rules;
#[cfg(test)]
#[path = "tests/sample.rs"]
pub(crate) mod sample;
pub(crate) mod schedule;
mod serving;
pub mod site;
mod site_files;
pub mod sources;
mod supervisor;
pub(crate) mod swim;
pub mod templates;
pub(crate) mod tunnel;
pub mod validate;
mod variables;
mod versions;
mod watch;
mod web;
pub mod world;

pub(crate) use self::application::container::limits::Limits as ContainerLimits;
pub(crate) use self::versions::is_equivalent;
pub(crate) use self::versions::template_inputs::{reads_removed_secret, secrets_read_by};
pub(crate) use self::watch::urls::render_url;
pub(crate) use self::web::home_page_script;
pub(crate) use self::web::maintenance::depends_on_maintenance;
pub use error::ComposeError;
pub(crate) use recorded_sources::with_recorded;
pub use render::{Composer, Composition};
pub use world::World;
pub(crate) use world::is_uncertain;
