//! Fixed histories on the same machines. `db` is on m0, `app` on m1, and its balancer on m2.

use super::commands::Controller;
use super::history::Declaration;
use super::world::{FILES, Fault};
use crate::push::Verdict::{self, Done, Incomplete};
use crate::push::problems::ProblemKind;
use crate::push::{DataOptions, Problem};

fn declaration() -> Declaration {
    Declaration {
        app: 1,
        balancer: Some(2),
        has_image: true,
        migrates: true,
        ..Declaration::default()
    }
}

fn push(controller: &mut Controller, nodes: &[&str]) -> Verdict {
    controller
        .push(nodes, DataOptions::default())
        .unwrap()
        .verdict()
}

fn deployed() -> Controller {
    let mut controller = Controller::new(&declaration().text());
    assert_eq!(push(&mut controller, &[]), Done);
    controller
}

#[test]
fn the_verification_of_an_unreachable_machine_with_an_image_ends() {
    let mut controller = deployed();
    controller.network.world().fault = Some(Fault::Outage {
        node: "m1".to_owned(),
        step: 0,
    });
    let result = controller.push(&["m1"], DataOptions::default()).unwrap();
    assert!(matches!(result.report.failed["m1"], Problem::NotReached(_)));
}

#[test]
fn a_push_fails_until_a_retagged_image_is_exported() {
    let mut controller = deployed();
    controller.network.world().image += 1;
    controller.network.world().fails_export = true;
    for nodes in [&[][..], &[], &["m1"]] {
        assert_eq!(push(&mut controller, nodes), Incomplete);
    }
    controller.network.world().fails_export = false;
    assert_eq!(push(&mut controller, &[]), Done);
    assert_eq!(controller.network.world().machine("m1").images.len(), 2);
}

#[test]
fn every_command_reports_a_missing_certificate_until_it_is_issued() {
    // The balancer serves m1. A push to m0 only flushes it.
    for nodes in [&["m1"][..], &["m0"], &["m2"], &[]] {
        let mut controller = Controller::new(&declaration().text());
        controller.network.world().refuses_certificates = true;
        for _ in 0..3 {
            assert_eq!(push(&mut controller, nodes), Incomplete, "{nodes:?}");
            assert_eq!(controller.plan(nodes).1.verdict(), Incomplete, "{nodes:?}");
            assert_eq!(controller.status()[0].kind, ProblemKind::Unhealthy);
        }
        controller.network.world().refuses_certificates = false;
        assert_eq!(push(&mut controller, nodes), Done);
        assert_eq!(controller.status(), []);
        controller.network.world().assert_working();
    }
}

#[test]
fn a_push_answers_for_the_balancers_of_its_own_services_only() {
    let mut controller = Controller::new(&declaration().text());
    controller.network.world().refuses_certificates = true;
    assert_eq!(push(&mut controller, &[]), Incomplete);
    assert_eq!(push(&mut controller, &["m0"]), Done);
    assert_eq!(push(&mut controller, &["m1"]), Incomplete);
}

#[test]
fn a_dropped_database_is_missing_data() {
    let mut controller = deployed();
    let archive = controller.back_up("db").unwrap();
    controller.network.world().machine("m0").storage("app").live = None;
    for _ in 0..2 {
        assert_eq!(push(&mut controller, &["m0"]), Incomplete);
    }
    assert!(controller.restore("db", &archive));
    assert_eq!(push(&mut controller, &[]), Done);
    controller.network.world().assert_working();
}

#[test]
fn a_migration_waits_for_a_dump_until_its_timeout() {
    let mut controller = deployed();
    controller.declare(
        &Declaration {
            version: 1,
            ..declaration()
        }
        .text(),
    );
    // The timeout allows 300 polls.
    controller.network.world().dump_polls = 400;
    assert_eq!(push(&mut controller, &[]), Incomplete);
    assert_eq!(controller.network.world().sends, []);
    assert_eq!(push(&mut controller, &[]), Done);
}

#[test]
fn the_plan_shows_the_paths_that_enter_and_leave_a_container() {
    let text = Declaration {
        has_image: true,
        has_files: true,
        ..Declaration::default()
    }
    .text();
    let mut controller = Controller::new(&text);
    assert_eq!(
        controller
            .push(&["m0"], DataOptions::default())
            .unwrap()
            .verdict(),
        Done
    );
    controller.declare(&text.replace("/media/", "/srv/uploads/"));
    // The machine is down, so the accepted edit has yet to arrive.
    controller.network.world().fault = Some(Fault::Outage {
        node: "m0".to_owned(),
        step: 0,
    });
    let accept = DataOptions {
        accepted: ["app".parse().unwrap()].into(),
        ..DataOptions::default()
    };
    controller.push(&["m0"], accept);
    controller.network.world().fault = None;
    let (plan, _) = controller.plan(&["m0"]);
    let work = plan.rounds[0].sends[0].conditional.iter();
    assert_eq!(
        work.map(|one| (one.work, one.paths[0].as_str()))
            .collect::<Vec<_>>(),
        [
            ("copy-from-container", "/srv/uploads"),
            ("drop-paths", "media")
        ]
    );
}

#[test]
fn the_snapshot_of_a_database_machine_is_noticed_although_its_token_is_current() {
    let mut controller = deployed();
    let newer = Declaration {
        version: 7,
        ..declaration()
    };
    controller.declare(&newer.text());
    assert_eq!(push(&mut controller, &["m1"]), Done);
    assert_eq!(push(&mut controller, &["m0"]), Done);
    controller.network.world().machine("m0").stamp.clear();
    for nodes in [&["m0"][..], &[]] {
        let result = controller.push(nodes, DataOptions::default()).unwrap();
        assert!(
            result.problems[0]
                .message
                .contains("has returned to push 1")
        );
    }
    let data = DataOptions {
        migrated: ["app".parse().unwrap()].into(),
        ..DataOptions::default()
    };
    assert_eq!(controller.push(&[], data).unwrap().verdict(), Done);
    assert_eq!(push(&mut controller, &["m0"]), Done);
    assert_ne!(controller.network.world().machine("m0").stamp, "");
}

fn with_files(app: usize) -> String {
    Declaration {
        app,
        has_files: true,
        ..Declaration::default()
    }
    .text()
}

fn accept_files(controller: &mut Controller) -> Verdict {
    controller.network.world().accepted.insert(FILES.to_owned());
    let data = DataOptions {
        accepted: ["app".parse().unwrap()].into(),
        ..DataOptions::default()
    };
    controller.push(&[], data).unwrap().verdict()
}

#[test]
fn an_accepted_loss_of_files_outlasts_a_failed_build() {
    let mut controller = Controller::new(&with_files(1));
    assert_eq!(push(&mut controller, &[]), Done);
    controller.network.world().reinstall("m1");
    assert_eq!(push(&mut controller, &["m1"]), Incomplete);
    controller.network.world().broken_builder = Some("m1".to_owned());
    assert_eq!(accept_files(&mut controller), Incomplete);
    controller.network.world().broken_builder = None;
    assert_eq!(push(&mut controller, &["m1"]), Done);
}

#[test]
fn files_that_were_given_up_do_not_pass_for_a_manual_copy() {
    let mut controller = Controller::new(&with_files(1));
    assert_eq!(push(&mut controller, &[]), Done);
    controller.declare(&with_files(2));
    assert_eq!(accept_files(&mut controller), Done);
    controller.declare(&with_files(1));
    assert_eq!(push(&mut controller, &[]), Incomplete);
    assert!(controller.network.world().machine("m2").holds("app"));
}
