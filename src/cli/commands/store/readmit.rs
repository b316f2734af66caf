//! `grid store readmit`.

use std::time::Duration;

use super::finish;
use crate::cli::context::{Context, recipients, superseded_hint};
use crate::cli::exit::{CommandError, Exit};
use crate::cli::output::phrases::list;
use crate::cli::view::StoreView;
use crate::mesh::Recipient;
use crate::ops::push::refuse_renamed;
use crate::store::StoreLocation;

pub(super) fn run(
    context: &mut Context,
    location: &StoreLocation,
    name: &str,
) -> crate::cli::Result {
    let (folder, loaded) = context.load()?;
    let declared = loaded.mesh.recipients.iter();
    let named: Vec<Recipient> = declared
        .filter(|one| [one.name.trim(), one.key.trim()].contains(&name))
        .cloned()
        .collect();
    if named.is_empty() {
        return Err(CommandError::usage(format!(
            "`recipients` in mesh.toml has no entry with the name or key {name}"
        )));
    }
    location.require_store()?;
    context.readmit(named.clone());
    let mut writing = context.writing_to(folder, loaded, "store readmit", Duration::ZERO)?;
    if let Some(superseded) = writing.superseded.take() {
        let hint = superseded_hint(&superseded);
        return Err(CommandError::new(Exit::Locked, superseded).hint(hint));
    }
    refuse_renamed(&writing.loaded.mesh, &writing.state.fleet)?;
    context.commit(&mut writing, Vec::new(), [])?;
    let names = list(named.iter().map(recipients::describe));
    let view = StoreView::of(location);
    finish(context, &view, format!("readmitted {names}"))
}
