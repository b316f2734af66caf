//! Resolves the names of seeds and peers in the background, so that a slow lookup does not delay SWIM.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::net::{IpAddr, SocketAddr};
use std::time::Duration;

use tokio::task::JoinSet;
use tokio::time::timeout;

use crate::site::client::connect::SWIM;
use crate::site::metrics::{Counter, Metrics};

const LOOKUP_TIMEOUT: Duration = Duration::from_secs(30);

#[derive(Default)]
struct Name {
    /// The last successful result, which stays in use while lookups fail.
    addresses: Vec<IpAddr>,
    is_pending: bool,
    has_failed: bool,
}

#[derive(Default)]
pub(super) struct AddressBook {
    names: BTreeMap<String, Name>,
    lookups: JoinSet<(String, io::Result<Vec<SocketAddr>>)>,
}

impl AddressBook {
    /// Starts a lookup for each DNS name in `hosts` that has none pending, and forgets all other names.
    pub fn refresh(&mut self, hosts: BTreeSet<String>) {
        self.names.retain(|host, _| hosts.contains(host));
        for host in hosts
            .into_iter()
            .filter(|host| host.parse::<IpAddr>().is_err())
        {
            let name = self.names.entry(host.clone()).or_default();
            if !std::mem::replace(&mut name.is_pending, true) {
                self.lookups.spawn(async move {
                    let result = timeout(LOOKUP_TIMEOUT, SWIM.addresses(&host, 0)).await;
                    (host, result.unwrap_or_else(|elapsed| Err(elapsed.into())))
                });
            }
        }
    }

    /// Stores the results of finished lookups, and returns whether an address changed.
    pub fn collect(&mut self, metrics: &Metrics) -> bool {
        let mut changed = false;
        while let Some(Ok((host, result))) = self.lookups.try_join_next() {
            let Some(name) = self.names.get_mut(&host) else {
                continue;
            };
            name.is_pending = false;
            let had_failed = std::mem::replace(&mut name.has_failed, result.is_err());
            match result {
                Ok(found) => {
                    let mut addresses: Vec<IpAddr> = found.iter().map(SocketAddr::ip).collect();
                    addresses.sort_unstable();
                    changed |= name.addresses != addresses;
                    name.addresses = addresses;
                }
                Err(error) => {
                    metrics.count(Counter::SwimFailures, ["resolve"]);
                    if !had_failed {
                        tracing::warn!(host, %error, "failed to resolve a SWIM address");
                    }
                }
            }
        }
        changed
    }

    /// The known addresses of an IP address or DNS name.
    pub fn get(&self, host: &str, port: u16) -> Vec<SocketAddr> {
        let resolved = self
            .names
            .get(host)
            .into_iter()
            .flat_map(|name| name.addresses.iter().copied());
        resolved
            .chain(host.parse().ok())
            .map(|address| SocketAddr::new(address, port))
            .collect()
    }
}
