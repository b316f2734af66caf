//! The failure of a machine, as reports have it.

use std::collections::BTreeSet;

use crate::delivery::{FailedStep, Failure, split_cause};
use crate::types::ServiceName;

/// Why a send failed.
#[derive(Debug, Clone, serde::Serialize, schemars::JsonSchema)]
pub struct FailureView {
    /// The step that failed.
    pub step: FailedStep,
    /// The service.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub service: Option<ServiceName>,
    /// The cause, one line.
    #[serde(flatten, serialize_with = "Cause::serialize_split")]
    #[schemars(with = "Cause")]
    pub cause: String,
    /// An excerpt of the output of the step and its processes.
    pub output: Vec<String>,
    /// The suggested next step.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub hint: Option<String>,
    /// Providers that kept their new grant list during the rollback.
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    pub lists: BTreeSet<ServiceName>,
}

#[derive(serde::Serialize, schemars::JsonSchema)]
struct Cause<'a> {
    /// The cause, one line.
    cause: &'a str,
    /// The failed step, such as "build", if `step` is only the nearest one.
    #[serde(skip_serializing_if = "Option::is_none")]
    detail: Option<&'a str>,
}

impl Cause<'_> {
    fn serialize_split<S: serde::Serializer>(
        cause: &str,
        serializer: S,
    ) -> Result<S::Ok, S::Error> {
        let (cause, detail) = split_cause(cause);
        serde::Serialize::serialize(&Cause { cause, detail }, serializer)
    }
}

impl From<Failure> for FailureView {
    fn from(failure: Failure) -> Self {
        let Failure {
            step,
            service,
            cause,
            output,
            hint,
        } = failure;
        Self {
            step,
            service,
            cause,
            output,
            hint,
            lists: BTreeSet::new(),
        }
    }
}
