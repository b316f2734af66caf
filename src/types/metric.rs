//! Names of metrics, labels and observed providers.
//!
//! Their character sets make them safe to write unquoted in metrics output and manifests.

use super::ServiceName;
use super::name::name;

/// Maximum length of a metric or label name in bytes.
pub const MAX_METRIC_NAME_BYTES: usize = 256;

/// Maximum length of a DNS-1123 subdomain.
pub(super) const MAX_SUBDOMAIN_BYTES: usize = 253;

/// An invalid metric name, label name or DNS subdomain.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum MetricNameError {
    #[error("a name must be at most {0} characters long")]
    TooLong(usize),
    #[error(
        "a metric name must consist of letters, digits, underscores and colons, and cannot start with a digit"
    )]
    Metric,
    #[error(
        "a label name must consist of letters, digits and underscores, and cannot start with a digit"
    )]
    Label,
    #[error(
        "a name must consist of lowercase letters, digits, hyphens and dots, and each part must start and end with a letter or digit"
    )]
    Subdomain,
}

/// Whether `byte` is allowed in a metric name after the first position.
pub const fn is_metric_byte(byte: u8) -> bool {
    byte.is_ascii_alphanumeric() || byte == b'_' || byte == b':'
}

/// Whether `byte` is allowed in a label name after the first position.
pub const fn is_label_byte(byte: u8) -> bool {
    byte.is_ascii_alphanumeric() || byte == b'_'
}

fn check(
    text: &str,
    allowed: fn(u8) -> bool,
    otherwise: MetricNameError,
) -> Result<(), MetricNameError> {
    if text.len() > MAX_METRIC_NAME_BYTES {
        return Err(MetricNameError::TooLong(MAX_METRIC_NAME_BYTES));
    }
    match text.as_bytes() {
        [first, ..] if !first.is_ascii_digit() && text.bytes().all(allowed) => Ok(()),
        _ => Err(otherwise),
    }
}

fn check_metric(text: &str) -> Result<(), MetricNameError> {
    check(text, is_metric_byte, MetricNameError::Metric)
}

fn check_label(text: &str) -> Result<(), MetricNameError> {
    check(text, is_label_byte, MetricNameError::Label)
}

pub(super) fn check_subdomain(text: &str) -> Result<(), MetricNameError> {
    if text.len() > MAX_SUBDOMAIN_BYTES {
        return Err(MetricNameError::TooLong(MAX_SUBDOMAIN_BYTES));
    }
    let is_part = |part: &str| {
        let edge =
            |byte: Option<u8>| byte.is_some_and(|b| b.is_ascii_lowercase() || b.is_ascii_digit());
        edge(part.bytes().next())
            && edge(part.bytes().last())
            && part
                .bytes()
                .all(|b| b.is_ascii_lowercase() || b.is_ascii_digit() || b == b'-')
    };
    if text.split('.').all(is_part) {
        Ok(())
    } else {
        Err(MetricNameError::Subdomain)
    }
}

name!(
    /// The name of a metric: `[a-zA-Z_:][a-zA-Z0-9_:]*`, at most 256 bytes.
    MetricName,
    check_metric,
    MetricNameError,
    "^[a-zA-Z_:][a-zA-Z0-9_:]*$",
    MAX_METRIC_NAME_BYTES
);
name!(
    /// The name of a label: `[a-zA-Z_][a-zA-Z0-9_]*`, at most 256 bytes.
    LabelName,
    check_label,
    MetricNameError,
    "^[a-zA-Z_][a-zA-Z0-9_]*$",
    MAX_METRIC_NAME_BYTES
);
name!(
    /// The name of a provider observed by a site: a DNS-1123 subdomain, at most 253 bytes. grid uses service names;
    /// names from a Kubernetes site may contain dots.
    ProviderName,
    check_subdomain,
    MetricNameError,
    "^[a-z0-9]([-a-z0-9]*[a-z0-9])?(\\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*$",
    MAX_SUBDOMAIN_BYTES
);
impl From<&ServiceName> for ProviderName {
    fn from(service: &ServiceName) -> Self {
        Self(service.as_str().into()) // a label is a subdomain
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn colons_are_valid_in_metric_names_but_not_label_names() {
        for good in ["a", "_", ":", "vllm:num_requests_waiting", "A9_:"] {
            assert_eq!(MetricName::new(good).unwrap().as_str(), good);
        }
        for invalid in ["", "9a", "a-b", "a b", "é", "a\n"] {
            assert_eq!(
                MetricName::new(invalid),
                Err(MetricNameError::Metric),
                "{invalid:?}"
            );
        }
        assert!(LabelName::new("model_name").is_ok());
        assert_eq!(LabelName::new("a:b"), Err(MetricNameError::Label));
        assert_eq!(LabelName::new("0"), Err(MetricNameError::Label));
        assert!(MetricName::new(&"a".repeat(256)).is_ok());
        assert_eq!(
            MetricName::new(&"a".repeat(257)),
            Err(MetricNameError::TooLong(256))
        );
    }

    #[test]
    fn provider_name_must_be_dns_subdomain() {
        for good in ["broker", "0", "pool.team-a", "a-b.c"] {
            assert!(ProviderName::new(good).is_ok(), "{good}");
        }
        for invalid in [
            "", ".", "a.", ".a", "a..b", "-a", "a-", "a-.b", "A", "a_b", "a/b",
        ] {
            assert_eq!(
                ProviderName::new(invalid),
                Err(MetricNameError::Subdomain),
                "{invalid:?}"
            );
        }
        assert_eq!(
            ProviderName::new(&"a".repeat(254)),
            Err(MetricNameError::TooLong(253))
        );
    }
}
