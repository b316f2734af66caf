//! Notes about `Match` blocks in ssh_config, which the built-in client does not evaluate.

use std::collections::BTreeSet;

use super::config::host_name;
use super::config_files::{ConfigFiles, MatchBlock};
use super::patterns::names_match;
use crate::delivery::settings::CourierSettings;
use crate::mesh::{CourierKind, Node};
use crate::types::NodeName;

/// One line for each `Match` block that may apply to some of these machines.
#[must_use]
pub fn match_blocks<'a>(
    settings: &CourierSettings,
    nodes: impl IntoIterator<Item = &'a Node>,
) -> Vec<String> {
    let Ok(files) = ConfigFiles::read(settings.home.as_deref()) else {
        return Vec::new(); // the connection reports the error
    };
    let nodes: Vec<&Node> = nodes
        .into_iter()
        .filter(|node| node.courier == CourierKind::Ssh)
        .collect();
    let mut notes = Vec::new();
    for MatchBlock { place, hosts, .. } in files.matches.iter().filter(|block| block.matters) {
        // `host` matches the resolved name, and `originalhost` the declared one.
        let is_about = |hosts: &String, node: &Node| {
            let found = host_name(node, &files.of(node.host())).unwrap_or_default();
            let names = [node.host().to_lowercase(), found.to_lowercase()];
            names.iter().any(|name| names_match(hosts, name))
        };
        let applies = |node: &&&Node| hosts.as_ref().is_none_or(|hosts| is_about(hosts, node));
        let names: BTreeSet<&NodeName> = nodes
            .iter()
            .filter(applies)
            .map(|node| &node.name)
            .collect();
        let names: Vec<&str> = names.into_iter().map(NodeName::as_str).collect();
        let of = match names.as_slice() {
            [] => continue,
            few if few.len() <= 3 => few.join(", "),
            many => format!("{} machines", many.len()),
        };
        notes.push(format!(
            "{place}: this `Match` block may apply to {of}, but only `courier = \"openssh\"` evaluates it"
        ));
    }
    notes
}
