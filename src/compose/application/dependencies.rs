//! The script and the key of `dependencies`.

use super::{Context, ShellScript, runtime, sequence};
use crate::mesh::application::{Application, Dependencies};
use crate::mesh::{FileContent, FilePath, Service};
use crate::state::manifest::FileEntry;
use crate::types::{Digest, shell};

fn is_within(path: &str, outer: &str) -> bool {
    camino::Utf8Path::new(path).starts_with(outer)
}

/// Reads its variables from the file beside it. A change to `trigger` gives the service a new directory, whose key is then looked up.
pub(in crate::compose) fn script(
    service: &Service,
    dependencies: &Dependencies,
    trigger: Digest,
) -> String {
    let application = &service.application;
    let word = |path: &str| shell::quote(&format!("./{path}"));
    let inputs = || {
        dependencies
            .inputs
            .iter()
            .map(crate::types::ReleasePath::as_str)
    };
    let mut body = ShellScript::default();
    // The runtime is located before `copy_inputs` replaces GRID_RELEASE, and added after `env`, which may set the path.
    let mut path = runtime::path_exports(&service.name, application.runtime.as_ref());
    if !path.is_empty() {
        body.line(format!(
            "runtime_path=$(PATH=; {path}printf %s \"$PATH\") || exit"
        ));
        "export PATH=\"$runtime_path$PATH\"\n".clone_into(&mut path);
    }
    body.include(include_str!("dependencies.sh"))
        .line(format!(
            "copy_inputs {}",
            inputs().map(word).collect::<Vec<_>>().join(" ")
        ))
        .line("variables=$(cat) && exec </dev/null || exit")
        .line(format!(
            "(set -a; eval \"$variables\"; set +a\n{path}{}) || exit",
            sequence(&dependencies.build.commands)
        ));
    // A template may hold a secret, which must not outlast its rotation.
    for file in &service.files {
        if let (FilePath::Release(path), FileContent::Template(_)) = (&file.path, &file.content)
            && inputs().any(|input| is_within(path.as_str(), input))
        {
            body.line(format!("rm -f {}", word(path.as_str())));
        }
    }
    body.line(format!("seal {}", word(dependencies.output.as_str())));
    let application = Application {
        user: application.user.clone(),
        ..Application::default()
    };
    let mut script = ShellScript::default();
    script.line("exec <\"$0.env\"");
    Context {
        service: &service.name,
        application: &application,
        is_consumer: false,
        redirects_bindings: false,
    }
    .enter(&body.finish(), &mut script);
    script
        .line(format!("# inputs {}", trigger.short()))
        .with_prelude()
}

/// The digest of `settings` and of the inputs among `files`, and whether one of those is private.
pub(in crate::compose) fn key(
    service: &Service,
    dependencies: &Dependencies,
    files: &[FileEntry],
    settings: Digest,
) -> (Digest, bool) {
    let prefix = format!("services/{}/", service.name);
    let files = files
        .iter()
        .filter_map(|file| Some((file.path.as_str().strip_prefix(&prefix)?, file)));
    let is_input = |path: &str| {
        dependencies
            .inputs
            .iter()
            .any(|input| is_within(path, input.as_str()))
    };
    let inputs = files
        .filter(|(path, _)| is_input(path))
        .map(|(path, file)| (path, (file.sha256, file.mode)));
    let mut inputs: std::collections::BTreeMap<_, _> = inputs.collect();
    let is_private = inputs.values().any(|(_, mode)| mode & 0o004 == 0);
    // Checkouts differ in the other bits.
    inputs.values_mut().for_each(|(_, mode)| *mode &= 0o170_100);
    (
        Digest::of(&serde_json::to_vec(&(settings, inputs)).unwrap_or_default()),
        is_private,
    )
}
