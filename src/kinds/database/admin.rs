//! The login that administers a server over TCP.

use std::num::NonZeroU16;

use serde::{Deserialize, Serialize};

use super::DatabaseKind as _;
use crate::kinds::Provider;
use crate::kinds::name::{NameError, all, text};
use crate::types::SecretName;

text!(
    /// The user name of an admin login.
    AdminUser,
    "^.{1,128}$",
    "an admin user name must be 1 to 128 bytes without control characters",
    |text| all(text, 128, |b| !b.is_ascii_control())
);
text!(
    /// The host of an admin connection.
    AdminHost,
    "^[A-Za-z0-9_.:-]{1,253}$",
    "an admin host must be a host name or an IP address, without brackets or a port",
    |text| text.parse::<std::net::IpAddr>().is_ok()
        || all(text, 253, |b| b.is_ascii_alphanumeric()
            || b"_.-".contains(&b))
);

/// A login that manages accounts over TCP from the provider's machine.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, schemars::JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct AdminLogin {
    /// The user name.
    user: AdminUser,
    /// The entry of `[secrets]` that holds the password.
    secret: SecretName,
    /// The host. Default: the host that consumers connect to.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    host: Option<AdminHost>,
    /// The port. Default: the port that consumers connect to.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    port: Option<NonZeroU16>,
    /// Set to false for a server behind a proxy that ends TLS. Default: the provider's `tls`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    tls: Option<bool>,
}

impl AdminLogin {
    pub(super) fn user(&self) -> &str {
        self.user.as_str()
    }

    pub(super) fn secret(&self) -> &SecretName {
        &self.secret
    }

    pub(super) fn host(&self) -> Option<&str> {
        self.host.as_ref().map(AdminHost::as_str)
    }

    pub(super) fn tls(&self) -> Option<bool> {
        self.tls
    }

    pub(super) fn port(&self) -> Option<u16> {
        self.port.map(NonZeroU16::get)
    }
}

impl Provider {
    /// Whether `client` is set, and the `host` of `admin`. With the endpoint, these select the server of a load.
    pub(crate) fn client_and_admin_host(&self) -> (bool, Option<&str>) {
        let (client, admin) = match self {
            Self::Postgresql(kind) => (kind.client(), kind.admin()),
            Self::Mysql(kind) => (kind.client(), kind.admin()),
            Self::Redis(kind) => (kind.client(), kind.admin()),
            _ => (None, None),
        };
        (client.is_some(), admin.and_then(AdminLogin::host))
    }

    /// For a Redis server whose consumers use `tls` on `port`: the admin's port, and whether that has TLS.
    pub(crate) fn redis_admin_with_tls(&self, port: u16, tls: bool) -> Option<(u16, bool)> {
        let (Self::Redis(redis), true) = (self, tls) else {
            return None;
        };
        let admin = redis.admin()?;
        Some((admin.port().unwrap_or(port), admin.tls.unwrap_or(true)))
    }
}
