//! TLS with OpenSSL, which accepts the same certificates as most clients do.

use std::net::IpAddr;

use openssl::error::ErrorStack;
use openssl::nid::Nid;
use openssl::ssl::{self, Ssl, SslContext, SslMethod, SslStream, SslVerifyMode};
use openssl::x509::verify::X509VerifyFlags;
use openssl::x509::{X509, X509StoreContextRef, X509VerifyResult};

use super::channel::Stream;
use super::{Login, LoginError, LoginErrorKind, LoginResult, Transport};

const X509_V_ERR_IP_ADDRESS_MISMATCH: i32 = 64;

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Encryption {
    Disabled,
    /// Unverified, and only if the server offers TLS.
    Preferred,
    Unverified,
    Verified {
        authorities: Authorities,
        name_check: NameCheck,
        /// Whether a setting that grid does not know may make the client accept other certificates.
        is_in_doubt: bool,
    },
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum NameCheck {
    None,
    /// libpq and MariaDB's library also accept an IP address in the place of a host name.
    Lenient,
    Strict,
    /// Also the rules of RFC 5280, which Python applies from 3.13 on. The client may run on an earlier one.
    Python,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Authorities {
    Pem(String),
    /// A file on the consumer's machine.
    File(String),
    System,
}

pub(super) struct Client {
    session: Ssl,
    is_required: bool,
    is_in_doubt: bool,
}

impl Client {
    pub fn new(
        login: &Login,
        encryption: &Encryption,
        transport: &mut dyn Transport,
    ) -> LoginResult<Option<Self>> {
        let session = match encryption {
            Encryption::Disabled => return Ok(None),
            Encryption::Preferred | Encryption::Unverified => session(login, &[]),
            Encryption::Verified {
                authorities,
                name_check,
                ..
            } => {
                let pem = match authorities {
                    Authorities::Pem(text) => text.clone().into_bytes(),
                    Authorities::File(path) => transport.read_authorities(Some(path))?,
                    Authorities::System => transport.read_authorities(None)?,
                };
                verifying_session(login, &pem, *name_check)
            }
        };
        let untested =
            |error| LoginErrorKind::Untested.with(format!("failed to set up TLS: {error}"));
        Ok(Some(Self {
            session: session.map_err(untested)?,
            is_required: *encryption != Encryption::Preferred,
            is_in_doubt: matches!(
                encryption,
                Encryption::Verified {
                    is_in_doubt: true,
                    ..
                }
            ),
        }))
    }

    /// `None` if the login goes on without TLS.
    pub fn if_offered(self, is_offered: bool) -> LoginResult<Option<Self>> {
        if !is_offered && self.is_required {
            Err(LoginErrorKind::Tls.with("the server does not offer TLS"))
        } else {
            Ok(is_offered.then_some(self))
        }
    }

    pub fn connect<S: Stream>(self, stream: S) -> LoginResult<SslStream<S>> {
        let verifies = self.session.verify_mode() == SslVerifyMode::PEER;
        let mut stream = SslStream::new(self.session, stream)
            .map_err(|error| LoginErrorKind::Untested.with(error.to_string()))?;
        let Err(error) = stream.connect() else {
            return Ok(stream);
        };
        let verdict = stream.ssl().verify_result();
        let message = match error.into_io_error().map(LoginError::from) {
            Ok(error) if error.kind != LoginErrorKind::Protocol => return Err(error),
            Ok(error) => format!("TLS failed: {}", error.message),
            Err(_) if verifies && verdict != X509VerifyResult::OK => {
                let message = format!("certificate verification failed: {verdict}");
                if self.is_in_doubt {
                    return Err(LoginErrorKind::Unverified.with(message));
                }
                message
            }
            Err(error) => describe(&error),
        };
        Err(LoginErrorKind::Tls.with(message))
    }
}

/// Omits the positions in OpenSSL's source.
pub(super) fn describe(error: &ssl::Error) -> String {
    let reason = error
        .ssl_error()
        .and_then(|stack| stack.errors().first()?.reason());
    let reason = reason.unwrap_or("the server closed the connection");
    format!("TLS failed: {reason}")
}

fn session(login: &Login, authorities: &[X509]) -> Result<Ssl, ErrorStack> {
    let mut context = SslContext::builder(SslMethod::tls_client())?;
    for certificate in authorities {
        context.cert_store_mut().add_cert(certificate.clone())?;
    }
    let mut session = Ssl::new(&context.build())?;
    if login.host.parse::<IpAddr>().is_err() {
        session.set_hostname(&login.host)?;
    }
    Ok(session)
}

fn verifying_session(login: &Login, pem: &[u8], name_check: NameCheck) -> Result<Ssl, ErrorStack> {
    let mut session = session(login, &X509::stack_from_pem(pem)?)?;
    match login.host.parse::<IpAddr>() {
        _ if name_check == NameCheck::None => {}
        Ok(address) => session.param_mut().set_ip(address)?,
        Err(_) => session.param_mut().set_host(&login.host)?,
    }
    if name_check == NameCheck::Python {
        session
            .param_mut()
            .set_flags(X509VerifyFlags::X509_STRICT)?;
    }
    let host = login.host.clone();
    session.set_verify_callback(SslVerifyMode::PEER, move |is_valid, context| {
        is_valid || (name_check == NameCheck::Lenient && has_address_as_name(context, &host))
    });
    Ok(session)
}

fn has_address_as_name(context: &X509StoreContextRef, address: &str) -> bool {
    let is_mismatch = context.error().as_raw() == X509_V_ERR_IP_ADDRESS_MISMATCH;
    let Some(certificate) = context.current_cert().filter(|_| is_mismatch) else {
        return false;
    };
    let mut common = certificate.subject_name().entries_by_nid(Nid::COMMONNAME);
    let mut alternative = certificate.subject_alt_names().into_iter().flatten();
    common.any(|name| name.data().as_slice() == address.as_bytes())
        || alternative.any(|name| name.dnsname() == Some(address))
}
