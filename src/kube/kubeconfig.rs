//! Loads a kubeconfig as kubectl does, where the `kube` crate differs.

use std::io::ErrorKind;
use std::path::PathBuf;

use ::kube::Config;
use ::kube::config::{AuthInfo, Cluster, Kubeconfig, KubeconfigError};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::Value;

use super::proxy;
use crate::types::is_loopback;

const PATH_FIELDS: [&str; 4] = [
    "certificate-authority",
    "client-certificate",
    "client-key",
    "tokenFile",
];

/// The settings of `context`, or else of the current context, or else of the pod's service account, with the name of
/// the context that was used.
pub(super) fn load(context: Option<&str>) -> Result<(Config, Option<String>), String> {
    let listed = std::env::var_os("KUBECONFIG").unwrap_or_default();
    let mut paths: Vec<PathBuf> = std::env::split_paths(&listed).collect();
    paths.retain(|path| !path.as_os_str().is_empty());
    // A broken kubeconfig that was asked for must not silently select the pod's own cluster.
    let in_cluster = context.is_none()
        && paths.is_empty()
        && std::env::var_os("KUBERNETES_SERVICE_HOST").is_some_and(|host| !host.is_empty());
    if paths.is_empty() {
        paths.extend(std::env::home_dir().map(|home| home.join(".kube/config")));
    }
    let mut kubeconfig = match merge(&paths) {
        Ok(Some(kubeconfig)) => kubeconfig,
        Ok(None) | Err(KubeconfigError::ReadConfig(..)) if in_cluster => {
            let config = Config::incluster().map_err(|error| error.to_string())?;
            return Ok((config, None));
        }
        Ok(None) => return Err(format!("no kubeconfig exists at {paths:?}")),
        Err(error) => return Err(describe(error)),
    };
    let context = context
        .map(str::to_owned)
        .or(kubeconfig.current_context.take());
    let (cluster, user) = select(kubeconfig, context.as_deref()).map_err(describe)?;
    let server = cluster
        .server
        .as_ref()
        .ok_or(KubeconfigError::MissingClusterUrl);
    let server = server.and_then(|url| url.parse().map_err(KubeconfigError::ParseClusterUrl));
    // `Config::try_from` would fail on a `NO_PROXY` that kubectl accepts.
    let mut config = Config::new(server.map_err(describe)?);
    config.proxy_url = proxy::select(&config.cluster_url, cluster.proxy_url.as_deref())?;
    config.root_cert = authorities(&cluster)
        .map_err(|error| format!("failed to load the cluster's certificate authority: {error}"))?;
    config.accept_invalid_certs = cluster.insecure_skip_tls_verify.unwrap_or_default();
    config.tls_server_name = cluster.tls_server_name;
    config.auth_info = user;
    if is_exposed(&config) {
        let user = std::mem::take(&mut config.auth_info);
        config.auth_info = AuthInfo {
            impersonate: user.impersonate,
            impersonate_uid: user.impersonate_uid,
            impersonate_groups: user.impersonate_groups,
            impersonate_user_extra: user.impersonate_user_extra,
            ..AuthInfo::default()
        };
    }
    Ok((config, context))
}

/// Whether requests leave this host without TLS. kubectl sends no credentials then.
fn is_exposed(config: &Config) -> bool {
    let is_local = config.cluster_url.host().is_some_and(is_loopback) && config.proxy_url.is_none();
    config.cluster_url.scheme_str() != Some("https") && !is_local
}

/// Merges the files that exist. The first value of each name wins.
fn merge(paths: &[PathBuf]) -> Result<Option<Kubeconfig>, KubeconfigError> {
    let mut merged: Option<Kubeconfig> = None;
    for path in paths {
        let mut file = match Kubeconfig::read_from(path) {
            Err(KubeconfigError::ReadConfig(error, _)) if error.kind() == ErrorKind::NotFound => {
                continue;
            }
            file => file?,
        };
        (file.kind, file.api_version) = (None, None);
        file.current_context.take_if(|name| name.is_empty());
        for named in &mut file.clusters {
            normalize(&mut named.cluster);
        }
        for named in &mut file.auth_infos {
            normalize(&mut named.auth_info);
        }
        merged = Some(merged.unwrap_or_default().merge(file)?);
    }
    Ok(merged)
}

/// Unsets the empty fields of a cluster or user, and joins the lines of base64 data.
fn normalize<T: Serialize + DeserializeOwned>(entry: &mut T) {
    let Ok(Value::Object(mut fields)) = serde_json::to_value(&*entry) else {
        return;
    };
    fields.retain(|name, value| {
        let Value::String(text) = value else {
            return true;
        };
        if name.ends_with("-data") {
            text.retain(|letter| !letter.is_ascii_whitespace());
        }
        // `kube` has already resolved an empty path to the file's directory.
        let is_empty_path = PATH_FIELDS.contains(&name.as_str()) && text.ends_with('/');
        !(text.is_empty() || is_empty_path)
    });
    if let Ok(normalized) = serde_json::from_value(Value::Object(fields)) {
        *entry = normalized;
    }
}

/// The cluster and the user of a context. Like kubectl, accepts a missing user.
fn select(all: Kubeconfig, context: Option<&str>) -> Result<(Cluster, AuthInfo), KubeconfigError> {
    let name = context.ok_or(KubeconfigError::CurrentContextNotSet)?;
    let context = (all.contexts.into_iter().find(|named| named.name == name))
        .and_then(|named| named.context)
        .ok_or_else(|| KubeconfigError::LoadContext(name.to_owned()))?;
    let cluster = (all
        .clusters
        .into_iter()
        .find(|named| named.name == context.cluster))
    .and_then(|named| named.cluster)
    .ok_or(KubeconfigError::LoadClusterOfContext(context.cluster))?;
    let mut users = all.auth_infos.into_iter();
    let user = users.find(|named| Some(&named.name) == context.user.as_ref());
    let mut user = user.and_then(|named| named.auth_info).unwrap_or_default();
    if let Some(plugin) = user.exec.as_mut().filter(|exec| exec.provide_cluster_info) {
        plugin.cluster = Some((&cluster).try_into()?);
    }
    Ok((cluster, user))
}

/// The certificates in DER, or `None` for the system's.
fn authorities(cluster: &Cluster) -> Result<Option<Vec<Vec<u8>>>, Box<dyn std::error::Error>> {
    let text = match (
        &cluster.certificate_authority_data,
        &cluster.certificate_authority,
    ) {
        (Some(data), _) => STANDARD.decode(data)?,
        (None, Some(path)) => std::fs::read(path).map_err(|error| format!("{path}: {error}"))?,
        (None, None) => return Ok(None),
    };
    let blocks = pem::parse_many(text)?.into_iter();
    let certificates = blocks.filter(|block| block.tag() == "CERTIFICATE");
    Ok(Some(certificates.map(pem::Pem::into_contents).collect()))
}

fn describe(error: KubeconfigError) -> String {
    match error {
        KubeconfigError::LoadContext(name) => format!("the kubeconfig has no context {name:?}"),
        // The parser's message quotes the surrounding lines, which may contain a token.
        KubeconfigError::Parse(error) => match error.location() {
            Some(at) => format!("the kubeconfig is invalid at line {}", at.line()),
            None => "the kubeconfig is invalid".to_owned(),
        },
        error => error.to_string(),
    }
}
