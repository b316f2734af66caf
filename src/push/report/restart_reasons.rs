//! Names the causes of a restart in the terms of the declaration.

use std::collections::BTreeSet;

use crate::state::images;
use crate::state::manifest::Manifest;
use crate::state::step_inputs::restart_causes;
use crate::state::steps::{INPUTS_FILE, MAINTENANCE_PAGE, STOPPED_MARKER, UNITS_FILE};
use crate::types::ServiceName;

const MAINTENANCE: &str = "maintenance state";

pub(in crate::push) fn restart_reasons(
    name: &ServiceName,
    old: &Manifest,
    new: &Manifest,
) -> BTreeSet<&'static str> {
    let pair = old.services.get(name).zip(new.services.get(name));
    let causes = pair.and_then(|(old, new)| restart_causes(name, old, new));
    let paths = causes.iter().flatten().map(|file| file.path.as_str());
    let mut reasons: BTreeSet<_> = paths.map(|path| reason(name, path)).collect();
    // The route's `apply` names the page.
    if reasons.contains(MAINTENANCE) {
        reasons.remove("apply");
    }
    reasons
}

fn reason(name: &ServiceName, path: &str) -> &'static str {
    let mut parts = path.splitn(3, '/');
    match (parts.next(), parts.nth(1).unwrap_or_default()) {
        (Some("commands"), INPUTS_FILE | "apply") => "apply",
        (Some("commands"), MAINTENANCE_PAGE) => MAINTENANCE,
        (Some("commands"), "build" | "dependencies" | "runtime") => "build",
        (Some("commands"), file) if file.starts_with(images::MARKER) => "image",
        (Some("commands"), file) if file == UNITS_FILE || file.starts_with(STOPPED_MARKER) => {
            "units"
        }
        (Some("commands"), _) => "settings",
        (Some("installs"), file) if file.starts_with("etc/systemd/system/grid.") => "units",
        (Some("services"), ".container") => "container",
        (Some("services"), file) if file.starts_with("bindings/") => "credentials",
        (Some("services"), file)
            if file.ends_with(".env")
                && (file.starts_with(name.as_str()) || file == ".container.env") =>
        {
            "variables"
        }
        _ => "files",
    }
}
