//! Loads a kubeconfig as kubectl does, where the `kube` crate differs.

use std::io::ErrorKind;
use std::net::IpAddr;
use std::path::PathBuf;

use ::kube::Config;
use ::kube::config::{AuthInfo, Kubeconfig, KubeconfigError};
use hyper::Uri;
use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::Value;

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
    kubeconfig.current_context.clone_from(&context);
    let explicit_proxy = explicit_proxy(&kubeconfig).map(str::to_owned);
    let mut config = Config::try_from(kubeconfig).map_err(describe)?;
    // `NO_PROXY` and the exception for loopback apply only to a proxy from the environment.
    config.proxy_url = match (explicit_proxy, config.proxy_url.take()) {
        (Some(url), _) => Some(parse_proxy(&url)?),
        (None, Some(url)) if !is_loopback(&config.cluster_url) => {
            Some(parse_proxy(&url.to_string())?)
        }
        (None, _) => None,
    };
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
    let is_local = is_loopback(&config.cluster_url) && config.proxy_url.is_none();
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

fn explicit_proxy(kubeconfig: &Kubeconfig) -> Option<&str> {
    let current = kubeconfig.current_context.as_ref()?;
    let mut contexts = kubeconfig.contexts.iter();
    let context = contexts.find(|named| named.name == *current)?;
    let name = &context.context.as_ref()?.cluster;
    let cluster = kubeconfig
        .clusters
        .iter()
        .find(|named| named.name == *name)?;
    cluster.cluster.as_ref()?.proxy_url.as_deref()
}

/// Errors do not quote the URL, which may contain a password.
fn parse_proxy(url: &str) -> Result<Uri, String> {
    let parsed = match url.split_once("://") {
        None => format!("http://{url}").parse::<Uri>(),
        Some(("http" | "https" | "socks5" | "socks5h", _)) => url.parse::<Uri>(),
        Some(_) => return Err("the proxy URL must use http, https or socks5".to_owned()),
    };
    parsed.map_err(|error| format!("the proxy URL is invalid: {error}"))
}

fn is_loopback(server: &Uri) -> bool {
    let host = server.host().unwrap_or_default().trim_matches(['[', ']']);
    host == "localhost" || host.parse().is_ok_and(|ip: IpAddr| ip.is_loopback())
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
