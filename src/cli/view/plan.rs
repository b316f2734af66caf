//! `grid plan --json`.

use std::collections::{BTreeMap, BTreeSet};

use super::PushSummary;
use crate::provision::ProvisionId;
use crate::push::plan::{PlannedAction, PlannedRound};
use crate::types::{Finding, MeshName, NodeName, ServiceName};

/// The work of a push, assuming that every send succeeds.
#[derive(Debug, serde::Serialize, schemars::JsonSchema)]
pub(crate) struct PlanView {
    /// The mesh name.
    pub mesh: MeshName,
    /// The accounts that would be minted.
    pub accounts: Vec<ProvisionId>,
    /// Differences between the store's recipients and the declared ones.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub access: Option<super::AccessView>,
    /// The machines whose soak of a service an earlier push left unfinished.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub pending_soaks: BTreeMap<ServiceName, BTreeSet<NodeName>>,
    /// The rounds that send anything, in order.
    pub rounds: Vec<PlannedRound>,
    /// The steps other than sends, in order. Later releases add kinds of action.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub steps: Vec<PlannedAction>,
    /// The site daemons that would restart, with the reasons. The others reload their files.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub site_restarts: BTreeMap<NodeName, Vec<String>>,
    /// The named machines that would be verified afterwards.
    pub verified: BTreeSet<NodeName>,
    /// The predicted result.
    pub summary: PushSummary,
    /// The problems that would remain, which give the exit code.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub problems: Vec<crate::push::problems::OpenProblem>,
    /// The warnings and notes.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub findings: Vec<Finding>,
}
