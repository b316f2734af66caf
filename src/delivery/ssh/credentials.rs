//! Detects credentials that only the system's `ssh` can use.

use std::path::{Path, PathBuf};

use super::agent::public;
use super::host_key::kind_of;
use super::route::Route;
use super::setting::HostSettings;

/// Describes the user certificate that `ssh` would offer, if any.
pub(super) fn certificate(route: &Route, config: &HostSettings<'_>) -> Option<String> {
    if let Some(setting) = config.of("certificatefile") {
        return Some(format!(
            "user certificates (`CertificateFile` in {})",
            setting.file
        ));
    }
    route.identities.iter().find_map(|key| {
        let mut path = key.clone().into_os_string();
        path.push("-cert.pub");
        let path = PathBuf::from(path);
        path.exists()
            .then(|| format!("user certificates ({})", path.display()))
    })
}

/// Describes the hardware key that `ssh` would offer, if any.
pub(super) fn hardware_key(
    route: &Route,
    config: &HostSettings<'_>,
    home: Option<&Path>,
) -> Option<String> {
    let provider = config.of("pkcs11provider");
    if let Some(setting) =
        provider.filter(|setting| setting.word().is_ok_and(|word| word != "none"))
    {
        return Some(format!("`PKCS11Provider` ({})", setting.file));
    }
    let defaults = home.filter(|_| !route.identities_named).into_iter();
    let defaults = defaults
        .flat_map(|home| [".ssh/id_ecdsa_sk", ".ssh/id_ed25519_sk"].map(|name| home.join(name)));
    let mut keys = route.identities.iter().cloned().chain(defaults);
    let key = keys.find(|key| public(key).is_some_and(|blob| kind_of(&blob).starts_with("sk-")))?;
    Some(format!("security keys ({})", key.display()))
}

/// The enabled non-interactive authentication methods that libssh2 lacks, by their protocol names.
pub(super) fn other_methods(config: &HostSettings<'_>) -> Vec<&'static str> {
    let is_enabled = |keyword| {
        let word = config.of(keyword).and_then(|setting| setting.word().ok());
        word.is_some_and(|word| matches!(word.to_lowercase().as_str(), "yes" | "true"))
    };
    [
        ("gssapiauthentication", "gssapi-with-mic"),
        ("hostbasedauthentication", "hostbased"),
    ]
    .into_iter()
    .filter_map(|(keyword, method)| is_enabled(keyword).then_some(method))
    .collect()
}
