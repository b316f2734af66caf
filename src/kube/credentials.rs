//! Resolves a kubeconfig user's token file or credential plugin into fixed credentials.
//!
//! The `kube` crate would run a plugin three times without a timeout, quote its output in errors, and never renew a
//! certificate. No error here quotes a plugin's output or arguments.

use std::io::{IsTerminal as _, Read as _};
use std::process::{Command, Stdio};
use std::time::Duration;

use ::kube::config::{AuthInfo, ExecConfig, ExecInteractiveMode};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use hyper::header::HeaderValue;
use jiff::{SignedDuration, Timestamp};
use serde::Deserialize;
use serde_json::{Value, json};

use crate::types::child;

const MAX_BYTES: u64 = 1024 * 1024;
const PLUGIN_TIMEOUT: Duration = Duration::from_secs(60);
/// At a terminal, a plugin may wait for a login in a browser.
const LOGIN_TIMEOUT: Duration = Duration::from_secs(300);
const TOKEN_FILE_LIFETIME: SignedDuration = SignedDuration::from_secs(60);

#[derive(Deserialize)]
struct ExecCredential {
    status: PluginCredentials,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct PluginCredentials {
    expiration_timestamp: Option<Timestamp>,
    token: Option<String>,
    client_certificate_data: Option<String>,
    client_key_data: Option<String>,
}

/// Returns the time at which the credentials must be resolved again. May block.
pub(super) fn resolve(user: &mut AuthInfo) -> Result<Option<Timestamp>, String> {
    let mut token = inline_token(user);
    let mut expiry = None;
    if let Some(path) = user.token_file.take() {
        match read_token(&path) {
            Ok(text) => token = Some(text),
            Err(_) if token.is_some() => {}
            Err(error) => return Err(format!("failed to read the token file {path}: {error}")),
        }
        expiry = Timestamp::now().checked_add(TOKEN_FILE_LIFETIME).ok();
    }
    let has_credentials = token.is_some()
        || user.username.is_some()
        || user.client_certificate.is_some()
        || user.client_certificate_data.is_some();
    if let Some(plugin) = user.exec.take().filter(|_| !has_credentials) {
        let program = plugin.command.as_deref().unwrap_or_default();
        let issued = run(program, &plugin)
            .map_err(|cause| format!("the credential plugin {program:?} {cause}"))?;
        (token, expiry) = (issued.token, issued.expiration_timestamp);
        user.client_certificate_data = issued
            .client_certificate_data
            .map(|pem| STANDARD.encode(pem));
        user.client_key_data = issued
            .client_key_data
            .map(|pem| STANDARD.encode(pem).into());
    }
    if let Some(token) = token.as_deref().map(str::trim) {
        // `kube` would panic.
        if HeaderValue::from_str(token).is_err() {
            return Err("the token contains a line break or a control character".to_owned());
        }
        user.token = Some(token.to_owned().into());
    }
    Ok(expiry)
}

fn inline_token(user: &AuthInfo) -> Option<String> {
    let fields = serde_json::to_value(user).ok()?;
    fields
        .get("token")
        .and_then(Value::as_str)
        .map(str::to_owned)
}

fn read_token(path: &str) -> std::io::Result<String> {
    let mut text = String::new();
    let file = std::fs::File::open(path)?;
    file.take(MAX_BYTES).read_to_string(&mut text)?;
    match text.trim() {
        "" => Err(std::io::Error::other("the file is empty")),
        _ => Ok(text),
    }
}

/// The error follows the plugin's name.
fn run(program: &str, plugin: &ExecConfig) -> Result<PluginCredentials, String> {
    let mode = plugin.interactive_mode.as_ref();
    let interactive = mode != Some(&ExecInteractiveMode::Never) && std::io::stdin().is_terminal();
    if mode == Some(&ExecInteractiveMode::Always) && !interactive {
        return Err("needs a terminal, because its interactiveMode is Always".to_owned());
    }
    let mut spec = json!({ "interactive": interactive });
    let cluster = plugin.cluster.as_ref().map(|cluster| json!(cluster));
    super::put(&mut spec, "cluster", cluster);
    let request =
        json!({ "apiVersion": plugin.api_version, "kind": "ExecCredential", "spec": spec });
    let variables = plugin.env.iter().flatten();
    // Login prompts must reach a terminal, but nothing may reach a log.
    let (stderr, timeout) = if std::io::stderr().is_terminal() {
        (Stdio::inherit(), LOGIN_TIMEOUT)
    } else {
        (Stdio::null(), PLUGIN_TIMEOUT)
    };
    let mut command = Command::new(program);
    command
        .args(plugin.args.iter().flatten())
        .envs(variables.filter_map(|entry| entry.get("name").zip(entry.get("value"))))
        .env("KUBERNETES_EXEC_INFO", request.to_string())
        .stdin(if interactive {
            Stdio::inherit()
        } else {
            Stdio::null()
        })
        .stderr(stderr);
    let output =
        child::run(&mut command, timeout, MAX_BYTES, drop).map_err(|error| error.to_string())?;
    parse(&output).map_err(str::to_owned)
}

fn parse(output: &[u8]) -> Result<PluginCredentials, &'static str> {
    let credential: Option<ExecCredential> = serde_json::from_slice(output)
        .ok()
        .or_else(|| serde_saphyr::from_slice(output).ok());
    let mut issued = credential.ok_or("printed no valid ExecCredential")?.status;
    for field in [
        &mut issued.token,
        &mut issued.client_certificate_data,
        &mut issued.client_key_data,
    ] {
        field.take_if(|text| text.is_empty());
    }
    match (
        &issued.token,
        &issued.client_certificate_data,
        &issued.client_key_data,
    ) {
        (Some(_), None, None) | (_, Some(_), Some(_)) => Ok(issued),
        _ => Err("returned neither a token nor a certificate with its key"),
    }
}
