//! `grid compose`: previews a machine's next release without minting or sending anything.

mod redaction;

use std::fs;
use std::io::{Seek as _, Write as _};
use std::os::unix::fs::{DirBuilderExt as _, OpenOptionsExt as _, symlink};
use std::sync::Arc;
use std::time::Duration;

use camino::{Utf8Path, Utf8PathBuf};
use clap::Args;
use zeroize::Zeroizing;

use crate::cli::context::Context;
use crate::cli::exit::{CommandError, Exit};
use crate::cli::output::phrases;
use crate::cli::output::phrases::count;
use crate::cli::sources::FsSources;
use crate::cli::ui::Line;
use crate::cli::view::ComposeView;
use crate::compose::Composer;
use crate::mesh::Mesh;
use crate::state::bundle::{Bundle, Content};
use crate::store::{State, Store};
use redaction::Secrets;

/// Placeholder for a file that contains a secret.
const REDACTED: &[u8] = b"[redacted]\n";
/// Placeholder for a file whose content exists only on the machine.
const REMOTE_ONLY: &[u8] = b"[placeholder: this file's content exists only on the machine]\n";

/// Arguments of `grid compose`.
#[derive(Debug, Args)]
#[command(after_help = "Examples:\n  \
        grid compose borealis                         print the manifest: file hashes, grants and bindings\n  \
        grid compose borealis --out /tmp/borealis     write the files of the release\n\n\
        Files that contain secrets are written as [redacted] unless you pass --show-secrets, which is recorded in \
        the journal.")]
pub struct Arguments {
    /// The machine, or @TAG for all machines with that tag
    node: String,
    /// Write the release to this new or empty directory; with @TAG, to one subdirectory per machine
    #[arg(long, value_name = "DIR", value_hint = clap::ValueHint::DirPath)]
    out: Option<Utf8PathBuf>,
    /// Do not redact secrets
    #[arg(long, requires = "out")]
    show_secrets: bool,
}

pub(super) fn run(context: &mut Context, arguments: &Arguments) -> crate::cli::Result {
    if arguments.show_secrets {
        let mut writing = context.writing("compose --show-secrets", Duration::ZERO)?;
        // Record the access in the journal before revealing any secret.
        context.commit(&mut writing, Vec::new(), [])?;
        let mesh = writing.loaded.mesh.clone();
        let sources = context.sources_of(&writing.folder, &writing.loaded, &writing.sealed_for);
        let (directory, state) = (writing.folder.clone(), writing.state.clone());
        return compose(
            context,
            arguments,
            (&directory, &mesh),
            &sources,
            &state,
            Some(&mut writing.store),
        );
    }
    let reading = context.reading()?;
    let mut store = if reading.has_store {
        Some(context.open_reading(&reading.folder, "compose")?)
    } else {
        None
    };
    let store = store.as_mut().map(|store| store as &mut dyn Store);
    let (directory, mesh) = (&reading.folder, &reading.loaded.mesh);
    let sources = context.sources_of(directory, &reading.loaded, &reading.sealed_for);
    compose(
        context,
        arguments,
        (directory, mesh),
        &sources,
        &reading.state,
        store,
    )
}

fn compose(
    context: &mut Context,
    arguments: &Arguments,
    (directory, mesh): (&Utf8Path, &Mesh),
    sources: &Arc<FsSources>,
    state: &State,
    mut store: Option<&mut dyn Store>,
) -> crate::cli::Result {
    let nodes = context.choose(directory, mesh, std::slice::from_ref(&arguments.node))?;
    let world = state.world(mesh);
    let composer = Composer::new(mesh, sources.clone());
    let secrets = match (&arguments.out, arguments.show_secrets) {
        (Some(_), false) => Some(Secrets::of(mesh, state, sources.as_ref())),
        _ => None,
    };
    for node in &nodes {
        let composition = composer.compose(&world, node).map_err(|error| {
            let remedy = error.remedy();
            CommandError::new(Exit::Declaration, error)
                .context(format!("failed to compose {node}"))
                .hint(remedy)
        })?;
        let bundle = composition.bundle;
        for (service, wait) in &composition.outline.waits {
            let text = format!(
                "{}, so the release omits it",
                phrases::wait(mesh, service, wait)
            );
            context.ui.chat(&Line::of(text));
        }
        let Some(out) = &arguments.out else {
            show(context, &bundle)?;
            continue;
        };
        let out = if arguments.node.starts_with('@') {
            out.join(node.as_str())
        } else {
            out.clone()
        };
        let store = store.as_mut().map(|store| &mut **store as &mut dyn Store);
        let written = write(&out, &bundle, secrets.as_ref(), store)?;
        let line = format!(
            "{} of release {} written to {out}",
            count(written, "file"),
            bundle.digest.short()
        );
        context.ui.chat(&Line::of(line));
    }
    Ok(Exit::Done)
}

