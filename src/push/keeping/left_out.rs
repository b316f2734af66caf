//! Names the settings of the checkout that a push leaves out because it works from the deployed record.

use crate::mesh::{Mesh, Node, Service};
use crate::types::text::short_list;
use crate::types::{Finding, FindingKind};

pub(super) fn note(checkout: &Mesh, deployed: &Mesh) -> Option<Finding> {
    let mut keys = Vec::new();
    if checkout.encryption != deployed.encryption {
        keys.push("`encrypt`".to_owned());
    }
    for (name, new) in &checkout.nodes {
        let changed = deployed.nodes.get(name).into_iter();
        let changed = changed.flat_map(|old| of_machine(old, new));
        keys.extend(changed.map(|key| format!("`{key}` of {name}")));
    }
    for (name, new) in &checkout.services {
        let changed = deployed.services.get(name).into_iter();
        let changed = changed.flat_map(|old| of_service(old, new));
        let owner = new.route.as_ref().map_or(name, |route| &route.service);
        keys.extend(changed.map(|key| format!("`{key}` of {owner}")));
    }
    let text = format!("settings that were not delivered: {}", short_list(&keys));
    (!keys.is_empty()).then(|| FindingKind::General.note(text))
}

fn of_machine(old: &Node, new: &Node) -> Vec<&'static str> {
    changed([
        ("address", old.host() != new.host()),
        ("root", old.root != new.root),
        ("firewall", old.firewall != new.firewall),
    ])
}

fn of_service(old: &Service, new: &Service) -> Vec<&'static str> {
    if new.route.is_some() {
        return changed([("web", old.route != new.route)]);
    }
    let has_other_options = old.consumes.iter().any(|(provider, consumption)| {
        let declared = new.consumes.get(provider);
        declared.is_some_and(|declared| declared != consumption)
    });
    changed([
        (
            "provides",
            old.provides != new.provides || old.is_public != new.is_public,
        ),
        ("consumes", has_other_options),
        ("persist", old.persist != new.persist),
        ("packages", old.setup.packages != new.setup.packages),
        ("setup", old.setup.commands != new.setup.commands),
        ("listen", old.setup.listener != new.setup.listener),
        ("private", old.is_private != new.is_private),
        (
            "check.restart",
            old.is_never_restarted != new.is_never_restarted,
        ),
        ("stopped", old.stopped != new.stopped),
        ("count", old.counts != old.counts_after(new)),
    ])
}

fn changed(keys: impl IntoIterator<Item = (&'static str, bool)>) -> Vec<&'static str> {
    let keys = keys.into_iter();
    keys.filter_map(|(key, differs)| differs.then_some(key))
        .collect()
}
