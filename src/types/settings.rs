//! Intervals and limits of the site daemon.
//!
//! They are declared once per mesh in `[signals.settings]` and copied to every `site.toml` under the same keys. The
//! Kubernetes resources have no equivalent fields.

use std::net::{IpAddr, Ipv6Addr};
use std::time::Duration;

use serde::{Deserialize, Serialize};

/// One day.
const MAX_INTERVAL_MS: u32 = 24 * 60 * 60 * 1000;

/// Time after which a reading expires, in milliseconds.
pub const READING_TTL_MS: u64 = 120_000;

impl SettingsError {
    /// The keys involved. If two keys conflict, the declaration may contain only one of them.
    pub fn keys(&self) -> [&'static str; 2] {
        match self {
            Self::Range { key, .. } | Self::Outlives { key, .. } => [key, key],
            Self::Local { .. } => ["local_connections", "connections"],
            Self::Above { key, of, .. } => [key, of],
            Self::Share { key, .. } => [key, "connections"],
        }
    }
}

/// An invalid setting or combination of settings.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum SettingsError {
    #[error("{key} = {value} is not between {least} and {most}")]
    Range {
        key: &'static str,
        value: u64,
        least: u64,
        most: u64,
    },
    /// A timeout is longer than the period that contains it.
    #[error("{key} = {value} must not exceed {of} = {most}")]
    Above {
        key: &'static str,
        value: u64,
        of: &'static str,
        most: u64,
    },
    /// An interval is so long that readings expire before they are refreshed.
    #[error(
        "{key} = {value} must be less than {READING_TTL_MS}, or readings would expire before they are refreshed"
    )]
    Outlives { key: &'static str, value: u64 },
    /// A per-peer limit exceeds the connections available to all peers.
    #[error(
        "{key} = {value} exceeds the connections available to peers: connections = {all}, with {local} reserved for local clients"
    )]
    Share {
        key: &'static str,
        value: u64,
        all: u32,
        local: u32,
    },
    #[error(
        "local_connections = {local} must be less than connections = {all}, or peers cannot connect"
    )]
    Local { local: u32, all: u32 },
}

/// A duration in whole milliseconds, up to one day.
#[derive(
    Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, schemars::JsonSchema,
)]
#[serde(transparent)]
pub struct Milliseconds(u32);

impl Milliseconds {
    /// Converts to a [`Duration`].
    pub const fn duration(self) -> Duration {
        Duration::from_millis(self.0 as u64)
    }
}

