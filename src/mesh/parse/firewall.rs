//! Parses `firewall`. Only valid networks reach a machine's rules.

use super::machine::Machines;
use super::raw::{self, application::OrTable};
use super::service::Drafts;
use super::service_settings::limited;
use super::setup::network;
use crate::mesh::diagnostics::span::Problem;
use crate::mesh::firewall::{FIREWALL_SERVICE, Firewall};

pub(super) fn read(raw: &raw::Node, problems: &mut Vec<Problem>) -> Option<Firewall> {
    let table = match raw.firewall.as_ref()? {
        OrTable::Short(is_enabled) => {
            return Some(Firewall {
                is_enabled: *is_enabled,
                ..Firewall::default()
            });
        }
        OrTable::Table(table) => table,
    };
    let mut allow = Vec::new();
    for entry in limited("allow", &table.allow, problems) {
        match network(entry) {
            Ok(network) => allow.push(network),
            Err(problem) => problems.push(problem),
        }
    }
    Some(Firewall {
        is_enabled: true,
        allow,
        is_confirmed: table.confirmed,
        closes_brokers: table.brokers,
    })
}

/// Refuses a declared service with the name of the generated one.
pub(crate) fn reserve_name(drafts: &Drafts<'_>, machines: &Machines, problems: &mut Vec<Problem>) {
    if let Some(draft) = drafts.get(FIREWALL_SERVICE)
        && machines.has_firewall
    {
        let message =
            format!("`firewall` generates the service {FIREWALL_SERVICE}, which is declared too");
        problems.push(Problem::new(draft.span, message, "rename that service"));
    }
}
