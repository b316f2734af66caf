//! Connects to a Kubernetes API server and discovers the group and version of the grid resources.

use std::error::Error;
use std::time::Duration;

use ::kube::api::{Api, ApiResource, DynamicObject, GroupVersionKind};
use ::kube::config::{KubeConfigOptions, KubeconfigError};
use ::kube::{Client, Config};
use serde_json::Value;

use super::network;
use crate::types::{ApiVersion, ObjectName};

/// The groups that are searched if none is specified.
const GROUPS: [&str; 2] = ["grid.praxis.fast", "grid.praxis-proxy.io"];

const REQUEST_TIMEOUT: Duration = Duration::from_secs(10);

/// Maximum length of a server's message in an error. A proxy may answer with a whole page.
const MAX_MESSAGE_CHARS: usize = 500;

/// A failure to reach or read a cluster.
#[derive(Debug, thiserror::Error)]
pub(crate) enum ClusterError {
    #[error("failed to configure the Kubernetes client: {0}")]
    Config(String),
    #[error("failed to {doing}: {cause}")]
    Request {
        doing: String,
        cause: String,
        /// The HTTP status, if the server answered.
        status: Option<u16>,
    },
    #[error("the cluster at {server} does not define {kind} in {groups}")]
    Undefined {
        server: String,
        kind: &'static str,
        groups: String,
    },
    #[error("the cluster defines GridNetwork in both {0} and {1}")]
    AmbiguousGroup(ObjectName, ObjectName),
}

impl ClusterError {
    pub(crate) fn status(&self) -> Option<u16> {
        match self {
            Self::Request { status, .. } => *status,
            _ => None,
        }
    }
}

/// A cluster that defines `GridNetwork`.
#[derive(Clone)]
pub(crate) struct Cluster {
    pub(crate) client: Client,
    pub(crate) server: String,
    pub(crate) group: ObjectName,
    pub(crate) version: ApiVersion,
}

impl Cluster {
    /// Uses `context`, or else the kubeconfig's current context, or else the pod's service account.
    pub(crate) async fn connect(
        context: Option<&str>,
        group: Option<&ObjectName>,
    ) -> Result<Self, ClusterError> {
        let mut config = load_config(context).await?;
        // Callers have their own deadlines and count their own attempts.
        config.default_retry = false;
        let authority = config.cluster_url.authority().map_or("", |a| a.as_str());
        let server = authority.rsplit('@').next().unwrap_or_default().to_owned();
        let client =
            Client::try_from(config).map_err(|error| ClusterError::Config(describe(&error)))?;

        let wanted = group.map_or(GROUPS.to_vec(), |group| vec![group.as_str()]);
        let mut found = discover(&client, &server, &wanted).await?.into_iter();
        match (found.next(), found.next()) {
            (Some((group, version)), None) => Ok(Self {
                client,
                server,
                group,
                version,
            }),
            (Some((first, _)), Some((second, _))) => {
                Err(ClusterError::AmbiguousGroup(first, second))
            }
            (None, _) => Err(ClusterError::Undefined {
                server,
                kind: network::KIND,
                groups: wanted.join(" or "),
            }),
        }
    }

    pub(crate) fn api_version(&self) -> String {
        format!("{}/{}", self.group, self.version)
    }

    /// A kind in the discovered group and version.
    pub(crate) fn resource(&self, kind: &str) -> ApiResource {
        let (group, version) = (self.group.as_str(), self.version.as_str());
        ApiResource::from_gvk(&GroupVersionKind::gvk(group, version, kind))
    }

    pub(crate) fn api(&self, kind: &str) -> Api<DynamicObject> {
        Api::all_with(self.client.clone(), &self.resource(kind))
    }

    pub(crate) fn networks(&self) -> Api<DynamicObject> {
        self.api(network::KIND)
    }

    /// The installed schema of a kind, or `None` if the cluster does not serve the kind in this version.
    pub(crate) async fn schema(&self, kind: &str) -> Result<Option<Value>, ClusterError> {
        let definitions =
            GroupVersionKind::gvk("apiextensions.k8s.io", "v1", "CustomResourceDefinition");
        let api: Api<DynamicObject> =
            Api::all_with(self.client.clone(), &ApiResource::from_gvk(&definitions));
        let name = format!("{}.{}", self.resource(kind).plural, self.group);
        let definition =
            request(&format!("read the definition {name}"), api.get_opt(&name)).await?;
        Ok(definition.and_then(|definition| {
            let versions = definition.data.pointer("/spec/versions")?.as_array()?;
            let served = versions.iter().find(|version| {
                version.get("name").and_then(Value::as_str) == Some(self.version.as_str())
                    && version.get("served") == Some(&Value::Bool(true))
            })?;
            served.pointer("/schema/openAPIV3Schema").cloned()
        }))
    }
}

