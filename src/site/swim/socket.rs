//! The UDP socket, which is dual-stack by default.

use std::io;
use std::net::{IpAddr, Ipv4Addr, SocketAddr};

use rustix::io::{Errno, FdFlags, fcntl_setfd, ioctl_fionbio};
use rustix::net::{AddressFamily, SocketFlags, SocketType, socket_with, sockopt};
use tokio::net::UdpSocket;

/// Holds the replies of one anti-entropy round. The kernel may grant less.
const RECEIVE_BUFFER_BYTES: usize = 1024 * 1024;

pub(super) struct Socket(UdpSocket);

impl Socket {
    pub fn bind(address: IpAddr, port: u16) -> io::Result<Self> {
        let socket = match open(address, port) {
            Err(Errno::AFNOSUPPORT | Errno::ADDRNOTAVAIL) if address.is_unspecified() => {
                open(Ipv4Addr::UNSPECIFIED.into(), port)
            }
            result => result,
        };
        UdpSocket::from_std(socket?).map(Self)
    }

    /// Reports an IPv4 source as IPv4, also on a dual-stack socket.
    pub async fn receive(&self, buffer: &mut [u8]) -> io::Result<(usize, SocketAddr)> {
        let (length, mut source) = self.0.recv_from(buffer).await?;
        source.set_ip(source.ip().to_canonical());
        Ok((length, source))
    }

    /// Fails instead of waiting if the send buffer is full.
    pub fn send(&self, datagram: &[u8], to: SocketAddr) -> io::Result<usize> {
        Ok(rustix::net::sendto(
            &self.0,
            datagram,
            rustix::net::SendFlags::empty(),
            &to,
        )?)
    }
}

fn open(address: IpAddr, port: u16) -> Result<std::net::UdpSocket, Errno> {
    let family = match address {
        IpAddr::V4(_) => AddressFamily::INET,
        IpAddr::V6(_) => AddressFamily::INET6,
    };
    #[cfg(target_os = "linux")]
    let flags = SocketFlags::CLOEXEC;
    // macOS can set flags only on an existing socket.
    #[cfg(not(target_os = "linux"))]
    let flags = SocketFlags::empty();
    let socket = socket_with(family, SocketType::DGRAM, flags, None)?;
    fcntl_setfd(&socket, FdFlags::CLOEXEC)?;
    ioctl_fionbio(&socket, true)?;
    if address.is_ipv6() {
        sockopt::set_ipv6_v6only(&socket, false)?;
    }
    sockopt::set_socket_recv_buffer_size(&socket, RECEIVE_BUFFER_BYTES)?;
    rustix::net::bind(&socket, &SocketAddr::new(address, port))?;
    Ok(socket.into())
}
