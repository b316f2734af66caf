//! Reports the daemon's state to systemd through `NOTIFY_SOCKET` (sd_notify(3)).

#[cfg(target_os = "linux")]
use std::os::linux::net::SocketAddrExt as _;
use std::os::unix::ffi::OsStrExt as _;
use std::os::unix::net::{SocketAddr, UnixDatagram};

/// The supervisor's notification socket, if there is one.
#[derive(Debug)]
pub struct SystemdNotifier(Option<(UnixDatagram, SocketAddr)>);

impl SystemdNotifier {
    #[must_use]
    pub fn from_environment() -> Self {
        let Some(path) = std::env::var_os("NOTIFY_SOCKET") else {
            return Self(None);
        };
        let address = match path.as_bytes() {
            #[cfg(target_os = "linux")]
            [b'@', name @ ..] => SocketAddr::from_abstract_name(name),
            _ => SocketAddr::from_pathname(&path),
        };
        let socket = UnixDatagram::unbound();
        Self(socket.ok().zip(address.ok()))
    }

    /// Sends `state`. Errors are ignored, because the daemon also runs without a supervisor.
    pub fn send(&self, state: &str) {
        if let Some((socket, address)) = &self.0 {
            let _ = socket.send_to_addr(state.as_bytes(), address);
        }
    }
}
