//! A volume with data belongs in `persist`. Any other stays a mount of the machine.

use super::report_all;
use crate::init::draft::Draft;
use crate::init::formats::document::Document as _;
use crate::init::formats::kamal::{Kamal, is_data_directory};
use crate::mesh::engine_option::Mount;

/// Returns the volumes that become options. The survey has the others.
pub(super) fn declare(kamal: &Kamal, draft: &mut Draft) -> Vec<String> {
    let volumes = kamal.document.texts("/volumes");
    if draft.image.is_empty() {
        report_all(
            draft,
            "confirm that `persist` covers Kamal's volumes",
            volumes,
        );
        return Vec::new();
    }
    let (kept, others): (Vec<_>, Vec<_>) = volumes
        .into_iter()
        .partition(|volume| is_data_directory(&Mount::of_volume(volume)));
    if !kept.is_empty() {
        draft.found(format!("its volumes: {}", kept.join(", ")));
    }
    others
}
