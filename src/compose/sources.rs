//! The trait through which composition reads files and secrets without doing I/O itself.

use std::sync::Arc;

use camino::{Utf8Path, Utf8PathBuf};
use zeroize::Zeroizing;

use crate::kinds::KindError;
use crate::mesh::{FileContent, SecretSource, Service};
use crate::template::error::TemplateError;
use crate::types::{Digest, Secret, SecretName};

/// A source that cannot be read.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{what}: {why}")]
pub struct SourceError {
    /// The path or secret name.
    pub what: String,
    /// The cause. Never contains a secret value.
    pub why: String,
    /// A suggested fix, such as `set $API_KEY`. Default: fix the named source.
    pub remedy: Option<String>,
}

impl SourceError {
    /// The suggested fix, as an imperative clause.
    pub fn remedy(&self) -> String {
        let usual = || format!("fix {}", self.what);
        self.remedy.clone().unwrap_or_else(usual)
    }
}

/// A source file on the controller.
#[derive(Debug, Clone)]
pub struct SourceFile {
    /// The digest of the content.
    pub digest: Digest,
    /// The size in bytes.
    pub size: u64,
    /// The content, if it is at most 64 KiB. Larger files are streamed during the send.
    pub bytes: Option<Arc<Zeroizing<Vec<u8>>>>,
}

/// Reads sources by paths relative to the declaration. Each is read and hashed once per push, so all machines get the
/// same version.
pub trait Sources: Send + Sync {
    /// Reads a template of at most 4 MiB.
    fn template(&self, path: &Utf8Path) -> Result<String, SourceError>;

    /// Reads a template that another one includes, extends or imports.
    fn included(&self, path: &Utf8Path) -> Result<String, SourceError> {
        if escapes_directory(path) {
            return Err(SourceError {
                what: path.to_string(),
                why: "a template can include only files inside the declaration's directory"
                    .to_owned(),
                remedy: None,
            });
        }
        self.template(path)
    }

    /// Reads a file verbatim.
    fn file(&self, path: &Utf8Path) -> Result<SourceFile, SourceError>;

    /// Resolves `path` for streaming during a send.
    fn place(&self, path: &Utf8Path) -> Utf8PathBuf {
        path.to_owned()
    }

    /// The chunks, of about `average` bytes, of the large file at `place`. Without them a change resends the whole file.
    fn chunk_list(&self, _place: &Utf8Path, _average: usize) -> Option<Arc<Zeroizing<Vec<u8>>>> {
        None
    }

    /// Whether other users cannot read this source or template, so that `grid diff` must not show it.
    fn is_private(&self, _path: &Utf8Path) -> bool {
        false
    }

    /// Fetches a declared secret.
    fn secret(&self, name: &SecretName) -> Result<Secret, SourceError>;

    /// Fetches a secret that the declaration lacks, or has in another form.
    fn secret_from(
        &self,
        name: &SecretName,
        _source: &SecretSource,
    ) -> Result<Secret, SourceError> {
        self.secret(name)
    }

    /// The value of a secret, if getting it runs no further command.
    fn fetched_secret(&self, name: &SecretName) -> Option<Secret> {
        self.secret(name).ok()
    }

    /// The age keys of the store's recipients, for which machines encrypt their backups.
    fn recipients(&self) -> Vec<String> {
        Vec::new()
    }

    /// The secrets fetched so far, for redaction.
    fn told_secrets(&self) -> Vec<Secret> {
        Vec::new()
    }
}

/// Whether `path` is absolute or contains `..`.
pub fn escapes_directory(path: &Utf8Path) -> bool {
    use camino::Utf8Component::{CurDir, Normal};
    !path
        .components()
        .all(|part| matches!(part, Normal(_) | CurDir))
}

/// `path` in a form that compares equal to its other spellings.
pub(crate) fn normalize(path: &Utf8Path) -> &Utf8Path {
    path.strip_prefix(".").unwrap_or(path)
}

/// The sources of a service's files, without its templates.
pub(crate) fn source_paths(service: &Service) -> impl Iterator<Item = &Utf8Path> {
    service.files.iter().filter_map(|file| match &file.content {
        FileContent::Source(path) => Some(normalize(path)),
        FileContent::Inline(_) | FileContent::Template(_) => None,
    })
}

/// A loader for grant list templates.
pub(super) fn list_template(
    sources: &dyn Sources,
) -> impl Fn(&str) -> Result<String, KindError> + '_ {
    |path| {
        sources.template(path.into()).map_err(|error| {
            KindError::Template(Box::new(TemplateError {
                remedy: error.remedy,
                ..TemplateError::new(path, None, error.why)
            }))
        })
    }
}
