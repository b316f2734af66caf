//! Credentials and timeouts for etcd, from the environment.

use std::fs::File;
use std::io::Read as _;
use std::ops::RangeInclusive;
use std::time::Duration;

use tonic::transport::{Certificate, ClientTlsConfig, Identity};
use zeroize::Zeroizing;

use crate::store::variables;
use crate::types::{EtcdUrl, Secret};

const MAX_PEM_BYTES: u64 = 1024 * 1024;
const PEM_MARKER: &str = "-----BEGIN ";
const DEFAULT_TIMEOUT_SECONDS: u32 = 20;
const DEFAULT_LEASE_SECONDS: u32 = 30;
const SECONDS: RangeInclusive<u32> = 2..=3600;

pub(super) struct Settings {
    pub tls: Option<ClientTlsConfig>,
    pub login: Option<(String, Secret)>,
    /// The deadline of one request, including retries on other members.
    pub timeout: Duration,
    pub lease_seconds: u32,
}

impl Settings {
    pub fn from_env(url: &EtcdUrl) -> Result<Self, String> {
        let login = match (variable("GRID_ETCD_USER"), variable("GRID_ETCD_PASSWORD")) {
            (Some(user), Some(password)) => Some((user, Secret::new(password))),
            (None, None) => None,
            _ => {
                return Err(
                    "$GRID_ETCD_USER and $GRID_ETCD_PASSWORD must be set together".to_owned(),
                );
            }
        };
        if login.is_some()
            && !url.tls
            && !url.endpoints.iter().all(|endpoint| endpoint.is_loopback())
        {
            return Err(
                "etcd:// would send $GRID_ETCD_PASSWORD unencrypted; use etcds://".to_owned(),
            );
        }
        Ok(Self {
            tls: url.tls.then(tls).transpose()?,
            login,
            timeout: Duration::from_secs(
                seconds("GRID_ETCD_TIMEOUT", DEFAULT_TIMEOUT_SECONDS)?.into(),
            ),
            lease_seconds: seconds("GRID_ETCD_LEASE", DEFAULT_LEASE_SECONDS)?,
        })
    }
}

/// An empty value counts as unset, because CI systems often export empty variables.
fn variable(name: &str) -> Option<String> {
    let value = std::env::var_os(name).filter(|value| !value.is_empty())?;
    Some(value.to_string_lossy().into_owned())
}

fn seconds(name: &str, default: u32) -> Result<u32, String> {
    variable(name).map_or(Ok(default), |text| variables::seconds(name, &text, SECONDS))
}

fn tls() -> Result<ClientTlsConfig, String> {
    let config = match pem("GRID_ETCD_CACERT")? {
        Some(ca) => ClientTlsConfig::new().ca_certificate(Certificate::from_pem(ca.as_bytes())),
        None => ClientTlsConfig::new().with_native_roots(),
    };
    match (pem("GRID_ETCD_CERT")?, pem("GRID_ETCD_KEY")?) {
        (Some(certificate), Some(key)) => {
            Ok(config.identity(Identity::from_pem(certificate.as_bytes(), key.as_bytes())))
        }
        (None, None) => Ok(config),
        _ => Err("$GRID_ETCD_CERT and $GRID_ETCD_KEY must be set together".to_owned()),
    }
}

/// The PEM text in a variable or in the file that it names. Errors omit the value, which may be a malformed key.
fn pem(name: &str) -> Result<Option<Zeroizing<String>>, String> {
    let Some(value) = variable(name).map(Zeroizing::new) else {
        return Ok(None);
    };
    if value.contains(PEM_MARKER) {
        return Ok(Some(value));
    }
    let mut text = Zeroizing::new(String::new());
    File::open(value.as_str())
        .and_then(|file| file.take(MAX_PEM_BYTES).read_to_string(&mut text))
        .map_err(|error| format!("failed to read the file named by ${name}: {error}"))?;
    if text.contains(PEM_MARKER) {
        Ok(Some(text))
    } else {
        Err(format!("the file named by ${name} is not in PEM format"))
    }
}
