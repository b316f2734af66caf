//! The ways in which a request to S3 fails.

use std::error::Error;
use std::io;
use std::path::Path;

use crate::store::error::root_cause;
use crate::store::journal::clean;
use crate::store::{BackendError, StoreError};

/// The error codes for a key or token that the server does not accept.
const AUTHENTICATION_CODES: [&str; 6] = [
    "InvalidAccessKeyId",
    "SignatureDoesNotMatch",
    "ExpiredToken",
    "InvalidToken",
    "InvalidTokenId",
    "TokenRefreshRequired",
];

/// The codes for throttling that contain neither `Throttl` nor `SlowDown`. They do not all come with 429 or 503.
const THROTTLING_CODES: [&str; 4] = [
    "TooManyRequestsException",
    "RequestLimitExceeded",
    "BandwidthLimitExceeded",
    "LimitExceededException",
];

const TRANSIENT_CODES: [&str; 5] = [
    "RequestTimeout",
    "RequestTimeoutException",
    "PriorRequestNotComplete",
    "InternalError",
    "IDPCommunicationError",
];

#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub(crate) enum S3Error {
    #[error("failed to get credentials from {origin}: {cause}")]
    Credentials { origin: &'static str, cause: String },
    #[error("S3 authentication failed ({0})")]
    Authentication(String),
    #[error("S3 denied access ({0})")]
    AccessDenied(String),
    #[error("the bucket does not exist")]
    NoBucket,
    #[error(
        "the endpoint already includes a bucket or another path, so the server cannot list the bucket"
    )]
    BucketInEndpoint,
    #[error("the bucket requires a checksum on writes ({0})")]
    ChecksumRequired(String),
    #[error("the bucket is in the region {0}; set $AWS_REGION to it")]
    Region(String),
    #[error("S3 kept throttling requests ({0})")]
    Throttled(String),
    #[error("S3 is unreachable ({0})")]
    Unreachable(String),
    #[error("the TLS handshake with S3 failed ({0})")]
    Tls(String),
    #[error("the server {0}, so it cannot prevent concurrent pushes")]
    Unsuitable(String),
    #[error("the store was compacted or replaced during the read; try again")]
    Changed,
    #[error("an S3 request failed ({0})")]
    Request(String),
}

impl S3Error {
    pub(super) fn at(self, store: &Path) -> StoreError {
        BackendError::S3(self).at(store)
    }
}

/// The failure of one attempt. It never contains the URL, which for STS includes the token.
#[derive(Debug, Clone, thiserror::Error)]
pub(crate) enum Failure {
    #[error("HTTP {status}{}", describe(.code, .message))]
    Response {
        status: u16,
        code: String,
        message: String,
        /// The bucket's region, if the response names it.
        region: Option<String>,
    },
    #[error("{0}")]
    Network(String),
    #[error("{0}")]
    Tls(String),
    #[error("the listing was answered with NoSuchKey")]
    BucketInEndpoint,
    #[error("{cause}")]
    Credentials { origin: &'static str, cause: String },
    #[error("{0}")]
    Other(String),
}

fn describe(code: &str, message: &str) -> String {
    match (code, message) {
        ("", "") => String::new(),
        (text, "") | ("", text) => format!(" {text}"),
        _ => format!(" {code}: {}", message.trim_end_matches('.')),
    }
}

/// The error and its causes, outermost first.
pub(super) fn causes<'a>(
    error: &'a (dyn Error + 'static),
) -> impl Iterator<Item = &'a (dyn Error + 'static)> {
    std::iter::successors(Some(error), |&error| error.source())
}

impl Failure {
    pub fn response(status: u16, body: &[u8], region: Option<&str>) -> Self {
        let body = String::from_utf8_lossy(body);
        let element = |name: &str| {
            let (_, rest) = body.split_once(&format!("<{name}>"))?;
            Some(clean(rest.split_once('<')?.0))
        };
        Self::Response {
            status,
            code: element("Code").unwrap_or_default(),
            message: element("Message").unwrap_or_default(),
            region: element("Region").or_else(|| region.map(clean)),
        }
    }

    /// Finds the transport's failure inside the library's error.
    pub fn of(error: &object_store::Error) -> Self {
        let ours = causes(error).find_map(|cause| cause.downcast_ref::<Self>());
        ours.cloned()
            .unwrap_or_else(|| Self::Other(root_cause(error)))
    }

    pub fn status(&self) -> Option<u16> {
        match self {
            Self::Response { status, .. } => Some(*status),
            _ => None,
        }
    }

    pub fn code(&self) -> &str {
        match self {
            Self::Response { code, .. } => code,
            _ => "",
        }
    }

    pub fn is_missing_object(&self) -> bool {
        self.status() == Some(404) && self.code() != "NoSuchBucket"
    }

    /// Whether the server refuses the form of the request, rather than its sender or its timing.
    pub fn is_bad_request(&self) -> bool {
        matches!(self.status(), Some(400 | 405 | 501))
            && !self.is_transient()
            && matches!(S3Error::from(self.clone()), S3Error::Request(_))
    }

    fn is_throttling(&self) -> bool {
        let code = self.code();
        self.status() == Some(429)
            || code.contains("Throttl")
            || code.starts_with("SlowDown")
            || THROTTLING_CODES.contains(&code)
    }

    /// Whether a retry may succeed. S3 answers 409 to a conditional write that overlaps another.
    pub fn is_transient(&self) -> bool {
        matches!(self, Self::Network(_))
            || matches!(self.status(), Some(408 | 409 | 429 | 500 | 502..=504))
            || self.is_throttling()
            || TRANSIENT_CODES.contains(&self.code())
            // Ceph's answer to the repetition of a slow completion.
            || matches!(self, Self::Response { message, .. } if message.contains("already in progress"))
    }

    pub fn at(self, store: &Path) -> StoreError {
        S3Error::from(self).at(store)
    }
}

impl From<Failure> for object_store::Error {
    fn from(failure: Failure) -> Self {
        Self::Generic {
            store: "S3",
            source: Box::new(failure),
        }
    }
}

impl From<Failure> for io::Error {
    fn from(failure: Failure) -> Self {
        Self::other(BackendError::S3(failure.into()))
    }
}

impl From<Failure> for S3Error {
    fn from(failure: Failure) -> Self {
        let text = failure.to_string();
        match failure {
            _ if failure.is_throttling() => Self::Throttled(text),
            Failure::Response {
                status,
                code,
                message,
                region,
            } => match (status, code.as_str(), region) {
                (_, "NoSuchBucket", _) => Self::NoBucket,
                (301 | 307, _, Some(region))
                | (_, "AuthorizationHeaderMalformed", Some(region)) => Self::Region(region),
                (_, code, _) if status == 401 || AUTHENTICATION_CODES.contains(&code) => {
                    Self::Authentication(text)
                }
                (403, "AccessDenied" | "", _) => Self::AccessDenied(text),
                // AWS demands one in a bucket with Object Lock and a default retention period.
                (400, "InvalidRequest", _) if message.contains("Content-MD5") => {
                    Self::ChecksumRequired(text)
                }
                _ => Self::Request(text),
            },
            Failure::BucketInEndpoint => Self::BucketInEndpoint,
            Failure::Network(_) => Self::Unreachable(text),
            Failure::Tls(_) => Self::Tls(text),
            Failure::Credentials { origin, cause } => Self::Credentials { origin, cause },
            Failure::Other(_) => Self::Request(text),
        }
    }
}