async fn load_config(context: Option<&str>) -> Result<Config, ClusterError> {
    let options = KubeConfigOptions {
        context: context.map(str::to_owned),
        ..KubeConfigOptions::default()
    };
    let is_set = |name| std::env::var_os(name).is_some_and(|value| !value.is_empty());
    // A broken kubeconfig that was asked for must not silently select the pod's own cluster.
    let in_cluster =
        context.is_none() && !is_set("KUBECONFIG") && is_set("KUBERNETES_SERVICE_HOST");
    let cause = match Config::from_kubeconfig(&options).await {
        Ok(config) => return Ok(config),
        Err(KubeconfigError::FindPath | KubeconfigError::ReadConfig(..)) if in_cluster => {
            return Config::incluster().map_err(|error| ClusterError::Config(error.to_string()));
        }
        Err(KubeconfigError::LoadContext(name)) => {
            format!("the kubeconfig has no context {name:?}")
        }
        // The parser's message quotes the surrounding lines, which may contain a token.
        Err(KubeconfigError::Parse(error)) => match error.location() {
            Some(at) => format!("the kubeconfig is invalid at line {}", at.line()),
            None => "the kubeconfig is invalid".to_owned(),
        },
        Err(error) => error.to_string(),
    };
    Err(ClusterError::Config(cause))
}

/// Each of the `wanted` groups that serves `GridNetwork`, with the version that the server prefers.
async fn discover(
    client: &Client,
    server: &str,
    wanted: &[&str],
) -> Result<Vec<(ObjectName, ApiVersion)>, ClusterError> {
    let doing = format!("discover the API groups of {server}");
    let groups = request(&doing, client.list_api_groups()).await?.groups;
    let mut found = Vec::new();
    for group in groups.iter().filter(|g| wanted.contains(&g.name.as_str())) {
        for served in &group.versions {
            let list = client.list_api_group_resources(&served.group_version);
            let resources = request(&doing, list).await?.resources;
            if resources
                .iter()
                .any(|resource| resource.kind == network::KIND)
                && let Ok(name) = ObjectName::new(&group.name)
                && let Ok(version) = ApiVersion::new(&served.version)
            {
                found.push((name, version));
                break;
            }
        }
    }
    Ok(found)
}

/// Awaits one API call with a deadline. `doing` completes "failed to …".
pub(crate) async fn request<T>(
    doing: &str,
    call: impl Future<Output = ::kube::Result<T>>,
) -> Result<T, ClusterError> {
    let (cause, status) = match tokio::time::timeout(REQUEST_TIMEOUT, call).await {
        Ok(Ok(value)) => return Ok(value),
        Ok(Err(error)) => match &error {
            ::kube::Error::Api(status) => (describe(&error), Some(status.code)),
            _ => (describe(&error), None),
        },
        Err(_) => (
            format!("the API server did not answer within {REQUEST_TIMEOUT:?}"),
            None,
        ),
    };
    let doing = doing.to_owned();
    Err(ClusterError::Request {
        doing,
        cause,
        status,
    })
}

/// The underlying cause of a failed call.
pub(crate) fn describe(error: &::kube::Error) -> String {
    match error {
        ::kube::Error::Api(status) => {
            let line = status.message.lines().next().unwrap_or_default();
            let message: String = line.chars().take(MAX_MESSAGE_CHARS).collect();
            format!("the API server returned {}: {message}", status.code)
        }
        // serde quotes the offending value, which may be part of a Secret.
        ::kube::Error::SerdeError(error) => format!(
            "the API server's response is invalid at line {}, column {}",
            error.line(),
            error.column()
        ),
        ::kube::Error::Service(_) | ::kube::Error::HyperError(_) => {
            let mut cause: &dyn Error = error;
            while let Some(source) = cause.source() {
                cause = source;
            }
            cause.to_string()
        }
        _ => error.to_string(),
    }
}

/// Runs API calls from synchronous code.
pub(crate) fn block_on<T>(
    calls: impl Future<Output = Result<T, ClusterError>>,
) -> Result<T, ClusterError> {
    let runtime = tokio::runtime::Builder::new_current_thread()
        .enable_all()
        .build()
        .map_err(|error| ClusterError::Config(format!("failed to start the runtime: {error}")))?;
    let result = runtime.block_on(calls);
    // A DNS lookup may outlive its request's deadline.
    runtime.shutdown_background();
    result
}
