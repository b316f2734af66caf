//! The failure of a machine, as reports have it.

use std::collections::BTreeSet;

use crate::delivery::{Failure, StepKind};
use crate::types::ServiceName;

/// Why a send failed.
#[derive(Debug, Clone, serde::Serialize, schemars::JsonSchema)]
pub struct FailureView {
    /// The step that failed.
    pub step: StepKind,
    /// The service.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub service: Option<ServiceName>,
    /// The cause, one line.
    pub cause: String,
    /// The failed step, such as "build", if `step` is only the nearest one.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub detail: Option<&'static str>,
    /// An excerpt of the output of the step and its processes.
    pub output: Vec<String>,
    /// The suggested next step.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub hint: Option<String>,
    /// Providers that kept their new grant list during the rollback.
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    pub lists: BTreeSet<ServiceName>,
}

impl From<Failure> for FailureView {
    fn from(failure: Failure) -> Self {
        Self {
            step: failure.step.kind,
            detail: failure.exact_step(),
            service: failure.service,
            cause: failure.cause,
            output: failure.output,
            hint: failure.hint,
            lists: BTreeSet::new(),
        }
    }
}
