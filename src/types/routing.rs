//! Settings for the outputs that gateways read, shared by the declaration and the site daemon.

use std::net::SocketAddr;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::ObjectName;
use super::name::name;

/// Gateways reject longer names.
const MAX_NAME_BYTES: usize = 256;

/// Settings for gateways and load balancers.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, default)]
pub struct Routing {
    /// The address on which every site answers HAProxy agent checks, like "127.0.0.1:9093". Default: no listener.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub agent: Option<SocketAddr>,
    /// The order of candidates in `routing-overlay.json`.
    pub policy: RoutingPolicy,
    /// The gateway name in the scope of `routing-overlay.json`. Default: `gateway`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub gateway: Option<ObjectName>,
    /// The namespace in the scope of `routing-overlay.json`. Default: `grid-system`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub namespace: Option<ObjectName>,
}

/// The order of providers that have spare capacity.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum RoutingPolicy {
    /// Nearest first, then least loaded.
    #[default]
    GeographyFirst,
    /// Least loaded first, then nearest.
    ScoreFirst,
}

/// An invalid model or cluster name.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error(
    "a model or cluster name must have 1 to {MAX_NAME_BYTES} bytes, without control characters or surrounding spaces"
)]
pub struct RouteNameError;

fn check(text: &str) -> Result<(), RouteNameError> {
    let is_valid = (1..=MAX_NAME_BYTES).contains(&text.len())
        && text.trim() == text
        && !text.contains(char::is_control);
    is_valid.then_some(()).ok_or(RouteNameError)
}

name!(
    /// A gateway's name for a model or a backend cluster.
    RouteName,
    check,
    RouteNameError,
    "^\\S(.*\\S)?$",
    MAX_NAME_BYTES
);
