//! Builds container images on the controller, and copies their layers to machines.

mod archive;
mod engine;
mod transfer;

pub(crate) use self::archive::ImageFiles;
pub(crate) use self::engine::Engine;
pub(crate) use self::transfer::Transfer;

/// An error is a complete message.
type Result<T> = std::result::Result<T, String>;
