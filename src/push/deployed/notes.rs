//! Notes the version and the secrets from which a service is rendered, and compares those secrets with the current ones.

use std::collections::{BTreeMap, BTreeSet};

use crate::compose::secrets_read_by;
use crate::compose::sources::Sources;
use crate::mesh::web::Tls;
use crate::mesh::{Mesh, SecretSource, Service};
use crate::state::notes::Note;
use crate::state::version::Version;
use crate::store::State;
use crate::types::{Digest, Secret, SecretName, ServiceName};

/// The current values of the secrets of a mesh.
#[derive(Clone, Copy)]
pub(crate) struct CurrentSecrets<'a> {
    pub mesh: &'a Mesh,
    pub state: &'a State,
    pub sources: &'a dyn Sources,
}

impl<'a> CurrentSecrets<'a> {
    /// The secrets that rendering `version` of `service` may read.
    pub fn read_by(self, service: &'a Service, version: &Version) -> BTreeSet<&'a SecretName> {
        let mut names = secrets_read_by(self.mesh, version);
        let provides = service.provides.iter();
        names.extend(provides.filter_map(|provides| provides.provider.kind().admin_secret()));
        if let Some(Tls::Declared { certificate, key }) = service.route.as_ref().map(|one| &one.tls)
        {
            names.extend([certificate, key]);
        }
        names
    }

    /// The note for a service that has just been rendered. A secret that no template has fetched is not in it.
    pub fn note(self, service: &'a Service, version: &Version) -> Note {
        let names = self.read_by(service, version).into_iter();
        let digests = names.filter_map(|name| {
            let digest = self.digest(name, || self.sources.fetched_secret(name))?;
            Some((name.clone(), Some(digest)))
        });
        Note {
            version: Some(version.id),
            secrets: digests.collect(),
        }
    }

    /// `None` if this computer cannot get the value.
    pub fn current(self, name: &SecretName) -> Option<Digest> {
        self.digest(name, || self.sources.secret(name).ok())
    }

    fn digest(self, name: &SecretName, fetch: impl FnOnce() -> Option<Secret>) -> Option<Digest> {
        let provisions = &self.state.provisions;
        let value = match self.mesh.secrets.get(name)? {
            SecretSource::Generated(_) => provisions.secrets.get(name).cloned(),
            SecretSource::Stored => provisions.stored_secrets.get(name).cloned(),
            _ => fetch(),
        }?;
        let mut hasher = crate::types::Hasher::default();
        hasher.update(&self.state.id.0);
        hasher.update(name.as_str().as_bytes());
        hasher.update(value.expose().as_bytes());
        Some(hasher.finish())
    }
}

/// Makes each note once, since that parses the version's templates.
pub(super) struct NoteCache<'a> {
    secrets: CurrentSecrets<'a>,
    notes: BTreeMap<(&'a ServiceName, Digest), Note>,
}

impl<'a> NoteCache<'a> {
    pub fn new(secrets: CurrentSecrets<'a>) -> Self {
        let notes = BTreeMap::new();
        Self { secrets, notes }
    }

    pub fn get(&mut self, service: &'a Service, version: &Version) -> &Note {
        let (secrets, entry) = (self.secrets, self.notes.entry((&service.name, version.id)));
        entry.or_insert_with(|| secrets.note(service, version))
    }
}
