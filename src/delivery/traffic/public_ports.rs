//! Connects to a balancer from the controller. A failure is only a warning, since visitors may be in another network.

use std::collections::BTreeSet;
use std::io;
use std::net::{TcpStream, ToSocketAddrs};
use std::time::Duration;

const CONNECT_TIMEOUT: Duration = Duration::from_secs(3);
const MAX_ADDRESSES: usize = 4;
/// A machine's answer cannot direct the controller to any other port.
const WEB_PORTS: [u16; 2] = [80, 443];

pub(super) fn connect(host: &str, port: u16) -> io::Result<()> {
    let mut result = Err(io::ErrorKind::AddrNotAvailable.into());
    for address in (host, port).to_socket_addrs()?.take(MAX_ADDRESSES) {
        result = result.or_else(|_| TcpStream::connect_timeout(&address, CONNECT_TIMEOUT));
    }
    result.map(drop)
}

/// The ports on which a balancer listens, and the machine's active firewall.
pub(super) struct PublicPorts<'a> {
    words: BTreeSet<&'a str>,
}

impl<'a> PublicPorts<'a> {
    /// Each line has the ports of one route, and then perhaps "ufw" or "firewalld".
    pub fn parse(lines: impl Iterator<Item = &'a str>) -> Self {
        Self {
            words: lines.flat_map(str::split_whitespace).collect(),
        }
    }

    /// A warning for each port on which `connect` fails.
    pub fn warnings(&self, host: &str, connect: impl Fn(u16) -> io::Result<()>) -> Vec<String> {
        let is_used = |port: &u16| self.words.contains(port.to_string().as_str());
        let warning = |port| {
            let (error, remedy) = (connect(port).err()?, self.remedy(port));
            Some(format!(
                "visitors may be shut out: this computer cannot connect to port {port} of {host}: {error}{remedy}"
            ))
        };
        let ports = WEB_PORTS.into_iter().filter(is_used);
        ports.filter_map(warning).collect()
    }

    fn remedy(&self, port: u16) -> String {
        if self.words.contains("ufw") {
            format!("; ufw is active there, so run `ufw allow {port}/tcp`")
        } else if self.words.contains("firewalld") {
            format!(
                "; firewalld is active there, so run `firewall-cmd --permanent --add-port={port}/tcp && firewall-cmd --reload`"
            )
        } else {
            String::new()
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn warnings(report: &str) -> Vec<String> {
        PublicPorts::parse(report.lines()).warnings("edge", |port| match port {
            80 => Ok(()),
            _ => Err(io::ErrorKind::TimedOut.into()),
        })
    }

    #[test]
    fn only_a_closed_web_port_gets_a_warning_with_the_line_of_the_active_firewall() {
        assert!(warnings("80 22 ufw").is_empty());
        assert_eq!(warnings("80 443\n80 443").len(), 1);
        assert!(warnings("80 443")[0].ends_with("port 443 of edge: timed out"));
        assert!(warnings("80 443 ufw")[0].ends_with("`ufw allow 443/tcp`"));
        assert!(warnings("80 443 firewalld")[0].contains("--add-port=443/tcp"));
    }
}