/// Prints a manifest. Without `--json`, file modes are shown in octal.
fn show(context: &mut Context, bundle: &Bundle) -> Result<(), CommandError> {
    if context.ui.json {
        let view = ComposeView {
            digest: bundle.digest,
            manifest: (**bundle.manifest).clone(),
        };
        return context.ui.json(&view, false);
    }
    let mut manifest = serde_json::to_value(&**bundle.manifest)
        .map_err(|error| CommandError::new(Exit::Failed, error))?;
    let services = manifest
        .get_mut("services")
        .and_then(serde_json::Value::as_object_mut);
    let files = services.into_iter().flat_map(|services| {
        let files = services.values_mut();
        files.filter_map(|service| service.get_mut("files")?.as_array_mut())
    });
    for file in files.flatten() {
        if let Some(mode) = file.get_mut("mode")
            && let Some(bits) = mode.as_u64()
        {
            *mode = format!("{bits:04o}").into();
        }
    }
    context.ui.json(&manifest, false)
}

fn write(
    out: &Utf8Path,
    bundle: &Bundle,
    secrets: Option<&Secrets>,
    mut store: Option<&mut dyn Store>,
) -> Result<usize, CommandError> {
    let failed = |path: &Utf8Path| {
        let path = path.to_owned();
        move |e: std::io::Error| CommandError::failed(format!("failed to write {path}: {e}"))
    };
    let create_dir = |path: &Utf8Path| {
        let made = fs::DirBuilder::new()
            .recursive(true)
            .mode(0o700)
            .create(path);
        made.map_err(failed(path))
    };
    create_dir(out)?;
    if fs::read_dir(out).map_err(failed(out))?.next().is_some() {
        return Err(CommandError::usage(format!("{out} is not empty"))
            .hint("pass a new or empty directory to --out"));
    }
    let mut written = 0_usize;
    for file in bundle.manifest.files() {
        let path = out.join(file.path.as_str());
        if file.is_absent() {
            continue;
        }
        if file.is_directory() {
            create_dir(&path)?;
            continue;
        }
        if let Some(parent) = path.parent() {
            create_dir(parent)?;
        }
        if file.is_link()
            && let Some(Content::Bytes(target)) = bundle.contents.get(&file.sha256)
        {
            symlink(&*String::from_utf8_lossy(target), &path).map_err(failed(&path))?;
            written = written.saturating_add(1);
            continue;
        }
        let mut to = fs::OpenOptions::new()
            .write(true)
            .create_new(true)
            .mode(u32::from(file.mode) & 0o755)
            .open(&path)
            .map_err(failed(&path))?;
        let content = match bundle.contents.get(&file.sha256) {
            Some(Content::Bytes(bytes)) => Some(Zeroizing::new(bytes.to_vec())),
            Some(Content::Source(source)) => {
                let read_error = |e| CommandError::failed(format!("failed to read {source}: {e}"));
                let mut from = fs::File::open(source).map_err(read_error)?;
                let is_secret = match secrets {
                    Some(secrets) => secrets.must_redact(file, &from).map_err(read_error)?,
                    None => false,
                };
                if is_secret {
                    to.write_all(REDACTED).map_err(failed(&path))?;
                } else {
                    from.rewind().map_err(read_error)?;
                    std::io::copy(&mut from, &mut to).map_err(failed(&path))?;
                }
                written = written.saturating_add(1);
                continue;
            }
            Some(Content::Kept) | None => match &mut store {
                Some(store) => store.content(&file.sha256)?,
                None => None,
            },
        };
        let is_secret = match (&content, secrets) {
            (_, Some(_)) if bundle.manifest.is_secret_command(file) => true,
            (Some(bytes), Some(secrets)) => secrets
                .must_redact(file, bytes.as_slice())
                .map_err(failed(&path))?,
            _ => false,
        };
        let bytes: &[u8] = match &content {
            None => REMOTE_ONLY,
            Some(_) if is_secret => REDACTED,
            Some(bytes) => bytes,
        };
        to.write_all(bytes).map_err(failed(&path))?;
        written = written.saturating_add(1);
    }
    let path = out.join("manifest.json");
    fs::write(&path, bundle.manifest.canonical()).map_err(failed(&path))?;
    Ok(written)
}
