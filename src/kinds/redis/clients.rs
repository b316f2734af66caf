//! The keys, channels and URL that each Redis client needs, selected by the consumer option `client`.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::kinds::database::url::{UrlForm, declared_ca_file};
use crate::kinds::{Connection, Entry, TlsDialect};

/// A library or framework that uses Redis.
#[derive(
    Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, JsonSchema,
)]
#[serde(rename_all = "kebab-case")]
pub(super) enum RedisClient {
    /// BullMQ. Shares the keys `bull:*`.
    Bullmq,
    /// Celery. Shares all channels, and all keys that do not start with `MESH:`.
    Celery,
    /// Django's cache. Shares the keys that start with `:`.
    Django,
    /// The npm package `ioredis`, with the consumer's prefix.
    Ioredis,
    /// The Python package `redis`, with the consumer's prefix.
    RedisPy,
    /// RQ. Shares the keys and channels `rq:*`.
    Rq,
    /// Sidekiq. Shares all keys that do not start with `MESH:`.
    Sidekiq,
}

/// The keys that a client uses when it is given no prefix.
#[derive(Clone, Copy)]
pub(super) enum Keys {
    None,
    Pattern(&'static str),
    /// The client's keys have no common prefix.
    OutsideMesh,
}

/// The way that a client learns of a private CA.
#[derive(Clone, Copy)]
enum Trust {
    RedisPyQuery,
    Variable(&'static str),
}

pub(super) struct Profile {
    pub keys: Keys,
    pub channels: Option<&'static str>,
    trust: Trust,
}

impl RedisClient {
    pub(super) const fn job_framework(self) -> Option<&'static str> {
        match self {
            Self::Bullmq => Some("BullMQ"),
            Self::Celery => Some("Celery"),
            Self::Rq => Some("RQ"),
            Self::Sidekiq => Some("Sidekiq"),
            Self::Django | Self::Ioredis | Self::RedisPy => None,
        }
    }

    pub(super) const fn profile(self) -> Profile {
        const NODE: Trust = Trust::Variable("NODE_EXTRA_CA_CERTS");
        let (keys, channels, trust) = match self {
            Self::Bullmq => (Keys::Pattern("bull:*"), None, NODE),
            // Redis matches the pattern of PSUBSCRIBE literally, and Celery's patterns vary.
            Self::Celery => (Keys::OutsideMesh, Some("*"), Trust::RedisPyQuery),
            Self::Django => (Keys::Pattern(":*"), None, Trust::RedisPyQuery),
            Self::Ioredis => (Keys::None, None, NODE),
            Self::RedisPy => (Keys::None, None, Trust::RedisPyQuery),
            Self::Rq => (Keys::Pattern("rq:*"), Some("rq:*"), Trust::RedisPyQuery),
            Self::Sidekiq => (Keys::OutsideMesh, None, Trust::Variable("SSL_CERT_FILE")),
        };
        Profile {
            keys,
            channels,
            trust,
        }
    }
}

impl Keys {
    pub(super) fn patterns(self, mesh: &str) -> Vec<String> {
        match self {
            Self::None => Vec::new(),
            Self::Pattern(pattern) => vec![pattern.to_owned()],
            Self::OutsideMesh => all_except(&format!("{mesh}:")),
        }
    }
}

/// Patterns for every key that does not start with `prefix`. An ACL cannot deny a pattern.
fn all_except(prefix: &str) -> Vec<String> {
    let mut patterns = Vec::new();
    let mut start = String::new();
    for next in prefix.chars() {
        patterns.push(format!("{start}[^{next}]*"));
        patterns.extend((!start.is_empty()).then(|| start.clone()));
        start.push(next);
    }
    patterns
}

impl Profile {
    pub(super) fn tls_dialect(&self) -> TlsDialect {
        match self.trust {
            Trust::RedisPyQuery => TlsDialect::RedisPy,
            Trust::Variable(_) => TlsDialect::SchemeOnly,
        }
    }

    /// Makes the client verify the server, through its URL or a variable.
    pub(super) fn verify(&self, form: UrlForm, env: &mut Vec<Entry>, to: &Connection) -> UrlForm {
        let ca_file = declared_ca_file(to);
        match self.trust {
            Trust::RedisPyQuery => form
                .with("ssl_cert_reqs", "required")
                .with("ssl_check_hostname", "true")
                .with("ssl_ca_certs", ca_file.unwrap_or_default()),
            Trust::Variable(name) => {
                env.extend(ca_file.map(|path| Entry::plain(name, path)));
                form
            }
        }
    }

    /// Describes the access beyond the consumer's prefix.
    pub(super) fn shared(&self, keys: Keys, mesh: &str) -> Option<String> {
        let keys = match keys {
            Keys::None => None,
            Keys::Pattern(pattern) => Some(format!("the keys `{pattern}`")),
            Keys::OutsideMesh => Some(format!("all keys that do not start with `{mesh}:`")),
        };
        let channels = self.channels.map(|pattern| match pattern {
            "*" => "all channels".to_owned(),
            _ => format!("the channels `{pattern}`"),
        });
        let parts: Vec<_> = keys.into_iter().chain(channels).collect();
        (!parts.is_empty()).then(|| parts.join(" and "))
    }
}
