//! Which keys a machine shows, for `grid trust`: nobody logs in.

use std::time::Instant;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use ssh2::MethodType;

use super::super::courier::Target;
use super::super::error::DeliveryError;
use super::super::openssh::OpenSsh;
use super::super::receipt::Failure;
use super::super::settings::CourierSettings;
use super::config_files::ConfigFiles;
use super::host_key::{fingerprint, kind_of};
use super::{config, shake_hands, wire};

/// What is asked for, one connection each: a machine shows one key at a time.
const KINDS: [&str; 3] = [
    "ssh-ed25519",
    "ecdsa-sha2-nistp256,ecdsa-sha2-nistp384,ecdsa-sha2-nistp521",
    "rsa-sha2-512,rsa-sha2-256",
];

/// A key that a machine showed.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SeenKey {
    /// As a known_hosts file names the machine.
    pub name: String,
    /// Its kind, like `ssh-ed25519`.
    pub kind: String,
    /// `SHA256:` and its digest.
    pub fingerprint: String,
    /// The key in base64.
    pub key: String,
}

impl SeenKey {
    /// The line of a known_hosts file.
    #[must_use]
    pub fn line(&self) -> String {
        format!("{} {} {}", self.name, self.kind, self.key)
    }
}

/// The keys that a machine shows, until `wanted` is among them.
///
/// # Errors
/// When it is not reached, or shows none.
pub fn host_keys(
    target: &Target,
    settings: &CourierSettings,
    wanted: &str,
) -> Result<Vec<SeenKey>, Failure> {
    match scan_with_libssh2(target, settings, wanted) {
        Err(error) if error.missing_feature().is_some() => scan_with_ssh(target, settings, wanted),
        result => Ok(result?),
    }
}

fn scan_with_ssh(
    target: &Target,
    settings: &CourierSettings,
    wanted: &str,
) -> Result<Vec<SeenKey>, Failure> {
    let ssh = OpenSsh {
        settings: settings.clone(),
    };
    let (mut seen, mut refused) = (Vec::new(), None);
    for kinds in KINDS {
        match ssh.scan_host_key(&target.node, kinds) {
            Ok(line) => seen.extend(parse_line(&line)),
            Err(failure) => refused = refused.or(Some(failure)),
        }
        if seen.iter().any(|key| key.fingerprint == wanted) {
            break;
        }
    }
    match refused {
        Some(failure) if seen.is_empty() => Err(failure),
        _ => Ok(seen),
    }
}

fn parse_line(line: &str) -> Option<SeenKey> {
    let mut words = line.split_whitespace().map(str::to_owned);
    let (name, kind, key) = (words.next()?, words.next()?, words.next()?);
    Some(SeenKey {
        name,
        kind,
        fingerprint: fingerprint(&STANDARD.decode(&key).ok()?),
        key,
    })
}

fn scan_with_libssh2(
    target: &Target,
    settings: &CourierSettings,
    wanted: &str,
) -> Result<Vec<SeenKey>, DeliveryError> {
    let config = ConfigFiles::read(settings.home.as_deref())?;
    let route = config::route(target, &config, settings)?;
    let mut seen: Vec<SeenKey> = Vec::new();
    let mut refused = None;
    for kinds in KINDS {
        let deadline = Instant::now() + settings.timeout;
        let mut wire = wire(&route, settings, deadline)?;
        if wire
            .session
            .method_pref(MethodType::HostKey, kinds)
            .is_err()
        {
            continue;
        }
        // A machine without a key of this kind breaks off.
        if let Err(error) = shake_hands(&mut wire, &route, deadline) {
            refused = Some(error);
            continue;
        }
        let Some((key, _)) = wire.session.host_key() else {
            continue;
        };
        let key = SeenKey {
            name: route.known_as(),
            kind: kind_of(key),
            fingerprint: fingerprint(key),
            key: STANDARD.encode(key),
        };
        let is_wanted = key.fingerprint == wanted;
        if !seen.contains(&key) {
            seen.push(key);
        }
        if is_wanted {
            break;
        }
    }
    match refused {
        Some(error) if seen.is_empty() => Err(error),
        _ => Ok(seen),
    }
}
