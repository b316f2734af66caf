//! The address of a shared store.

use std::fmt;
use std::str::FromStr;

use super::EnvironmentName;
use super::etcd_url::{EtcdUrl, EtcdUrlError, MAX_PREFIX_BYTES, is_word};

const MAX_BUCKET_BYTES: usize = 255;

/// The URL of a shared store.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum StoreUrl {
    /// A store on etcd.
    Etcd(EtcdUrl),
    /// A store on S3.
    S3(S3Url),
}

/// `s3://BUCKET/PREFIX`. The endpoint comes from the environment.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct S3Url {
    pub bucket: String,
    /// Empty, or ends in a slash.
    pub prefix: String,
}

/// An invalid URL. No message quotes the input, which may contain a password.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum StoreUrlError {
    #[error("expected etcd://HOST:PORT/PREFIX, etcds://HOST:PORT/PREFIX or s3://BUCKET/PREFIX")]
    Scheme,
    #[error(transparent)]
    Etcd(EtcdUrlError),
    #[error(
        "the URL must not contain credentials; set $AWS_ACCESS_KEY_ID and $AWS_SECRET_ACCESS_KEY"
    )]
    Credentials,
    #[error("expected a bucket name after s3://; a server's address belongs in $AWS_ENDPOINT_URL")]
    Bucket,
    #[error(
        "the prefix must be a path such as /grid/prod, of at most {MAX_PREFIX_BYTES} letters, digits, `.`, `_`, `-` \
         and `/`"
    )]
    Prefix,
}

impl StoreUrl {
    /// Whether `text` is meant as a URL, even a mistyped one.
    pub fn is_intended(text: &str) -> bool {
        let text = text.trim().to_ascii_lowercase();
        let schemes = ["s3:", "etcd:", "etcds:"];
        text.contains("://") || schemes.iter().any(|scheme| text.starts_with(scheme))
    }

    /// The separate store of an environment.
    pub fn for_environment(self, environment: Option<&EnvironmentName>) -> Self {
        match (self, environment) {
            (Self::Etcd(url), _) => Self::Etcd(url.for_environment(environment)),
            (Self::S3(url), Some(name)) => Self::S3(S3Url {
                prefix: format!("{}environments/{name}/", url.prefix),
                bucket: url.bucket,
            }),
            (url, None) => url,
        }
    }
}

impl FromStr for StoreUrl {
    type Err = StoreUrlError;

    fn from_str(text: &str) -> Result<Self, StoreUrlError> {
        match text.trim().split_once("://") {
            Some((scheme, rest)) if scheme.eq_ignore_ascii_case("s3") => {
                S3Url::parse(rest).map(Self::S3)
            }
            _ => text.parse().map(Self::Etcd).map_err(|error| match error {
                EtcdUrlError::Scheme => StoreUrlError::Scheme,
                other => StoreUrlError::Etcd(other),
            }),
        }
    }
}

impl S3Url {
    /// `text` follows `s3://`.
    pub fn parse(text: &str) -> Result<Self, StoreUrlError> {
        // HTTP clients would resolve `.` and `..`.
        let is_segment = |text: &str| is_word(text) && !matches!(text, "." | "..");
        let (bucket, prefix) = text.split_once('/').unwrap_or((text, ""));
        if bucket.contains('@') || bucket.contains(':') && text.contains('@') {
            return Err(StoreUrlError::Credentials);
        }
        if !is_segment(bucket) || bucket.len() > MAX_BUCKET_BYTES {
            return Err(StoreUrlError::Bucket);
        }
        let prefix = match prefix.trim_end_matches('/') {
            "" => String::new(),
            prefix if prefix.len() <= MAX_PREFIX_BYTES && prefix.split('/').all(is_segment) => {
                format!("{prefix}/")
            }
            _ => return Err(StoreUrlError::Prefix),
        };
        Ok(Self {
            bucket: bucket.to_owned(),
            prefix,
        })
    }
}

impl fmt::Display for S3Url {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let url = format!("s3://{}/{}", self.bucket, self.prefix);
        f.write_str(url.trim_end_matches('/'))
    }
}
