//! Reads a network's resources, and the Secrets and ConfigMaps that they refer to.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use ::kube::api::{Api, DynamicObject, ResourceExt as _};
use k8s_openapi::api::core::v1::{ConfigMap, Secret};
use serde::de::DeserializeOwned;
use serde_json::Value;
use zeroize::Zeroizing;

use super::KubernetesError;
use super::spec::{NetworkSpec, ProviderSpec, Reference, SiteSpec};
use crate::kube::catalog::ANNOTATION;
use crate::kube::client::{Cluster, ClusterError, request};
use crate::kube::nesting::{MAX_DEPTH, is_truncated};
use crate::kube::{network, provider, site};
use crate::site::generated::GeneratedFile;
use crate::types::{MeshName, NodeName, ObjectName, ProviderName};

pub(super) struct Object<Name, Spec> {
    pub(super) name: Name,
    pub(super) labels: BTreeMap<String, String>,
    pub(super) spec: Spec,
    /// The fields that are set, but that `Spec` lacks.
    pub(super) ignored: Vec<String>,
}

/// Identifies a Secret or a ConfigMap.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct DataSource {
    is_secret: bool,
    namespace: ObjectName,
    name: ObjectName,
}

type Entries = BTreeMap<String, Zeroizing<Vec<u8>>>;

impl DataSource {
    pub(super) fn secret(reference: &Reference) -> Self {
        Self {
            is_secret: true,
            namespace: reference.namespace.clone(),
            name: reference.name.clone(),
        }
    }

    /// The object and entry that hold the CA of a provider's metrics endpoint.
    pub(super) fn provider_ca(spec: &ProviderSpec) -> Option<(Self, &str)> {
        let tls = spec.scrape_tls()?;
        let reference = tls
            .ca_secret_ref
            .as_ref()
            .or(tls.ca_config_map_ref.as_ref())?;
        let source = Self {
            is_secret: tls.ca_secret_ref.is_some(),
            ..Self::secret(reference)
        };
        Some((source, reference.key_or("ca.crt")))
    }

    async fn read(&self, cluster: &Cluster) -> Result<Entries, ClusterError> {
        let (client, doing) = (cluster.client.clone(), format!("read {self}"));
        let (namespace, name) = (self.namespace.as_str(), self.name.as_str());
        if self.is_secret {
            let api = Api::<Secret>::namespaced(client, namespace);
            let data = request(&doing, api.get(name))
                .await?
                .data
                .into_iter()
                .flatten();
            Ok(data.map(|(key, bytes)| (key, bytes.0.into())).collect())
        } else {
            let api = Api::<ConfigMap>::namespaced(client, namespace);
            let data = request(&doing, api.get(name))
                .await?
                .data
                .into_iter()
                .flatten();
            Ok(data
                .map(|(key, text)| (key, text.into_bytes().into()))
                .collect())
        }
    }
}

impl fmt::Display for DataSource {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let kind = if self.is_secret {
            "Secret"
        } else {
            "ConfigMap"
        };
        write!(f, "{kind} {}/{}", self.namespace, self.name)
    }
}

#[derive(Default)]
pub(super) struct Snapshot {
    pub(super) network: Option<Object<MeshName, NetworkSpec>>,
    pub(super) sites: Vec<Object<NodeName, SiteSpec>>,
    pub(super) providers: Vec<Object<ProviderName, ProviderSpec>>,
    /// The network's annotation with the providers of all sites.
    pub(super) catalog: Option<String>,
    data: BTreeMap<DataSource, Result<Entries, String>>,
    pub(super) warnings: Vec<String>,
    /// Whether a part is left over from an earlier read, because its failure must not block the removal of a peer.
    pub(super) is_partial: bool,
    /// The objects that the next read falls back on.
    last_network: Option<DynamicObject>,
    last_providers: Vec<DynamicObject>,
}

impl Snapshot {
    /// Stays with the network of `previous` if another one has appeared.
    pub(super) async fn read(cluster: &Cluster, previous: &Self) -> Result<Self, KubernetesError> {
        let mut snapshot = Self::default();
        let mut networks = cluster.list(network::KIND).await?;
        if networks.len() > 1 {
            let error = KubernetesError::SeveralNetworks(
                networks.iter().map(DynamicObject::name_any).collect(),
            );
            let served = previous
                .network
                .as_ref()
                .map(|network| network.name.as_str());
            networks.retain(|network| network.metadata.name.as_deref() == served);
            if networks.is_empty() {
                return Err(error);
            }
            snapshot.warnings.push(error.to_string());
        }
        let Some(network) = networks.pop() else {
            return Ok(snapshot);
        };
        snapshot.catalog = network.annotations().get(ANNOTATION).cloned();
        let network = snapshot.parse_network(network, previous)?;
        let sites = cluster.list(site::KIND).await?;
        snapshot.sites = snapshot.members(&network.name, site::KIND, sites);
        let providers = match snapshot.list_providers(cluster).await {
            Err(error) if previous.network.is_some() && error.status() != Some(404) => {
                snapshot.fall_back(&error);
                previous.last_providers.clone()
            }
            listed => listed?,
        };
        snapshot.last_providers.clone_from(&providers);
        snapshot.providers = snapshot.members(&network.name, provider::KIND, providers);
        snapshot.network = Some(network);
        snapshot.read_data(cluster, previous).await?;
        Ok(snapshot)
    }

