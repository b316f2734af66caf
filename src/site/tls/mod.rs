//! Certificates, trust decisions and TLS configuration.

pub(super) mod credentials;
pub(super) mod identity;
pub(super) mod leaf;
pub(super) mod trust;
