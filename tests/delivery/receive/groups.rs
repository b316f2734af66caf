//! Independent services restart together.

use std::fs;

use grid::testing::delivery::{Outcome, StepKind};

use crate::support::delivery::{Bed, Service, Shell, failure, service};

crate::under_every_shell!(
    only_independent_services_overlap,
    timeout_names_its_own_service_and_rolls_all_back,
    service_that_needs_a_starting_one_gets_a_second_try,
    crash_with_several_in_flight_is_recovered,
    crash_during_a_joint_rollback_resumes_the_rollback,
);

const NAMES: [&str; 4] = ["a", "b", "c", "d"];

/// Each `apply` records its version, and then runs `rest` in the bed's state directory, with its name in `$name`.
fn group(bed: &Bed, version: &str, rest: &str) -> [Service; 4] {
    let state = bed.state();
    NAMES.map(|name| {
        let apply = format!(
            "name={name}; cd '{}'; echo {version} >$name; {rest}",
            state.display()
        );
        service(name)
            .command("apply", apply)
            .command("check", "true")
            .command("independent", "")
    })
}

fn versions(bed: &Bed) -> String {
    NAMES
        .map(|name| fs::read_to_string(bed.state().join(name)).unwrap())
        .concat()
        .replace('\n', "")
}

fn only_independent_services_overlap(shell: Shell) {
    let mut bed = Bed::new(shell);
    bed.applied(&group(&bed, "1", ""));
    let rest = "echo $name >>order
        case $name in b | c) until [ $(cat b)$(cat c) = 22 ]; do sleep 0.1; done ;; esac
        sleep 0.3; echo . >>order";
    let [a, b, c, d] = group(&bed, "2", rest);
    bed.applied(&[a, b, c, d.without("independent")]);
    let order = fs::read_to_string(bed.state().join("order")).unwrap();
    assert_eq!(order.replace('\n', "").replace("cb", "bc"), "a.bc..d.");
}

fn timeout_names_its_own_service_and_rolls_all_back(shell: Shell) {
    let mut bed = Bed::new(shell);
    bed.applied(&group(&bed, "1", ""));
    let [a, b, c, d] = group(&bed, "2", "case $name in b) sleep 3 ;; c) sleep 60 ;; esac");
    let outcome = bed.send(&[a, b, c.limit(1), d]);
    let (step, name, _) = failure(&outcome);
    assert_eq!((step, name.as_deref()), (StepKind::Apply, Some("c")));
    assert_eq!(versions(&bed), "1111");
}

fn service_that_needs_a_starting_one_gets_a_second_try(shell: Shell) {
    let mut bed = Bed::new(shell);
    // `b` starts only once `c` has failed, and `c` needs the same version of `b`.
    let rest = "case $name in
        b) until [ -e failed ]; do sleep 0.1; done; rm failed; cp b started ;;
        c) cmp c started || { true >failed; exit 1; } ;;
        d) [ $(cat d) != 3 ] || { until cmp d started; do sleep 0.1; done; exit 1; } ;;
        esac";
    bed.applied(&group(&bed, "1", rest));
    bed.applied(&group(&bed, "2", rest));
    let (failure, _) = bed.rolled_back(&group(&bed, "3", rest));
    assert_eq!(failure.service.unwrap().as_str(), "d");
    assert!(!failure.cause.contains("rollback"), "{}", failure.cause);
    assert_eq!(versions(&bed), "2222");
}

fn crash_with_several_in_flight_is_recovered(shell: Shell) {
    for place in ["apply d", "in-flight c", "applied b", "before-applied"] {
        let mut bed = Bed::new(shell);
        bed.applied(&group(&bed, "1", ""));
        bed.stop = Some(place);
        let outcome = bed.send(&group(&bed, "2", "[ $name = a ] || sleep 0.5"));
        assert!(
            matches!(outcome, Outcome::Uncertain(_)),
            "{place}: {outcome:?}"
        );
        bed.stop = None;
        assert_ne!(bed.ask().manifest, bed.base, "{place}");
        assert_eq!(versions(&bed), "2222", "{place}");
        assert!(bed.current().join(".applied").exists(), "{place}");
    }
}

fn crash_during_a_joint_rollback_resumes_the_rollback(shell: Shell) {
    for place in ["undo", "back-switched", "back-applied", "in-flight d"] {
        let mut bed = Bed::new(shell);
        bed.applied(&group(&bed, "1", ""));
        bed.stop = Some(place);
        let outcome = bed.send(&group(&bed, "2", "[ $name != d ]"));
        assert!(
            matches!(outcome, Outcome::Uncertain(_)),
            "{place}: {outcome:?}"
        );
        // The recovery dies too, with the old versions starting.
        bed.stop = Some("in-flight c");
        bed.answer();
        bed.stop = None;
        assert_eq!(bed.ask().manifest, bed.base, "{place}");
        assert_eq!(versions(&bed), "1111", "{place}");
    }
}