    /// The definition is optional. A 404 remains an error if it has moved to another version.
    async fn list_providers(
        &mut self,
        cluster: &Cluster,
    ) -> Result<Vec<DynamicObject>, ClusterError> {
        let listed = cluster.list(provider::KIND).await;
        let is_absent = matches!(&listed, Err(error) if error.status() == Some(404));
        if !is_absent || cluster.has_moved(Some(&cluster.group)).await? {
            return listed;
        }
        self.warnings.push(format!(
            "the cluster does not define InferenceProvider in {}, so this site has no providers",
            cluster.group
        ));
        Ok(Vec::new())
    }

    pub(super) fn fall_back(&mut self, error: &dyn fmt::Display) {
        self.warnings.push(error.to_string());
        self.is_partial = true;
    }

    fn parse_network(
        &mut self,
        object: DynamicObject,
        previous: &Self,
    ) -> Result<Object<MeshName, NetworkSpec>, KubernetesError> {
        if is_truncated(&object.data) {
            let name = object.name_any();
            self.warnings.push(format!(
                "GridNetwork {name} has values that are nested too deeply (limit: {MAX_DEPTH} levels), and are ignored"
            ));
        }
        let last = previous.last_network.as_ref();
        let last = last.filter(|last| last.metadata.name == object.metadata.name);
        match (parse(network::KIND, object.clone()), last) {
            (Err(error), Some(last)) => {
                self.fall_back(&error);
                self.last_network = Some(last.clone());
                parse(network::KIND, last.clone())
            }
            (parsed, _) => {
                self.last_network = Some(object);
                parsed
            }
        }
    }

    /// Parses the objects of `network`. An invalid one is skipped, so that it cannot block changes to the others.
    fn members<Name: DeserializeOwned, Spec: DeserializeOwned>(
        &mut self,
        network: &MeshName,
        kind: &str,
        objects: Vec<DynamicObject>,
    ) -> Vec<Object<Name, Spec>> {
        let mut members = Vec::new();
        for object in objects {
            let owner = object.data.pointer("/spec/gridNetworkRef");
            if owner.and_then(Value::as_str) != Some(network.as_str()) {
                continue;
            }
            let parsed = if is_truncated(&object.data) {
                Err(KubernetesError::Invalid {
                    subject: format!("{kind} {}", object.name_any()),
                    cause: format!("a value is nested too deeply (limit: {MAX_DEPTH} levels)"),
                })
            } else {
                parse(kind, object)
            };
            match parsed {
                Ok(member) => members.push(member),
                Err(error) => self.warnings.push(error.to_string()),
            }
        }
        members
    }

    async fn read_data(&mut self, cluster: &Cluster, previous: &Self) -> Result<(), ClusterError> {
        let mut sources = BTreeSet::new();
        if let Some(network) = &self.network {
            let tls = &network.spec.tls;
            sources.extend(
                [&tls.ca, &tls.site, &tls.swim_key]
                    .into_iter()
                    .flatten()
                    .map(DataSource::secret),
            );
        }
        for provider in &self.providers {
            sources.extend(DataSource::provider_ca(&provider.spec).map(|(source, _)| source));
            let client = provider.spec.client_certificate();
            sources.extend(client.map(|client| DataSource::secret(&client.secret)));
        }
        for source in sources {
            let entries = match source.read(cluster).await {
                Ok(entries) => Ok(entries),
                Err(ClusterError::Request { cause, status, .. })
                    if matches!(status, Some(403 | 404)) || previous.data.contains_key(&source) =>
                {
                    self.warnings
                        .push(format!("failed to read {source}: {cause}"));
                    let last = previous.data.get(&source).cloned().and_then(Result::ok);
                    self.is_partial |= last.is_some();
                    last.ok_or(cause)
                }
                Err(error) => return Err(error),
            };
            self.data.insert(source, entries);
        }
        Ok(())
    }

    /// One entry of a Secret or ConfigMap.
    pub(super) fn entry(&self, source: &DataSource, key: &str) -> GeneratedFile {
        let contents = match self.data.get(source) {
            Some(Err(cause)) => Err(cause.clone()),
            entries => entries
                .and_then(|entries| entries.as_ref().ok()?.get(key).cloned())
                .ok_or_else(|| "no such entry".to_owned()),
        };
        let origin = format!("{key} of {source}");
        GeneratedFile { origin, contents }
    }
}

fn parse<Name: DeserializeOwned, Spec: DeserializeOwned>(
    kind: &str,
    mut object: DynamicObject,
) -> Result<Object<Name, Spec>, KubernetesError> {
    let name = object.name_any();
    let invalid = |error: serde_json::Error| KubernetesError::Invalid {
        subject: format!("{kind} {name}"),
        cause: error.to_string(),
    };
    let mut spec = object
        .data
        .get_mut("spec")
        .map_or(serde_json::json!({}), Value::take);
    remove_unset(&mut spec);
    let (spec, ignored) = super::ignored::parse(&spec).map_err(invalid)?;
    Ok(Object {
        name: serde_json::from_value(name.as_str().into()).map_err(invalid)?,
        labels: object.metadata.labels.unwrap_or_default(),
        spec,
        ignored,
    })
}

/// Definitions and charts write unset fields as null or as empty strings. Only a label's value can really be empty.
fn remove_unset(value: &mut Value) {
    if let Value::Object(fields) = value {
        fields.retain(|name, field| {
            if name != "matchLabels" {
                remove_unset(field);
            }
            !field.is_null() && field.as_str() != Some("")
        });
    }
}
