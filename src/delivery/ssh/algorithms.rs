//! Restricts libssh2 to the key exchanges, ciphers and MACs that `ssh` would offer.

use ssh2::{MethodType, Session};

use super::patterns::any_match;
use super::setting::{HostSettings, Setting};
use crate::delivery::error::DeliveryError;

/// Algorithms that libssh2 offers by default and OpenSSH does not.
const LEGACY: [&str; 6] = [
    "diffie-hellman-*-sha1",
    "*-cbc*",
    "arcfour*",
    "hmac-md5*",
    "hmac-ripemd*",
    "hmac-*-96",
];
/// Protocol extensions, which are announced in the key exchange list.
const EXTENSIONS: [&str; 2] = ["ext-info-*", "kex-strict-*"];

/// The configured algorithm lists, as written.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(super) struct Algorithms {
    kex: Option<String>,
    ciphers: Option<String>,
    macs: Option<String>,
}

impl Algorithms {
    pub(super) fn read(config: &HostSettings<'_>) -> Result<Self, DeliveryError> {
        let list = |keyword| config.of(keyword).map(Setting::word).transpose();
        Ok(Self {
            kex: list("kexalgorithms")?,
            ciphers: list("ciphers")?,
            macs: list("macs")?,
        })
    }

    /// Fails if a list permits nothing that libssh2 implements.
    pub(super) fn apply(&self, session: &Session) -> Result<(), DeliveryError> {
        for (method, keyword, list) in [
            (MethodType::Kex, "KexAlgorithms", &self.kex),
            (MethodType::CryptCs, "Ciphers", &self.ciphers),
            (MethodType::CryptSc, "Ciphers", &self.ciphers),
            (MethodType::MacCs, "MACs", &self.macs),
            (MethodType::MacSc, "MACs", &self.macs),
        ] {
            let is_extension = |name: &&str| any_match(EXTENSIONS, name);
            let mut names = session.supported_algs(method).unwrap_or_default();
            names.retain(|name| is_extension(name) || permits(list.as_deref(), name));
            if names.iter().all(is_extension)
                || session.method_pref(method, &names.join(",")).is_err()
            {
                return Err(DeliveryError::Unsupported {
                    feature: format!("any of the configured `{keyword}`"),
                });
            }
        }
        Ok(())
    }
}

fn permits(list: Option<&str>, name: &str) -> bool {
    let is_default = !any_match(LEGACY, name);
    let Some(list) = list else { return is_default };
    let is_listed = any_match(list.trim_start_matches(['+', '^', '-']).split(','), name);
    match list.chars().next() {
        Some('+' | '^') => is_default || is_listed,
        Some('-') => is_default && !is_listed,
        _ => is_listed,
    }
}
