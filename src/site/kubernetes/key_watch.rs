//! Watches the Secret with the SWIM keys. Peers switch to a new key soon after it is applied, and a site that waited for
//! the next resync would drop their datagrams until they declared it down.

use std::future::pending;
use std::pin::pin;

use ::kube::api::Api;
use ::kube::runtime::watcher::{self, Event, watcher};
use futures_util::TryStreamExt as _;
use k8s_openapi::api::core::v1::Secret;

use super::snapshot::{DataSource, Snapshot};
use super::spec::Reference;
use crate::gossip::config::SECRET_ENTRIES;
use crate::kube::client::Cluster;

/// Returns once the keys differ from those in `snapshot`, and never if the Secret cannot be watched.
pub(super) async fn changed(cluster: &Cluster, snapshot: &Snapshot) {
    let network = snapshot.network.as_ref();
    if let Some(reference) = network.and_then(|network| network.spec.tls.swim_key.as_ref()) {
        match follow(cluster, snapshot, reference).await {
            Ok(true) => return,
            Ok(false) => {}
            // The error could quote the Secret.
            Err(_) => tracing::debug!("failed to watch the SWIM key; it is read at each resync"),
        }
    }
    pending().await
}

async fn follow(
    cluster: &Cluster,
    snapshot: &Snapshot,
    reference: &Reference,
) -> Result<bool, watcher::Error> {
    let api = Api::<Secret>::namespaced(cluster.client.clone(), reference.namespace.as_str());
    // With this selector, a role can limit `list` and `watch` to the one Secret.
    let config = watcher::Config::default().fields(&format!("metadata.name={}", reference.name));
    let source = DataSource::secret(reference);
    let [key, next, previous] = SECRET_ENTRIES;
    let mut events = pin!(watcher(api, config));
    while let Some(event) = events.try_next().await? {
        if let Event::Apply(secret) | Event::InitApply(secret) = event {
            let data = secret.data.unwrap_or_default();
            let differs = |name: &str| {
                let current = data.get(name).map(|bytes| bytes.0.as_slice());
                snapshot.entry(&source, name).bytes().ok() != current
            };
            let names = [reference.key_or(key), next, previous];
            if names.into_iter().any(differs) {
                return Ok(true);
            }
        }
    }
    Ok(false)
}
