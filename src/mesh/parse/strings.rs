//! Validated string values of the declaration.
//!
//! These values end up in shell commands, the receive script's lists, URIs and the operator's terminal. Validation uses
//! allowlists, so unanticipated characters are rejected.

use std::net::Ipv6Addr;
use std::str::FromStr as _;
use std::time::Duration;

use super::read_error::quoted;
use crate::kinds::UserName;
use crate::mesh::model::{FileMode, Owner};
use crate::types::crypto::AgeRecipient;
use crate::types::{
    Digest, GATEWAY_PORT, MetricName, NodeName, PeerTrust, ScrapeUrl, Seed, SeedError, SignalMode,
    StoreUrl, Tag,
};

macro_rules! text {
    ($(#[doc = $doc:literal])* $name:ident($inner:ty), $expecting:literal, $method:ident, $parse:path, $schema:tt) => {
        $(#[doc = $doc])*
        #[derive(Debug, Clone, PartialEq, Eq)]
        pub(crate) struct $name(pub $inner);

        impl<'de> serde::Deserialize<'de> for $name {
            fn deserialize<D: serde::Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
                struct Text;
                impl serde::de::Visitor<'_> for Text {
                    type Value = $name;
                    fn expecting(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                        f.write_str($expecting)
                    }
                    fn visit_str<E: serde::de::Error>(self, text: &str) -> Result<$name, E> {
                        $parse(text).map($name).map_err(E::custom)
                    }
                }
                deserializer.$method(Text)
            }
        }

        crate::types::inline_schema!($name, $schema);
    };
}

text!(
    /// A host name or IP address (IPv6 without brackets).
    Host(String),
    "a host name or an address, in quotes",
    deserialize_str,
    host,
    { "type": "string", "minLength": 1, "maxLength": 253 }
);
text!(
    /// An SSH user name.
    Login(String),
    "a user name, in quotes",
    deserialize_str,
    login,
    { "type": "string", "minLength": 1, "maxLength": 255 }
);
text!(
    /// The reason for a hold.
    Reason(String),
    "a reason, in quotes",
    deserialize_str,
    reason,
    { "type": "string", "minLength": 1, "maxLength": 200 }
);
text!(
    /// The first day on which a hold is over.
    Day(jiff::civil::Date),
    "a date like 2026-12-01",
    deserialize_any, // Also accepts TOML's date type.
    day,
    { "type": "string", "format": "date" }
);
text!(
    /// The timeout of a step.
    Limit(Duration),
    "a duration in quotes, like \"30s\" or \"2m\"",
    deserialize_str,
    limit,
    { "type": "string", "pattern": "^([0-9]{1,4}[hms])+$" }
);
text!(
    /// The timeout of a scheduled run.
    JobLimit(Duration),
    "a duration in quotes, like \"30m\" or \"2h\"",
    deserialize_str,
    job_limit,
    { "type": "string", "pattern": "^([0-9]{1,4}[hms])+$" }
);
text!(
    /// Permission bits.
    Mode(FileMode),
    "octal digits in quotes, like \"0640\"",
    deserialize_str,
    mode,
    { "type": "string", "pattern": "^0?[0-7]{3,4}$" }
);
text!(
    OwnerAndGroup(Owner),
    "`user` or `user:group`, in quotes",
    deserialize_str,
    owner,
    { "type": "string", "pattern": "^[A-Za-z0-9_.][A-Za-z0-9_.-]{0,31}(:[A-Za-z0-9_.][A-Za-z0-9_.-]{0,31})?$" }
);
text!(
    /// A user of a machine.
    User(UserName),
    "a user name, in quotes",
    deserialize_str,
    user,
    { "type": "string", "pattern": "^[A-Za-z0-9_.][A-Za-z0-9_.-]{0,31}$" }
);
text!(
    /// The name of an environment variable.
    Variable(String),
    "an environment variable name, in quotes",
    deserialize_str,
    variable,
    { "type": "string", "pattern": "^[A-Za-z_][A-Za-z0-9_]*$" }
);
text!(
    /// The URL of a shared store, or `None` for the embedded store.
    Store(Option<StoreUrl>),
    "\"sled\" or a URL for S3 or etcd",
    deserialize_str,
    store,
    { "type": "string", "pattern": "^(sled|s3://[A-Za-z0-9._/-]+|etcds?://[^/@]+/[A-Za-z0-9._/-]+)$" }
);
text!(
    /// The transport of signals between sites.
    Transport(SignalMode),
    "\"gossip\" or \"poll\"",
    deserialize_str,
    SignalMode::from_str,
    { "type": "string", "enum": ["gossip", "poll"] }
);
text!(
    /// The authentication method between sites.
    Trust(PeerTrust),
    "\"pin\" or \"spiffe\"",
    deserialize_str,
    PeerTrust::from_str,
    { "type": "string", "enum": ["pin", "spiffe"] }
);
text!(
    /// The SHA-256 of a certificate.
    Pin(Digest),
    "64 hexadecimal digits, in quotes",
    deserialize_str,
    pin,
    { "type": "string", "pattern": "^([0-9A-Fa-f]{2}:?){31}[0-9A-Fa-f]{2}$" }
);
text!(
    /// A provider's metrics URL, or a path on the port of its `web`.
    Metrics(MetricsSource),
    "a URL in quotes, like \"http://127.0.0.1:15692/metrics\"",
    deserialize_str,
    metrics,
    { "type": "string", "pattern": "^(https?:/)?/" }
);

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum MetricsSource {
    Url(ScrapeUrl),
    Path(String),
}

