//! `[notify]`: the URLs to which the machines and the controller report.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};

use super::{Mesh, Node, Service};
use crate::types::ScrapeUrl;

/// The generated service that watches a machine.
pub(crate) const WATCH_SERVICE: &str = "grid-watch";
/// The names of the templates.
pub(crate) const WEBHOOK: &str = "notify.webhook";
pub(crate) const HEARTBEAT: &str = "notify.heartbeat";

/// Both values are inline templates, and at least one is set.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Notify {
    pub webhook: Option<String>,
    pub heartbeat: Option<String>,
}

impl Notify {
    pub(crate) fn templates(&self) -> impl Iterator<Item = (&'static str, &str)> {
        let all = [(WEBHOOK, &self.webhook), (HEARTBEAT, &self.heartbeat)].into_iter();
        all.filter_map(|(name, text)| Some((name, text.as_deref()?)))
    }

    /// A valid URL needs no escaping in curl's options. The error does not quote it.
    pub(crate) fn check_url(text: &str) -> Result<(), &'static str> {
        ScrapeUrl::new(text).map(drop).map_err(|_| {
            "invalid URL: expected http[s]://HOST[:PORT]/PATH of at most 2048 bytes, without a login, spaces or a fragment"
        })
    }
}

impl Mesh {
    /// The machines that `[notify]` concerns: those with a service or a site.
    pub(crate) fn watched_nodes(&self) -> impl Iterator<Item = &Node> {
        let services = self.services.values();
        let assigned: BTreeSet<_> = services.flat_map(|service| &service.nodes).collect();
        self.nodes.values().filter(move |node| {
            node.is_observed() && (self.signals.is_some() || assigned.contains(&node.name))
        })
    }

    /// The machine that tests a new webhook: if possible, one that is known to have systemd.
    pub(crate) fn webhook_tester(&self) -> Option<&Node> {
        let services = self
            .services
            .values()
            .filter(|one| Service::needs_systemd(one));
        let first = services.filter_map(|service| service.nodes.first()).min();
        first
            .and_then(|name| self.nodes.get(name))
            .or_else(|| self.watched_nodes().next())
    }

    /// The mesh's name in a message, with the environment if the name does not tell it.
    pub(crate) fn title(&self) -> String {
        match &self.unnamed_environment {
            Some(environment) => format!("{} ({})", self.name, environment.name),
            None => self.name.to_string(),
        }
    }
}
