//! Keeps a mesh from taking over the resources of another. They are cluster-scoped, and `kubectl apply` replaces by name.

use std::collections::BTreeSet;

use ::kube::api::{DynamicObject, ResourceExt as _};
use serde_json::{Value, json};

use super::client::{Cluster, ClusterError};
use super::{network, provider, put, site};
use crate::types::{EnvironmentName, MeshName, StoreId};

/// Annotations of the `GridNetwork`. Environments may share the mesh's name, but not its store.
const STORE: &str = "grid.internal/store";
const ENVIRONMENT: &str = "grid.internal/environment";

/// The mesh that is rendered.
pub(crate) struct Owner<'a> {
    pub(crate) mesh: &'a MeshName,
    pub(crate) environment: Option<&'a EnvironmentName>,
    /// `None` before the first push.
    pub(crate) store: Option<StoreId>,
}

#[derive(Debug, thiserror::Error)]
pub(crate) enum OwnershipError {
    #[error("the cluster belongs to the GridNetwork {0}, and its daemon serves only one network")]
    Network(String),
    #[error("the cluster's GridNetwork {name} belongs to {owner}, with the store {store}")]
    Store {
        name: String,
        owner: String,
        store: String,
    },
    #[error("the cluster's {kind} {name} belongs to the GridNetwork {owner}")]
    Member {
        kind: &'static str,
        name: String,
        owner: String,
    },
}

/// The resources in a cluster.
pub(crate) struct InstalledResources {
    networks: Vec<DynamicObject>,
    members: [(&'static str, Vec<DynamicObject>); 2],
}

impl InstalledResources {
    pub(crate) async fn read(cluster: &Cluster) -> Result<Self, ClusterError> {
        let providers = match cluster.list(provider::KIND).await {
            Err(error) if error.status() == Some(404) => Vec::new(),
            listed => listed?,
        };
        let sites = cluster.list(site::KIND).await?;
        Ok(Self {
            networks: cluster.list(network::KIND).await?,
            members: [(site::KIND, sites), (provider::KIND, providers)],
        })
    }

    /// Marks the network in `rendered` as that of `owner`, unless applying the objects would disturb another mesh.
    pub(crate) fn claim(
        &self,
        owner: &Owner<'_>,
        rendered: &mut [Value],
    ) -> Result<(), OwnershipError> {
        self.check_network(owner)?;
        self.check_members(owner.mesh, rendered)?;
        let networks = rendered.iter_mut().filter(|o| is_kind(o, network::KIND));
        for metadata in networks.filter_map(|network| network.get_mut("metadata")) {
            let mut all = metadata.get("annotations").cloned().unwrap_or(json!({}));
            put(&mut all, STORE, owner.store.map(|id| id.to_string()));
            put(&mut all, ENVIRONMENT, owner.environment.map(|e| e.as_str()));
            put(metadata, "annotations", Some(all));
        }
        Ok(())
    }

    fn check_network(&self, owner: &Owner<'_>) -> Result<(), OwnershipError> {
        let name = owner.mesh.to_string();
        // A second network that is there already must not block this mesh's updates.
        let Some(own) = self.networks.iter().find(|own| own.name_any() == name) else {
            let other = self.networks.first().map(DynamicObject::name_any);
            return other.map(OwnershipError::Network).map_or(Ok(()), Err);
        };
        let annotation = |key| {
            own.annotations()
                .get(key)
                .map(|v| v.escape_debug().to_string())
        };
        match annotation(STORE) {
            Some(store) if owner.store.is_none_or(|id| id.to_string() != store) => {
                let owner = annotation(ENVIRONMENT).map_or_else(
                    || "a base declaration".to_owned(),
                    |environment| format!("the environment {environment}"),
                );
                Err(OwnershipError::Store { name, owner, store })
            }
            _ => Ok(()),
        }
    }

    fn check_members(&self, mesh: &MeshName, rendered: &[Value]) -> Result<(), OwnershipError> {
        for (kind, objects) in &self.members {
            let names: BTreeSet<&str> = (rendered.iter().filter(|o| is_kind(o, kind)))
                .filter_map(|object| object.pointer("/metadata/name")?.as_str())
                .collect();
            for object in objects {
                let (name, owner) = (
                    object.name_any(),
                    object.data.pointer("/spec/gridNetworkRef"),
                );
                if let Some(owner) = owner.and_then(Value::as_str)
                    && owner != mesh.as_str()
                    && names.contains(name.as_str())
                {
                    let owner = owner.escape_debug().to_string();
                    return Err(OwnershipError::Member { kind, name, owner });
                }
            }
        }
        Ok(())
    }
}

fn is_kind(object: &Value, kind: &str) -> bool {
    object.get("kind").is_some_and(|found| found == kind)
}
