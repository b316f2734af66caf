//! Turns the parts of a mesh into entries of the deployed record.

use std::collections::BTreeMap;

use camino::{Utf8Path, Utf8PathBuf};

use crate::compose::sources::Sources;
use crate::mesh::{FileContent, FileDeclaration, FilePath, Mesh, SecretSource, Service};
use crate::state::deployed::{Deployed, ServiceEntry, SettingsEntry, Uncommitted};
use crate::types::ServiceName;

pub(in crate::push) fn of_service(
    mesh: &Mesh,
    service: &Service,
    sources: &dyn Sources,
) -> ServiceEntry {
    let is_setting = |file: &FileDeclaration| {
        matches!(file.path, FilePath::Absolute(_))
            || matches!(file.content, FileContent::Template(_))
    };
    let mut service = Service {
        image_source: None,
        ..service.clone()
    };
    service.files.retain(is_setting);
    let provides = service.provides.iter();
    let paths = provides.flat_map(|provides| provides.provider.kind().sources());
    ServiceEntry {
        templates: texts(paths.map(|path| Utf8Path::new(path.as_str())), sources),
        policy: mesh.policies.get(&service.name).cloned(),
        service,
        uncommitted: None,
    }
}

pub(in crate::push) fn of_settings(mesh: &Mesh, sources: &dyn Sources) -> SettingsEntry {
    let files = mesh.signals.iter().flat_map(|signals| &signals.files);
    let paths = files.filter_map(|file| match &file.content {
        FileContent::Template(path) => Some(path.as_path()),
        FileContent::Source(_) | FileContent::Inline(_) => None,
    });
    let names = mesh.services.keys().chain(&mesh.recorded.undeployed);
    SettingsEntry {
        mesh: mesh.settings(),
        templates: texts(paths, sources),
        services: names.cloned().collect(),
    }
}

fn texts<'a>(
    paths: impl Iterator<Item = &'a Utf8Path>,
    sources: &dyn Sources,
) -> BTreeMap<Utf8PathBuf, String> {
    let read = |path: &Utf8Path| Some((path.to_owned(), sources.template(path).ok()?));
    paths.filter_map(read).collect()
}

/// Records the secrets that a command can get without their declaration.
pub(in crate::push) fn add_secrets(deployed: &mut Deployed, mesh: &Mesh, sources: &dyn Sources) {
    for (name, source) in &mesh.secrets {
        let recorded = match source {
            SecretSource::Command(_) | SecretSource::Environment(_) => {
                deployed.secrets.remove(name);
                continue;
            }
            SecretSource::AgeFile(path) => {
                let Some(bytes) = sources.file(path).ok().and_then(|file| file.bytes) else {
                    continue;
                };
                let (path, bytes) = (path.clone(), bytes.to_vec());
                SecretSource::AgeCopy { path, bytes }
            }
            _ => source.clone(),
        };
        deployed.secrets.insert(name.clone(), recorded);
    }
}

/// Proposes each part of `mesh` that differs from its deployed entry.
pub(super) fn propose(
    deployed: &mut Deployed,
    (mesh, sources): (&Mesh, &dyn Sources),
    mut uncommitted: BTreeMap<ServiceName, Uncommitted>,
    push: u64,
) {
    deployed.settings.propose(of_settings(mesh, sources), push);
    add_secrets(deployed, mesh, sources);
    for (name, node) in &mesh.nodes {
        let slot = deployed.nodes.entry(name.clone()).or_default();
        slot.propose(node.clone(), push);
    }
    for service in mesh.services.values().filter(|one| !one.nodes.is_empty()) {
        let slot = deployed.services.entry(service.name.clone()).or_default();
        let entry = ServiceEntry {
            uncommitted: uncommitted.remove(&service.name),
            ..of_service(mesh, service, sources)
        };
        slot.propose(entry, push);
    }
}
