//! Failed steps and rollbacks.

use std::fs;

use grid::testing::delivery::{Outcome, StepKind};

use crate::support::delivery::{Bed, Service, Shell, failure, grants, name, service, token};
use crate::under_every_shell;

under_every_shell!(
    a_failing_test_changes_nothing,
    failed_apply_rolls_back_and_keeps_newer_grant_list,
    load_and_check_failures_are_distinguished,
    failed_first_release_is_removed,
    failed_rollback_marks_only_its_service,
);

fn a_failing_test_changes_nothing(shell: Shell) {
    let mut bed = Bed::new(shell);
    let app = service("app").file("a", "1").logged(&bed);
    bed.applied(std::slice::from_ref(&app));
    let before = bed.ask();
    bed.log();
    let worse = service("app")
        .file("a", "2")
        .logged(&bed)
        .command("test", "echo \"a is $(cat a) in $GRID_RELEASE\"; exit 3");
    let failure = bed.refused(&[worse]);
    assert_eq!(failure.step.kind, StepKind::Test);
    assert_eq!(failure.service, Some(name("app")));
    assert_eq!(failure.cause, "command exited with 3");
    assert!(failure.output[0].starts_with("a is 2 in /"), "{failure:?}");
    assert!(bed.log().is_empty());
    let after = bed.ask();
    assert_eq!(
        (after.token, after.manifest),
        (before.token, before.manifest)
    );
    assert_eq!(bed.releases(), 1);
}

fn failed_apply_rolls_back_and_keeps_newer_grant_list(shell: Shell) {
    let mut bed = Bed::new(shell);
    let broker = |consumers| service("broker").grants(consumers, &bed).logged(&bed);
    let (old, new) = (broker(&["app"]), broker(&["app", "more"]));
    let app = |a: &str| {
        let mut app = service("app").file("a", a).logged(&bed);
        app.binds = vec!["broker"];
        app
    };
    let (app1, app2) = (app("1"), app("2"));
    bed.applied(&[old, app1]);
    bed.log();
    let bad = app2
        .without("apply")
        .command("apply", "cat a; echo; echo no such vhost >&2; exit 1");
    let (failure, lists) = bed.rolled_back(&[new.clone(), bad]);
    assert_eq!(failure.step.kind, StepKind::Apply);
    assert_eq!(failure.output, ["2", "no such vhost"]);
    assert_eq!(lists, ["broker"]);
    assert_eq!(bed.read("services/app/a").unwrap(), "1");
    assert_eq!(
        bed.log(),
        ["load broker", "check broker", "apply app", "check app"]
    );
    let list = || fs::read_to_string(bed.state().join("broker.list")).unwrap();
    assert_eq!(list(), "app\nmore");
    let root = bed.root.clone();
    let state = bed.state();
    let holding = bed.ask();
    assert_eq!(holding.token, bed.held);
    assert_eq!(holding.manifest, bed.base);
    assert_eq!(holding.lists[&name("broker")], grants(&["app", "more"]));
    assert_eq!(bed.releases(), 1);
    // A send of the old release, as after an undone edit, returns to its list.
    let mut same = bed.parcel(crate::support::delivery::bundle(&[service("x")]));
    let manifest = bed.base.clone().unwrap();
    same.bundle = std::sync::Arc::new(grid::testing::state::bundle::Bundle {
        digest: manifest.digest(),
        manifest,
        contents: std::collections::BTreeMap::new(),
        goes_on: std::collections::BTreeSet::new(),
        shut_out: std::collections::BTreeSet::new(),
        said_gone: std::collections::BTreeSet::new(),
        former_roots: std::collections::BTreeSet::new(),
    });
    bed.held = Some(same.token);
    let Outcome::Applied(applied) = bed.deliver(same) else {
        panic!("not applied");
    };
    assert_eq!(applied.loaded, [name("broker")]);
    let loaded = fs::read_to_string(state.join("broker.list")).unwrap();
    assert_eq!(loaded, "app");
    assert!(bed.ask().lists.is_empty());
    // Once it is applied, the list is that of the release.
    bed.log();
    let good = app3(&bed);
    bed.applied(&[new, good]);
    assert!(bed.log().contains(&"load broker".to_owned()));
    assert!(bed.ask().lists.is_empty());
    assert!(fs::read_dir(root.join("lists")).unwrap().next().is_none());
}

fn app3(bed: &Bed) -> Service {
    service("app").file("a", "3").logged(bed)
}

