//! Facts about a [`Failure`] for which it has no field.
//!
//! Callers build `Failure` and match on [`FailedStep`], so neither can grow. A detail travels as a tag at the end of the
//! cause, such as ` [grid:timeout]`, which [`Failure::message`] removes.

use super::receipt::{FailedStep, Failure, failure};
use super::released_scripts::{failed_unit, process_of};
use crate::state::steps::{DeployStep, Phase};
use crate::types::ServiceName;

const TAG_START: &str = " [grid:";
const TIMEOUT: &str = "timeout";
const HEALTH: &str = "health";
const LOGIN: &str = "login";
const PARTIAL: &str = "partial";
const CRASH: &str = "crash";
/// Precedes the time from which the journal has the output of the service's processes.
const SINCE: &str = "since-";

/// The released step with the receiver's name `name`.
pub(super) fn released_step(name: &str) -> Option<FailedStep> {
    Some(match name {
        "start" => FailedStep::Start,
        "lock" => FailedStep::Lock,
        "unpack" => FailedStep::Unpack,
        "verify" => FailedStep::Verify,
        "test" => FailedStep::Test,
        "migrate" => FailedStep::Migrate,
        "switch" => FailedStep::Switch,
        "install" => FailedStep::Install,
        "load" => FailedStep::Load,
        "apply" => FailedStep::Apply,
        "check" => FailedStep::Check,
        "remove" => FailedStep::Remove,
        _ => return None,
    })
}

/// The released step that stands for the receiver's step `name`, if [`FailedStep`] lacks it.
pub(super) fn nearest_step(name: &str) -> Option<FailedStep> {
    match (
        name,
        DeployStep::named(name).filter(|_| released_step(name).is_none()),
    ) {
        ("persist", _) => Some(FailedStep::Install),
        (HEALTH | LOGIN, _) => Some(FailedStep::Check),
        ("sync", _) => Some(FailedStep::Switch),
        (_, step) => step.map(|step| match step.phase {
            Phase::Prepare => FailedStep::Test,
            Phase::Activate => FailedStep::Apply,
        }),
    }
}

/// Splits a cause into its message and its details.
fn split(cause: &str) -> (&str, Vec<&str>) {
    let (mut message, mut details) = (cause, Vec::new());
    while let Some((rest, detail)) = (message.strip_suffix(']'))
        .and_then(|open| open.rsplit_once(TAG_START))
        .filter(|(_, detail)| {
            [TIMEOUT, PARTIAL, CRASH].contains(detail)
                || detail.starts_with(SINCE)
                || nearest_step(detail).is_some()
        })
    {
        message = rest;
        details.push(detail);
    }
    (message, details)
}

/// Splits a cause into its message and the exact step, if [`FailedStep`] lacks that step.
pub(crate) fn split_cause(cause: &str) -> (&str, Option<&str>) {
    let (message, details) = split(cause);
    (
        message,
        details
            .into_iter()
            .find(|name| nearest_step(name).is_some()),
    )
}

impl Failure {
    /// The cause as shown to users, without the tags that grid appends for its own use.
    #[must_use]
    pub fn message(&self) -> &str {
        split(&self.cause).0
    }

    /// The name of the failed step, such as `build`, if [`Failure::step`] is only the nearest one.
    #[must_use]
    pub fn exact_step(&self) -> Option<&str> {
        split_cause(&self.cause).1
    }

    /// Whether a service's command timed out.
    #[must_use]
    pub fn is_out_of_time(&self) -> bool {
        self.service.is_some() && split(&self.cause).1.contains(&TIMEOUT)
    }

    /// The failure of a grant list that is loaded except for some accounts.
    pub(crate) fn partial_load(provider: ServiceName) -> Self {
        let cause = format!("some accounts could not be loaded or closed{TAG_START}{PARTIAL}]");
        Self {
            service: Some(provider),
            ..failure(FailedStep::Load, cause)
        }
    }

    /// Marks the failure as the finding of a health test.
    pub(crate) fn of_health_test(self) -> Self {
        self.with_details(HEALTH, false)
    }

    pub(crate) fn is_of_health_test(&self) -> bool {
        self.exact_step() == Some(HEALTH)
    }

    /// Marks the failure as that of a binding which the service has not got.
    pub(crate) fn of_new_binding(self) -> Self {
        self.with_details(LOGIN, false)
    }

    pub(crate) fn is_of_new_binding(&self) -> bool {
        self.exact_step() == Some(LOGIN)
    }

    pub(crate) fn is_of_setup(&self) -> bool {
        self.exact_step() == Some(crate::state::steps::SETUP.name)
    }

    pub(crate) fn is_partial_load(&self) -> bool {
        split(&self.cause).1.contains(&PARTIAL)
    }

    /// Whether a process of the service has exited.
    pub(crate) fn is_crash(&self) -> bool {
        split(&self.cause).1.contains(&CRASH)
    }

    /// If the output has that of a process: a time before its start, in seconds since 1970.
    pub(crate) fn process_start(&self) -> Option<u64> {
        let mut details = split(&self.cause).1.into_iter();
        details.find_map(|detail| detail.strip_prefix(SINCE)?.parse().ok())
    }

    /// The process or job that a health test found at fault.
    pub(crate) fn failed_process(&self) -> Option<&str> {
        process_of(failed_unit(self.message())?)
    }

    pub(super) fn with_process(mut self, since: u64, has_exited: bool) -> Self {
        self.cause.push_str(&format!("{TAG_START}{SINCE}{since}]"));
        if has_exited {
            self.cause.push_str(&format!("{TAG_START}{CRASH}]"));
        }
        self
    }

    /// Records the receiver's name for the step, if [`FailedStep`] lacks it, and whether the step timed out.
    pub(super) fn with_details(mut self, step: &str, timed_out: bool) -> Self {
        let step = nearest_step(step).map(|_| step);
        for detail in step.into_iter().chain(timed_out.then_some(TIMEOUT)) {
            self.cause.push_str(&format!("{TAG_START}{detail}]"));
        }
        self
    }

    /// Appends `text` to the message, keeping the details.
    pub(super) fn append_message(&mut self, text: &str) {
        self.cause.insert_str(self.message().len(), text);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::compose::sample::name;

    fn of_service(cause: &str) -> Failure {
        Failure {
            service: Some(name("web")),
            ..failure(FailedStep::Test, cause)
        }
    }

    #[test]
    fn details_survive_an_appended_message() {
        let mut failure = of_service("killed").with_details("build", true);
        failure.append_message("; and more");
        assert_eq!(failure.message(), "killed; and more");
        assert_eq!(failure.exact_step(), Some("build"));
        assert!(failure.is_out_of_time());
    }

    #[test]
    fn the_wording_of_a_cause_is_no_detail() {
        for cause in ["timed out after 3 s", "cannot write x [grid:other]"] {
            let failure = of_service(cause).with_details("apply", false);
            assert_eq!((failure.message(), failure.exact_step()), (cause, None));
            assert!(!failure.is_out_of_time());
        }
    }
}
