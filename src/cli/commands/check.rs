//! `grid check`.

mod secrets;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use camino::Utf8Path;
use clap::Args;

use crate::cli::context::Context;
use crate::cli::exit::Exit;
use crate::cli::hints::mesh::NO_MACHINES;
use crate::cli::output::phrases::count;
use crate::cli::sources::FsSources;
use crate::cli::ui::{Line, TextStyle};
use crate::cli::view::{CheckView, Checked};
use crate::compose::sources::Sources;
use crate::compose::templates::parse;
use crate::compose::validate;
use crate::mesh::{self, Diagnostic, DiagnosticKind, Diagnostics, Loaded};
use crate::ops::lint;
use crate::ops::private_sources;
use crate::ops::unfetched::Unfetched;
use crate::push::refusals;

/// Limit on template errors, and separately on secret file errors, printed by one run.
const MAX_DIAGNOSTICS: usize = 100;
const NO_ERRORS: Diagnostics = Diagnostics {
    errors: Vec::new(),
    omitted: 0,
};

/// Arguments of `grid check`.
#[derive(Debug, Args)]
#[command(after_help = "Example:\n  grid check\n\n\
    Validates mesh.toml, mesh.d/*.toml and the templates, reports all errors together, and exits with 3 if there are \
    any. Templates are rendered with placeholder secrets. Does not contact any machine or open the store.")]
pub struct Arguments {}

pub(super) fn run(context: &mut Context, _: Arguments) -> crate::cli::Result {
    let directory = context.folder()?;
    let (loaded, mut invalid) = match mesh::load_to_check(&directory, context.environment()) {
        Ok(loaded) => (Some(Box::new(loaded)), NO_ERRORS),
        Err(invalid) => (invalid.says, invalid.all),
    };
    let has_files = invalid.errors.is_empty();
    let mut results = Vec::new();
    if let Some(loaded) = &loaded {
        let mesh = &loaded.mesh;
        let sources = context.sources_of(&directory, loaded, &mesh.recipients);
        results.push(secrets::check(&sources, loaded));
        results.push(templates(&sources, &directory, loaded, has_files));
        let file = loaded
            .files
            .first()
            .map(ToString::to_string)
            .unwrap_or_default();
        let private = private_sources::of_declaration((&directory, loaded), &*sources);
        let refusals = refusals::of_declaration(mesh, sources)
            .into_iter()
            .chain(private);
        invalid.errors.extend(refusals.map(|refusal| Diagnostic {
            kind: DiagnosticKind::Declaration,
            file: file.clone(),
            at: None,
            message: refusal.message,
            help: Some(refusal.remedy),
        }));
    }
    let mut extra_notes = Vec::new();
    for (more, notes) in results {
        invalid.omitted = invalid.omitted.saturating_add(more.omitted);
        invalid.errors.extend(more.errors);
        extra_notes.extend(notes);
    }
    let Some(loaded) = loaded.filter(|_| invalid.errors.is_empty()) else {
        if context.ui.json {
            context.ui.json(&CheckView::Wrong(invalid), false)?;
            return Ok(Exit::Declaration);
        }
        return Err(invalid.into());
    };
    let files = context.sources_of(&directory, &loaded, &loaded.mesh.recipients);
    let mut notes = Unfetched::find(&directory, &loaded, &files).warnings();
    let sources: Arc<dyn Sources> = files;
    notes.extend(lint::run(&directory, &loaded, &sources));
    notes.extend(extra_notes);
    let checked = Checked {
        mesh: loaded.mesh.name.clone(),
        digest: loaded.digest,
        files: loaded.files.iter().map(ToString::to_string).collect(),
        machines: loaded.mesh.nodes.len(),
        services: loaded.mesh.services.len(),
        notes,
    };
    if context.ui.json {
        context.ui.json(&CheckView::Right(checked), false)?;
        return Ok(Exit::Done);
    }
    let line = Line::new()
        .look(TextStyle::Strong, &checked.mesh)
        .plain(format!(
            ": {} and {} in {}, no errors",
            count(checked.machines, "machine"),
            count(checked.services, "service"),
            count(checked.files.len(), "file"),
        ));
    context.ui.result(&line)?;
    for note in &checked.notes {
        context.ui.note(&Line::note(note));
    }
    if checked.machines == 0 {
        context.ui.hint(NO_MACHINES);
    }
    Ok(Exit::Done)
}

/// Returns errors for unreadable or invalid templates, and notes about undefined names in branches that the test render
/// did not reach. Unless `has_files` is set, the loader has already reported missing templates.
fn templates(
    sources: &Arc<FsSources>,
    directory: &Utf8Path,
    loaded: &Loaded,
    has_files: bool,
) -> (Diagnostics, Vec<String>) {
    let mesh = &loaded.mesh;
    let grant_templates = mesh
        .services
        .values()
        .filter_map(|service| service.provides.as_ref())
        .flat_map(|provides| provides.provider.kind().sources())
        .map(|path| Utf8Path::new(path.as_str()));
    let paths: BTreeSet<&Utf8Path> = mesh.templates().chain(grant_templates).collect();
    let display_path = |path: &Utf8Path| {
        let display_path = directory.join(path);
        display_path
            .strip_prefix(".")
            .unwrap_or(&display_path)
            .to_string()
    };
    let invalid = |path: &Utf8Path| {
        let display_path = display_path(path);
        let text = match sources.template(path) {
            Ok(text) => text,
            Err(error) => {
                let message = format!("failed to read template: {}", error.why);
                return Some(Diagnostic::of_template(display_path, message));
            }
        };
        let unparsed = parse(&text).err()?;
        Some(Diagnostic::in_template(
            display_path,
            &text,
            unparsed.line,
            unparsed.range,
            unparsed.why,
        ))
    };
    let mut errors: BTreeMap<&Utf8Path, Diagnostic> = BTreeMap::new();
    for path in paths {
        errors.extend(invalid(path).map(|invalid| (path, invalid)));
    }
    let already_reported = |path: &Utf8Path| !has_files && !directory.join(path).is_file();
    let report = validate::templates(mesh, &(Arc::clone(sources) as Arc<dyn Sources>));
    let invalid = report.wrong.into_iter();
    let invalid = invalid.filter(|invalid| !errors.contains_key(Utf8Path::new(&invalid.template)));
    let invalid: Vec<Diagnostic> = invalid
        .map(|invalid| {
            let path = Utf8Path::new(&invalid.template);
            match (sources.included(path), invalid.line) {
                (Ok(text), Some(line)) => {
                    let range = invalid.missing.map(|missing| missing.at);
                    Diagnostic::in_template(display_path(path), &text, line, range, invalid.why)
                }
                _ => Diagnostic::of_template(display_path(path), invalid.why),
            }
        })
        .collect();
    let bindings = report.bindings.into_iter().map(|invalid| {
        let message = format!("{}: {}", invalid.consumer, invalid.why);
        loaded.wrong_provides(&invalid.provider, message)
    });
    errors.retain(|path, _| !already_reported(path));
    let errors = bindings.chain(errors.into_values());
    let mut errors: Vec<Diagnostic> = errors.chain(invalid).collect();
    let omitted = errors.len().saturating_sub(MAX_DIAGNOSTICS);
    errors.truncate(MAX_DIAGNOSTICS);
    let unreached = report.unreached.into_iter().take(MAX_DIAGNOSTICS);
    let unreached = unreached.map(|unknown| {
        let line = unknown.line.map(|line| format!(":{line}"));
        format!(
            "{}{}: in a branch that the test render did not reach: {}",
            unknown.template,
            line.unwrap_or_default(),
            unknown.why
        )
    });
    let ignores_accounts = report.names_nobody.iter().take(MAX_DIAGNOSTICS).map(|provider| {
        format!(
            "the grant list of {provider} does not depend on its accounts, so no consumer gets access; check that its \
             `template` loops over `accounts`"
        )
    });
    let notes = unreached.chain(ignores_accounts).collect();
    (Diagnostics { errors, omitted }, notes)
}
