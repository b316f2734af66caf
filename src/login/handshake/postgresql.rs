//! The login of PostgreSQL's protocol 3.

use std::io;

use bytes::BytesMut;
use fallible_iterator::FallibleIterator as _;
use postgres_protocol::authentication::md5_hash;
use postgres_protocol::authentication::sasl::{ChannelBinding, SCRAM_SHA_256, ScramSha256};
use postgres_protocol::message::backend::{ErrorResponseBody, Message};
use postgres_protocol::message::frontend;

use super::{Channel, Login, LoginError, LoginErrorKind, LoginResult, tls};

/// A row of one value, after the value's length.
const READ_ONLY_ROW: &[u8] = b"\0\0\0\x02on";

pub(super) fn log_in(
    login: &Login,
    mut channel: Channel<'_>,
    tls: Option<tls::Client>,
) -> LoginResult {
    if let Some(client) = tls {
        let is_offered = request_tls(&mut channel)?;
        channel = channel.encrypted(client.if_offered(is_offered)?)?;
    }
    let mut session = Session(channel);
    let parameters = [
        ("user", login.username.as_str()),
        ("database", &login.database),
        ("application_name", "grid login test"),
    ];
    session.send(|buffer| frontend::startup_message(parameters, buffer))?;
    session.authenticate(login)?;
    session.await_ready()?;
    // A pooler contacts its server only for a query.
    session.send(|buffer| frontend::query("SHOW transaction_read_only", buffer))?;
    let row = session.await_ready()?;
    session.send(|buffer| {
        frontend::terminate(buffer);
        Ok(())
    })?;
    match row {
        None => Err(LoginError::malformed()),
        Some(row) if login.tests_writes && row == READ_ONLY_ROW => {
            Err(LoginErrorKind::ReadOnly.with("transaction_read_only is on"))
        }
        Some(_) => Ok(()),
    }
}

fn request_tls(channel: &mut Channel<'_>) -> LoginResult<bool> {
    let mut request = BytesMut::new();
    frontend::ssl_request(&mut request);
    channel.send(&request)?;
    match &channel.receive_array()? {
        b"S" => Ok(true),
        b"N" => Ok(false),
        b"E" => Err(LoginErrorKind::Busy.with("the server could not start a session")),
        _ => Err(LoginError::malformed()),
    }
}

struct Session<'a>(Channel<'a>);

impl Session<'_> {
    fn send(&mut self, encode: impl FnOnce(&mut BytesMut) -> io::Result<()>) -> LoginResult {
        let mut buffer = BytesMut::new();
        encode(&mut buffer)?;
        self.0.send(&buffer)
    }

    fn receive(&mut self) -> LoginResult<Message> {
        loop {
            let header @ [_, length @ ..] = self.0.receive_array::<5>()?;
            let mut buffer = BytesMut::from(header.as_slice());
            buffer.extend(self.0.receive(i64::from(u32::from_be_bytes(length)) - 4)?);
            match Message::parse(&mut buffer) {
                Ok(Some(Message::ErrorResponse(body))) => return Err(server_error(&body)),
                Ok(Some(Message::NoticeResponse(_))) => {}
                Ok(Some(message)) => return Ok(message),
                _ => return Err(LoginError::malformed()),
            }
        }
    }

    fn authenticate(&mut self, login: &Login) -> LoginResult {
        let password = login.password.expose().as_bytes();
        match self.receive()? {
            Message::AuthenticationOk => return Ok(()),
            // Like libpq, which leaves no failed login in the server's log.
            _ if password.is_empty() => {
                return Err(LoginErrorKind::Account.with("the server asks for a password"));
            }
            Message::AuthenticationSasl(_) => self.exchange_scram(password)?,
            Message::AuthenticationCleartextPassword => {
                self.send(|buffer| frontend::password_message(password, buffer))?;
            }
            Message::AuthenticationMd5Password(body) => {
                let hash = md5_hash(login.username.as_bytes(), password, body.salt());
                self.send(|buffer| frontend::password_message(hash.as_bytes(), buffer))?;
            }
            Message::AuthenticationGss | Message::AuthenticationSspi => {
                return Err(LoginErrorKind::Untested.with("the server asks for Kerberos"));
            }
            _ => return Err(LoginError::malformed()),
        }
        match self.receive()? {
            Message::AuthenticationOk => Ok(()),
            _ => Err(LoginError::malformed()),
        }
    }

    fn exchange_scram(&mut self, password: &[u8]) -> LoginResult {
        let mut scram = ScramSha256::new(password, ChannelBinding::unsupported());
        self.send(|buffer| {
            frontend::sasl_initial_response(SCRAM_SHA_256, scram.message(), buffer)
        })?;
        let Message::AuthenticationSaslContinue(challenge) = self.receive()? else {
            return Err(LoginError::malformed());
        };
        scram.update(challenge.data())?;
        self.send(|buffer| frontend::sasl_response(scram.message(), buffer))?;
        let Message::AuthenticationSaslFinal(proof) = self.receive()? else {
            return Err(LoginError::malformed());
        };
        Ok(scram.finish(proof.data())?)
    }

    /// Returns the last row before the server is ready for a query.
    fn await_ready(&mut self) -> LoginResult<Option<Vec<u8>>> {
        let mut row = None;
        loop {
            match self.receive()? {
                Message::ReadyForQuery(_) => return Ok(row),
                Message::DataRow(body) => row = Some(body.buffer().to_vec()),
                _ => {}
            }
        }
    }
}

fn server_error(body: &ErrorResponseBody) -> LoginError {
    let field = |name: u8| {
        let found = body
            .fields()
            .find(|field| Ok(field.type_() == name))
            .ok()??;
        Some(String::from_utf8_lossy(found.value_bytes()).into_owned())
    };
    let Some((code, message)) = field(b'C').zip(field(b'M')) else {
        return LoginError::malformed();
    };
    let kind = match code.as_str() {
        "28000" if message.contains("pg_hba.conf") => LoginErrorKind::Address,
        "28000" | "28P01" | "3D000" | "42501" => LoginErrorKind::Account,
        "53300" | "57P03" => LoginErrorKind::Busy,
        // PgBouncer has one code for all of its errors.
        "08P01" if message.contains("no more connections") => LoginErrorKind::Busy,
        _ => LoginErrorKind::Other,
    };
    kind.with(message)
}
