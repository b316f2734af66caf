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

/// Warns about services whose two overlapping instances share a persistent directory.
pub(super) fn shared_by_overlap(loaded: &Loaded) -> Vec<String> {
    let extensions = loaded.extensions();
    let services = extensions.services.iter().filter(|(_, settings)| {
        !settings.persist.is_empty()
            && settings
                .application
                .web
                .as_ref()
                .is_some_and(|web| web.overlap.is_some())
    });
    services.map(|(name, settings)| format!("with `overlap`, two instances of {name} use {} at once: that suits uploads, but may corrupt a database there", short_list(&settings.persist))).collect()
}