fn load_and_check_failures_are_distinguished(shell: Shell) {
    let mut bed = Bed::new(shell);
    let broker = |consumers| {
        service("broker")
            .grants(consumers, &bed)
            .logged(&bed)
            .limit(1)
    };
    let (one, two) = (broker(&["app"]), broker(&["app", "b"]));
    bed.applied(&[one]);
    let refuses = two
        .clone()
        .without("load")
        .command("load", "echo b is taken; exit 65");
    let (failure, lists) = bed.rolled_back(&[refuses]);
    assert_eq!(failure.step.kind, StepKind::Load);
    assert_eq!(failure.cause, "command exited with 65");
    assert_eq!(failure.output, ["b is taken"]);
    assert!(lists.is_empty());
    let lies = two
        .clone()
        .without("load")
        .command("load", "cat >/dev/null");
    let (failure, lists) = bed.rolled_back(&[lies]);
    assert_eq!(failure.step.kind, StepKind::Check);
    assert!(failure.cause.contains("verification failed"), "{failure:?}");
    assert!(lists.is_empty());
    // Tried again until its time is up: what ended by itself is the reason, not what the time ended.
    let seen = bed.dir.path().join("seen");
    let ill = format!(
        "[ ! -e {0} ] || exec sleep 60; : >{0}; exit 7",
        seen.display()
    );
    let ill = two.without("check").command("check", &ill);
    let (failure, lists) = bed.rolled_back(&[ill]);
    assert_eq!(failure.step.kind, StepKind::Check);
    assert_eq!(
        failure.cause,
        "still failing after 1 s; command exited with 7"
    );
    assert_eq!(lists, ["broker"]);
}

fn failed_first_release_is_removed(shell: Shell) {
    let mut bed = Bed::new(shell);
    let at = bed.dir.path().join("etc/app.conf");
    let broker = service("broker").grants(&["app"], &bed).logged(&bed);
    let mut app = service("app")
        .install(&at, "x")
        .command("apply", "exit 9")
        .command(
            "remove",
            format!("echo remove app >>'{}/log'", bed.state().display()),
        );
    app.binds = vec!["broker"];
    let (failure, lists) = bed.rolled_back(&[broker, app]);
    assert_eq!(failure.step.kind, StepKind::Apply);
    assert!(lists.is_empty());
    assert_eq!(
        bed.log(),
        [
            "apply broker",
            "check broker",
            "load broker",
            "remove app",
            "load broker",
            "remove broker"
        ]
    );
    let loaded = fs::read_to_string(bed.state().join("broker.list")).unwrap();
    assert_eq!(loaded, "nobody\n");
    assert!(!at.exists());
    assert!(!bed.current().is_symlink());
    assert_eq!(bed.releases(), 0);
    let holding = bed.ask();
    assert_eq!((holding.token, holding.manifest), (bed.held, None));
    bed.applied(&[service("app").file("a", "1")]);
}

fn failed_rollback_marks_only_its_service(shell: Shell) {
    let mut bed = Bed::new(shell);
    let broken = bed.state().join("broken");
    let check = format!("cat a; echo; [ ! -e '{}' ]", broken.display());
    let app = |a: &str| service("app").file("a", a).limit(1);
    bed.applied(&[app("1").command("check", check.as_str())]);
    let first = bed.base.clone();
    let breaks = app("2")
        .command("apply", format!(": >'{}'", broken.display()))
        .command("check", check.as_str());
    let outcome = bed.send(&[breaks]);
    let (step, _, cause) = failure(&outcome);
    assert_eq!(step, StepKind::Check);
    assert!(cause.contains("the rollback failed: app:"), "{cause}");
    // What either printed is told.
    let Outcome::RolledBack { failure: told, .. } = &outcome else {
        panic!("{outcome:?}");
    };
    let told: Vec<&str> = told.output.iter().map(String::as_str).collect();
    let marked = told.iter().position(|line| line.starts_with('[')).unwrap();
    let (sent, back) = told.split_at(marked);
    assert!(
        !sent.is_empty() && sent.iter().all(|line| *line == "2"),
        "{told:?}"
    );
    assert_eq!(back.first(), Some(&"[rollback output:]"));
    assert!(
        back.len() > 1 && back.iter().skip(1).all(|line| *line == "1"),
        "{told:?}"
    );
    let holding = bed.ask();
    assert_eq!((holding.manifest, holding.damaged), (first, None));
    assert_eq!(holding.token, Some(token(2)));
    let down = fs::read_to_string(bed.current().join(".down")).unwrap();
    assert_eq!(down.trim(), "app");
}
