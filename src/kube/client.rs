//! Connects to a Kubernetes API server and discovers the group and version of the grid resources.

use std::error::Error;
use std::time::Duration;

use ::kube::Client;
use ::kube::api::{Api, ApiResource, DynamicObject, GroupVersionKind, ListParams};
use ::kube::client::{AuthError, RustlsTlsError};
use serde_json::Value;

use super::connection::Connection;
use super::{network, provider, site};
use crate::types::runtime;
use crate::types::{ApiVersion, ObjectName};

/// The groups that are searched if none is specified.
const GROUPS: [&str; 2] = ["grid.praxis.fast", "grid.praxis-proxy.io"];

const REQUEST_TIMEOUT: Duration = Duration::from_secs(10);

/// Together these allow 10,000 objects of each kind.
const PAGE_SIZE: u32 = 500;
const MAX_PAGES: u32 = 20;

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
    /// The kubeconfig context, or `None` for a pod's service account.
    pub(crate) context: Option<String>,
    pub(crate) group: ObjectName,
    versions: Versions,
}

/// The version in which each kind is used. A group need not serve all its kinds in the same ones.
#[derive(Clone, PartialEq)]
struct Versions {
    network: ApiVersion,
    site: ApiVersion,
    provider: ApiVersion,
}

impl Versions {
    /// `served` has the kinds of each version, in the server's order of preference. Other kinds follow the network
    /// unless they are served only elsewhere.
    fn select(served: &[(ApiVersion, Vec<String>)]) -> Option<Self> {
        let serving = |kind: &str| -> Vec<&ApiVersion> {
            let found = served
                .iter()
                .filter(|(_, all)| all.iter().any(|k| k == kind));
            found.map(|(version, _)| version).collect()
        };
        let network = *serving(network::KIND).first()?;
        let of = |kind| match serving(kind).as_slice() {
            all @ [preferred, ..] if !all.contains(&network) => (*preferred).clone(),
            _ => network.clone(),
        };
        Some(Self {
            network: network.clone(),
            site: of(site::KIND),
            provider: of(provider::KIND),
        })
    }
}

impl Cluster {
    /// Uses `context`, or else the kubeconfig's current context, or else the pod's service account.
    pub(crate) async fn connect(
        context: Option<&str>,
        group: Option<&ObjectName>,
    ) -> Result<Self, ClusterError> {
        let connection = Connection::open(context.map(str::to_owned)).await;
        let Connection {
            client,
            server,
            context,
            ..
        } = connection.map_err(ClusterError::Config)?;
        let wanted = candidate_groups(group);
        let mut found = discover(&client, &server, &wanted).await?.into_iter();
        match (found.next(), found.next()) {
            (Some((group, versions)), None) => Ok(Self {
                client,
                server,
                context,
                group,
                versions,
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

    /// Whether [`Self::connect`] would now select another group or version, or find no definition.
    pub(crate) async fn has_moved(&self, group: Option<&ObjectName>) -> Result<bool, ClusterError> {
        let found = discover(&self.client, &self.server, &candidate_groups(group)).await?;
        Ok(match found.as_slice() {
            [] => true,
            [(group, versions)] => *group != self.group || *versions != self.versions,
            _ => false,
        })
    }

    pub(crate) fn version(&self, kind: &str) -> &ApiVersion {
        match kind {
            site::KIND => &self.versions.site,
            provider::KIND => &self.versions.provider,
            _ => &self.versions.network,
        }
    }

    pub(crate) fn api_version(&self, kind: &str) -> String {
        self.resource(kind).api_version
    }

    /// A kind in the discovered group and version.
    pub(crate) fn resource(&self, kind: &str) -> ApiResource {
        let (group, version) = (self.group.as_str(), self.version(kind).as_str());
        ApiResource::from_gvk(&GroupVersionKind::gvk(group, version, kind))
    }

    pub(crate) fn api(&self, kind: &str) -> Api<DynamicObject> {
        Api::all_with(self.client.clone(), &self.resource(kind))
    }

    pub(crate) fn networks(&self) -> Api<DynamicObject> {
        self.api(network::KIND)
    }

    pub(crate) async fn list(&self, kind: &str) -> Result<Vec<DynamicObject>, ClusterError> {
        let (api, doing) = (self.api(kind), format!("list {kind}s at {}", self.server));
        let mut parameters = ListParams::default().limit(PAGE_SIZE);
        let mut objects = Vec::new();
        for _ in 0..MAX_PAGES {
            let page = request(&doing, api.list(&parameters)).await?;
            objects.extend(page.items);
            parameters.continue_token = page.metadata.continue_.filter(|token| !token.is_empty());
            if parameters.continue_token.is_none() {
                return Ok(objects);
            }
        }
        let cause = format!("there are more than {}", PAGE_SIZE * MAX_PAGES);
        Err(ClusterError::Request {
            doing,
            cause,
            status: None,
        })
    }

    /// The installed schema of a kind, or `None` if the cluster does not serve the kind.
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
                version.get("name").and_then(Value::as_str) == Some(self.version(kind).as_str())
                    && version.get("served") == Some(&Value::Bool(true))
            })?;
            served.pointer("/schema/openAPIV3Schema").cloned()
        }))
    }
}

fn candidate_groups(group: Option<&ObjectName>) -> Vec<&str> {
    group.map_or(GROUPS.to_vec(), |group| vec![group.as_str()])
}

/// Each of the `wanted` groups that serves `GridNetwork`.
async fn discover(
    client: &Client,
    server: &str,
    wanted: &[&str],
) -> Result<Vec<(ObjectName, Versions)>, ClusterError> {
    let doing = format!("discover the API groups of {server}");
    let groups = request(&doing, client.list_api_groups()).await?.groups;
    let mut found = Vec::new();
    for group in groups.iter().filter(|g| wanted.contains(&g.name.as_str())) {
        let mut served = Vec::new();
        for version in &group.versions {
            let list = client.list_api_group_resources(&version.group_version);
            let resources = request(&doing, list).await?.resources.into_iter();
            let kinds = resources.map(|resource| resource.kind).collect();
            served.extend(ApiVersion::new(&version.version).ok().zip(Some(kinds)));
        }
        let name = ObjectName::new(&group.name).ok();
        found.extend(name.zip(Versions::select(&served)));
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
                if let Some(error) = source.downcast_ref::<AuthError>() {
                    return describe_auth_provider(error);
                }
                cause = source;
            }
            cause.to_string()
        }
        ::kube::Error::Auth(error) => describe_auth_provider(error),
        // The parser quotes the offending line.
        ::kube::Error::RustlsTls(RustlsTlsError::InvalidIdentityPem(_)) => {
            "the client certificate or key is not valid PEM".to_owned()
        }
        _ => error.to_string(),
    }
}

/// Omits the output of a legacy `auth-provider` command, which `kube` runs.
fn describe_auth_provider(error: &AuthError) -> String {
    match error {
        AuthError::AuthExecRun { cmd, out } => {
            format!("the credential plugin {cmd:?} failed ({})", out.status)
        }
        AuthError::MalformedTokenExpirationDate(_) => {
            "the credential plugin returned an invalid expiry time".to_owned()
        }
        _ => error.to_string(),
    }
}

/// Runs API calls from synchronous code.
pub(crate) fn block_on<T>(
    calls: impl Future<Output = Result<T, ClusterError>>,
) -> Result<T, ClusterError> {
    runtime::block_on(calls)
        .map_err(|error| ClusterError::Config(format!("failed to start the runtime: {error}")))?
}
