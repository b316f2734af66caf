//! `grid restore --beside`.

use super::{Arguments, note_skipped, origin};
use crate::cli::commands::data::{access, failure};
use crate::cli::context::{Context, Reading};
use crate::cli::exit::{CommandError, Exit};
use crate::cli::ui::{Line, causes};
use crate::cli::view::backup::{CopyView, Problems, RestoreView};
use crate::data::archive::Archive;
use crate::data::restore::Selection;
use crate::mesh::Service;
use crate::ops::data::DataFailure;
use crate::ops::restore::Restore;
use crate::ops::restore::beside::LoadedCopy;

pub(super) fn require_databases(service: &Service) -> Result<(), CommandError> {
    if service.traits().has_schemas {
        return Ok(());
    }
    let name = &service.name;
    Err(CommandError::usage(format!(
        "--beside needs a PostgreSQL or MySQL provider, which {name} is not"
    ))
    .hint(
        "to read the archive without a restore, unpack it with `age -d -i IDENTITY FILE | tar -x`",
    ))
}

pub(super) fn run(
    context: &mut Context,
    arguments: &Arguments,
    reading: &Reading,
    service: &Service,
    archive: &Archive,
) -> crate::cli::Result {
    let declaration = (reading.folder.as_path(), &reading.loaded);
    let (recipients, gate) = (&reading.sealed_for, context.gate()?);
    let access = access(context, declaration, recipients, &reading.state, gate);
    let selection = Selection {
        names: arguments.only.clone(),
        ..Selection::default()
    };
    let restore = Restore::plan(
        access.control(service),
        reading.loaded.environment(),
        &mut context.open_reading(&reading.folder, "restore")?,
        archive,
        &selection,
    )
    .map_err(failure)?;
    let summary = restore.summary();
    note_skipped(context, reading.loaded.mesh.name.as_str(), &summary);

    let (mut view, mut result) = (RestoreView::default(), Ok(Exit::Done));
    for loaded in restore.load_beside() {
        match loaded.map_err(failure) {
            Ok(copy) => {
                let copy = with_commands(context, service, copy);
                print(context, &copy, &origin(&summary))?;
                view.copies.push(copy);
            }
            Err(error) => {
                let problem = DataFailure::new(Some(&service.name), causes(&error.cause));
                view.problems = Problems(vec![problem]);
                result = Err(error);
                break;
            }
        }
    }
    // Also after a failure, since the earlier copies stay.
    if context.ui.json {
        view.findings = context.ui.findings();
        context.ui.json(&view, false)?;
    }
    result
}

fn with_commands(context: &Context, service: &Service, copy: LoadedCopy) -> CopyView {
    let connect = format!(
        "`grid connect {} --admin --node {}`",
        service.name, copy.node
    );
    let connect = context.ui.mesh_options.add_to(&connect);
    let connect = connect.trim_matches('`');
    let (name, quote) = (&copy.name, service.traits().identifier_quote);
    CopyView {
        open: format!("{connect} --database {name}"),
        drop: format!("echo 'DROP DATABASE {quote}{name}{quote}' | {connect}"),
        copy,
    }
}

fn print(context: &mut Context, view: &CopyView, origin: &str) -> Result<(), CommandError> {
    if context.ui.json {
        return Ok(());
    }
    let LoadedCopy { name, beside, node } = &view.copy;
    context.ui.results(&[
        Line::of(format!(
            "loaded {name} beside {beside} on {node} from {origin}"
        )),
        // A wrapped command could not be pasted.
        Line::of(format!("  open: {}", view.open)).verbatim(),
        Line::of(format!("  drop: {}", view.drop)).verbatim(),
    ])
}
