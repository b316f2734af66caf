//! Builds container images on the controller, and copies their layers to machines.
//!
//! A release names its image by ID, and a machine has that image before it gets the release.

mod archive;
mod delivery;
mod engine;
mod error;
mod transfer;

use self::archive::ImageFiles;
pub(crate) use self::delivery::{Delivered, Delivery, Engines, Images, Lookup, Resolution};
use self::engine::Engine;
pub(crate) use self::error::ImageError;

type Result<T> = std::result::Result<T, ImageError>;
