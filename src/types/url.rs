//! The URL of a provider's metrics endpoint.

use std::fmt;

use serde::{Deserialize, Serialize};

const MAX_BYTES: usize = 2048;

/// An invalid metrics URL.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum UrlError {
    #[error("a metrics URL must start with http:// or https://")]
    Scheme,
    #[error(
        "invalid metrics URL: expected http[s]://HOST[:PORT]/PATH of at most {MAX_BYTES} bytes, without credentials, spaces or a fragment"
    )]
    Form,
}

/// An `http://` or `https://` URL with its host, port and path.
#[derive(Debug, Clone, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(try_from = "String", into = "String")]
pub struct ScrapeUrl {
    is_https: bool,
    host: Box<str>,
    port: u16,
    path: Box<str>,
}

impl ScrapeUrl {
    pub fn new(text: &str) -> Result<Self, UrlError> {
        let is_plain =
            |b: u8| (b'!'..=b'~').contains(&b) && !matches!(b, b'#' | b'"' | b'\\' | b'<' | b'>');
        let (is_https, default_port, rest) = match text.split_once("://") {
            Some(("http", rest)) => (false, 80, rest),
            Some(("https", rest)) => (true, 443, rest),
            _ => return Err(UrlError::Scheme),
        };
        if text.len() > MAX_BYTES || !rest.bytes().all(is_plain) {
            return Err(UrlError::Form);
        }
        let (authority, path) = match rest.find(['/', '?']) {
            Some(at) => rest.split_at(at),
            None => (rest, "/"),
        };
        let path = if path.starts_with('?') {
            format!("/{path}")
        } else {
            path.to_owned()
        };
        let (host, port) = match authority.strip_prefix('[') {
            Some(bracketed) => {
                let (host, port) = bracketed.split_once(']').ok_or(UrlError::Form)?;
                host.parse::<std::net::Ipv6Addr>()
                    .map_err(|_| UrlError::Form)?;
                (host, port)
            }
            None => {
                let (host, port) =
                    authority.split_at(authority.find(':').unwrap_or(authority.len()));
                super::PeerHost::new(host).map_err(|_| UrlError::Form)?;
                (host, port)
            }
        };
        let port = match port.strip_prefix(':') {
            Some(digits) if digits.bytes().all(|b| b.is_ascii_digit()) => {
                digits.parse().map_err(|_| UrlError::Form)?
            }
            Some(_) => return Err(UrlError::Form),
            None if port.is_empty() => default_port,
            None => return Err(UrlError::Form),
        };
        if port == 0 {
            return Err(UrlError::Form);
        }
        Ok(Self {
            is_https,
            host: host.into(),
            port,
            path: path.into(),
        })
    }

    /// Whether the scheme is `https`.
    pub fn is_https(&self) -> bool {
        self.is_https
    }

    /// The host: a name, or an address without brackets.
    pub fn host(&self) -> &str {
        &self.host
    }

    pub fn port(&self) -> u16 {
        self.port
    }

    /// The path, and the query if there is one.
    pub fn path(&self) -> &str {
        &self.path
    }

    /// The value for the `Host` header.
    pub fn authority(&self) -> String {
        if self.host.contains(':') {
            format!("[{}]:{}", self.host, self.port)
        } else {
            format!("{}:{}", self.host, self.port)
        }
    }
}

impl fmt::Display for ScrapeUrl {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let scheme = if self.is_https { "https" } else { "http" };
        write!(f, "{scheme}://{}{}", self.authority(), self.path)
    }
}

impl TryFrom<String> for ScrapeUrl {
    type Error = UrlError;
    fn try_from(text: String) -> Result<Self, UrlError> {
        Self::new(&text)
    }
}

impl From<ScrapeUrl> for String {
    fn from(url: ScrapeUrl) -> Self {
        url.to_string()
    }
}
