//! A TCP proxy that adds latency, since not every kernel has netem.

use std::io::{Read as _, Write as _};
use std::net::{Shutdown, TcpListener, TcpStream};
use std::sync::mpsc;
use std::thread::{sleep, spawn};
use std::time::{Duration, Instant};

/// Forwards a new port on each address to `upstream` until the process exits, and returns that port.
pub(crate) fn proxy(addresses: &[String], upstream: u16, round_trip: Duration) -> u16 {
    let mut port = 0;
    for address in addresses {
        let listener = TcpListener::bind((address.as_str(), port)).unwrap();
        port = listener.local_addr().unwrap().port();
        spawn(move || {
            for client in listener.incoming().flatten() {
                // The TCP handshake.
                sleep(round_trip);
                let server = TcpStream::connect(("127.0.0.1", upstream)).unwrap();
                forward(
                    client.try_clone().unwrap(),
                    server.try_clone().unwrap(),
                    round_trip / 2,
                );
                forward(server, client, round_trip / 2);
            }
        });
    }
    port
}

fn forward(mut from: TcpStream, mut to: TcpStream, delay: Duration) {
    let (sender, receiver) = mpsc::channel();
    to.set_nodelay(true).unwrap();
    spawn(move || {
        let mut buffer = vec![0; 256 * 1024];
        while let Ok(count @ 1..) = from.read(&mut buffer) {
            #[cfg(target_os = "linux")]
            let _ = rustix::net::sockopt::set_tcp_quickack(&from, true);
            let _ = sender.send((Instant::now() + delay, buffer[..count].to_vec()));
        }
    });
    spawn(move || {
        for (due, bytes) in receiver {
            sleep(due.saturating_duration_since(Instant::now()));
            let _ = to.write_all(&bytes);
        }
        let _ = to.shutdown(Shutdown::Write);
    });
}
