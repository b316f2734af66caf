//! Fetches a machine's host keys for `grid trust`, without authenticating.

use std::time::Instant;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use ssh2::MethodType;

use super::config_files::ConfigFiles;
use super::host_key::{fingerprint, kind_of};
use super::{config, handshake, open_connection};
use crate::delivery::courier::Target;
use crate::delivery::error::DeliveryError;
use crate::delivery::openssh::OpenSsh;
use crate::delivery::receipt::Failure;
use crate::delivery::settings::CourierSettings;

/// Each key type needs its own connection, since a server presents one key per handshake.
const KINDS: [&str; 3] = [
    "ssh-ed25519",
    "ecdsa-sha2-nistp256,ecdsa-sha2-nistp384,ecdsa-sha2-nistp521",
    "rsa-sha2-512,rsa-sha2-256",
];

/// A host key that a machine presented.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct HostKey {
    /// The machine's name in known_hosts.
    pub name: String,
    /// The key type, such as `ssh-ed25519`.
    pub kind: String,
    /// `SHA256:` and its digest.
    pub fingerprint: String,
    /// The key in base64.
    pub key: String,
}

impl HostKey {
    /// The line of a known_hosts file.
    pub fn line(&self) -> String {
        format!("{} {} {}", self.name, self.kind, self.key)
    }
}

/// Fetches the machine's host keys, stopping at the one with the fingerprint `wanted`.
pub fn host_keys(
    target: &Target,
    settings: &CourierSettings,
    wanted: &str,
) -> Result<Vec<HostKey>, Failure> {
    scan(target, settings, &|key| key.fingerprint == wanted)
}

pub(in crate::delivery) fn preferred_host_key(
    target: &Target,
    settings: &CourierSettings,
) -> Option<HostKey> {
    scan(target, settings, &|_| true).ok()?.pop()
}

fn scan(
    target: &Target,
    settings: &CourierSettings,
    wanted: &dyn Fn(&HostKey) -> bool,
) -> Result<Vec<HostKey>, Failure> {
    match scan_with_libssh2(target, settings, wanted) {
        Err(error) if error.missing_feature().is_some() => scan_with_ssh(target, settings, wanted),
        result => Ok(result?),
    }
}

fn scan_with_ssh(
    target: &Target,
    settings: &CourierSettings,
    wanted: &dyn Fn(&HostKey) -> bool,
) -> Result<Vec<HostKey>, Failure> {
    let ssh = OpenSsh {
        settings: settings.clone(),
    };
    let (mut seen, mut refused) = (Vec::new(), None);
    for kinds in KINDS {
        match ssh.scan_host_key(&target.node, kinds) {
            Ok(line) => seen.extend(parse_line(&line)),
            Err(failure) => refused = refused.or(Some(failure)),
        }
        if seen.iter().any(wanted) {
            break;
        }
    }
    match refused {
        Some(failure) if seen.is_empty() => Err(failure),
        _ => Ok(seen),
    }
}

fn parse_line(line: &str) -> Option<HostKey> {
    let mut words = line.split_whitespace().map(str::to_owned);
    let (name, kind, key) = (words.next()?, words.next()?, words.next()?);
    Some(HostKey {
        name,
        kind,
        fingerprint: fingerprint(&STANDARD.decode(&key).ok()?),
        key,
    })
}

fn scan_with_libssh2(
    target: &Target,
    settings: &CourierSettings,
    wanted: &dyn Fn(&HostKey) -> bool,
) -> Result<Vec<HostKey>, DeliveryError> {
    let config = ConfigFiles::read(settings.home.as_deref())?;
    let route = config::route(target, &config, settings)?;
    let mut seen: Vec<HostKey> = Vec::new();
    let mut refused = None;
    for kinds in KINDS {
        let deadline = Instant::now() + settings.timeout;
        let mut connection = open_connection(&route, settings, deadline)?;
        if connection
            .session
            .method_pref(MethodType::HostKey, kinds)
            .is_err()
        {
            continue;
        }
        // The handshake fails if the server has no key of this type.
        if let Err(error) = handshake(&mut connection, &route, deadline) {
            refused = Some(error);
            if Instant::now() < deadline {
                continue;
            } else {
                break;
            }
        }
        let Some((key, _)) = connection.session.host_key() else {
            continue;
        };
        let key = HostKey {
            name: route.known_as(),
            kind: kind_of(key),
            fingerprint: fingerprint(key),
            key: STANDARD.encode(key),
        };
        let is_wanted = wanted(&key);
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
