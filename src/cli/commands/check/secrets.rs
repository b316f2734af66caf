//! Checks secrets without reading them, to catch problems that would otherwise fail a push.

use std::collections::BTreeMap;

use camino::Utf8PathBuf;

use super::MAX_DIAGNOSTICS;
use crate::cli::output::phrases::short_list;
use crate::cli::sources::FsSources;
use crate::mesh::{Diagnostics, Loaded, SecretSource};
use crate::ops::sources::EncryptionProblem;

/// Files encrypted to the same number of keys, which is lower than the number of operators.
struct FileGroup {
    paths: Vec<Utf8PathBuf>,
    operators: usize,
    /// Instructions for re-encrypting the first file.
    remedy: String,
}

/// Returns errors for files that are not age-encrypted, and notes for files with fewer recipients than operators. The
/// latter is not an error: age hides the recipients, and not every operator needs every secret.
pub(super) fn check(sources: &FsSources, loaded: &Loaded) -> (Diagnostics, Vec<String>) {
    let mut errors = Vec::new();
    let mut groups: BTreeMap<usize, FileGroup> = BTreeMap::new();
    for name in loaded.mesh.secrets.keys() {
        match sources.check_encryption(name) {
            None => {}
            Some(EncryptionProblem::Missing { why, remedy }) => {
                let message = format!("invalid secret `file`: {why}");
                errors.push(loaded.wrong_secret_file(name, message, remedy));
            }
            Some(EncryptionProblem::TooFewRecipients {
                path,
                readers,
                operators,
                remedy,
            }) => {
                let new = || FileGroup {
                    paths: Vec::new(),
                    operators,
                    remedy,
                };
                groups.entry(readers).or_insert_with(new).paths.push(path);
            }
        }
    }
    let omitted = errors.len().saturating_sub(MAX_DIAGNOSTICS);
    errors.truncate(MAX_DIAGNOSTICS);
    let notes = groups
        .into_iter()
        .map(|(readers, group)| note(readers, group))
        .chain(unset_variables(loaded));
    (Diagnostics { errors, omitted }, notes.collect())
}

/// This is no error, because the push may run elsewhere.
fn unset_variables(loaded: &Loaded) -> impl Iterator<Item = String> {
    let notes = loaded.mesh.secrets.iter().filter_map(|(name, source)| {
        let SecretSource::Environment(variable) = source else {
            return None;
        };
        let is_unset = std::env::var_os(variable).is_none_or(|value| value.is_empty());
        is_unset
            .then(|| format!("${variable} is not set, and a push needs it for the secret {name}"))
    });
    notes.take(MAX_DIAGNOSTICS)
}

fn note(readers: usize, group: FileGroup) -> String {
    let FileGroup {
        paths,
        operators,
        remedy,
    } = group;
    let (are, others) = match paths.len() {
        1 => ("is", ""),
        _ => ("are", "; repeat for the other files"),
    };
    let keys = match readers {
        1 => "one key".to_owned(),
        more => format!("{more} keys"),
    };
    format!(
        "{} {are} encrypted to {keys}, but the mesh has {operators} operators: {remedy}{others}",
        short_list(paths)
    )
}
