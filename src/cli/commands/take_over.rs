//! The parts of `grid push --dry-run` that only a take-over has.

use super::push::Arguments;
use crate::cli::context::{Context, Reading};
use crate::cli::output::phrases::short_list;
use crate::cli::ui::Line;
use crate::delivery::{CourierSettings, Couriers, Gate};
use crate::mesh::Mesh;
use crate::ops::push::TakeOverPreview;

/// The couriers that inspect the machines.
pub(super) fn couriers(context: &Context, reading: &Reading, arguments: &Arguments) -> Couriers {
    let mut settings = CourierSettings::new(reading.folder.clone());
    settings.parallel = usize::from(arguments.parallel);
    settings.limit = arguments.timeout;
    settings.passphrases = context.ui.passphrase_prompt(&Gate::default());
    context.couriers(settings, &reading.loaded)
}

/// Names the releases and secrets that the take-over would replace.
pub(super) fn note_losses(context: &mut Context, mesh: &Mesh, preview: &TakeOverPreview<'_>) {
    let mut notes = Vec::new();
    if !preview.foreign.is_empty() {
        notes.push(format!(
            "the take-over replaces a release that this store never sent on {}",
            short_list(&preview.foreign)
        ));
    }
    if !preview.unreached.is_empty() {
        notes.push(format!(
            "failed to inspect {}, so the take-over may send more than is shown; `grid status --probe` gives the cause",
            short_list(&preview.unreached)
        ));
    }
    notes.extend(preview.secrets_at_risk(mesh).into_iter().map(|secret| {
        format!(
            "the generated secret {secret} would get this store's value; if it was created or rotated elsewhere, that \
             value is lost, so copy it from a machine first"
        )
    }));
    for note in notes {
        context.ui.note(&Line::note(note));
    }
}
