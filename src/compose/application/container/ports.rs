//! Selects the connections that cross the boundary of a private network.
//!
//! A port listens on the machine's network only if the declaration directs other machines to it.

use std::collections::{BTreeMap, BTreeSet};
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};

use crate::kinds::Binding;
use crate::mesh::image::Image;
use crate::mesh::{Node, Service};
use crate::types::ServiceName;
use crate::types::is_loopback;

const LOOPBACK: IpAddr = IpAddr::V4(Ipv4Addr::LOCALHOST);

/// The machine's addresses that lead to `image.port`.
pub(in crate::compose) fn listeners(
    node: &Node,
    service: &Service,
    has_local_balancer: bool,
) -> Vec<SocketAddr> {
    let Some(network) = service
        .application
        .network()
        .filter(|network| network.port.is_some())
    else {
        return Vec::new();
    };
    let everywhere: IpAddr = if node.host().contains(':') {
        Ipv6Addr::UNSPECIFIED.into()
    } else {
        Ipv4Addr::UNSPECIFIED.into()
    };
    let mut listeners: Vec<_> = network.publish.into_iter().collect();
    if let Some(web) = &service.application.web {
        let address = if has_local_balancer {
            LOOPBACK
        } else {
            everywhere
        };
        listeners.push(SocketAddr::new(address, web.port));
    }
    if let Some(provides) = &service.provides {
        let host = provides.host.as_deref().unwrap_or(node.host());
        let address = if is_loopback(host) {
            host.parse().unwrap_or(LOOPBACK)
        } else {
            everywhere
        };
        listeners.push(SocketAddr::new(address, provides.port));
    }
    // Of two listeners on one port, the wider one serves both.
    listeners.sort_by_key(|address| (address.port(), !address.ip().is_unspecified()));
    listeners.dedup_by_key(|address| address.port());
    listeners
}

/// Each `HOST:PORT` that a private network must reach as the machine does.
pub(in crate::compose) fn endpoints(
    image: &Image,
    bindings: &BTreeMap<ServiceName, Binding>,
) -> Vec<String> {
    let Some(network) = &image.network else {
        return Vec::new();
    };
    let mut endpoints: BTreeSet<_> = bindings.values().filter_map(endpoint).collect();
    endpoints.extend(
        network
            .host_ports
            .iter()
            .map(|port| format!("{LOOPBACK}:{port}")),
    );
    endpoints.into_iter().collect()
}

fn endpoint(binding: &Binding) -> Option<String> {
    let value = |name: &str| {
        let entry = binding.entries.iter().find(|entry| entry.name == name)?;
        Some(entry.value.expose())
    };
    Some(format!("{}:{}", value("host")?, value("port")?))
}
