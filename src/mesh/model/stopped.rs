//! The processes that do not run, or not on every machine. `stopped` is no part of a version.

use std::collections::BTreeSet;

use super::application::{ProcessName, SocketAddress};
use crate::mesh::Service;

impl Service {
    /// The names in `stopped` that apply to this version. An earlier version may lack one, or serve with it.
    pub(crate) fn stopped_processes(&self) -> BTreeSet<ProcessName> {
        let applies = |name: &&ProcessName| {
            self.application.run.contains_key(*name) && self.serving_key(name).is_none()
        };
        self.stopped.iter().filter(applies).cloned().collect()
    }

    /// Whether the daemon `name` runs on one machine. The default is no part of a version, since it would change its ID.
    pub(crate) fn is_single(&self, name: &ProcessName) -> bool {
        let process = self.application.run.get(name);
        process.is_some_and(|process| {
            process.is_single
                || (process.only_schedules()
                    && !self.everywhere.contains(name)
                    && self.serving_key(name).is_none())
        })
    }

    /// The key that directs clients to the process `name`, which therefore cannot be stopped.
    pub(crate) fn serving_key(&self, name: &ProcessName) -> Option<&'static str> {
        let application = &self.application;
        let is_main = application.main_process() == Some(name);
        if is_main && application.web.is_some() {
            Some("web")
        } else if is_main && application.container_port().is_some() {
            Some("image.port")
        } else {
            self.runs_provider(name).then_some("provides")
        }
    }

    fn runs_provider(&self, name: &ProcessName) -> bool {
        let application = &self.application;
        let (Some(provides), Some(process)) = (&self.provides, application.run.get(name)) else {
            return false;
        };
        let socket_port = match process.socket.as_deref().map(SocketAddress::parse) {
            Some(Ok(SocketAddress::Port(port))) => Some(port),
            Some(Ok(SocketAddress::Ip(address))) => Some(address.port()),
            _ => None,
        };
        if socket_port == Some(provides.port) {
            return true;
        }
        let has_packaged_server = !self.traits().units.is_empty()
            && !self.setup.packages.is_empty()
            && application.image.is_none();
        if has_packaged_server || !application.units.is_empty() || process.schedule.is_some() {
            return false;
        }
        match application.main_process() {
            Some(main) => main == name,
            // Any daemon may be the server, so one must remain.
            None => application
                .daemons()
                .all(|(other, _)| self.stopped.contains(other)),
        }
    }
}
