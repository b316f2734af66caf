//! Kubernetes object names and API versions.
//!
//! The group, version and field names of the grid resources vary between releases. [`ApiGeneration`] selects them.

use serde::{Deserialize, Serialize};

use super::MeshName;
use super::metric::{MAX_SUBDOMAIN_BYTES, MetricNameError, check_subdomain};
use super::name::name;

name!(
    /// The name of a Kubernetes object, namespace or group: a DNS-1123 subdomain, at most 253 bytes.
    ObjectName,
    check_subdomain,
    MetricNameError,
    "^[a-z0-9]([-a-z0-9]*[a-z0-9])?(\\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*$",
    MAX_SUBDOMAIN_BYTES
);

/// An invalid API version.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("invalid API version: expected a form such as v1, v1beta2 or v1alpha1")]
pub struct ApiVersionError;

fn check_version(text: &str) -> Result<(), ApiVersionError> {
    let is_number = |digits: &str| {
        (1..=9).contains(&digits.len())
            && digits.bytes().all(|b| b.is_ascii_digit())
            && !digits.starts_with('0')
    };
    let rest = text.strip_prefix('v').ok_or(ApiVersionError)?;
    let mut stages = ["alpha", "beta"].into_iter();
    let is_valid = match stages.find_map(|stage| rest.split_once(stage)) {
        Some((major, minor)) => is_number(major) && is_number(minor),
        None => is_number(rest),
    };
    if is_valid {
        Ok(())
    } else {
        Err(ApiVersionError)
    }
}

name!(
    /// A version of a Kubernetes API: `v1`, `v1beta2`, `v1alpha1`.
    ApiVersion,
    check_version,
    ApiVersionError,
    "^v[1-9][0-9]{0,8}((alpha|beta)[1-9][0-9]{0,8})?$",
    24
);

/// The set of field names to use in Kubernetes resources. These fields were renamed together in one release.
#[derive(
    Debug, Clone, Copy, PartialEq, Eq, Hash, Default, Serialize, Deserialize, schemars::JsonSchema,
)]
#[serde(rename_all = "kebab-case")]
pub enum FieldNames {
    /// `spec.tls.swimKeyRef`, `spec.egress`.
    Old,
    /// `spec.tls.swimKeySecretRef`, `spec.gatewayEndpoint`.
    #[default]
    New,
}

/// The structure of Kubernetes resources, which changed independently of the field names.
#[derive(
    Debug, Clone, Copy, PartialEq, Eq, Default, Deserialize, schemars::JsonSchema, Serialize,
)]
pub enum ResourceLayout {
    /// Seeds are in `spec.seeds`.
    #[default]
    #[serde(rename = "flat")]
    Flat,
    /// Seeds are in `spec.membership.swim`. Also renders site addresses, policies and providers.
    #[serde(rename = "0.3")]
    Membership,
}

/// The API group, version and field names used to render resources.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ApiGeneration {
    /// The group: `grid.praxis-proxy.io`, later `grid.praxis.fast`.
    pub group: ObjectName,
    /// The version.
    pub version: ApiVersion,
    /// The set of field names.
    pub field_names: FieldNames,
}

impl Default for ApiGeneration {
    /// `grid.praxis-proxy.io/v1alpha1` with the new field names, for Kubernetes operators that accept both sets.
    fn default() -> Self {
        Self {
            group: ObjectName::known("grid.praxis-proxy.io"),
            version: ApiVersion::known("v1alpha1"),
            field_names: FieldNames::New,
        }
    }
}

impl ObjectName {
    /// Wraps a literal without validation. A test must check that the literal is valid.
    pub(crate) fn known(text: &'static str) -> Self {
        Self(text.into())
    }

    /// `grid-<mesh>-<suffix>`, for per-mesh objects. Needs no validation because the mesh name is a DNS label.
    pub(crate) fn of_mesh(mesh: &MeshName, suffix: &'static str) -> Self {
        Self(format!("grid-{mesh}-{suffix}").into())
    }
}

impl ApiVersion {
    fn known(text: &'static str) -> Self {
        Self(text.into())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn default_api_generation_is_valid() {
        let usual = ApiGeneration::default();
        assert_eq!(ApiVersion::new(usual.version.as_str()), Ok(usual.version));
        assert_eq!(ObjectName::new(usual.group.as_str()), Ok(usual.group));
        let mesh = MeshName::new(&"a".repeat(63)).unwrap();
        let name = ObjectName::of_mesh(&mesh, "site");
        assert_eq!(ObjectName::new(name.as_str()), Ok(name));
    }

    #[test]
    fn api_version_follows_kubernetes_syntax() {
        for good in ["v1", "v12", "v1alpha1", "v2beta10"] {
            assert_eq!(ApiVersion::new(good).unwrap().as_str(), good);
        }
        for invalid in [
            "", "1", "v", "v0", "v01", "v1alpha", "valpha1", "v1gamma1", "v1/x", "v1 ",
        ] {
            assert!(ApiVersion::new(invalid).is_err(), "{invalid}");
        }
    }
}
