//! The changes that TLS makes to a kind's port and bindings.

use super::kind::{Binding, Value};
use crate::types::Secret;

/// How a kind's connections differ under TLS.
pub(super) struct TlsProfile {
    pub default_port: u16,
    /// Rewrites a plaintext binding, to which `certificates` has already been added if declared.
    pub adapt: fn(&mut Binding),
}

/// Rewrites the `uri` entry and the variables that are set to it.
pub(super) fn rewrite_uri(binding: &mut Binding, rewrite: fn(&str) -> String) {
    let uri = binding.entries.iter().find(|entry| entry.name == "uri");
    let Some(old) = uri.map(|entry| entry.value.clone()) else {
        return;
    };
    for entry in binding.entries.iter_mut().chain(&mut binding.env) {
        if entry.value == old {
            entry.value = Value::Secret(Secret::new(rewrite(old.expose())));
        }
    }
}
