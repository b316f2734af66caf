//! The `GridNetwork` resource, which describes the mesh to each site's operator.

use std::fmt;

use serde_json::{Value, json};

use super::secret::DataKey;
use super::{put, resource, swim_key};
use crate::types::{
    ApiGeneration, GridId, MeshName, ObjectName, PeerTrust, Region, Seed, SignalMode, Zone,
};

/// The resource's kind.
pub const KIND: &str = "GridNetwork";

/// A whole number of seconds, formatted like `5s`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct Seconds(u32);

impl fmt::Display for Seconds {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}s", self.0)
    }
}

/// SWIM's settings.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Swim {
    /// Number of members asked to probe indirectly.
    pub gossip_nodes: u32,
    /// Time between probes.
    pub probe_interval: Seconds,
    /// Time after which a suspected member is declared dead.
    pub suspicion_timeout: Seconds,
}

impl Default for Swim {
    fn default() -> Self {
        Self {
            gossip_nodes: 3,
            probe_interval: Seconds(5),
            suspicion_timeout: Seconds(10),
        }
    }
}

/// A reference to a Secret.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SecretReference {
    pub name: ObjectName,
    pub namespace: ObjectName,
    /// The key within the Secret. Default: the standard key for the Secret's type.
    pub key: Option<DataKey>,
}

impl SecretReference {
    fn value(&self) -> Value {
        let mut value = json!({
            "name": self.name.as_str(),
            "namespace": self.namespace.as_str(),
        });
        put(&mut value, "key", self.key.as_ref().map(DataKey::as_str));
        value
    }
}

/// The Secrets that a network refers to.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct TlsReferences {
    /// The mesh's CA certificate.
    pub authority: Option<SecretReference>,
    /// The site's own certificate and key.
    pub site: Option<SecretReference>,
    /// The key that encrypts SWIM messages.
    pub swim_key: Option<SecretReference>,
}

/// The values from which a `GridNetwork` is rendered.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct NetworkInput {
    pub name: MeshName,
    /// The signal mode, if declared.
    pub mode: Option<SignalMode>,
    /// The peer authentication mode, if declared.
    pub trust: Option<PeerTrust>,
    /// SWIM seed addresses.
    pub seeds: Vec<Seed>,
    pub grid_id: Option<GridId>,
    /// The site's region.
    pub region: Option<Region>,
    /// The site's zone within the region.
    pub zone: Option<Zone>,
    /// Overrides for the operator's SWIM settings.
    pub swim: Option<Swim>,
    /// The Secrets.
    pub tls: TlsReferences,
}

/// Renders the `GridNetwork`.
pub fn network(input: &NetworkInput, generation: &ApiGeneration) -> Value {
    let mut spec = json!({});
    let mode = |word: &str| json!({ "mode": word });
    put(
        &mut spec,
        "signalTransport",
        input.mode.map(|of| mode(of.as_str())),
    );
    put(
        &mut spec,
        "peerTrust",
        input.trust.map(|of| mode(of.as_str())),
    );
    let seeds: Vec<String> = input.seeds.iter().map(Seed::to_string).collect();
    put(&mut spec, "seeds", (!seeds.is_empty()).then_some(seeds));
    put(
        &mut spec,
        "gridId",
        input.grid_id.as_ref().map(GridId::as_str),
    );
    put(
        &mut spec,
        "region",
        input.region.as_ref().map(Region::as_str),
    );
    put(&mut spec, "zone", input.zone.as_ref().map(Zone::as_str));
    let swim = input.swim.map(|swim| {
        json!({
            "gossipNodes": swim.gossip_nodes,
            "probeInterval": swim.probe_interval.to_string(),
            "suspicionTimeout": swim.suspicion_timeout.to_string(),
        })
    });
    put(&mut spec, "swim", swim);
    let mut tls = json!({});
    let reference = |of: &Option<SecretReference>| of.as_ref().map(SecretReference::value);
    put(&mut tls, "caSecretRef", reference(&input.tls.authority));
    put(&mut tls, "siteSecretRef", reference(&input.tls.site));
    let swim_key = swim_key(generation.field_names);
    put(&mut tls, swim_key, reference(&input.tls.swim_key));
    let has_tls = input.tls != TlsReferences::default();
    put(&mut spec, "tls", has_tls.then_some(tls));
    resource(generation, KIND, input.name.as_str(), spec)
}

