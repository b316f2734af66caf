//! The address of a read replica.

use serde::{Deserialize, Serialize};

use crate::kinds::name::{NameError, all, text};

text!(
    /// `HOST` or `HOST:PORT`, with brackets around an IPv6 address.
    Replica,
    r"^([A-Za-z0-9_][A-Za-z0-9_.-]{0,252}|\[[0-9A-Fa-f:.]+\])(:[0-9]{1,5})?$",
    "a replica must be HOST or HOST:PORT, with brackets around an IPv6 address",
    |text| split(text).is_some()
);

fn split(text: &str) -> Option<(&str, Option<u16>)> {
    let (host, port) = match text.rsplit_once(':') {
        Some((host, port)) if !text.ends_with(']') => {
            let is_number = port.bytes().all(|b| b.is_ascii_digit());
            let port: std::num::NonZeroU16 = port.parse().ok().filter(|_| is_number)?;
            (host, Some(port.get()))
        }
        _ => (text, None),
    };
    if let Some(address) = host.strip_prefix('[') {
        let address = address.strip_suffix(']')?;
        return address
            .parse::<std::net::Ipv6Addr>()
            .ok()
            .map(|_| (address, port));
    }
    let is_name = all(host, 253, |b| {
        b.is_ascii_alphanumeric() || b"_.-".contains(&b)
    });
    (is_name && !host.starts_with(['-', '.'])).then_some((host, port))
}

/// The replicas as words `HOST/PORT` for a script.
pub(crate) fn script_words(replicas: &[Replica], default_port: u16) -> String {
    let addresses = replicas
        .iter()
        .filter_map(|replica| split(replica.as_str()));
    let words = addresses.map(|(host, port)| format!("{host}/{}", port.unwrap_or(default_port)));
    words.collect::<Vec<_>>().join(" ")
}
