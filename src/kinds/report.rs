//! The lines by which a load script reports to the push.

const FAILED: &str = "grid-failed: ";
const NOTE: &str = "grid-note: ";

/// The accounts that a failure concerns.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum FailedAccounts<'a> {
    /// `*`
    All,
    /// A user name, which need not be on the grant list.
    Named(&'a str),
}

/// A line of a load script's output.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum LoadReport<'a> {
    /// `grid-failed: USER MESSAGE`: the rest of the list is loaded.
    Failed(FailedAccounts<'a>, &'a str),
    /// `grid-note: MESSAGE`: a warning for the operator.
    Note(&'a str),
    /// Any other line.
    Text(&'a str),
}

impl<'a> LoadReport<'a> {
    pub(crate) fn parse(line: &'a str) -> Self {
        if let Some(message) = line.strip_prefix(NOTE) {
            return Self::Note(message);
        }
        let failed = line.strip_prefix(FAILED);
        match failed.map(|rest| rest.split_once(' ').unwrap_or((rest, rest))) {
            Some(("*", message)) => Self::Failed(FailedAccounts::All, message),
            Some((user, message)) => Self::Failed(FailedAccounts::Named(user), message),
            None => Self::Text(line),
        }
    }
}
