//! Messages about a failed machine: the step, the cause and the resulting state.

use super::list;
use crate::cli::ui::strip_errno;
use crate::delivery::{Failure, StepKind};
use crate::push::{FenceOwner, Problem};

/// The name of a step, for use within a sentence.
pub(crate) fn step(step: StepKind) -> &'static str {
    match step {
        StepKind::Resolve => "resolving the host name",
        StepKind::Connect => "connecting",
        StepKind::HostKey => "checking the host key",
        StepKind::Authenticate => "logging in",
        StepKind::Start => "starting the remote script",
        StepKind::Lock => "locking the machine",
        StepKind::Source => "reading the sources",
        StepKind::Unpack => "unpacking",
        StepKind::Verify => "verifying",
        StepKind::Test => "test",
        StepKind::Migrate => "migrate",
        StepKind::Switch => "switching",
        StepKind::Install => "installing",
        StepKind::Load => "load",
        StepKind::Apply => "apply",
        StepKind::Check => "check",
        StepKind::Remove => "remove",
        StepKind::Receipt => "waiting for the result",
    }
}

/// `load of broker: exit status 1`.
fn failure(failure: &Failure) -> String {
    let cause = strip_errno(&failure.cause);
    let step = failure.exact_step().unwrap_or(step(failure.step.kind));
    match &failure.service {
        Some(service) => format!("{step} of {service}: {cause}"),
        None => format!("{step}: {cause}"),
    }
}

/// Describes a machine's failure in one line.
pub(crate) fn problem(problem: &Problem) -> String {
    match problem {
        Problem::Unsettled(why) => format!("state query failed: {}", failure(why)),
        Problem::Uncomposable(why) => {
            format!("cannot be composed: {}", strip_errno(&why.to_string()))
        }
        Problem::NotReached(why) => format!("not reached, {}", failure(why)),
        Problem::Unwell(why) if why.is_of_health_test() => {
            let service = why
                .service
                .as_ref()
                .map(ToString::to_string)
                .unwrap_or_default();
            format!("{service} is unhealthy: {}", why.cause)
        }
        Problem::Refused(why) | Problem::Unwell(why) if why.is_of_new_binding() => {
            format!("the new binding of {} {}", list(&why.service), why.cause)
        }
        Problem::Refused(why) if why.is_of_image() => {
            format!(
                "not sent, because of an error on this computer: {}",
                strip_errno(&why.cause)
            )
        }
        Problem::Refused(why) | Problem::Unwell(why) => format!("failed at {}", failure(why)),
        Problem::RolledBack { failure: why, .. } => format!("failed at {}", failure(why)),
        Problem::Uncertain(why) => {
            let word = match why.step.kind {
                StepKind::Receipt => "while",
                _ => "after",
            };
            format!("uncertain {word} {}", failure(why))
        }
        Problem::Fenced { held, whose, .. } => {
            let push = held.as_ref().map(|held| held.push);
            format!("fenced: the machine has {}", found_release(whose, push))
        }
    }
}

/// Describes the release found on a fenced machine, as a noun phrase.
pub(crate) fn found_release(whose: &FenceOwner, push: Option<u64>) -> String {
    let push = push.map(|push| format!(" ({push})")).unwrap_or_default();
    match whose {
        FenceOwner::Nobody => "no release or no `token` file, despite an earlier push".to_owned(),
        FenceOwner::OtherStore => "a release from another store".to_owned(),
        FenceOwner::OtherMachine(name) => format!("a release that this store sent to {name}"),
        FenceOwner::LaterPush => {
            format!("a release from a later push{push} by another copy of this store")
        }
        FenceOwner::EarlierPush => {
            format!("a release from an earlier push{push} by this store or a copy of it")
        }
    }
}

const PARTLY_MIGRATED: &str = "the database may be partly migrated; the release is unchanged";

/// Describes the machine's state after a failure. `first` means that it had no previous release.
pub(crate) fn aftermath(problem: &Problem, first: bool) -> Option<String> {
    Some(match problem {
        Problem::Unsettled(_) | Problem::Uncomposable(_) => return None,
        Problem::NotReached(_) => "nothing was sent".to_owned(),
        Problem::Refused(why) if why.is_of_setup() => {
            "the release is unchanged; the next push runs the unfinished setup again".to_owned()
        }
        Problem::Refused(why) if why.is_of_new_binding() => "the move has not started".to_owned(),
        Problem::Unwell(why) if why.is_of_new_binding() => {
            "held back: the service keeps its old binding, which logs in".to_owned()
        }
        Problem::Refused(why) if why.step.kind == StepKind::Migrate => PARTLY_MIGRATED.to_owned(),
        Problem::Refused(_) | Problem::Fenced { .. } => "the machine is unchanged".to_owned(),
        Problem::Unwell(why) if why.step.is_partial_load => {
            "the release is active; the next push loads the grant list again".to_owned()
        }
        Problem::Unwell(why) if why.is_of_health_test() => return None,
        Problem::Unwell(_) => "repair stopped; the release is unchanged".to_owned(),
        Problem::RolledBack { lists, failure } => {
            let rollback = if failure.step.kind == StepKind::Migrate {
                PARTLY_MIGRATED
            } else if first {
                "rolled back: first release removed"
            } else {
                "rolled back to the previous release"
            };
            if lists.is_empty() {
                rollback.to_owned()
            } else {
                format!(
                    "{rollback}, but the new grant list of {} stays loaded",
                    list(lists)
                )
            }
        }
        Problem::Uncertain(_) => {
            "state unknown; the next push queries the machine first".to_owned()
        }
    })
}

/// The underlying delivery failure, if any.
pub(crate) fn failure_of(problem: &Problem) -> Option<&Failure> {
    match problem {
        Problem::Unsettled(failure)
        | Problem::NotReached(failure)
        | Problem::Refused(failure)
        | Problem::Unwell(failure)
        | Problem::RolledBack { failure, .. }
        | Problem::Uncertain(failure) => Some(failure),
        Problem::Uncomposable(_) | Problem::Fenced { .. } => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_missing_result_is_not_reported_as_a_completed_step() {
        let uncertain = |step| {
            let failure = crate::delivery::failure(step, "timed out after 3 s");
            problem(&Problem::Uncertain(failure))
        };
        let receipt = uncertain(StepKind::Receipt);
        assert_eq!(
            receipt,
            "uncertain while waiting for the result: timed out after 3 s"
        );
        assert!(uncertain(StepKind::Apply).starts_with("uncertain after apply: "));
    }
}
