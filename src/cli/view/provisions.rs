//! `grid provisions --json`.

use std::collections::{BTreeMap, BTreeSet};

use crate::kinds::DatabaseAccess;
use crate::provision::State;
use crate::types::{Era, NodeName, ServiceName};

/// All accounts.
#[derive(Debug, Clone, serde::Serialize, schemars::JsonSchema)]
pub(crate) struct ProvisionsView {
    /// The accounts, sorted by provider and consumer.
    pub provisions: Vec<ProvisionView>,
}

/// One consumer's account on one provider.
#[derive(Debug, Clone, serde::Serialize, schemars::JsonSchema)]
pub(crate) struct ProvisionView {
    /// The provider.
    pub provider: ServiceName,
    /// The consumer.
    pub consumer: ServiceName,
    /// Whether the account was issued manually, and is therefore kept even if no service consumes it.
    pub by_hand: bool,
    /// Whether the consumer is assigned to a machine and declared to consume the provider.
    pub declared: bool,
    /// The generations, oldest first.
    pub generations: Vec<GenerationView>,
    #[serde(flatten)]
    pub shared_database: Option<DatabaseAccess>,
    /// The reason that a push leaves such an account closed.
    #[serde(skip)]
    pub note: Option<String>,
}

/// One generation of an account.
#[derive(Debug, Clone, serde::Serialize, schemars::JsonSchema)]
pub(crate) struct GenerationView {
    /// The generation number, starting at 1.
    pub number: u32,
    /// The era of the store that minted this generation.
    pub era: Era,
    /// Determines whether this generation may appear on a grant list.
    pub state: State,
    /// The user name at the provider. Omitted if the provider is no longer declared.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub username: Option<String>,
    /// Machines that have, or may have, this generation in a binding.
    pub used_on: BTreeSet<NodeName>,
    /// Provider machines that have acknowledged the grant.
    pub admitted_on: BTreeSet<NodeName>,
    /// Provider machines that may have the grant: the outcome of their last send is unknown.
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    pub perhaps_admitted_on: BTreeSet<NodeName>,
    /// Machines on hold that still use this older generation. It stays valid until they receive the newest one.
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    pub kept_for: BTreeSet<NodeName>,
    /// The plaintext secret. Present only for the newest generation, with `--show-secrets`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub secret: Option<String>,
    /// The consumer's binding, including secrets, with Service Binding keys: `host`, `port`, `username`, `password`,
    /// `uri` and any specific to the provider kind. Present with `secret` if the provider is declared and assigned.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub binding: Option<BTreeMap<String, String>>,
}
