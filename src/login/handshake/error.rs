//! The ways in which a login fails.

use std::io;

pub(crate) type LoginResult<T = ()> = Result<T, LoginError>;

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct LoginError {
    pub kind: LoginErrorKind,
    /// The server's own words, if it gave any.
    pub message: String,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum LoginErrorKind {
    /// The test could not be made.
    Untested,
    /// The host name does not resolve.
    Unresolved,
    /// The port has no listener.
    NoListener,
    /// The connection timed out, or a packet filter rejected it.
    Blocked,
    /// The answer is missing or belongs to another protocol.
    Protocol,
    Tls,
    /// The certificate is invalid, but the client may accept it.
    Unverified,
    /// The server does not admit the machine's address.
    Address,
    /// The server lacks the account, its password or its database.
    Account,
    /// The server is out of connections, or is starting.
    Busy,
    /// The account logged in, but the server refuses writes.
    ReadOnly,
    Other,
}

impl LoginErrorKind {
    pub fn with(self, message: impl Into<String>) -> LoginError {
        LoginError {
            kind: self,
            message: message.into(),
        }
    }

    /// Whether the server itself has refused, so that any client would fail too.
    pub fn is_refusal(self) -> bool {
        matches!(
            self,
            Self::Address | Self::Account | Self::Busy | Self::ReadOnly | Self::Other
        )
    }

    /// Whether the machine reached no server.
    pub fn is_of_connection(self) -> bool {
        matches!(self, Self::Unresolved | Self::NoListener | Self::Blocked)
    }
}

impl LoginError {
    pub(super) fn malformed() -> Self {
        LoginErrorKind::Protocol.with("the answer belongs to another protocol")
    }
}

impl From<io::Error> for LoginError {
    fn from(error: io::Error) -> Self {
        let kind = match error.kind() {
            io::ErrorKind::Unsupported => LoginErrorKind::Untested,
            io::ErrorKind::NotFound => LoginErrorKind::Unresolved,
            io::ErrorKind::ConnectionRefused => LoginErrorKind::NoListener,
            io::ErrorKind::HostUnreachable => LoginErrorKind::Blocked,
            io::ErrorKind::UnexpectedEof => {
                return LoginErrorKind::Protocol.with("the server closed the connection");
            }
            _ => LoginErrorKind::Protocol,
        };
        kind.with(error.to_string())
    }
}

impl From<bytes::TryGetError> for LoginError {
    fn from(_: bytes::TryGetError) -> Self {
        Self::malformed()
    }
}
