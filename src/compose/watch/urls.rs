//! Renders the URLs of `[notify]`.

use std::collections::BTreeMap;
use std::sync::Arc;

use zeroize::Zeroizing;

use crate::compose::templates::Templates;
use crate::mesh::notify::{HEARTBEAT, WATCH_SERVICE};
use crate::mesh::{Mesh, Node, Service};
use crate::provision::secrets::GeneratedSecrets;
use crate::template::error::TemplateError;
use crate::types::{Secret, ServiceName};

/// Renders the template `name`. The secrets that `values` lacks come from the sources.
pub(crate) fn render_url(
    templates: &Templates,
    (mesh, node): (&Mesh, &Node),
    name: &str,
    values: GeneratedSecrets,
) -> Result<Zeroizing<String>, TemplateError> {
    let service = ServiceName::new(WATCH_SERVICE)
        .map_err(|cause| TemplateError::new(name, None, cause.to_string()))?;
    let rendered = templates.render_with(
        name,
        mesh.secrets.keys().cloned().collect(),
        values,
        (node, &Service::new(service)),
        &Arc::default(),
        &BTreeMap::new(),
    )?;
    Ok(Zeroizing::new(rendered.text.trim().to_owned()))
}

/// Finds an undefined name, or a heartbeat that two machines share. Each secret's name stands for its value.
pub(in crate::compose) fn validate(templates: &Templates, mesh: &Mesh) -> Option<TemplateError> {
    let names = mesh.secrets.keys();
    let values = names.map(|name| (name.clone(), Secret::new(name.to_string())));
    let values: GeneratedSecrets = values.collect();
    let mut heartbeats = BTreeMap::new();
    for (name, _) in mesh.notify.as_ref()?.templates() {
        for node in mesh.watched_nodes() {
            match render_url(templates, (mesh, node), name, values.clone()) {
                Ok(url) if name == HEARTBEAT => {
                    if let Some(other) = heartbeats.insert(url.to_string(), &node.name) {
                        let cause = format!(
                            "{other} and {} have the same URL, so either would hide the death of the other; \
                             put `{{{{ node.name }}}}` in it",
                            node.name
                        );
                        return Some(TemplateError::new(name, None, cause));
                    }
                }
                Err(error) if error.missing.is_some() => return Some(error),
                _ => {}
            }
        }
    }
    None
}
