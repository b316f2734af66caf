//! The login of MySQL and MariaDB, with the two password plugins of grid's accounts.

use bytes::{Buf as _, BufMut as _};
use openssl::error::ErrorStack;
use openssl::rsa::{Padding, Rsa};
use openssl::sha::{sha1, sha256};

use super::channel::take;
use super::{Channel, Login, LoginError, LoginErrorKind, LoginResult, tls};

const PROTOCOL_VERSION: u8 = 10;
const CLIENT_SSL: u32 = 0x800;
/// LONG_PASSWORD, CONNECT_WITH_DB, PROTOCOL_41, SECURE_CONNECTION and PLUGIN_AUTH.
const CAPABILITIES: u32 = 0x1 | 0x8 | 0x200 | 0x8000 | 0x8_0000;
const MAX_PACKET_BYTES: u32 = 1 << 24;
const UTF8MB4: u8 = 45;
const NONCE_BYTES: usize = 20;

const NATIVE_PLUGIN: &[u8] = b"mysql_native_password";
const CACHING_PLUGIN: &[u8] = b"caching_sha2_password";
/// MySQL answers for an unknown user with any of its plugins.
const SHA256_PLUGIN: &[u8] = b"sha256_password";

// The first byte of a packet.
const OK: u8 = 0;
const MORE_DATA: u8 = 1;
const SWITCH_PLUGIN: u8 = 0xfe;
const ERROR: u8 = 0xff;
const COM_QUIT: u8 = 1;
const COM_QUERY: u8 = 3;

// The messages of caching_sha2_password.
const REQUEST_KEY: u8 = 2;
const CACHE_HIT: u8 = 3;
const CACHE_MISS: u8 = 4;

pub(super) fn log_in(login: &Login, channel: Channel<'_>, tls: Option<tls::Client>) -> LoginResult {
    let mut session = Session {
        channel,
        sequence: 0,
    };
    let greeting = Greeting::parse(&session.receive()?)?;
    let tls = match tls {
        Some(client) => client.if_offered(greeting.offers_tls)?,
        None => None,
    };
    let mut response = Vec::new();
    response.put_u32_le(CAPABILITIES | tls.as_ref().map_or(0, |_| CLIENT_SSL));
    response.put_u32_le(MAX_PACKET_BYTES);
    response.put_u8(UTF8MB4);
    response.put_bytes(0, 23);
    if tls.is_some() {
        session.send(&response)?;
        session.channel = session.channel.encrypted(tls)?;
    }
    let password = login.password.expose().as_bytes();
    let proof = scramble(greeting.plugin, password, &greeting.nonce)?;
    response.extend(terminated(login.username.as_bytes()));
    response.extend(u8::try_from(proof.len()));
    response.extend(proof);
    response.extend(terminated(login.database.as_bytes()));
    response.extend(terminated(greeting.plugin));
    session.send(&response)?;
    session.authenticate(password, greeting.nonce)?;
    let is_read_only = login.tests_writes && session.is_read_only()?;
    session.command(COM_QUIT, "")?;
    if is_read_only {
        Err(LoginErrorKind::ReadOnly.with("read_only is on"))
    } else {
        Ok(())
    }
}

struct Greeting {
    offers_tls: bool,
    nonce: Vec<u8>,
    plugin: &'static [u8],
}

impl Greeting {
    fn parse(mut rest: &[u8]) -> LoginResult<Self> {
        if rest.try_get_u8()? != PROTOCOL_VERSION {
            return Err(LoginError::malformed());
        }
        let _server_version = take_terminated(&mut rest)?;
        let _connection_id = rest.try_get_u32_le()?;
        let mut nonce = take(&mut rest, 8)?.to_vec();
        let _filler = rest.try_get_u8()?;
        let capabilities = u32::from(rest.try_get_u16_le()?);
        let _further_flags = take(&mut rest, 16)?;
        nonce.extend(take(&mut rest, NONCE_BYTES - 8)?);
        let is_caching = rest.ends_with(&terminated(CACHING_PLUGIN));
        Ok(Self {
            offers_tls: capabilities & CLIENT_SSL != 0,
            nonce,
            plugin: if is_caching {
                CACHING_PLUGIN
            } else {
                NATIVE_PLUGIN
            },
        })
    }
}

struct Session<'a> {
    channel: Channel<'a>,
    sequence: u8,
}

