//! The mesh's `encrypt`.

use std::net::{IpAddr, Ipv4Addr};

use serde::{Deserialize, Serialize};

use crate::mesh::Node;

/// The generated service that has a machine's end of the tunnels.
pub(crate) const TUNNEL_SERVICE: &str = "grid-tunnel";
/// The generated secret from which all keys derive. It is not declared, so no template can read it.
pub(crate) const TUNNEL_SECRET: &str = "grid-tunnel";

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Encryption {
    #[default]
    Unset,
    Off,
    On {
        port: u16,
    },
}

impl Encryption {
    /// WireGuard's UDP port, if the setting is on.
    pub fn port(self) -> Option<u16> {
        match self {
            Self::On { port } => Some(port),
            Self::Unset | Self::Off => None,
        }
    }

    pub fn is_on(self) -> bool {
        self.port().is_some()
    }
}

/// The address at which `node` can have a tunnel.
pub(crate) fn tunnel_address(node: &Node) -> Option<Ipv4Addr> {
    let address: Ipv4Addr = node.host().parse().ok()?;
    let is_special = address.is_loopback()
        || address.is_unspecified()
        || address.is_multicast()
        || address.is_broadcast();
    (runs_scripts(node) && !is_special).then_some(address)
}

/// Whether traffic to `host` may cross the internet. No name is resolved: only one without a dot counts as local.
pub(crate) fn is_public(host: &str) -> bool {
    if crate::types::is_loopback(host) {
        return false;
    }
    match host.parse() {
        Ok(IpAddr::V4(address)) => {
            let is_shared = matches!(address.octets(), [100, 64..128, ..]);
            !(address.is_private() || address.is_link_local() || is_shared)
        }
        Ok(IpAddr::V6(address)) => !(address.is_unique_local() || address.is_unicast_link_local()),
        Err(_) => host.contains('.') && !host.contains(':'),
    }
}

pub(crate) fn runs_scripts(node: &Node) -> bool {
    node.courier != crate::mesh::CourierKind::Manifests
}
