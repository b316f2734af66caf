//! Finds the settings that `drain` needs and a declared HAProxy configuration lacks.

use std::collections::BTreeSet;

use camino::Utf8Path;

use super::haproxy_files;
use crate::mesh::drain::DrainMethod;
use crate::mesh::{Loaded, Service};

pub(super) fn run(directory: &Utf8Path, loaded: &Loaded) -> BTreeSet<String> {
    let drains = loaded.mesh.services.values();
    let proxies = drains
        .filter_map(|service| service.drain.as_ref())
        .filter(|drain| matches!(drain.method, DrainMethod::Haproxy { .. }))
        .filter_map(|drain| loaded.mesh.services.get(&drain.via));
    let mut notes = BTreeSet::new();
    for proxy in proxies {
        let name = &proxy.name;
        let text = configuration(directory, proxy);
        let lines: Vec<Vec<&str>> = (text.lines())
            .map(|line| line.split('#').next().unwrap_or(line))
            .map(|line| line.split_whitespace().collect())
            .collect();
        let has = |start: &[&str]| lines.iter().any(|words| words.starts_with(start));
        // The settings may be in a file that is not delivered, or in another template.
        if !has(&["global"]) || lines.iter().any(|words| words.contains(&"include")) {
            continue;
        }
        let is_admin_socket =
            |words: &Vec<&str>| words.starts_with(&["stats", "socket"]) && words.contains(&"admin");
        if !lines.iter().any(is_admin_socket) {
            notes.insert(format!(
                "`drain` needs an admin socket in the HAProxy configuration of {name}: add `stats socket \
                 /run/haproxy/admin.sock level admin` to its global section"
            ));
        }
        if !has(&["server-state-file"]) || !has(&["load-server-state-from-file", "global"]) {
            notes.insert(format!(
                "the HAProxy of {name} would forget a drain on a reload: add `server-state-file \
                 /run/haproxy/state` to its global section, and `load-server-state-from-file global` to its defaults"
            ));
        }
    }
    notes
}

pub(super) fn configuration(directory: &Utf8Path, proxy: &Service) -> String {
    haproxy_files::join_texts(directory, proxy.files.iter())
}