#[cfg(test)]
pub(super) mod sample {
    use super::*;
    use crate::types::SWIM_PORT;

    pub(super) fn bare() -> NetworkInput {
        NetworkInput {
            name: MeshName::new("prod").unwrap(),
            mode: None,
            trust: None,
            seeds: Vec::new(),
            grid_id: None,
            region: None,
            zone: None,
            swim: None,
            tls: TlsReferences::default(),
        }
    }

    pub(super) fn input() -> NetworkInput {
        let secret = |name: &str, key: Option<&str>| {
            Some(SecretReference {
                name: ObjectName::new(name).unwrap(),
                namespace: ObjectName::new("grid-system").unwrap(),
                key: key.and_then(DataKey::new),
            })
        };
        NetworkInput {
            mode: Some(SignalMode::Poll),
            trust: Some(PeerTrust::Spiffe),
            seeds: ["10.0.0.1", "[2001:db8::1]:7000", "seed.example.net"]
                .map(|text| Seed::parse(text, SWIM_PORT).unwrap())
                .into(),
            grid_id: GridId::new("00000000000000000000000000000e10").ok(),
            region: Region::new("eu").ok(),
            zone: Zone::new("no").ok(),
            swim: Some(Swim::default()),
            tls: TlsReferences {
                authority: secret("grid-ca", None),
                site: secret("grid-site", None),
                swim_key: secret("grid-swim-key", Some("key")),
            },
            ..bare()
        }
    }

    /// A network with every field set.
    pub(in crate::kube) fn complete(generation: &ApiGeneration) -> Value {
        network(&input(), generation)
    }
}

#[cfg(test)]
mod tests {
    use super::sample::{bare, complete};
    use super::*;
    use crate::types::{FieldNames, yaml};

    #[test]
    fn minimal_network_has_no_signal_transport() {
        let network = network(&bare(), &ApiGeneration::default());
        insta::assert_snapshot!(yaml::document(&network), @r#"
        apiVersion: grid.praxis-proxy.io/v1alpha1
        kind: GridNetwork
        metadata:
          labels:
            app.kubernetes.io/managed-by: grid
          name: prod
        spec: {}
        "#);
    }

    #[test]
    fn explicit_gossip_mode_is_rendered() {
        let input = NetworkInput {
            mode: Some(SignalMode::Gossip),
            ..bare()
        };
        let network = network(&input, &ApiGeneration::default());
        assert_eq!(
            network["spec"],
            json!({ "signalTransport": { "mode": "gossip" } })
        );
    }

    #[test]
    fn complete_network_renders_every_field() {
        let network = complete(&ApiGeneration::default());
        insta::assert_snapshot!(yaml::document(&network), @r#"
        apiVersion: grid.praxis-proxy.io/v1alpha1
        kind: GridNetwork
        metadata:
          labels:
            app.kubernetes.io/managed-by: grid
          name: prod
        spec:
          gridId: "00000000000000000000000000000e10"
          peerTrust:
            mode: spiffe
          region: eu
          seeds:
          - "10.0.0.1:7946"
          - "[2001:db8::1]:7000"
          - "seed.example.net:7946"
          signalTransport:
            mode: poll
          swim:
            gossipNodes: 3
            probeInterval: "5s"
            suspicionTimeout: "10s"
          tls:
            caSecretRef:
              name: grid-ca
              namespace: grid-system
            siteSecretRef:
              name: grid-site
              namespace: grid-system
            swimKeySecretRef:
              key: key
              name: grid-swim-key
              namespace: grid-system
          zone: "no"
        "#);
    }

    #[test]
    fn group_version_and_field_names_are_configurable() {
        let generation = ApiGeneration {
            group: ObjectName::new("grid.praxis.fast").unwrap(),
            version: crate::types::ApiVersion::new("v1beta1").unwrap(),
            field_names: FieldNames::Old,
        };
        let network = complete(&generation);
        assert_eq!(network["apiVersion"], "grid.praxis.fast/v1beta1");
        assert_eq!(network["spec"]["tls"]["swimKeyRef"]["key"], "key");
        assert!(network["spec"]["tls"]["swimKeySecretRef"].is_null());
    }
}
