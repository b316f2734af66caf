//! Lints for `persist`.

use crate::mesh::Loaded;
use crate::ops::text::short_list;

/// Warns about services whose machines each keep their own copy of the persistent data.
pub(super) fn unshared_data(loaded: &Loaded) -> Vec<String> {
    let extensions = loaded.extensions();
    let services = loaded.mesh.services.values();
    services
        .filter(|service| service.nodes.len() > 1)
        .filter_map(|service| {
            let paths = &extensions.service(&service.name).persist;
            (!paths.is_empty()).then(|| {
                format!(
                    "{} has `persist` and {} machines: each keeps its own {}, and nothing is copied between them",
                    service.name,
                    service.nodes.len(),
                    short_list(paths)
                )
            })
        })
        .collect()
}