macro_rules! settings {
    ($($(#[$doc:meta])* $key:ident: $type:ty = $default:expr, $bounds:expr;)*) => {
        /// The daemon's intervals and limits.
        #[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, schemars::JsonSchema)]
        #[serde(deny_unknown_fields, default)]
        pub struct Settings {
            $(
                $(#[$doc])*
                #[schemars(extend("minimum" = $bounds.0, "maximum" = $bounds.1))]
                pub $key: $type,
            )*
            /// Address to listen on. Default: all IPv6 and IPv4 addresses.
            pub listen: IpAddr,
            /// Allow peers at loopback, link-local, unspecified and cloud metadata addresses. Intended for tests on a
            /// single machine.
            pub special_addresses: bool,
        }

        impl Default for Settings {
            fn default() -> Self {
                Self {
                    $($key: $default,)*
                    listen: IpAddr::V6(Ipv6Addr::UNSPECIFIED),
                    special_addresses: false,
                }
            }
        }

        impl Settings {
            fn out_of_bounds(&self) -> Vec<SettingsError> {
                let mut errors = Vec::new();
                $(
                    let (least, most): (u32, u32) = $bounds;
                    let value = u64::from(self.$key.number());
                    if !(u64::from(least)..=u64::from(most)).contains(&value) {
                        errors.push(SettingsError::Range {
                            key: stringify!($key),
                            value,
                            least: least.into(),
                            most: most.into(),
                        });
                    }
                )*
                errors
            }
        }
    };
}

impl Settings {
    /// Checks that a daemon can run with these settings.
    pub fn check(&self) -> Result<(), SettingsError> {
        self.fatal_errors().into_iter().next().map_or(Ok(()), Err)
    }

    /// All errors that prevent a daemon from running.
    fn fatal_errors(&self) -> Vec<SettingsError> {
        let mut errors = self.out_of_bounds();
        if self.local_connections >= self.connections {
            let (local, all) = (self.local_connections, self.connections);
            errors.push(SettingsError::Local { local, all });
        }
        errors
    }

    /// Validates the settings for a declaration. Returns all errors that prevent a daemon from running or, if there are
    /// none, all inconsistencies. A manually configured daemon tolerates inconsistencies.
    pub fn undeclarable(&self) -> Vec<SettingsError> {
        let fatal_errors = self.fatal_errors();
        if fatal_errors.is_empty() {
            self.inconsistencies()
        } else {
            fatal_errors
        }
    }

    fn inconsistencies(&self) -> Vec<SettingsError> {
        let mut errors = Vec::new();
        let intervals = [
            ("poll_interval_ms", self.poll_interval_ms),
            ("scrape_interval_ms", self.scrape_interval_ms),
        ];
        for (key, interval) in intervals {
            let value = u64::from(interval.number());
            if value >= READING_TTL_MS {
                errors.push(SettingsError::Outlives { key, value });
            }
        }
        let parts = [
            (
                "poll_attempt_ms",
                self.poll_attempt_ms,
                "poll_total_ms",
                self.poll_total_ms,
            ),
            (
                "scrape_timeout_ms",
                self.scrape_timeout_ms,
                "scrape_interval_ms",
                self.scrape_interval_ms,
            ),
        ];
        for (key, part, of, whole) in parts {
            if part > whole {
                let (value, most) = (part.number().into(), whole.number().into());
                errors.push(SettingsError::Above {
                    key,
                    value,
                    of,
                    most,
                });
            }
        }
        let (all, local) = (self.connections, self.local_connections);
        let shares = [
            ("site_connections", self.site_connections),
            ("source_handshakes", self.source_handshakes),
        ];
        for (key, share) in shares {
            if share > all.saturating_sub(local) {
                let value = share.into();
                errors.push(SettingsError::Share {
                    key,
                    value,
                    all,
                    local,
                });
            }
        }
        errors
    }
}

trait Number {
    fn number(self) -> u32;
}

impl Number for u32 {
    fn number(self) -> u32 {
        self
    }
}

impl Number for Milliseconds {
    fn number(self) -> u32 {
        self.0
    }
}

/// Bounds for timeouts. Anything shorter would abort healthy network operations.
const TIMEOUT_RANGE: (u32, u32) = (100, MAX_INTERVAL_MS);

settings! {
    /// Interval between scrapes of the site's own providers. Default: 5 s.
    scrape_interval_ms: Milliseconds = Milliseconds(5_000), (100, MAX_INTERVAL_MS);
    /// Timeout for one scrape. Default: 4 s.
    scrape_timeout_ms: Milliseconds = Milliseconds(4_000), TIMEOUT_RANGE;
    /// Maximum size of a provider's response in bytes. Default: 8 MiB.
    scrape_bytes: u32 = 8 * 1024 * 1024, (1024, 64 * 1024 * 1024);
    /// Interval between polls of each peer. Default: 30 s.
    poll_interval_ms: Milliseconds = Milliseconds(30_000), (100, MAX_INTERVAL_MS);
    /// Number of peers polled concurrently. Default: 8.
    poll_parallel: u32 = 8, (1, 256);
    /// Maximum attempts per poll. Default: 3.
    poll_attempts: u32 = 3, (1, 16);
    /// Timeout for one poll attempt. Default: 5 s.
    poll_attempt_ms: Milliseconds = Milliseconds(5_000), TIMEOUT_RANGE;
    /// Timeout for a poll, including all attempts. Default: 10 s.
    poll_total_ms: Milliseconds = Milliseconds(10_000), TIMEOUT_RANGE;
    /// Maximum size of a peer's response in bytes. Default: 1 MiB.
    poll_bytes: u32 = 1024 * 1024, (1024, 64 * 1024 * 1024);
    /// Maximum open connections to the listener. Default: 256.
    connections: u32 = 256, (2, 65_536);
    /// Connections reserved for local clients, unavailable to peers and unidentified handshakes. Default: 8.
    local_connections: u32 = 8, (1, 65_535);
    /// Maximum connections per peer. Default: 8.
    site_connections: u32 = 8, (1, 65_535);
    /// Maximum concurrent TLS handshakes per source address (per /64 for IPv6). Default: 8.
    source_handshakes: u32 = 8, (1, 65_535);
    /// Timeout for a TLS handshake. Default: 3 s.
    handshake_ms: Milliseconds = Milliseconds(3_000), TIMEOUT_RANGE;
    /// Timeout for reading request headers. Default: 10 s.
    head_ms: Milliseconds = Milliseconds(10_000), TIMEOUT_RANGE;
    /// Timeout for a stalled write. Default: 10 s.
    write_ms: Milliseconds = Milliseconds(10_000), TIMEOUT_RANGE;
    /// Maximum lifetime of a connection. Default: 300 s.
    connection_ms: Milliseconds = Milliseconds(300_000), (1000, MAX_INTERVAL_MS);
    /// Total timeout for handling a gateway's report. Default: 5 s.
    ingest_ms: Milliseconds = Milliseconds(5_000), TIMEOUT_RANGE;
    /// Interval between checks for changed configuration files. Default: 2 s.
    reread_ms: Milliseconds = Milliseconds(2_000), (50, 60_000);
}

#[cfg(test)]
mod tests {
    use super::*;

    fn errors(change: impl FnOnce(&mut Settings)) -> Vec<String> {
        let mut settings = Settings::default();
        change(&mut settings);
        let errors = settings.undeclarable();
        errors.iter().map(ToString::to_string).collect()
    }

    #[test]
    fn default_settings_are_valid() {
        assert_eq!(errors(|_| ()), [""; 0]);
        assert_eq!(Settings::default().check(), Ok(()));
    }

    #[test]
    fn inconsistent_settings_are_all_reported_but_daemon_accepts_them() {
        let change = |settings: &mut Settings| {
            settings.poll_interval_ms = Milliseconds(120_000);
            settings.scrape_interval_ms = Milliseconds(600_000);
            settings.scrape_timeout_ms = Milliseconds(600_001);
            settings.poll_total_ms = Milliseconds(4_999);
            settings.site_connections = 249;
            settings.source_handshakes = 300;
        };
        insta::assert_snapshot!(errors(change).join("\n"), @"
        poll_interval_ms = 120000 must be less than 120000, or readings would expire before they are refreshed
        scrape_interval_ms = 600000 must be less than 120000, or readings would expire before they are refreshed
        poll_attempt_ms = 5000 must not exceed poll_total_ms = 4999
        scrape_timeout_ms = 600001 must not exceed scrape_interval_ms = 600000
        site_connections = 249 exceeds the connections available to peers: connections = 256, with 8 reserved for local clients
        source_handshakes = 300 exceeds the connections available to peers: connections = 256, with 8 reserved for local clients
        ");
        let mut settings = Settings::default();
        change(&mut settings);
        assert_eq!(settings.check(), Ok(()));
        assert_eq!(
            errors(|s| s.poll_interval_ms = Milliseconds(119_999)),
            [""; 0]
        );
        assert_eq!(errors(|s| s.site_connections = 248), [""; 0]);
    }

    #[test]
    fn daemon_rejects_out_of_range_settings() {
        let change = |settings: &mut Settings| {
            settings.handshake_ms = Milliseconds(1);
            settings.poll_parallel = 0;
            settings.local_connections = 256;
        };
        insta::assert_snapshot!(errors(change).join("\n"), @"
        poll_parallel = 0 is not between 1 and 256
        handshake_ms = 1 is not between 100 and 86400000
        local_connections = 256 must be less than connections = 256, or peers cannot connect
        ");
        let mut settings = Settings::default();
        change(&mut settings);
        assert!(settings.check().is_err());
    }
}
