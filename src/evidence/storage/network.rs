//! Stores evidence in the status of a `GridNetwork`, by server-side apply guarded by `resourceVersion`.

use std::io;
use std::sync::mpsc::{self, RecvTimeoutError};
use std::time::{Duration, Instant};

use ::kube::api::{Api, DynamicObject, Patch, PatchParams};
use jiff::Timestamp;
use serde_json::{Value, json};
use tokio::runtime::Handle;

use super::{PublishError, Snapshot, StatusStore, StorageError, Version};
use crate::evidence::network::{NetworkEvidence, ReportIds, conditions, is_ages_condition};
use crate::evidence::{Document, Ledger};
use crate::kube::client::describe;

/// The `praxis-proxy/grid` operator's manager for these fields, so that either program can take over from the other.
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

    fn apply(
        &self,
        patch: Value,
        params: PatchParams,
        timeout: Duration,
    ) -> Result<DynamicObject, PublishError> {
        let (api, name) = (self.api.clone(), self.network.clone());
        let request = async move { api.patch_status(&name, &params, &Patch::Apply(patch)).await };
        match self.call(WRITE, timeout, request)? {
            Ok(object) => Ok(object),
            Err(::kube::Error::Api(status)) if status.code == 409 => Err(PublishError::Conflict),
            Err(error) => Err(self.error(WRITE, describe(&error)).into()),
        }
    }

    fn verify(&self, response: &DynamicObject, sent: &NetworkEvidence) -> Result<(), StorageError> {
        const CAUSE: &str = "the API server dropped or changed gatewayAgeReports or its condition; \
                             check the installed definition";
        match NetworkEvidence::from_resource(&response.data) {
            Ok(stored) if stored.to_status(Vec::new()) == sent.to_status(Vec::new()) => Ok(()),
            _ => Err(self.error(WRITE, CAUSE)),
        }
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
        let (Some((object, stored)), Some(next), Version::At(version)) =
            (&self.last, next, expected)
        else {
            return Err(PublishError::Conflict);
        };
        let started = Instant::now();
        let apply = |others, params| {
            let patch = json!({
                "apiVersion": object.types.as_ref().map(|types| &types.api_version),
                "kind": object.types.as_ref().map(|types| &types.kind),
                "metadata": { "name": self.network, "resourceVersion": version },
                "status": next.to_status(others),
            });
            self.apply(patch, params, timeout.saturating_sub(started.elapsed()))
        };
        let params = PatchParams::apply(FIELD_MANAGER).force();
        // Unless the definition keys conditions by type, an apply replaces the list and must repeat the others. If it
        // does, repeating them would take shared ownership. A dry run tells which: the daemon may not read the
        // definition, and `managedFields` still describes the old one after a change.
        let mut others = other_conditions(object);
        // Without stored reports, the definition may also prune them and keep the condition alone.
        if !others.is_empty() || stored.ledger.records().len() == 0 {
            let preview = apply(Vec::new(), params.clone().dry_run())?;
            self.verify(&preview, &next)?;
            if !other_conditions(&preview).is_empty() {
                others.clear();
            }
        }
        let object = apply(others, params)?;
        self.verify(&object, &next)?;
        let (version, _) = self.load(object)?;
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

fn other_conditions(object: &DynamicObject) -> Vec<Value> {
    conditions(&object.data)
        .filter(|condition| !is_ages_condition(condition))
        .cloned()
        .collect()
}

#[cfg(test)]
mod tests;
