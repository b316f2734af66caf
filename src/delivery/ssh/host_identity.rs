//! Tells declared machines apart, without contacting them.

use super::config;
use super::config_files::ConfigFiles;
use super::route::Route;
use super::setting::Proxy;
use crate::delivery::courier::Target;
use crate::delivery::openssh::OpenSsh;
use crate::delivery::settings::CourierSettings;

pub(crate) struct HostIdentity {
    /// The machine's name in known_hosts.
    known_as: Option<String>,
    proxy: Option<Proxy>,
}

impl HostIdentity {
    /// Ignores unreadable SSH files, which a connection reports.
    pub(crate) fn read(target: &Target, settings: &CourierSettings) -> Self {
        let files = ConfigFiles::read(settings.home.as_deref());
        let route = files.and_then(|files| config::route(target, &files, settings));
        let route = route.ok().or_else(|| {
            let settings = settings.clone();
            config::effective_route(target, &OpenSsh { settings })
        });
        Self {
            known_as: route.as_ref().map(Route::known_as),
            proxy: route.as_ref().and_then(expanded_proxy),
        }
    }

    /// Whether both have one name in known_hosts, although their proxies may lead to different machines.
    pub(crate) fn collides_with(&self, other: &Self) -> bool {
        self.known_as.is_some() && self.known_as == other.known_as && self.proxy != other.proxy
    }
}

fn expanded_proxy(route: &Route) -> Option<Proxy> {
    let expand = |text: &String| route.expand(text, |_| None);
    Some(match route.proxy.as_ref()? {
        Proxy::Command(line) => Proxy::Command(expand(line)),
        Proxy::Jump(hosts) => Proxy::Jump(hosts.iter().map(expand).collect()),
    })
}
