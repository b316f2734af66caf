//! Finds the remedy for a failed certificate order in the authority's answer.

use crate::delivery::Failure;
use crate::types::text::short_list;

/// The answers of Let's Encrypt and of Pebble for a name without an address.
const UNRESOLVED: [&str; 4] = [
    "looking up A for",
    "no valid A records found",
    "while resolving URL",
    "not resolve URL",
];

/// The remedy for the domains of a route's `failure` that the authority could not resolve.
pub(crate) fn dns_remedy(failure: &Failure) -> Option<String> {
    let lines = failure.output.iter().map(String::as_str);
    let domains: Vec<_> = lines
        .chain([failure.cause.as_str()])
        .filter_map(unresolved_domain)
        .collect();
    (!domains.is_empty()).then(|| {
        format!(
            "the certificate authority finds no address for {}: add a DNS record that points to a balancer, or remove \
             the name from `web.domains`",
            short_list(domains)
        )
    })
}

/// Reads a line of `describe_failure` in orders.sh.
fn unresolved_domain(line: &str) -> Option<&str> {
    let order = line.strip_prefix("failed to order a certificate for ");
    let order = order.or_else(|| line.strip_prefix("failed to renew the certificate for "))?;
    let (domain, answer) = order.split_once(" from ")?;
    let is_unresolved = UNRESOLVED.iter().any(|text| answer.contains(text));
    is_unresolved.then_some(domain)
}
