//! Composition: a pure, deterministic function from the declaration and the stored state to a machine's bundle.
//!
//! The rules choose each machine's services, bindings and grant lists, and [`render`] turns the result into files.

pub mod bindings;
pub mod bundle;
pub mod environment;
mod error;
mod file_list;
mod files;
pub mod former;
pub mod goes_on;
pub mod grants;
pub mod identities;
pub mod location;
pub mod manifest;
pub mod other_kind;
pub mod parts;
pub mod release;
pub mod render;
pub mod resources;
#[cfg(test)]
pub(crate) mod sample;
pub mod sent;
pub mod services;
pub mod shut_out;
pub mod site;
pub mod sources;
pub mod templates;
pub mod trial;
pub mod unwell;
pub mod uses;
pub mod world;

pub use error::ComposeError;
pub use file_list::FileList;
pub use release::Release;
pub use render::{Composer, Composition};
pub use world::World;
