//! Watches the grid resources, so that a change is read at once instead of at the next resync.

use std::collections::{BTreeMap, HashMap};
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use ::kube::api::{Api, DynamicObject, PartialObjectMeta};
use ::kube::runtime::watcher::{self, Event, watcher};
use futures_util::TryStreamExt as _;
use tokio::sync::Notify;
use tokio::time::{Instant, sleep, timeout};

use super::{Backoff, MAX_RETRY_DELAY};
use crate::kube::catalog::ANNOTATION;
use crate::kube::client::Cluster;

/// A watch is replaced after this time, because its initial list has no deadline of its own.
const LIFETIME: Duration = Duration::from_secs(300);

type Metadata = PartialObjectMeta<DynamicObject>;

/// Notifies `changed` when an object of `kind` may have changed. Runs until aborted.
pub(super) async fn run(cluster: Cluster, kind: &'static str, changed: Arc<Notify>) {
    let api = Api::all_with(cluster.client.clone(), &cluster.resource(kind));
    let mut backoff = Backoff::up_to(MAX_RETRY_DELAY);
    loop {
        let started = Instant::now();
        if let Ok(Err(error)) = timeout(LIFETIME, follow(api.clone(), &changed)).await {
            tracing::debug!(kind, %error, "the watch failed and will be restarted");
        }
        if started.elapsed() > MAX_RETRY_DELAY {
            backoff.reset();
        }
        sleep(backoff.next_delay()).await;
    }
}

async fn follow(api: Api<Metadata>, changed: &Notify) -> Result<(), watcher::Error> {
    let mut events = pin!(watcher(api, watcher::Config::default()));
    let mut revisions = Revisions::default();
    while let Some(event) = events.try_next().await? {
        if revisions.record(event) {
            changed.notify_one();
        }
    }
    Ok(())
}

/// The generation, labels and provider catalog of each object. The status writes of gateway reports change none.
#[derive(Default)]
struct Revisions(HashMap<Option<String>, Revision>);

type Revision = (
    Option<i64>,
    Option<BTreeMap<String, String>>,
    Option<String>,
);

impl Revisions {
    /// Returns whether the configuration must be read again.
    fn record(&mut self, event: Event<Metadata>) -> bool {
        let is_initial = matches!(event, Event::InitApply(_));
        match event {
            Event::Init => {
                self.0.clear();
                false
            }
            // Changes may have been missed while there was no watch.
            Event::InitDone => true,
            Event::Apply(object) | Event::InitApply(object) => {
                let catalog = object
                    .metadata
                    .annotations
                    .and_then(|mut all| all.remove(ANNOTATION));
                let revision = (object.metadata.generation, object.metadata.labels, catalog);
                let previous = self.0.insert(object.metadata.name, revision.clone());
                !is_initial && previous != Some(revision)
            }
            Event::Delete(object) => {
                self.0.remove(&object.metadata.name);
                true
            }
        }
    }
}
