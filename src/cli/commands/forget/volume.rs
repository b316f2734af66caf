//! `grid forget --volume`.

use std::time::Duration;

use crate::cli::commands::data::{access, confirm};
use crate::cli::context::Context;
use crate::cli::exit::{CommandError, Exit};
use crate::cli::ui::Line;
use crate::cli::view::ChangeView;
use crate::ops::store::Basis;

pub(super) fn run(context: &mut Context, name: &str) -> crate::cli::Result {
    context.work_from(Basis::deployed([&name.to_owned()]));
    let (directory, loaded) = context.declaration()?;
    context.choose_service(&directory, &loaded.mesh, name, &[])?;
    let statement = format!("{name} will start without the files on a volume that is not mounted");
    confirm(context, &statement, "Continue?")?;

    let mut writing = context.writing_to(directory, loaded, "forget", Duration::ZERO)?;
    let (directory, loaded) = (writing.folder.as_path(), &writing.loaded);
    let (service, _) = context.choose_service(directory, &loaded.mesh, name, &[])?;
    let gate = context.gate()?;
    let forgotten = access(
        context,
        (directory, loaded),
        &writing.sealed_for,
        &writing.state,
        gate,
    )
    .forget_volumes(service, &writing.state)
    .map_err(CommandError::failed)?;
    context.commit(&mut writing, Vec::new(), [])?;

    if forgotten.is_empty() {
        context.ui.note(&Line::note(format!(
            "no machine has a volume on record for {name}"
        )));
    }
    for (node, volume) in &forgotten {
        context.ui.note(&Line::of(format!(
            "forgot the volume at {volume} on {node}"
        )));
    }
    if context.ui.json {
        let view = ChangeView {
            changed: Vec::new(),
            behind: Default::default(),
            comes: Default::default(),
        };
        context.ui.json(&view, false)?;
    } else if !forgotten.is_empty() {
        context.ui.hint(&format!("`grid push --all` starts {name}"));
    }
    Ok(Exit::Done)
}
