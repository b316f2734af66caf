//! Names the declared limits and files that do not reach a container, and those that reach it for the first time.

use crate::compose::ContainerLimits;
use crate::mesh::Mesh;
use crate::mesh::application::Application;
use crate::mesh::image::{MAX_MOUNTS, MOUNTS_DIRECTORY};
use crate::push::batch::Send;
use crate::state::images::{CONTROL_FILE, marked};
use crate::state::manifest::ServiceManifest;
use crate::types::FindingKind::Declaration;
use crate::types::{Finding, ServiceName};

pub(in crate::push) fn of_send(mesh: &Mesh, send: &Send) -> Vec<Finding> {
    let mut notes = Vec::new();
    for (name, service) in &send.bundle.manifest.services {
        if !send.images.contains_key(name) || !send.changes(name) {
            continue;
        }
        let held = send.base.as_ref().and_then(|base| base.services.get(name));
        let is_upgrade =
            held.is_some_and(|held| is_unconfined(name, held)) && !is_unconfined(name, service);
        notes.extend(limits(name, mesh.application(name), is_upgrade));
        notes.extend(mounts(name, service, is_upgrade));
    }
    notes
}

/// Whether a release of grid that gave containers neither limits nor mounts has composed `service`.
fn is_unconfined(name: &ServiceName, service: &ServiceManifest) -> bool {
    marked(name, service).is_some() && service.command(name, CONTROL_FILE).is_none()
}

fn limits(name: &ServiceName, application: &Application, is_upgrade: bool) -> Vec<Finding> {
    let mut notes = Vec::new();
    for (key, process) in &application.run {
        let limits = ContainerLimits::of(process);
        let (applied, ignored) = (
            limits.translated.join(", "),
            limits.ineffective().join(", "),
        );
        if is_upgrade && !applied.is_empty() {
            notes.push(
                Declaration
                    .note(format!("{name}: the container of {key} now gets {applied}"))
                    .of(name),
            );
        }
        if !ignored.is_empty() {
            notes.push(
                Declaration
                    .warning(format!(
                        "{name}: the container of {key} does not get {ignored}"
                    ))
                    .of(name),
            );
        }
    }
    notes
}

fn mounts(name: &ServiceName, service: &ServiceManifest, is_upgrade: bool) -> Option<Finding> {
    let prefix = format!("services/{name}/{MOUNTS_DIRECTORY}");
    let mounts: Vec<_> = service
        .files
        .iter()
        .filter_map(|file| file.path.as_str().strip_prefix(&prefix))
        .collect();
    if !mounts.is_empty() {
        return is_upgrade.then(|| {
            Declaration
                .note(format!(
                    "{name}: its containers now get {}",
                    mounts.join(", ")
                ))
                .of(name)
        });
    }
    let installed = service.files.iter().filter(|file| file.install.is_some());
    (installed.count() > MAX_MOUNTS).then(|| Declaration.warning(format!("{name}: its containers get no file at an absolute path, because there are over {MAX_MOUNTS}")).of(name))
}
