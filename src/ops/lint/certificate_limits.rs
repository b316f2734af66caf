//! Warns before a declaration orders more certificates than Let's Encrypt issues in a week.

use std::collections::{BTreeMap, BTreeSet};

use crate::mesh::Loaded;
use crate::mesh::web::Tls;

/// The staging server has much higher limits.
const LETS_ENCRYPT: &str = "https://acme-v02.api.letsencrypt.org/";
const PER_SET_OF_NAMES: usize = 5;
const PER_REGISTERED_DOMAIN: usize = 50;

pub(super) fn run(loaded: &Loaded) -> Vec<String> {
    let (mut notes, mut orders) = (Vec::new(), BTreeMap::<&str, usize>::new());
    for (name, service) in &loaded.mesh.services {
        let Some(route) = loaded.mesh.route(name) else {
            continue;
        };
        if !matches!(&route.tls, Tls::Acme { directory, .. } if directory.starts_with(LETS_ENCRYPT))
        {
            continue;
        }
        let balancers = service.nodes.len();
        if balancers > PER_SET_OF_NAMES {
            notes.push(format!(
                "each of the {balancers} balancers of {} orders its own certificate, but Let's Encrypt issues only \
                 {PER_SET_OF_NAMES} a week for the same names: list fewer balancers in `web.on`, or set `web.certificate`",
                route.service
            ));
        }
        for domain in route
            .domains
            .iter()
            .map(|name| registered_domain(name))
            .collect::<BTreeSet<_>>()
        {
            *orders.entry(domain).or_default() += balancers;
        }
    }
    orders.retain(|_, count| *count > PER_REGISTERED_DOMAIN);
    notes.extend(orders.into_iter().map(|(domain, count)| {
        format!(
            "the balancers order {count} certificates within {domain}, but Let's Encrypt issues only \
             {PER_REGISTERED_DOMAIN} new ones a week for a domain: add the services over several weeks, or set `web.certificate`"
        )
    }));
    notes
}

/// An estimate without the public suffix list: the last two labels, or three below a suffix like `co.uk`.
fn registered_domain(name: &str) -> &str {
    let mut labels = name.rsplit('.');
    let is_country = labels.next().is_some_and(|label| label.len() == 2);
    let is_category = labels
        .next()
        .is_some_and(|label| ["ac", "co", "com", "edu", "gov", "net", "org"].contains(&label));
    let mut dots = name.rmatch_indices('.');
    dots.nth(1 + usize::from(is_country && is_category))
        .and_then(|(index, _)| name.get(index + 1..))
        .unwrap_or(name)
}
