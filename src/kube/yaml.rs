//! YAML for `kubectl apply -f -`.

pub(super) use crate::types::yaml::scalar;
pub use crate::types::yaml::{document, documents};
