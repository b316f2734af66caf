//! Warns about missing SSH keys. This is no error, because the push may run on another host.

use std::collections::{BTreeMap, BTreeSet};

use camino::Utf8Path;

use crate::delivery::CourierSettings;
use crate::mesh::{CourierKind, Mesh};
use crate::ops::text::list;
use crate::types::NodeName;

pub(super) fn run(directory: &Utf8Path, mesh: &Mesh) -> Vec<String> {
    let mut notes = Vec::new();
    for (file, nodes) in missing_ssh_keys(directory, mesh) {
        notes.push(format!(
            "`identity` of {}: {file} does not exist, so a push from this host needs another SSH key",
            list(nodes)
        ));
    }
    notes
}

/// The SSH key files that are missing on the controller, with the machines that use each.
fn missing_ssh_keys<'a>(
    directory: &Utf8Path,
    mesh: &'a Mesh,
) -> BTreeMap<String, BTreeSet<&'a NodeName>> {
    let settings = CourierSettings::new(directory.to_owned());
    let mut missing: BTreeMap<String, BTreeSet<&NodeName>> = BTreeMap::new();
    for node in mesh.nodes.values() {
        if matches!(node.courier, CourierKind::Ssh | CourierKind::Openssh)
            && let Some(file) = settings.identity_of(node)
            && !file.exists()
        {
            let path_text = file.strip_prefix(".").unwrap_or(&file).display();
            missing
                .entry(path_text.to_string())
                .or_default()
                .insert(&node.name);
        }
    }
    missing
}
