//! Gives a command's sources the secrets in the store.

use std::sync::{Arc, Mutex, PoisonError};

use camino::Utf8Path;

use super::Context;
use crate::mesh::{Loaded, SecretSource};
use crate::ops::sources::FindStoredSecret;
use crate::ops::store::ownership;
use crate::provision::secrets::StoredSecrets;
use crate::store::{MeshStore, State, Store as _};

/// The stored secrets of the state that the command loaded last. `None` until it loads one.
pub(super) type Snapshot = Arc<Mutex<Option<StoredSecrets>>>;

impl Context {
    /// Makes all sources of this command take their stored secrets from `state`.
    pub(in crate::cli) fn use_stored_secrets(&self, state: &State) {
        let snapshot = self.stored_secrets.lock();
        *snapshot.unwrap_or_else(PoisonError::into_inner) =
            Some(state.provisions.stored_secrets.clone());
    }

    /// Opens the store only for a command that has not loaded it, such as one that needs just a sudo password.
    pub(super) fn stored_secret_finder(
        &self,
        folder: &Utf8Path,
        loaded: &Loaded,
    ) -> FindStoredSecret {
        let mut sources = loaded.mesh.secrets.values();
        if !sources.any(|source| *source == SecretSource::Stored) {
            return Box::new(|_| Ok(None));
        }
        let location = self.location_of(folder, loaded);
        let location = location.map_err(|error| error.cause.to_string());
        let (identity, holder) = (self.identity.clone(), self.holder("read"));
        let environment = self.environment.clone();
        let load = move || -> anyhow::Result<StoredSecrets> {
            let location = location.clone().map_err(anyhow::Error::msg)?;
            if !location.exists()? {
                return Ok(StoredSecrets::new());
            }
            let mut store = MeshStore::reading(location, identity.find()?, holder.clone());
            ownership::check_environment(&mut store, environment.as_ref())?;
            Ok(store.load()?.provisions.stored_secrets)
        };
        let snapshot = Arc::clone(&self.stored_secrets);
        Box::new(move |name| {
            let mut snapshot = snapshot.lock().unwrap_or_else(PoisonError::into_inner);
            if snapshot.is_none() {
                *snapshot = Some(load().map_err(|error| error.to_string())?);
            }
            Ok(snapshot.as_ref().and_then(|all| all.get(name)).cloned())
        })
    }
}
