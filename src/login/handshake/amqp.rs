//! The login of AMQP 0-9-1, with RabbitMQ's notices of a failed login and of a blocked publisher.

use bytes::{Buf as _, BufMut as _};

use super::channel::take;
use super::{Channel, Login, LoginError, LoginErrorKind, LoginResult};

/// The numbers of a class and of its method.
type Method = (u16, u16);

const START: Method = (10, 10);
const START_OK: Method = (10, 11);
const TUNE: Method = (10, 30);
const TUNE_OK: Method = (10, 31);
const OPEN: Method = (10, 40);
const OPEN_OK: Method = (10, 41);
const CLOSE: Method = (10, 50);
const CLOSE_OK: Method = (10, 51);
const BLOCKED: Method = (10, 60);
const CHANNEL_OPEN: Method = (20, 10);
const CHANNEL_OPEN_OK: Method = (20, 11);
const PUBLISH: Method = (60, 40);

const METHOD_FRAME: u8 = 1;
const HEADER_FRAME: u8 = 2;
const HEARTBEAT_FRAME: u8 = 8;
const FRAME_END: u8 = 0xce;

const REPLY_SUCCESS: u16 = 200;
const ACCESS_REFUSED: u16 = 403;
const NOT_ALLOWED: u16 = 530;

/// The broker does not read from a blocked connection, and notices its end only when it sends a heartbeat.
const HEARTBEAT_SECONDS: u16 = 10;

pub(super) fn log_in(login: &Login, mut channel: Channel<'_>) -> LoginResult {
    channel.send(b"AMQP\0\0\x09\x01")?;
    expect(&mut channel, START)?;
    channel.send(&start_ok(login))?;
    let tune = expect(&mut channel, TUNE)?;
    let limits = take(&mut tune.as_slice(), 6)?;
    let mut request = method(0, TUNE_OK, &[limits, &HEARTBEAT_SECONDS.to_be_bytes()]);
    request.extend(method(0, OPEN, &[&short_string(&login.database), &[0; 2]]));
    channel.send(&request)?;
    expect(&mut channel, OPEN_OK)?;
    if login.tests_writes {
        begin_publishing(&mut channel)?;
    }
    channel.send(&method(0, CLOSE, &[&REPLY_SUCCESS.to_be_bytes(), &[0; 5]]))?;
    expect(&mut channel, CLOSE_OK).map(drop)
}

fn start_ok(login: &Login) -> Vec<u8> {
    let mut capabilities = Vec::new();
    for name in ["authentication_failure_close", "connection.blocked"] {
        capabilities.extend(short_string(name));
        capabilities.extend(b"t\x01");
    }
    let mut properties = short_string("capabilities");
    properties.push(b'F');
    properties.extend(long_string(&capabilities));
    let credentials = format!("\0{}\0{}", login.username, login.password.expose());
    let arguments: [&[u8]; 4] = [
        &long_string(&properties),
        &short_string("PLAIN"),
        &long_string(credentials.as_bytes()),
        &short_string("en_US"),
    ];
    method(0, START_OK, &arguments)
}

/// An alarm blocks a connection at the header of its first message. The body never follows, so nothing is published.
fn begin_publishing(channel: &mut Channel<'_>) -> LoginResult {
    channel.send(&method(1, CHANNEL_OPEN, &[&[0]]))?;
    expect(channel, CHANNEL_OPEN_OK)?;
    let mut header = Vec::new();
    header.put_u16(PUBLISH.0);
    header.put_u16(0); // unused
    header.put_u64(1); // the size of the body
    header.put_u16(0); // no properties
    let mut request = method(1, PUBLISH, &[&[0; 5]]);
    request.extend(frame(HEADER_FRAME, 1, &header));
    channel.send(&request)
}

/// Returns the arguments of the next method.
fn expect(channel: &mut Channel<'_>, expected: Method) -> LoginResult<Vec<u8>> {
    let payload = receive_method(channel)?;
    let mut rest = payload.as_slice();
    match (rest.try_get_u16()?, rest.try_get_u16()?) {
        found if found == expected => Ok(rest.to_vec()),
        BLOCKED => {
            let reason = take_short_string(&mut rest)?;
            Err(LoginErrorKind::ReadOnly.with(format!("publishers are blocked: {reason}")))
        }
        CLOSE => {
            let (code, text) = (rest.try_get_u16()?, take_short_string(&mut rest)?);
            let kind = match code {
                NOT_ALLOWED if text.contains("connection limit") => LoginErrorKind::Busy,
                ACCESS_REFUSED | NOT_ALLOWED => LoginErrorKind::Account,
                _ => LoginErrorKind::Other,
            };
            Err(kind.with(text))
        }
        _ => Err(LoginError::malformed()),
    }
}

fn receive_method(channel: &mut Channel<'_>) -> LoginResult<Vec<u8>> {
    loop {
        let [kind, _, _, size @ ..] = channel.receive_array::<7>()?;
        if !matches!(kind, METHOD_FRAME | HEARTBEAT_FRAME) {
            return Err(LoginError::malformed());
        }
        let payload = channel.receive(u32::from_be_bytes(size))?;
        if channel.receive_array()? != [FRAME_END] {
            return Err(LoginError::malformed());
        }
        if kind == METHOD_FRAME {
            return Ok(payload);
        }
    }
}

fn method(channel: u16, (class, number): Method, arguments: &[&[u8]]) -> Vec<u8> {
    let mut payload = Vec::new();
    payload.put_u16(class);
    payload.put_u16(number);
    payload.extend(arguments.concat());
    frame(METHOD_FRAME, channel, &payload)
}

fn frame(kind: u8, channel: u16, payload: &[u8]) -> Vec<u8> {
    let mut frame = vec![kind];
    frame.put_u16(channel);
    frame.extend(long_string(payload));
    frame.push(FRAME_END);
    frame
}

fn short_string(text: &str) -> Vec<u8> {
    let length = u8::try_from(text.len()).unwrap_or(u8::MAX);
    let bytes = text.bytes().take(length.into());
    std::iter::once(length).chain(bytes).collect()
}

fn long_string(bytes: &[u8]) -> Vec<u8> {
    let length = u32::try_from(bytes.len()).unwrap_or(u32::MAX);
    [&length.to_be_bytes(), bytes].concat()
}

fn take_short_string(rest: &mut &[u8]) -> LoginResult<String> {
    let length = rest.try_get_u8()?;
    Ok(String::from_utf8_lossy(take(rest, length.into())?).into_owned())
}
