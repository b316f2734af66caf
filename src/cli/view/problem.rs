//! Machine failures in `grid push --json`.

use std::collections::BTreeSet;

use crate::delivery::{FailedStep, Failure, split_cause};
use crate::push::{FenceOwner, Problem};
use crate::types::ServiceName;

/// Why a machine failed in a push.
#[derive(Debug, Clone, serde::Serialize, schemars::JsonSchema)]
#[serde(rename_all = "kebab-case", tag = "how")]
pub enum ProblemView {
    /// The machine's state was uncertain and could not be refreshed.
    Unsettled(FailureView),
    /// The machine's release could not be composed.
    Uncomposable {
        /// The error message.
        cause: String,
    },
    /// The connection failed.
    NotReached(FailureView),
    /// The machine refused the release before changing anything.
    Refused(FailureView),
    /// A named machine has the desired release, but a check or repair failed.
    Unwell(FailureView),
    /// The machine rolled back to the previous release.
    RolledBack(FailureView),
    /// The machine's state is unknown.
    Uncertain(FailureView),
    /// The machine's fencing token differs from the one in the store.
    Fenced(FenceView),
}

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
    /// The last lines that the step printed.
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

/// The state found on a fenced machine.
#[derive(Debug, Clone, serde::Serialize, schemars::JsonSchema)]
pub struct FenceView {
    /// The machine's fencing token. Omitted if the token is missing.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub held: Option<String>,
    /// The origin of the token.
    pub whose: FenceOwner,
    /// The last lines of the machine's log.
    pub log: Vec<String>,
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

impl From<Problem> for ProblemView {
    fn from(problem: Problem) -> Self {
        match problem {
            Problem::Unsettled(failure) => Self::Unsettled(failure.into()),
            Problem::Uncomposable(error) => Self::Uncomposable {
                cause: error.to_string(),
            },
            Problem::NotReached(failure) => Self::NotReached(failure.into()),
            Problem::Refused(failure) => Self::Refused(failure.into()),
            Problem::Unwell(failure) => Self::Unwell(failure.into()),
            Problem::RolledBack { failure, lists } => {
                let mut view = FailureView::from(failure);
                view.lists = lists;
                Self::RolledBack(view)
            }
            Problem::Uncertain(failure) => Self::Uncertain(failure.into()),
            Problem::Fenced { held, whose, log } => Self::Fenced(FenceView {
                held: held.map(String::from),
                whose,
                log,
            }),
        }
    }
}
