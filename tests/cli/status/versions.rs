//! The version that status names is the one in the machine's files, also without `rollout`.

use super::{json, push_build, shop};
use crate::support::{Bench, a_push_that_applies, all_current, go_on, one_service};

/// Each build starts with the number of the push that first delivers it.
#[track_caller]
fn assert_versions(bench: &Bench, expected: [u64; 2]) {
    let status = json(bench, &[]);
    for (node, push) in ["web1", "web2"].into_iter().zip(expected) {
        let build = bench.read(&format!("machines/{node}/current/services/app/build"));
        assert!(build.starts_with(&push.to_string()), "{node} has {build}");
        assert_eq!(
            status["releases"][node]["services"]["app"]["push"], push,
            "{node}: {status:#}"
        );
    }
}

#[test]
fn versions_follow_failures_holds_and_rollbacks() {
    let bench = shop(2, "");
    bench.file("build", "not pushed");
    assert_versions(&bench, [1, 1]);
    push_build(&bench, "2 bad for web2", 4);
    assert_versions(&bench, [2, 1]);
    assert_eq!(json(&bench, &["web2"])["releases"]["web2"]["push"], 1);
    push_build(&bench, "3 bad for web1 web2", 4);
    assert_versions(&bench, [2, 1]);
    push_build(&bench, "4", 0);
    assert_versions(&bench, [4, 4]);
    bench.grid(&["hold", "web2", "away"]).exits(0);
    bench.grid(&["rollback", "app", "--to", "1"]).exits(0);
    assert_versions(&bench, [1, 4]);
    bench.grid(&["rollback", "app", "--end"]).exits(0);
    push_build(&bench, "6 bad for web1", 4);
    assert_versions(&bench, [1, 4]);
    push_build(&bench, "7", 0);
    assert_versions(&bench, [7, 4]);
}

#[test]
fn a_send_in_progress_is_in_the_history_but_not_yet_deployed() {
    let bench = all_current();
    let mut push = a_push_that_applies(&bench);
    let (status, history) = (
        json(&bench, &[]),
        bench.grid(&["history", "--node", "cygnus"]),
    );
    go_on(&bench);
    push.wait().unwrap();
    assert_eq!(status["releases"]["cygnus"]["push"], 1);
    assert_eq!(status["services"]["notice"]["versions"][0]["push"], 1);
    history.prints("running  push 2  not recorded");
}

#[test]
fn a_version_that_is_declared_again_keeps_its_number() {
    let bench = shop(2, "rollout = { waves = [1] }");
    push_build(&bench, "2 bad for web2", 4);
    push_build(&bench, "1", 0);
    assert_versions(&bench, [1, 1]);
}

#[test]
fn a_rollback_to_a_version_that_was_declared_again_has_its_first_number() {
    let bench = shop(2, "");
    push_build(&bench, "2", 0);
    bench.grid(&["rollback", "app"]).exits(0);
    push_build(&bench, "1", 0).prints("0 machines sent");
    push_build(&bench, "5", 0);
    let rolled_back = "app is rolled back to the version of push 1";
    for command in [&["rollback", "app"][..], &["status"], &["plan"]] {
        bench.grid(command).exits(0).prints(rolled_back);
    }
    assert_versions(&bench, [1, 1]);
    assert_eq!(json(&bench, &[])["rollouts"]["app"]["rolled_back_to"], 1);

    bench.file("build", "7 bad for web1 web2");
    bench.grid(&["rollback", "app", "--end"]).exits(0);
    (bench.grid(&["push", "--behind"]).exits(4))
        .prints("runs the version of push 1")
        .prints("`grid rollback app --to 1`");
    (bench.grid(&["rollback", "app", "--to", "1"]).exits(0)).prints(rolled_back);
}

#[test]
fn a_repeated_rollback_reaches_the_version_between_two_periods_of_another() {
    let bench = shop(2, "rollout = { waves = [1] }");
    for build in ["2", "1", "4"] {
        push_build(&bench, build, 0);
    }
    for push in [1, 2] {
        (bench.grid(&["rollback", "app"]).exits(0))
            .prints(&format!("rolled back to the version of push {push}"));
        assert_versions(&bench, [push; 2]);
    }
}

#[test]
fn a_rollback_ends_only_for_its_own_version() {
    for keys in ["", "rollout = { waves = [1] }"] {
        let bench = shop(2, keys);
        push_build(&bench, "2", 0);
        bench.grid(&["rollback", "app"]).exits(0);
        bench.file("build", "2 and more");
        let status = bench.grid(&["status", "--exit-code"]).exits(6);
        status.prints("`grid rollback app --end`");
        bench.file("build", "1");
        for command in [&["status"][..], &["plan"], &["push", "--behind"]] {
            let seen = (bench.grid(command).exits(0))
                .prints("the rollback of app to push 1 ends: that version is declared again");
            assert!(!seen.all().contains("rolled-back"), "{}", seen.all());
        }
        assert_versions(&bench, [1, 1]);
    }
}

#[test]
fn a_service_named_site_has_a_version() {
    let bench = one_service("apply = ['true']");
    bench.edit("services.app", "services.site");
    bench.grid(&["push", "m"]).exits(0);
    assert_eq!(
        json(&bench, &[])["services"]["site"]["versions"][0]["push"],
        1
    );
}
