//! The `GridSite` resource, which describes a site to the operators of its peers.

use serde_json::{Value, json};

use super::{gateway_endpoint, put, resource, site_label};
use crate::types::{
    ApiGeneration, Digest, EndpointTls, GatewayEndpoint, MeshName, NodeName, Region, Zone,
};

/// The resource's kind.
pub const KIND: &str = "GridSite";

/// A site's pins: the SHA-256 of its DER-encoded leaf certificate. A site has two during a renewal.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Pins {
    /// The current certificate.
    One(Digest),
    /// The current certificate and its replacement.
    Two(Digest, Digest),
}

impl Pins {
    fn value(self) -> Value {
        match self {
            Self::One(pin) => json!([pin]),
            Self::Two(first, second) if first == second => json!([first]),
            Self::Two(first, second) => json!([first, second]),
        }
    }
}

fn endpoint_value(endpoint: &GatewayEndpoint, site: &NodeName) -> Value {
    let mutual = |name: &str| json!({ "mode": "Mutual", "serverName": name });
    let tls = match &endpoint.tls {
        Some(EndpointTls::Mutual { server_name }) => mutual(server_name.as_str()),
        Some(EndpointTls::Plaintext) => json!({ "mode": "Plaintext" }),
        // The operator defaults to mutual TLS, and does not route to a site without a server name.
        None => mutual(&format!("{site}.grid.internal")),
    };
    json!({ "address": endpoint.address.to_string(), "tls": tls })
}

/// The values from which a `GridSite` is rendered.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SiteInput {
    pub name: NodeName,
    /// The gateway endpoint, if the site has one.
    pub gateway: Option<GatewayEndpoint>,
    /// The site's pins. In `pin` mode, no peer trusts a site without pins.
    pub pins: Option<Pins>,
    pub region: Option<Region>,
    /// The site's zone within the region.
    pub zone: Option<Zone>,
}

/// Renders the `GridSite` for one site of `mesh`.
pub fn site(input: &SiteInput, mesh: &MeshName, generation: &ApiGeneration) -> Value {
    let mut spec = json!({ "gridNetworkRef": mesh.as_str() });
    let endpoint = input
        .gateway
        .as_ref()
        .map(|gateway| endpoint_value(gateway, &input.name));
    let field = gateway_endpoint(generation.field_names);
    put(&mut spec, field, endpoint);
    let trust = input
        .pins
        .map(|pins| json!({ "canonicalFingerprints": pins.value() }));
    put(&mut spec, "trust", trust);
    put(
        &mut spec,
        "region",
        input.region.as_ref().map(Region::as_str),
    );
    put(&mut spec, "zone", input.zone.as_ref().map(Zone::as_str));
    let mut site = resource(generation, KIND, input.name.as_str(), spec);
    if let Some(labels) = site.pointer_mut("/metadata/labels") {
        put(labels, &site_label(generation), Some(input.name.as_str()));
    }
    site
}

#[cfg(test)]
pub(super) mod sample {
    use super::*;
    use crate::types::{ObjectName, Seed};

    pub(super) fn input() -> SiteInput {
        SiteInput {
            name: NodeName::new("atlas").unwrap(),
            gateway: Some(GatewayEndpoint {
                address: Seed::parse("gateway.atlas.example.net:8443", 443).unwrap(),
                tls: Some(EndpointTls::Mutual {
                    server_name: ObjectName::new("atlas.grid.internal").unwrap(),
                }),
            }),
            pins: Some(Pins::Two(Digest::of(b"old"), Digest::of(b"new"))),
            region: Region::new("eu").ok(),
            zone: Zone::new("eu-1").ok(),
        }
    }

    /// A site with every field set.
    pub(in crate::kube) fn complete(generation: &ApiGeneration) -> Value {
        site(&input(), &MeshName::new("prod").unwrap(), generation)
    }
}

#[cfg(test)]
mod tests {
    use super::sample::input;
    use super::*;
    use crate::types::{FieldNames, Seed, yaml};

    fn rendered(input: &SiteInput, field_names: FieldNames) -> Value {
        let generation = ApiGeneration {
            field_names,
            ..ApiGeneration::default()
        };
        site(input, &MeshName::new("prod").unwrap(), &generation)
    }

    #[test]
    fn a_site_in_renewal_has_both_pins() {
        let site = rendered(&input(), FieldNames::New);
        insta::assert_snapshot!(yaml::document(&site), @r#"
        apiVersion: grid.praxis-proxy.io/v1alpha1
        kind: GridSite
        metadata:
          labels:
            app.kubernetes.io/managed-by: grid
            grid.praxis-proxy.io/provider-site: atlas
          name: atlas
        spec:
          gatewayEndpoint:
            address: "gateway.atlas.example.net:8443"
            tls:
              mode: Mutual
              serverName: atlas.grid.internal
          gridNetworkRef: prod
          region: eu
          trust:
            canonicalFingerprints:
            - cba06b5736faf67e54b07b561eae94395e774c517a7d910a54369e1263ccfbd4
            - "11507a0e2f5e69d5dfa40a62a1bd7b6ee57e6bcd85c67c9b8431b36fff21c437"
          zone: eu-1
        "#);
    }

    #[test]
    fn minimal_site_omits_absent_fields() {
        let bare = SiteInput {
            gateway: None,
            pins: Some(Pins::Two(Digest::of(b"one"), Digest::of(b"one"))),
            region: None,
            zone: None,
            ..input()
        };
        let site = rendered(&bare, FieldNames::New);
        assert_eq!(
            site["spec"],
            json!({
                "gridNetworkRef": "prod",
                "trust": { "canonicalFingerprints": [Digest::of(b"one").to_string()] }
            })
        );
        let without = rendered(&SiteInput { pins: None, ..bare }, FieldNames::New);
        assert_eq!(without["spec"], json!({ "gridNetworkRef": "prod" }));
    }

    #[test]
    fn old_field_names_render_endpoint_as_egress() {
        let plain = SiteInput {
            gateway: Some(GatewayEndpoint {
                address: Seed::parse("[::1]:80", 443).unwrap(),
                tls: Some(EndpointTls::Plaintext),
            }),
            ..input()
        };
        let site = rendered(&plain, FieldNames::Old);
        assert_eq!(
            site["spec"]["egress"],
            json!({ "address": "[::1]:80", "tls": { "mode": "Plaintext" } })
        );
        assert!(site["spec"]["gatewayEndpoint"].is_null());
    }
}
