//! Finds the settings of a declaration for a caller that has not said which environment it loaded.

use std::sync::Arc;

use camino::Utf8Path;

use crate::mesh::{self, DeployPolicies, Extensions, Variables};

#[derive(Default)]
pub(super) struct DeclaredSettings {
    pub variables: Arc<Variables>,
    pub policies: Arc<DeployPolicies>,
    pub extensions: Arc<Extensions>,
}

impl DeclaredSettings {
    /// Empty if `directory` has no valid declaration, as for a mesh that was built in code.
    pub fn read(directory: &Utf8Path) -> Self {
        let names = mesh::environments(directory);
        let all = [None].into_iter().chain(names.iter().map(Some));
        let mut all = all.filter_map(|name| mesh::load_in(directory, name).ok());
        let Some(base) = all.next() else {
            return Self::default();
        };
        let (mut extensions, mut variables) = (base.extensions(), base.variables());
        for other in all {
            let settings = other.extensions();
            for name in other.mesh.services.keys() {
                if extensions.service(name) != settings.service(name)
                    || base.policies.get(name) != other.policies.get(name)
                {
                    Arc::make_mut(&mut extensions)
                        .ambiguous
                        .insert(name.clone());
                }
            }
            if other.variables() != base.variables() {
                // An undefined variable fails its template, where a wrong value would not.
                variables = Arc::default();
            }
        }
        Self {
            variables,
            policies: base.policies,
            extensions,
        }
    }
}