impl Session<'_> {
    fn send(&mut self, payload: &[u8]) -> LoginResult {
        let [low, middle, high, ..] = payload.len().to_le_bytes();
        let header = [low, middle, high, self.sequence];
        self.sequence = self.sequence.wrapping_add(1);
        self.channel.send(&[&header, payload].concat())
    }

    fn command(&mut self, command: u8, argument: &str) -> LoginResult {
        self.sequence = 0;
        self.send(&[&[command], argument.as_bytes()].concat())
    }

    fn receive(&mut self) -> LoginResult<Vec<u8>> {
        let [low, middle, high, sequence] = self.channel.receive_array()?;
        self.sequence = sequence.wrapping_add(1);
        let length = u32::from_le_bytes([low, middle, high, 0]);
        let payload = self.channel.receive(length)?;
        match payload.as_slice() {
            [ERROR, rest @ ..] => Err(server_error(rest)?),
            _ => Ok(payload),
        }
    }

    fn authenticate(&mut self, password: &[u8], mut nonce: Vec<u8>) -> LoginResult {
        let mut packet = self.receive()?;
        if let Some(mut rest) = packet.strip_prefix(&[SWITCH_PLUGIN]) {
            let plugin = take_terminated(&mut rest)?;
            nonce = rest.iter().take(NONCE_BYTES).copied().collect();
            self.send(&scramble(plugin, password, &nonce)?)?;
            packet = self.receive()?;
        }
        if packet == [MORE_DATA, CACHE_MISS] {
            self.send_password(password, &nonce)?;
            packet = self.receive()?;
        } else if packet == [MORE_DATA, CACHE_HIT] {
            packet = self.receive()?;
        }
        match packet.first() {
            Some(&OK) => Ok(()),
            _ => Err(LoginError::malformed()),
        }
    }

    fn send_password(&mut self, password: &[u8], nonce: &[u8]) -> LoginResult {
        let password = terminated(password);
        if self.channel.is_encrypted {
            return self.send(&password);
        }
        self.send(&[REQUEST_KEY])?;
        let packet = self.receive()?;
        let key = packet.strip_prefix(&[MORE_DATA]).unwrap_or_default();
        let encrypted = encrypt(key, &xor(&password, nonce));
        self.send(&encrypted.map_err(|_| LoginError::malformed())?)
    }

    fn is_read_only(&mut self) -> LoginResult<bool> {
        self.command(COM_QUERY, "SELECT @@read_only")?;
        // The number of columns, the column, and the end of the columns.
        for _ in 0..3 {
            self.receive()?;
        }
        let row = self.receive()?;
        let _end = self.receive()?;
        Ok(!matches!(row.as_slice(), b"\x010" | b"\x03OFF"))
    }
}

fn scramble(plugin: &[u8], password: &[u8], nonce: &[u8]) -> LoginResult<Vec<u8>> {
    match plugin {
        _ if password.is_empty() => Ok(Vec::new()),
        NATIVE_PLUGIN => {
            let hash = sha1(password);
            Ok(xor(&hash, &sha1(&[nonce, &sha1(&hash)].concat())))
        }
        CACHING_PLUGIN => {
            let hash = sha256(password);
            Ok(xor(&hash, &sha256(&[&sha256(&hash), nonce].concat())))
        }
        _ => {
            let kind = match plugin {
                SHA256_PLUGIN => LoginErrorKind::Account,
                _ => LoginErrorKind::Untested,
            };
            let name = String::from_utf8_lossy(plugin);
            Err(kind.with(format!(
                "the server asks for the plugin {name}, which grid's accounts do not use"
            )))
        }
    }
}

fn encrypt(pem: &[u8], message: &[u8]) -> Result<Vec<u8>, ErrorStack> {
    let key = Rsa::public_key_from_pem(pem)?;
    let mut encrypted: Vec<_> = (0..key.size()).map(|_| 0).collect();
    key.public_encrypt(message, &mut encrypted, Padding::PKCS1_OAEP)?;
    Ok(encrypted)
}

fn xor(bytes: &[u8], mask: &[u8]) -> Vec<u8> {
    let pairs = bytes.iter().zip(mask.iter().cycle());
    pairs.map(|(byte, mask)| byte ^ mask).collect()
}

fn terminated(text: &[u8]) -> Vec<u8> {
    [text, &[0]].concat()
}

fn take_terminated<'a>(rest: &mut &'a [u8]) -> LoginResult<&'a [u8]> {
    let length = rest.iter().take_while(|byte| **byte != 0).count();
    let text = take(rest, length)?;
    rest.try_get_u8()?;
    Ok(text)
}

fn server_error(mut rest: &[u8]) -> LoginResult<LoginError> {
    let kind = match rest.try_get_u16_le()? {
        // The limits of the server and of the account.
        1040 | 1203 | 1226 => LoginErrorKind::Busy,
        // Access denied, an unknown database, no account for the host, an expired password and a locked account.
        1044 | 1045 | 1698 | 1049 | 1130 | 1820 | 1862 | 3118 | 4151 => LoginErrorKind::Account,
        _ => LoginErrorKind::Other,
    };
    if rest.starts_with(b"#") {
        let _sql_state = take(&mut rest, 6)?;
    }
    Ok(kind.with(String::from_utf8_lossy(rest)))
}