fn metrics(text: &str) -> Result<MetricsSource, impl std::fmt::Display> {
    if text.starts_with('/') {
        Ok(MetricsSource::Path(text.to_owned()))
    } else {
        ScrapeUrl::new(text).map(MetricsSource::Url)
    }
}

text!(
    /// The exact name of a metric.
    Metric(MetricName),
    "the name of a metric, in quotes",
    deserialize_str,
    MetricName::new,
    { "type": "string", "pattern": "^[a-zA-Z_:][a-zA-Z0-9_:]*$", "maxLength": 256 }
);
text!(
    /// A gateway address.
    Address(Seed),
    "a host and port, in quotes",
    deserialize_str,
    address,
    { "type": "string", "minLength": 1, "maxLength": 260 }
);
text!(
    /// The grid versions allowed to push the mesh.
    Versions(semver::VersionReq),
    "a version requirement in quotes, like \">=0.1\"",
    deserialize_str,
    versions,
    { "type": "string" }
);
text!(
    /// A machine name or `@tag`.
    Machines(MachinesRef),
    "a machine name or \"@tag\"",
    deserialize_str,
    machines,
    { "type": "string", "pattern": "^@?[a-z0-9]([-a-z0-9]*[a-z0-9])?$", "maxLength": 64 }
);
text!(
    /// An age public key.
    AgeKey(String),
    "an age public key, in quotes",
    deserialize_str,
    age_key,
    { "type": "string", "pattern": "^age1[a-z0-9]+$" }
);
text!(
    /// A path on the controller.
    LocalPath(String),
    "a path, in quotes",
    deserialize_str,
    local_path,
    { "type": "string", "minLength": 1, "maxLength": 4096 }
);

/// One machine, or all machines with a tag.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum MachinesRef {
    Node(NodeName),
    Tag(Tag),
}

impl MachinesRef {
    pub(crate) fn parse(text: &str) -> Result<Self, String> {
        machines(text)
    }
}

/// In bytes, per RFC 1123.
const MAX_HOST_LEN: usize = 253;
/// In bytes.
const MAX_LOGIN_LEN: usize = 255;
/// In characters.
const MAX_REASON_LEN: usize = 200;
/// The maximum timeout of a step, in seconds.
const MAX_TIMEOUT: u64 = 3600;

fn user(text: &str) -> Result<UserName, String> {
    UserName::parse(text).ok_or_else(|| {
        "a user name must be 1 to 32 letters, digits, dots, dashes or underscores".into()
    })
}

