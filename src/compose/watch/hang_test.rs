//! The file by which a service asks `grid-watch` to restart its web process when that hangs. `hangs.sh` reads it.

use std::time::Duration;

use crate::compose::application::Commands;
use crate::mesh::Mesh;
use crate::mesh::application::{SocketAddress, unit_prefix};

/// The silence outlasts `web.timeout` by the margin, and lasts at least as long as for its default.
const MARGIN_SECONDS: u64 = 30;
const MIN_SILENCE_SECONDS: u64 = 90;
/// The least time for a process that has never answered.
const PATIENCE: Duration = Duration::from_mins(15);

/// `None` unless the check goes to a process in `run` that this machine runs.
pub(in crate::compose) fn hang_test(mesh: &Mesh, commands: &Commands<'_>) -> Option<String> {
    let (units, request) = (commands.units?, commands.request?);
    let (service, url) = (units.service, &request.url);
    let web = service.application.web.as_ref()?;
    let is_own = !url.is_https() && url.host() == "127.0.0.1" && url.port() == web.port;
    let listener = units.sockets.iter().find(|(_, address)| match address {
        SocketAddress::Port(port) => *port == web.port,
        SocketAddress::Ip(address) => address.port() == web.port,
        SocketAddress::Unix(_) => false,
    });
    let process = web.process.as_ref().or(listener.map(|(name, _)| *name))?;
    if service.is_never_restarted || !is_own || units.stopped.contains(process) {
        return None;
    }
    let route = mesh
        .drain(&service.name)
        .and_then(|drain| mesh.route(&drain.via));
    let timeout = route.and_then(|route| route.silence_seconds).unwrap_or(0);
    let silence = MIN_SILENCE_SECONDS.max(timeout + MARGIN_SECONDS);
    let patience = PATIENCE.max(service.limits.check * 2).as_secs();
    let key = format!("{}.{}", mesh.name, service.name);
    let sandbox = match service.application.network() {
        Some(_) => format!(" /run/grid-networks/{key}/grid-network.{key}.main"),
        None => String::new(),
    };
    Some(format!(
        "{}{process}.service {} {silence} {patience}{sandbox}\n{}",
        unit_prefix(&mesh.name, &service.name),
        service.application.container_port().unwrap_or(web.port),
        request.text()
    ))
}
