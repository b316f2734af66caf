//! Converts a declared service into a [`Version`].

use std::collections::BTreeMap;
use std::sync::Arc;

use super::{template_inputs, variables};
use crate::compose::files::seconds;
use crate::compose::sources::{SourceError, Sources};
use crate::mesh::{FileContent, FileDeclaration, FileMode, FilePath, Mesh, Service};
use crate::state::version::{Definition, Destination, Origin, Version, VersionFile};
use crate::types::Digest;

pub(super) fn capture(
    mesh: &Mesh,
    service: &Service,
    sources: &Arc<dyn Sources>,
) -> Result<Version, SourceError> {
    let files = service
        .files
        .iter()
        .map(|file| capture_file(file, sources.as_ref()));
    let application = service.application.clone();
    let definition = Definition {
        files: files.collect::<Result<_, _>>()?,
        owner: service
            .owner
            .as_ref()
            .map(|owner| owner.as_str().to_owned()),
        consumes: service.consumes.keys().cloned().collect(),
        test: service.test.clone(),
        migrate: mesh
            .policies
            .get(&service.name)
            .and_then(|policy| policy.migrate.clone()),
        apply: service.apply.clone(),
        check: service.check.clone(),
        remove: service.remove.clone(),
        limits: seconds(service.limits),
        application: (application != Default::default()).then_some(application),
    };
    let templates = template_inputs::templates(mesh, service, sources)?;
    let variable_names = template_inputs::variable_names(templates.values());
    let variables = variables::capture(variable_names.as_ref(), mesh, service, &mesh.variables);
    // Cannot fail: all map keys are strings.
    let json = serde_json::to_vec(&(&definition, &templates, &variables)).unwrap_or_default();
    Ok(Version {
        id: Digest::of(&json),
        definition,
        templates,
        variable_names,
        variables,
        large_files: BTreeMap::new(),
    })
}

fn capture_file(file: &FileDeclaration, sources: &dyn Sources) -> Result<VersionFile, SourceError> {
    Ok(VersionFile {
        path: match &file.path {
            FilePath::Release(path) => Destination::Release(path.clone()),
            FilePath::Absolute(path) => Destination::Absolute(path.clone()),
        },
        content: match &file.content {
            FileContent::Inline(text) => Origin::Inline(text.clone()),
            FileContent::Template(path) => Origin::Template(path.clone()),
            FileContent::Source(path) => {
                let read = sources.file(path)?;
                Origin::Source {
                    path: path.clone(),
                    sha256: read.digest,
                    size: read.size,
                }
            }
        },
        mode: file.mode.map(FileMode::bits),
        owner: file.owner.as_ref().map(|owner| owner.as_str().to_owned()),
    })
}
