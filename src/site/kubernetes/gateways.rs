//! Translates the fields that concern gateways: `consumerGateways`, and a provider's `accessPolicy` and `auth`.

use std::collections::{BTreeMap, BTreeSet};

use super::snapshot::Snapshot;
use super::spec::{GatewayReference, NetworkSpec, ProviderAuth, Selector};
use crate::signals::providers::{Credential, CredentialStrategy};
use crate::types::{NodeName, ObjectName, Routing};

/// Takes the overlay's scope from the first gateway at `site`, unless `routing` sets it. Returns warnings for the others.
pub(super) fn set_scope(
    network: &NetworkSpec,
    site: &NodeName,
    routing: &mut Routing,
) -> Vec<String> {
    let lists = [
        ("gatewayRefs", &network.gateway_refs),
        ("consumerGateways", &network.consumer_gateways),
    ];
    let mut warnings = Vec::new();
    for (field, references) in lists {
        for reference in references {
            if let Err(cause) = claim_scope(reference, site, routing) {
                let (name, namespace) = (&reference.name, &reference.namespace);
                warnings.push(format!(
                    "{namespace}/{name} in spec.{field} has no effect: {cause}"
                ));
            }
        }
    }
    warnings
}

fn claim_scope(
    reference: &GatewayReference,
    site: &NodeName,
    routing: &mut Routing,
) -> Result<(), String> {
    let sites = [
        ("localSiteName", reference.local_site_name.as_deref()),
        ("siteName", reference.site_name.as_deref()),
    ];
    for (field, name) in sites {
        if name.is_some_and(|name| !name.is_empty() && name != site.as_str()) {
            return Err(format!("its {field} is not {site}"));
        }
    }
    let parse = |text: &str| ObjectName::new(text).map_err(|error| error.to_string());
    let (name, namespace) = (parse(&reference.name)?, parse(&reference.namespace)?);
    let gateway = routing.gateway.get_or_insert(name.clone());
    let scope = routing.namespace.get_or_insert(namespace.clone());
    if *gateway == name && *scope == namespace {
        Ok(())
    } else {
        Err(format!("the routing overlay is for {scope}/{gateway}"))
    }
}

/// The sites that `selector` does not match, or all without a selector. `own` has no labels if it lacks a `GridSite`.
pub(super) fn excluded_sites(
    selector: Option<&Selector>,
    snapshot: &Snapshot,
    own: &NodeName,
) -> BTreeSet<NodeName> {
    let no_labels = BTreeMap::new();
    let mut sites = BTreeMap::from([(own, &no_labels)]);
    sites.extend(snapshot.sites.iter().map(|site| (&site.name, &site.labels)));
    sites.retain(|_, labels| selector.is_none_or(|selector| !selector.matches(labels)));
    sites.into_keys().cloned().collect()
}

/// The Secret reference that gateways resolve. The daemon does not read the Secret.
pub(super) fn credential(auth: &ProviderAuth) -> Result<Option<Credential>, &'static str> {
    if auth.manual || auth.credentials_managed_externally || auth.strategy == "mtls_only" {
        return Ok(None);
    }
    if auth.strategy != "bearer_token" {
        return Err("gateways support only the strategy bearer_token");
    }
    let entry = auth.secret_ref.clone().unwrap_or_default();
    let secret_ref = serde_json::from_value(entry)
        .map_err(|_| "secretRef must have exactly a valid name, namespace and key")?;
    Ok(Some(Credential {
        secret_ref,
        strategy: CredentialStrategy::BearerToken,
    }))
}
