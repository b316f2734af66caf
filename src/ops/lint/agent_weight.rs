//! Finds HAProxy servers whose weight the agent's lowest percentage would round down to 0.

use camino::Utf8Path;

use super::haproxy_files::{self, Scan};
use crate::mesh::Loaded;

/// The agent answers at least 10% for a provider in use.
const MIN_SAFE_WEIGHT: u32 = 10;

pub(super) fn run(directory: &Utf8Path, loaded: &Loaded, scan: Scan) -> Vec<String> {
    let services = loaded.mesh.services.values();
    let notes = services.filter_map(|service| {
        let weight = low_weight(&haproxy_files::read(directory, loaded, service, scan))?;
        Some(format!(
            "an HAProxy server of {} has an agent check and weight {weight}, which the agent's percentage can round \
             down to 0: set a weight of at least {MIN_SAFE_WEIGHT}, such as `weight 100`",
            service.name
        ))
    });
    notes.collect()
}

/// The first unsafe weight of a server that sends `SITE/PROVIDER` to an agent. A computed weight is not judged.
fn low_weight(text: &str) -> Option<u32> {
    let (mut default, mut section, mut is_in_defaults) = ("1", "1", false);
    for line in text.lines() {
        let line = line.split('#').next().unwrap_or(line);
        let after = |key: &str| {
            let mut words = line.split_whitespace().skip_while(|word| *word != key);
            words.nth(1)
        };
        match line.split_whitespace().next() {
            Some("defaults") => (default, section, is_in_defaults) = ("1", "1", true),
            Some("backend" | "listen") => (section, is_in_defaults) = (default, false),
            Some("default-server") => {
                section = after("weight").unwrap_or(section);
                if is_in_defaults {
                    default = section;
                }
            }
            Some("server") => {
                let sent = line.split_once("agent-send");
                let weight = after("weight").unwrap_or(section).parse::<u32>().ok();
                let weight = weight.filter(|weight| (1..MIN_SAFE_WEIGHT).contains(weight));
                if weight.is_some() && sent.is_some_and(|(_, rest)| rest.contains('/')) {
                    return weight;
                }
            }
            _ => {}
        }
    }
    None
}
