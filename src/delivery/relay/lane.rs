//! The controller's end of a lane of relay.sh, which has the format of the lines.

use std::collections::VecDeque;
use std::io::{self, ErrorKind, Read, Write};
use std::sync::mpsc;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;

use super::CONNECTION_TIMEOUT;
use crate::login::Transport;

pub(super) struct Lane {
    name: &'static str,
    requests: mpsc::Sender<String>,
    /// Ends with the session, whose timeout is therefore the deadline of every wait here.
    answers: mpsc::Receiver<String>,
    /// The requests whose answer has not ended. Only the last one's is of interest.
    unanswered: usize,
    received: VecDeque<u8>,
    /// Of the last answer that has ended.
    diagnostics: String,
    is_connected: bool,
    pub is_cut_off: bool,
}

impl Lane {
    pub fn new(
        name: &'static str,
        requests: mpsc::Sender<String>,
        answers: mpsc::Receiver<String>,
    ) -> Self {
        Self {
            name,
            requests,
            answers,
            unanswered: 0,
            received: VecDeque::new(),
            diagnostics: String::new(),
            is_connected: false,
            is_cut_off: false,
        }
    }

    pub fn close(&mut self) {
        if std::mem::take(&mut self.is_connected) {
            self.send("close");
        }
    }

    fn send(&self, line: &str) {
        // The next read notices the end of the session.
        let _ = self.requests.send(format!("{} {line}\n", self.name));
    }

    fn request(&mut self, line: &str) -> io::Result<()> {
        if line.contains(char::is_control) {
            return Err(untested("its binding has a control character"));
        }
        self.close();
        self.received.clear();
        self.unanswered += 1;
        self.send(line);
        Ok(())
    }

    fn await_line(&mut self) -> io::Result<()> {
        let Ok(line) = self.answers.recv() else {
            self.is_cut_off = true;
            return Err(untested("the session has ended"));
        };
        match line.split_once(' ') {
            Some(("data", chunk)) if self.unanswered == 1 => {
                let bytes = STANDARD.decode(chunk.replace(' ', ""));
                let bytes = bytes.map_err(|_| untested("the machine's answer is damaged"))?;
                self.received.extend(bytes);
            }
            Some(("end", diagnostics)) => {
                self.unanswered = self.unanswered.saturating_sub(1);
                diagnostics.clone_into(&mut self.diagnostics);
            }
            _ => {}
        }
        Ok(())
    }
}

impl Drop for Lane {
    fn drop(&mut self) {
        self.close();
    }
}

impl Transport for Lane {
    fn connect(&mut self, host: &str, port: u16) -> io::Result<()> {
        self.request(&format!("connect {host} {port}"))?;
        self.is_connected = true;
        Ok(())
    }

    fn read_authorities(&mut self, path: Option<&str>) -> io::Result<Vec<u8>> {
        self.request(&format!("authorities {}", path.unwrap_or_default()))?;
        while self.unanswered > 0 {
            self.await_line()?;
        }
        if self.received.is_empty() {
            // A container or a client may bring its own.
            let place = path.unwrap_or("the system's store");
            return Err(untested(&format!(
                "the machine has no CA certificates in {place}"
            )));
        }
        Ok(std::mem::take(&mut self.received).into())
    }
}

impl Read for Lane {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        while self.received.is_empty() {
            if self.unanswered == 0 {
                return connection_error(&self.diagnostics).map_or(Ok(0), Err);
            }
            self.await_line()?;
        }
        self.received.read(buffer)
    }
}

impl Write for Lane {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        let format: String = bytes.iter().map(|byte| format!("\\{byte:03o}")).collect();
        self.send(&format!("data {format}"));
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

fn untested(cause: &str) -> io::Error {
    io::Error::new(ErrorKind::Unsupported, cause)
}

/// `None` if the server has closed the connection.
fn connection_error(diagnostics: &str) -> Option<io::Error> {
    let (text, status) = diagnostics.rsplit_once("exit ").unwrap_or_default();
    let has_timed_out = matches!(status, "124" | "143");
    if text.split(' ').any(|word| word == "connected") {
        let seconds = CONNECTION_TIMEOUT.as_secs();
        let cause = format!("the server did not answer within {seconds} s");
        return has_timed_out.then(|| io::Error::new(ErrorKind::TimedOut, cause));
    }
    let unresolved = [
        "not known",
        "name resolution",
        "No address associated",
        "bad address",
    ];
    let (kind, cause) = match text.trim().rsplit(": ").next().unwrap_or_default() {
        _ if has_timed_out => (ErrorKind::HostUnreachable, "timed out"),
        _ if text.contains("Connection refused") => {
            (ErrorKind::ConnectionRefused, "connection refused")
        }
        _ if unresolved.iter().any(|words| text.contains(words)) => {
            (ErrorKind::NotFound, "the name does not resolve")
        }
        // OpenBSD's nc gives no cause.
        "" => (ErrorKind::ConnectionRefused, "the connection failed"),
        cause => (ErrorKind::HostUnreachable, cause),
    };
    Some(io::Error::new(kind, cause))
}
