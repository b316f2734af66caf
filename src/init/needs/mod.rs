//! Decisions that are the same in every language. Each module answers one question from the survey.

pub(super) mod build_arguments;
pub(super) mod build_gaps;
pub(super) mod compose_gaps;
pub(super) mod database;
pub(super) mod environment;
pub(super) mod health;
pub(super) mod processes;
pub(super) mod redis;
pub(super) mod runtime;
pub(super) mod storage;

const MAX_LISTED: usize = 12;

/// Names for a message.
pub(super) fn listed(names: impl IntoIterator<Item = impl AsRef<str>>) -> String {
    let mut names = names.into_iter().map(|name| name.as_ref().to_owned());
    let first = names
        .by_ref()
        .take(MAX_LISTED)
        .collect::<Vec<_>>()
        .join(", ");
    match names.count() {
        0 => first,
        more => format!("{first} and {more} more"),
    }
}