pub(crate) fn host(text: &str) -> Result<String, String> {
    if text.is_empty() {
        return Err("must not be empty; omit the key to use the default".into());
    }
    if text.len() > MAX_HOST_LEN {
        return Err(format!("must be at most {MAX_HOST_LEN} characters"));
    }
    if text.contains("://") {
        return Err("expected a host name or IP address, without a scheme or port".into());
    }
    if text.contains('[') || text.contains(']') {
        return Err("write the IPv6 address without brackets".into());
    }
    if text.contains('@') {
        return Err("set the user name with `user`, not in the address".into());
    }
    if text.starts_with('-') {
        return Err("a host name must not start with a dash".into());
    }
    let plain = |text: &str| {
        text.bytes()
            .all(|b| b.is_ascii_alphanumeric() || matches!(b, b'.' | b'-' | b'_'))
    };
    if text.contains(':') {
        let (address, zone) = text.split_once('%').unwrap_or((text, "0"));
        if Ipv6Addr::from_str(address).is_ok() && plain(zone) && !zone.is_empty() {
            return Ok(text.to_owned());
        }
        if text.matches(':').count() == 1 {
            return Err("set the port with `port`, not in the address".into());
        }
        return Err("invalid IPv6 address".into());
    }
    if !plain(text) {
        return Err(
            "a host name may contain only letters, digits, dots, hyphens and underscores".into(),
        );
    }
    Ok(text.to_owned())
}

pub(crate) fn login(text: &str) -> Result<String, String> {
    if text.is_empty() || text.len() > MAX_LOGIN_LEN {
        return Err(format!(
            "a user name must be 1 to {MAX_LOGIN_LEN} characters"
        ));
    }
    if text.starts_with('-') {
        return Err("a user name must not start with a dash".into());
    }
    let allowed =
        |c: char| c.is_alphanumeric() || matches!(c, '.' | '-' | '_' | '@' | '\\' | '+' | '$');
    match text.chars().find(|c| !allowed(*c)) {
        Some(c) => Err(format!("a user name must not contain {c:?}")),
        None => Ok(text.to_owned()),
    }
}

/// Validates the reason for a hold.
pub fn reason(text: &str) -> Result<String, String> {
    if text.trim().is_empty() {
        return Err("the text must not be empty".into());
    }
    if text.chars().count() > MAX_REASON_LEN {
        return Err(format!(
            "the text must be at most {MAX_REASON_LEN} characters"
        ));
    }
    if text.chars().any(char::is_control) {
        return Err("the text must be one line without control characters".into());
    }
    Ok(text.to_owned())
}

fn day(text: &str) -> Result<jiff::civil::Date, String> {
    let invalid = || "expected a date like 2026-12-01".to_owned();
    if text.len() != "2026-12-01".len() {
        return Err(invalid());
    }
    text.parse().map_err(|_| invalid())
}

fn limit(text: &str) -> Result<Duration, String> {
    let limit = crate::types::duration::parse(text)
        .ok_or("expected a duration like \"30s\", \"2m\" or \"1h\"")?;
    Some(limit)
        .filter(|limit| (1..=MAX_TIMEOUT).contains(&limit.as_secs()))
        .ok_or_else(|| "a timeout must be between \"1s\" and \"60m\"".into())
}

fn job_limit(text: &str) -> Result<Duration, String> {
    let limit = crate::types::duration::parse(text)
        .filter(|limit| (1..=7 * 24 * 3600).contains(&limit.as_secs()));
    limit.ok_or_else(|| "expected a duration from \"1s\" to \"168h\"".into())
}

fn mode(text: &str) -> Result<FileMode, String> {
    FileMode::parse(text).ok_or_else(|| "expected an octal mode like \"0640\"".into())
}

fn owner(text: &str) -> Result<Owner, String> {
    Owner::parse(text).ok_or_else(|| {
        "expected `user` or `user:group`, using only letters, digits, `.`, `_` and `-`".into()
    })
}

pub(super) fn variable(text: &str) -> Result<String, String> {
    let head = text
        .bytes()
        .next()
        .is_some_and(|b| b.is_ascii_alphabetic() || b == b'_');
    if head && text.bytes().all(|b| b.is_ascii_alphanumeric() || b == b'_') {
        Ok(text.to_owned())
    } else {
        Err("a variable name must consist of letters, digits and underscores, and not start with a digit".into())
    }
}

