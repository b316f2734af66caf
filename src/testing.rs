//! What the tests, benchmarks and fuzz targets use. Nothing here is promised.
#![allow(missing_docs, reason = "the module is hidden")]

pub mod template {
    pub use crate::template::engine::engine;
}
