//! Fits rendered resources to the definitions that a cluster has installed.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::{Value, json};

use super::client::{Cluster, ClusterError};
use super::schema::{describes, prune};
use super::{network, provider, site};
use crate::types::{ApiGeneration, FieldNames, ResourceLayout};

/// Fields that decide how sites connect and authenticate. Resources without them would mean something else.
const ESSENTIAL: [&str; 5] = [
    "spec.signalTransport",
    "spec.peerTrust",
    "spec.tls",
    "spec.trust",
    "spec.gridNetworkRef",
];

/// Essential fields that the installed definitions lack.
#[derive(Debug, thiserror::Error)]
#[error("the cluster's definitions cannot hold {}", .0.join(", "))]
pub(crate) struct UnsupportedFields(Vec<String>);

/// The definitions in a cluster.
pub(crate) struct InstalledDefinitions {
    pub(crate) generation: ApiGeneration,
    pub(crate) layout: ResourceLayout,
    /// The `apiVersion` and the schema of each kind.
    schemas: BTreeMap<&'static str, (String, Value)>,
}

impl InstalledDefinitions {
    /// `preferred` is used if the definitions have both sets of field names, or neither.
    pub(crate) async fn read(
        cluster: &Cluster,
        preferred: FieldNames,
    ) -> Result<Self, ClusterError> {
        let mut schemas = BTreeMap::new();
        for kind in [network::KIND, site::KIND, provider::KIND] {
            if let Some(schema) = cluster.schema(kind).await? {
                schemas.insert(kind, (cluster.api_version(kind), schema));
            } else if kind != provider::KIND {
                let (server, groups) = (cluster.server.clone(), cluster.group.to_string());
                return Err(ClusterError::Undefined {
                    server,
                    kind,
                    groups,
                });
            }
        }
        let has = |kind, path: &str| {
            schemas
                .get(kind)
                .is_some_and(|(_, schema)| describes(schema, path))
        };
        let has_names = |names: &FieldNames| {
            has(
                network::KIND,
                &format!("spec.tls.{}", super::swim_key(*names)),
            ) || has(
                site::KIND,
                &format!("spec.{}", super::gateway_endpoint(*names)),
            )
        };
        let mut candidates = [preferred, FieldNames::New, FieldNames::Old].into_iter();
        Ok(Self {
            generation: ApiGeneration {
                group: cluster.group.clone(),
                version: cluster.version(network::KIND).clone(),
                field_names: candidates.find(has_names).unwrap_or(preferred),
            },
            layout: if has(network::KIND, "spec.membership.swim.seeds") {
                ResourceLayout::Membership
            } else {
                ResourceLayout::Flat
            },
            schemas,
        })
    }

    /// Removes the optional fields and kinds that the cluster cannot hold, and returns their names.
    pub(crate) fn fit(
        &self,
        objects: &mut Vec<Value>,
    ) -> Result<BTreeSet<String>, UnsupportedFields> {
        let (mut omitted, mut essential) = (BTreeSet::new(), BTreeSet::new());
        objects.retain_mut(|object| {
            let kind = object.get("kind").and_then(Value::as_str);
            let kind = kind.unwrap_or_default().to_owned();
            let Some((api_version, schema)) = self.schemas.get(kind.as_str()) else {
                omitted.insert(kind);
                return false;
            };
            super::put(object, "apiVersion", Some(api_version.as_str()));
            let mut removed = Vec::new();
            if let (Some(spec), Some(schema)) =
                (object.get_mut("spec"), schema.pointer("/properties/spec"))
            {
                rename_fields(spec, schema);
                prune(spec, schema, "spec", &mut removed);
            }
            for (path, value) in removed {
                let is_default = ["gossip", "pin"]
                    .iter()
                    .any(|mode| value == json!({ "mode": mode }));
                let is_essential =
                    !is_default && ESSENTIAL.iter().any(|field| path.starts_with(field));
                let list = if is_essential {
                    &mut essential
                } else {
                    &mut omitted
                };
                list.insert(format!("{kind} {path}"));
            }
            true
        });
        if essential.is_empty() {
            Ok(omitted)
        } else {
            Err(UnsupportedFields(essential.into_iter().collect()))
        }
    }
}

/// Kinds in different versions may use different sets of field names.
fn rename_fields(spec: &mut Value, schema: &Value) {
    for field in [super::gateway_endpoint, super::cluster_name] {
        let (old, new) = (field(FieldNames::Old), field(FieldNames::New));
        for (from, to) in [(old, new), (new, old)] {
            if !describes(schema, from) && describes(schema, to) {
                let value = spec.as_object_mut().and_then(|spec| spec.remove(from));
                super::put(spec, to, value);
            }
        }
    }
}