fn store(text: &str) -> Result<Option<StoreUrl>, String> {
    match text {
        "sled" => Ok(None),
        _ if text.contains(':') => StoreUrl::from_str(text)
            .map(Some)
            .map_err(|error| error.to_string()),
        _ => Err("unknown store; expected \"sled\", \"s3://BUCKET/PREFIX\" or \"etcd://HOST:PORT/PREFIX\"".into()),
    }
}

fn address(text: &str) -> Result<Seed, SeedError> {
    Seed::parse(text, GATEWAY_PORT)
}

fn versions(text: &str) -> Result<semver::VersionReq, String> {
    text.parse().map_err(|cause| {
        format!("{cause}; expected a version requirement like \">=0.1\" or \">=0.1, <0.3\"")
    })
}

fn machines(text: &str) -> Result<MachinesRef, String> {
    let names = text.split(|c: char| c == ',' || c.is_whitespace());
    let names: Vec<String> = names.filter(|name| !name.is_empty()).map(quoted).collect();
    if names.len() > 1 {
        return Err(format!(
            "use a list for several machines: `nodes = [{}]`",
            names.join(", ")
        ));
    }
    match text.strip_prefix('@') {
        Some(tag) => Tag::new(tag).map(MachinesRef::Tag),
        None => NodeName::new(text).map(MachinesRef::Node),
    }
    .map_err(|invalid| invalid.to_string())
}

fn age_key(text: &str) -> Result<String, String> {
    if text.starts_with("AGE-SECRET-KEY-") {
        return Err("this is a secret key; use its public key (`age1…`) instead".into());
    }
    text.parse::<AgeRecipient>()
        .map(|_| text.to_owned())
        .map_err(|_| "invalid age public key (`age1…`); `grid init` prints yours, and `age-keygen -y` prints that of any identity".into())
}

/// Ignores colons and case, to accept the output of `openssl x509 -fingerprint`.
fn pin(text: &str) -> Result<Digest, String> {
    let plain = text.replace(':', "").to_ascii_lowercase();
    plain
        .parse()
        .map_err(|_| "expected the SHA-256 of a certificate, as 64 hexadecimal digits".into())
}

fn local_path(text: &str) -> Result<String, String> {
    if text.is_empty() || text.len() > 4096 {
        return Err("a path must be 1 to 4096 bytes".into());
    }
    if text.chars().any(char::is_control) {
        return Err("a path must not contain control characters".into());
    }
    Ok(text.to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn host_must_be_name_or_ip_address() {
        for good in [
            "10.0.0.1",
            "atlas.example.org",
            "fd00::1",
            "fe80::1%eth0",
            "a_b",
        ] {
            assert_eq!(host(good).as_deref(), Ok(good));
        }
        for invalid in [
            "",
            "-oProxyCommand=x",
            "[fd00::1]",
            "a b",
            "a\nb",
            "10.0.0.1:22",
            "me@host",
            "fd00:::1",
            "fe80::1%",
            "a/b",
            "a;b",
            "ü",
        ] {
            assert!(host(invalid).is_err(), "{invalid:?}");
        }
    }

    #[test]
    fn a_limit_is_whole_seconds_up_to_an_hour() {
        assert_eq!(limit("30s"), Ok(Duration::from_secs(30)));
        assert_eq!(limit("60m"), Ok(Duration::from_secs(3600)));
        assert_eq!(limit("1h"), Ok(Duration::from_secs(3600)));
        for invalid in [
            "",
            "s",
            "0s",
            "61m",
            "3601s",
            "2h",
            "1.5s",
            "30",
            "-1s",
            "1ms",
            "1sm",
            "99999999999999999999m",
        ] {
            assert!(limit(invalid).is_err(), "{invalid:?}");
        }
    }

    #[test]
    fn age_secret_key_is_rejected_as_recipient() {
        assert!(age_key("AGE-SECRET-KEY-1").unwrap_err().contains("secret"));
        assert!(age_key("age1nonsense").is_err());
    }

    #[test]
    fn date_must_be_iso_date_without_time() {
        assert!(day("2026-12-01").is_ok());
        for invalid in ["2026-13-01", "2026-12-01T10:00:00Z", "20261201", "tomorrow"] {
            assert!(day(invalid).is_err(), "{invalid}");
        }
    }
}
