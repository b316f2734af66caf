//! Machine failures in `grid push --json`.

use crate::ops::failure::FailureView;
use crate::push::{FenceOwner, Problem};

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
