//! Placeholders for rendering a template without its secrets. See [`crate::state::masks`].

use std::collections::BTreeMap;
use std::sync::Arc;

use super::serving::Serving;
use super::templates::Templates;
use crate::kinds::{self, Binding};
use crate::mesh::{Mesh, Node, Service};
use crate::types::{Secret, ServiceName};

impl Templates {
    /// Renders a template with a placeholder for each secret. `None` if it fails without the real values, or is private.
    pub(super) fn render_masked(
        &self,
        path: &str,
        mesh: &Mesh,
        node: &Node,
        service: &Service,
        serving: &Arc<Serving>,
        bindings: &BTreeMap<ServiceName, Binding>,
    ) -> Option<String> {
        let placeholder = |name: &str| Secret::new(format!("[secret {name}]"));
        let mut bindings = bindings.clone();
        for (provider, binding) in &mut bindings {
            for entry in &mut binding.entries {
                if let kinds::Value::Secret(secret) = &mut entry.value {
                    *secret = placeholder(&format!("{provider}.{}", entry.name));
                }
            }
        }
        let names = || mesh.secrets.keys().cloned();
        let values = names().map(|name| (name.clone(), placeholder(name.as_str())));
        let rendered = self.render_with(
            path,
            names().collect(),
            values.collect(),
            (node, service),
            serving,
            &bindings,
        );
        rendered
            .ok()
            .filter(|_| !self.is_private(path))
            .map(|rendered| rendered.text.to_string())
    }
}
