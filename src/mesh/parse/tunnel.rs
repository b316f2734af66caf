//! Parses `encrypt`, and refuses the machines that cannot have a tunnel.

use std::collections::BTreeMap;

use super::items::Items;
use super::machine::Machines;
use super::raw::{self, application::OrTable};
use crate::mesh::diagnostics::span::Problem;
use crate::mesh::tunnel::{
    Encryption, TUNNEL_SECRET, TUNNEL_SERVICE, runs_scripts, tunnel_address,
};

const DEFAULT_PORT: u16 = 51820;
/// Each release lists every other machine, so the store grows with the square of this number.
const MAX_MACHINES: usize = 300;

pub(crate) fn read(raw: Option<OrTable<bool, raw::Encrypt>>) -> Encryption {
    match raw {
        None => Encryption::Unset,
        Some(OrTable::Short(false)) => Encryption::Off,
        Some(OrTable::Short(true)) => Encryption::On { port: DEFAULT_PORT },
        Some(OrTable::Table(table)) => Encryption::On {
            port: table.port.map_or(DEFAULT_PORT, u16::from),
        },
    }
}

/// The checks of a mesh that has the setting on.
pub(crate) fn validate(items: &Items<'_>, machines: &Machines, problems: &mut Vec<Problem>) {
    for (kind, name, declared) in [
        ("service", TUNNEL_SERVICE, &items.services),
        ("secret", TUNNEL_SECRET, &items.secrets),
    ] {
        if let Some(input) = declared.get(name) {
            let message = format!("`encrypt` generates the {kind} {name}, which is declared too");
            problems.push(Problem::new(
                input.key,
                message,
                format!("rename that {kind}"),
            ));
        }
    }
    let mut owners = BTreeMap::new();
    for (name, node) in machines.nodes.iter().filter(|(_, node)| runs_scripts(node)) {
        let Some(&span) = machines.addresses.get(name).or(machines.declared.get(name)) else {
            continue;
        };
        let Some(address) = tunnel_address(node) else {
            problems.push(Problem::new(
                span,
                format!("`encrypt` needs an IPv4 address at which other machines reach {name}"),
                "set `address` to one that `ip -4 address` shows on the machine",
            ));
            continue;
        };
        if let Some(other) = owners.insert(address, name) {
            problems.push(Problem::new(
                span,
                format!(
                    "{other} and {name} have the same address, which `encrypt` does not support"
                ),
                "declare each host once, with an address of its own",
            ));
        } else if owners.len() == MAX_MACHINES + 1 {
            let message = format!("`encrypt` supports at most {MAX_MACHINES} machines");
            problems.push(Problem::bare(span, message));
        }
    }
}
