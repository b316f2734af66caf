//! Expands a host pattern such as `web[01:20].example.com:2222`.

use std::net::Ipv6Addr;

use super::MAX_HOSTS;

const LETTERS: &str = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ";
const MAX_PATTERN_BYTES: usize = 1024;

/// The host names and the port.
pub(super) fn expand(pattern: &str) -> Result<(Vec<String>, Option<u16>), String> {
    if pattern.len() > MAX_PATTERN_BYTES {
        return Err(format!(
            "a host name is longer than {MAX_PATTERN_BYTES} bytes"
        ));
    }
    let (mut rest, port) = split_port(pattern)?;
    let mut names = vec![String::new()];
    while let Some((head, tail)) = rest.split_once('[') {
        let (bounds, tail) = tail.split_once(']').ok_or("a host range lacks its `]`")?;
        let items = range(bounds)?;
        if names.len().saturating_mul(items.len()) > MAX_HOSTS {
            return Err(format!("too many hosts (maximum {MAX_HOSTS})"));
        }
        let extended = names
            .iter()
            .flat_map(|name| items.iter().map(move |item| format!("{name}{head}{item}")));
        (names, rest) = (extended.collect(), tail);
    }
    names.iter_mut().for_each(|name| name.push_str(rest));
    let is_valid = |name: &String| {
        name.contains(char::is_alphanumeric)
            && !name.contains(|c: char| c.is_whitespace() || c.is_control() || c == '=')
            && (!name.contains(':') || name.parse::<Ipv6Addr>().is_ok())
    };
    if names.iter().all(is_valid) {
        Ok((names, port))
    } else {
        Err("expected a host name or an IP address, with an optional port".to_owned())
    }
}

fn split_port(pattern: &str) -> Result<(&str, Option<u16>), String> {
    let is_number = |port: &str| !port.is_empty() && port.bytes().all(|byte| byte.is_ascii_digit());
    let Some((host, port)) = pattern.rsplit_once(':').filter(|(_, port)| is_number(port)) else {
        return Ok((pattern, None));
    };
    let mut outside_ranges = host
        .split('[')
        .map(|part| part.rsplit(']').next().unwrap_or(part));
    let host = match host
        .strip_prefix('[')
        .and_then(|host| host.strip_suffix(']'))
    {
        Some(inner) if inner.find('[') <= inner.find(']') => inner,
        // The last group of an IPv6 address.
        _ if outside_ranges.any(|part| part.contains(':')) => return Ok((pattern, None)),
        _ => host,
    };
    let port = port.parse().ok().filter(|port| *port > 0);
    Ok((host, Some(port.ok_or("a port must be from 1 to 65535")?)))
}

/// The items of `FIRST:LAST` or `FIRST:LAST:STEP`.
fn range(bounds: &str) -> Result<Vec<String>, String> {
    let invalid =
        || "a host range must look like [1:10], [01:10:2] or [a:f], in ascending order".to_owned();
    let (first, last, step) = match bounds.split(':').collect::<Vec<_>>().as_slice() {
        [first, last] => (*first, *last, "1"),
        [first, last, step] => (*first, *last, *step),
        _ => return Err(invalid()),
    };
    let step = step
        .parse()
        .ok()
        .filter(|step| *step > 0)
        .ok_or_else(invalid)?;
    let letter = |text: &str| LETTERS.find(text).filter(|_| text.len() == 1);
    let items: Vec<String> = if let (Some(first), Some(last)) = (letter(first), letter(last)) {
        let letters = LETTERS.get(first..=last).unwrap_or_default().chars();
        letters.step_by(step).map(String::from).collect()
    } else {
        let width = if first.starts_with('0') && first.len() > 1 {
            first.len()
        } else {
            0
        };
        if width > 0 && last.len() != width {
            return Err(
                "the bounds of a zero-padded host range must have the same length".to_owned(),
            );
        }
        let number = |text: &str| text.parse::<u64>().map_err(|_| invalid());
        let numbers = number(if first.is_empty() { "0" } else { first })?..=number(last)?;
        numbers
            .step_by(step)
            .take(MAX_HOSTS + 1)
            .map(|number| format!("{number:0width$}"))
            .collect()
    };
    if items.is_empty() {
        Err(invalid())
    } else {
        Ok(items)
    }
}
