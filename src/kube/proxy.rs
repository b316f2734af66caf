//! Selects the proxy for an API server, with kubectl's rules for `NO_PROXY`.

use std::net::IpAddr;

use hyper::Uri;
use ipnet::IpNet;

use crate::types::is_loopback;

/// `NO_PROXY` and the exception for loopback apply only to a proxy from the environment.
pub(super) fn select(server: &Uri, explicit: Option<&str>) -> Result<Option<Uri>, String> {
    let variable = |names: [&str; 2]| {
        let mut values = names.into_iter().flat_map(std::env::var);
        values.find(|value| !value.is_empty())
    };
    let exemptions = variable(["NO_PROXY", "no_proxy"]).unwrap_or_default();
    let inherited = variable(["HTTPS_PROXY", "https_proxy"])
        .filter(|_| !server.host().is_some_and(is_loopback) && !is_exempt(server, &exemptions));
    explicit.or(inherited.as_deref()).map(parse).transpose()
}

/// Errors do not quote the URL, which may contain a password.
fn parse(url: &str) -> Result<Uri, String> {
    let parsed = match url.split_once("://") {
        None => format!("http://{url}").parse::<Uri>(),
        Some(("http" | "https" | "socks5" | "socks5h", _)) => url.parse::<Uri>(),
        Some(_) => return Err("the proxy URL must use http, https or socks5".to_owned()),
    };
    parsed.map_err(|error| format!("the proxy URL is invalid: {error}"))
}

/// An empty or invalid entry matches nothing.
fn is_exempt(server: &Uri, list: &str) -> bool {
    let host = server.host().unwrap_or_default().to_ascii_lowercase();
    let address = host.trim_matches(['[', ']']).parse::<IpAddr>();
    let default_port = if server.scheme_str() == Some("http") {
        80
    } else {
        443
    };
    let port = format!(":{}", server.port_u16().unwrap_or(default_port));
    let matches = |entry: &str| {
        let name = entry.strip_suffix(&port).unwrap_or(entry);
        match (&address, name.strip_prefix("*.").or(name.strip_prefix('.'))) {
            (Ok(address), _) => {
                let names_it = |text: &str| text.trim_matches(['[', ']']).parse() == Ok(*address);
                let holds_it = entry.parse().is_ok_and(|net: IpNet| net.contains(address));
                names_it(entry) || names_it(name) || holds_it
            }
            (_, Some(parent)) => host.ends_with(&format!(".{parent}")),
            (_, None) => host == name || host.ends_with(&format!(".{name}")),
        }
    };
    let list = list.to_ascii_lowercase();
    let mut entries = list.split(',').map(str::trim).filter(|e| !e.is_empty());
    entries.any(|entry| entry == "*" || matches(entry))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn no_proxy_follows_the_rules_of_kubectl() {
        for (server, matching, other) in [
            (
                "https://10.1.2.3:6443",
                &[
                    "10.1.2.3,",
                    ",a b, 10.1.2.3 ",
                    "10.0.0.0/8",
                    "10.1.2.3:6443",
                    "a,*",
                ][..],
                &["", ",", "10.1.2.3:443", "10.2.0.0/16", "10.0.0.0/99", "2.3"][..],
            ),
            (
                "https://[2001:db8::1]",
                &["2001:DB8::1", "[2001:db8::1]:443", "2001:db8::/32"],
                &["[2001:db8::1]:6443", "2001:db8::2"],
            ),
            (
                "https://API.example.net",
                &[
                    "api.example.net",
                    "Example.NET",
                    ".example.net",
                    "*.example.net:443",
                ],
                &[
                    ".api.example.net",
                    "ample.net",
                    "example.net:80",
                    "10.0.0.0/8",
                ],
            ),
        ] {
            let uri = server.parse().unwrap();
            for list in matching {
                assert!(is_exempt(&uri, list), "{server} {list:?}");
            }
            for list in other {
                assert!(!is_exempt(&uri, list), "{server} {list:?}");
            }
        }
    }
}
