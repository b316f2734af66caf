//! The checkout, with the templates and secrets that a mesh has from the deployed record.

use std::collections::BTreeMap;
use std::sync::Arc;

use camino::{Utf8Path, Utf8PathBuf};
use zeroize::Zeroizing;

use super::sources::{SourceError, SourceFile, Sources};
use crate::mesh::{Mesh, SecretSource};
use crate::types::{Secret, SecretName};

pub(crate) fn with_recorded(mesh: &Mesh, checkout: Arc<dyn Sources>) -> Arc<dyn Sources> {
    Arc::new(RecordedSources {
        templates: mesh.recorded.templates.clone(),
        secrets: mesh.secrets.clone(),
        checkout,
    })
}

struct RecordedSources {
    templates: BTreeMap<Utf8PathBuf, String>,
    secrets: BTreeMap<SecretName, SecretSource>,
    checkout: Arc<dyn Sources>,
}

impl Sources for RecordedSources {
    fn template(&self, path: &Utf8Path) -> Result<String, SourceError> {
        let recorded = self.templates.get(path).cloned();
        recorded.map_or_else(|| self.checkout.template(path), Ok)
    }

    fn included(&self, path: &Utf8Path) -> Result<String, SourceError> {
        self.checkout.included(path)
    }

    fn file(&self, path: &Utf8Path) -> Result<SourceFile, SourceError> {
        self.checkout.file(path)
    }

    fn place(&self, path: &Utf8Path) -> Utf8PathBuf {
        self.checkout.place(path)
    }

    fn chunk_list(&self, place: &Utf8Path, average: usize) -> Option<Arc<Zeroizing<Vec<u8>>>> {
        self.checkout.chunk_list(place, average)
    }

    fn is_private(&self, path: &Utf8Path) -> bool {
        self.checkout.is_private(path)
    }

    fn secret(&self, name: &SecretName) -> Result<Secret, SourceError> {
        match self.secrets.get(name) {
            Some(source) => self.checkout.secret_from(name, source),
            None => self.checkout.secret(name),
        }
    }

    fn fetched_secret(&self, name: &SecretName) -> Option<Secret> {
        self.checkout.fetched_secret(name)
    }

    fn recipients(&self) -> Vec<String> {
        self.checkout.recipients()
    }

    fn told_secrets(&self) -> Vec<Secret> {
        self.checkout.told_secrets()
    }
}
