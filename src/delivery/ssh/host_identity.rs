//! Tells declared machines apart, without contacting them.

use super::config;
use super::config_files::ConfigFiles;
use super::host_key::KnownHosts;
use super::keyscan::HostKey;
use super::route::Route;
use super::setting::Proxy;
use crate::delivery::courier::Target;
use crate::delivery::openssh::OpenSsh;
use crate::delivery::settings::CourierSettings;

pub(crate) struct HostIdentity(Option<Route>);

impl HostIdentity {
    /// Ignores unreadable SSH files, which a connection reports.
    pub(crate) fn read(target: &Target, settings: &CourierSettings) -> Self {
        let files = ConfigFiles::read(settings.home.as_deref());
        let route = files.and_then(|files| config::route(target, &files, settings));
        Self(route.ok().or_else(|| {
            let settings = settings.clone();
            config::effective_route(target, &OpenSsh { settings })
        }))
    }

    /// Whether `name` is the machine's name in known_hosts.
    pub(crate) fn is_known_as(&self, name: &str) -> bool {
        (self.0.as_ref()).is_some_and(|route| route.known_as() == name)
    }

    /// Whether the machine's known_hosts files have keys for it, but not this one.
    ///
    /// A new `HostKeyAlias` that was meant for another machine leaves this one's keys under its address. They count,
    /// unless that name `is_in_use`.
    pub(crate) fn rejects(&self, key: &HostKey, is_in_use: impl Fn(&str) -> bool) -> bool {
        let Some(route) = &self.0 else {
            return false;
        };
        let read = |route: &Route| {
            KnownHosts::read(route)
                .ok()
                .filter(|known| !known.is_empty())
        };
        let without_alias = Route {
            alias: None,
            ..route.clone()
        };
        let known = read(route)
            .or_else(|| read(&without_alias).filter(|_| !is_in_use(&without_alias.known_as())));
        known.is_some_and(|known| known.has_only_other_keys(&key.fingerprint))
    }

    pub(crate) fn has_proxy_of(&self, other: &Self) -> bool {
        self.0.as_ref().map(expanded_proxy) == other.0.as_ref().map(expanded_proxy)
    }
}

fn expanded_proxy(route: &Route) -> Option<Proxy> {
    let expand = |text: &String| route.expand(text, |_| None);
    Some(match route.proxy.as_ref()? {
        Proxy::Command(line) => Proxy::Command(expand(line)),
        Proxy::Jump(hosts) => Proxy::Jump(hosts.iter().map(expand).collect()),
    })
}
