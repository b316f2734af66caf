//! Stores evidence in the status of a `GridNetwork`, by server-side apply guarded by `resourceVersion`.

use std::io;
use std::sync::mpsc::{self, RecvTimeoutError};
use std::time::Duration;

use ::kube::api::{Api, DynamicObject, Patch, PatchParams};
use jiff::Timestamp;
use serde_json::{Value, json};
use tokio::runtime::Handle;

use super::{PublishError, Snapshot, StatusStore, StorageError, Version};
use crate::evidence::network::{NetworkEvidence, ReportIds, conditions, is_ages_condition};
use crate::evidence::{Document, Ledger};
use crate::kube::client::describe;

/// The upstream operator's manager for these fields, so that either program can take over from the other.
const FIELD_MANAGER: &str = "grid-operator-gateway-signals";

const READ: &str = "failed to read GridNetwork";
const WRITE: &str = "failed to write the status of GridNetwork";

/// Evidence in a `GridNetwork`. Calls block, so they must come from outside the runtime.
pub(crate) struct NetworkStatusStore {
    api: Api<DynamicObject>,
    network: String,
    runtime: Handle,
    /// The state that the next write replaces.
    last: Option<(DynamicObject, NetworkEvidence)>,
    /// Reports that are stale at any age. By default, those found by the first read.
    stale: Option<ReportIds>,
    /// Whether an overflow has yet to be written.
    overflow_pending: bool,
}

impl NetworkStatusStore {
    pub(crate) fn new(api: Api<DynamicObject>, network: &str, runtime: Handle) -> Self {
        Self {
            api,
            network: network.to_owned(),
            runtime,
            last: None,
            stale: None,
            overflow_pending: false,
        }
    }

    /// Sets the stale reports, for a writer other than a starting daemon.
    pub(crate) fn with_stale(mut self, stale: ReportIds) -> Self {
        self.stale = Some(stale);
        self
    }

    /// Runs a request as a task, because `block_on` would panic if the runtime shut down meanwhile.
    fn call<T: Send + 'static>(
        &self,
        doing: &'static str,
        timeout: Duration,
        request: impl Future<Output = T> + Send + 'static,
    ) -> Result<T, StorageError> {
        let (sender, receiver) = mpsc::channel();
        let task = self
            .runtime
            .spawn(async move { sender.send(request.await) });
        let response = receiver.recv_timeout(timeout);
        task.abort();
        response.map_err(|error| match error {
            RecvTimeoutError::Timeout => self.error(doing, "timed out waiting for the API server"),
            RecvTimeoutError::Disconnected => self.error(doing, "the request was cancelled"),
        })
    }

    fn error(&self, doing: &'static str, cause: impl ToString) -> StorageError {
        StorageError::Io {
            doing,
            path: self.network.clone().into(),
            source: io::Error::other(cause.to_string()),
        }
    }

    /// Remembers `object` as the base of the next write.
    fn load(&mut self, object: DynamicObject) -> Result<(Version, &NetworkEvidence), StorageError> {
        let evidence = NetworkEvidence::from_resource(&object.data)
            .map_err(|error| self.error(READ, error))?;
        let version = match object.metadata.resource_version.as_deref() {
            None | Some("") => return Err(self.error(READ, "the response has no resourceVersion")),
            Some(version) => Version::At(version.into()),
        };
        self.stale.get_or_insert_with(|| evidence.report_ids());
        Ok((version, &self.last.insert((object, evidence)).1))
    }

    /// The evidence that storing `ledger` would produce. `None` before the first read.
    fn successor(&self, ledger: &Ledger, now: Timestamp) -> Option<NetworkEvidence> {
        let (object, stored) = self.last.as_ref()?;
        let mut next = NetworkEvidence {
            ledger: ledger.clone(),
            overflow: stored.overflow || self.overflow_pending,
            condition: stored.condition.clone(),
        };
        next.condition = next.evaluate(self.stale.as_ref()?, now);
        if let Some(condition) = &mut next.condition {
            condition.observed_generation = object.metadata.generation;
        }
        Some(next)
    }
}

impl StatusStore for NetworkStatusStore {
    fn read(&mut self, timeout: Duration) -> Result<Snapshot, StorageError> {
        let (api, name) = (self.api.clone(), self.network.clone());
        let response = self.call(READ, timeout, async move { api.get(&name).await })?;
        let object = response.map_err(|error| self.error(READ, describe(&error)))?;
        let (version, evidence) = self.load(object)?;
        let document = Some(Document::new(
            evidence.ledger.clone(),
            None,
            Timestamp::now(),
        ));
        Ok(Snapshot { document, version })
    }

    fn publish(
        &mut self,
        document: &Document,
        expected: &Version,
        timeout: Duration,
    ) -> Result<Snapshot, PublishError> {
        let next = self.successor(document.ledger(), Timestamp::now());
        let (Some((object, _)), Some(next), Version::At(version)) = (&self.last, next, expected)
        else {
            return Err(PublishError::Conflict);
        };
        let patch = Patch::Apply(json!({
            "apiVersion": object.types.as_ref().map(|types| &types.api_version),
            "kind": object.types.as_ref().map(|types| &types.kind),
            "metadata": { "name": self.network, "resourceVersion": version },
            "status": next.to_status(conditions_to_repeat(object)),
        }));
        let (api, name) = (self.api.clone(), self.network.clone());
        let params = PatchParams::apply(FIELD_MANAGER).force();
        let request = async move { api.patch_status(&name, &params, &patch).await };
        let object = match self.call(WRITE, timeout, request)? {
            Ok(object) => object,
            Err(::kube::Error::Api(status)) if status.code == 409 => {
                return Err(PublishError::Conflict);
            }
            Err(error) => return Err(self.error(WRITE, describe(&error)).into()),
        };
        let (version, stored) = self.load(object)?;
        if stored.to_status(Vec::new()) != next.to_status(Vec::new()) {
            let cause = "the API server dropped or changed the reports or their condition";
            return Err(self.error(WRITE, cause).into());
        }
        self.overflow_pending = false;
        let document = Some(document.clone());
        Ok(Snapshot { document, version })
    }

    fn is_signed(&self) -> bool {
        true
    }

    fn record_overflow(&mut self) {
        self.overflow_pending = self
            .last
            .as_ref()
            .is_none_or(|(_, stored)| !stored.overflow);
    }

    fn is_outdated(&self, now: Timestamp) -> bool {
        let last = self.last.as_ref();
        last.is_some_and(|(_, stored)| self.successor(&stored.ledger, now).as_ref() != Some(stored))
    }
}

/// The other writers' conditions that an apply must include to keep them.
///
/// Applying replaces the whole list unless the definition keys it by type, which shows as `k:` entries in
/// `managedFields`. Repeating the entries of a keyed list would make this manager their co-owner.
fn conditions_to_repeat(object: &DynamicObject) -> Vec<Value> {
    let managers = object.metadata.managed_fields.iter().flatten();
    let is_keyed = managers
        .filter_map(|manager| manager.fields_v1.as_ref())
        .filter_map(|fields| fields.0.pointer("/f:status/f:conditions")?.as_object())
        .any(|entries| entries.keys().any(|key| key.starts_with("k:")));
    conditions(&object.data)
        .filter(|condition| !is_keyed && !is_ages_condition(condition))
        .cloned()
        .collect()
}

#[cfg(test)]
mod tests;
