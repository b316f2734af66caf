//! The login of Redis and Valkey.

use super::{Channel, Login, LoginError, LoginErrorKind, LoginResult};

pub(super) fn log_in(login: &Login, mut channel: Channel<'_>) -> LoginResult {
    let mut run = |words: &[&str], expected: &str| run(&mut channel, words, expected);
    run(&["AUTH", &login.username, login.password.expose()], "+OK")?;
    if !login.database.is_empty() {
        run(&["SELECT", &login.database], "+OK")?;
    }
    if !login.tests_writes {
        return Ok(());
    }
    // The server treats this as a write, but XX creates no key.
    let key = format!(
        "{}grid-write-test-{:x}",
        login.prefix,
        rand::random::<u64>()
    );
    match run(&["SET", &key, "", "XX"], "$-1") {
        // In a cluster, the key may belong to another server.
        Err(error) if error.message.starts_with("MOVED ") => Ok(()),
        result => result,
    }
}

fn run(channel: &mut Channel<'_>, words: &[&str], expected: &str) -> LoginResult {
    let mut request = format!("*{}\r\n", words.len());
    for word in words {
        request += &format!("${}\r\n{word}\r\n", word.len());
    }
    channel.send(request.as_bytes())?;
    let mut line = channel.receive(1)?;
    if !matches!(line.as_slice(), b"+" | b"-" | b"$") {
        return Err(LoginError::malformed());
    }
    while !line.ends_with(b"\r\n") {
        line.extend(channel.receive_array::<1>()?);
    }
    let line = String::from_utf8_lossy(line.trim_ascii_end());
    match line.strip_prefix('-') {
        Some(message) => Err(server_error(message)),
        None if line == expected => Ok(()),
        None => Err(LoginError::malformed()),
    }
}

fn server_error(message: &str) -> LoginError {
    let kind = match message.split(' ').next() {
        Some("WRONGPASS" | "NOPERM") => LoginErrorKind::Account,
        Some("MISCONF" | "OOM" | "READONLY" | "NOREPLICAS") => LoginErrorKind::ReadOnly,
        Some("LOADING" | "BUSY") => LoginErrorKind::Busy,
        _ if message.contains("max number of clients") => LoginErrorKind::Busy,
        _ => LoginErrorKind::Other,
    };
    kind.with(message)
}
