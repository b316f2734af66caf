//! Fixed histories in which a server refuses logins. `db` is on m0, and `app` on m1.

use super::commands::Controller;
use super::history::Declaration;
use super::world::Fault;
use crate::login::LoginErrorKind;
use crate::push::DataOptions;
use crate::push::Verdict::{self, Done, Incomplete};

const NEW_OPTIONS: &str = "consumes.db.query.sslmode = 'require'";

fn declaration(db: usize, version: u32) -> String {
    let declaration = Declaration {
        db,
        app: 1,
        version,
        ..Declaration::default()
    };
    declaration.text()
}

fn push(controller: &mut Controller, nodes: &[&str]) -> Verdict {
    controller.network.world().logins.clear();
    controller
        .push(nodes, DataOptions::default())
        .unwrap()
        .verdict()
}

fn deployed() -> Controller {
    let mut controller = Controller::new(&declaration(0, 0));
    assert_eq!(push(&mut controller, &[]), Done);
    assert_eq!(controller.network.world().logins, ["m1"]);
    controller
}

/// The next logins fail in these ways.
fn refuse(controller: &Controller, kinds: &[LoginErrorKind]) {
    controller.network.world().refusals = kinds.iter().copied().collect();
}

fn has_sent_app(controller: &Controller) -> bool {
    controller
        .network
        .world()
        .sends
        .iter()
        .any(|(node, ..)| node == "m1")
}

#[test]
fn only_a_named_machine_tests_an_unchanged_binding() {
    let mut controller = deployed();
    controller.declare(&declaration(0, 1));
    for (nodes, logins) in [(&[][..], 0), (&["m0"], 0), (&["m1"], 1)] {
        let actions = controller.plan(nodes).0.actions;
        assert_eq!(
            actions
                .iter()
                .filter(|it| it.action.name == "test-login")
                .count(),
            logins
        );
        assert_eq!(push(&mut controller, nodes), Done);
        assert_eq!(controller.network.world().logins.len(), logins);
    }
}

#[test]
fn a_process_without_a_connection_fails_pushes_until_it_logs_in() {
    let mut controller = deployed();
    for nodes in [&["m1"][..], &[], &["m0"]] {
        refuse(&controller, &[LoginErrorKind::NoListener]);
        assert_eq!(push(&mut controller, nodes), Incomplete, "{nodes:?}");
    }
    assert_eq!(push(&mut controller, &[]), Done);
    assert_eq!(controller.status(), []);
}

#[test]
fn a_consumer_is_held_back_only_if_its_old_binding_is_better() {
    use LoginErrorKind::{Busy, Tls, Untested};
    for (refusals, is_sent, verdict) in [
        (&[Tls][..], false, Incomplete),
        (&[Tls, Tls, Tls], true, Incomplete),
        (&[Busy, Busy], true, Incomplete),
        (&[Untested, Untested], true, Done),
    ] {
        let mut controller = deployed();
        controller.declare(&declaration(0, 0).replace("consumes = ['db']", NEW_OPTIONS));
        refuse(&controller, refusals);
        assert_eq!(push(&mut controller, &[]), verdict, "{refusals:?}");
        assert_eq!(has_sent_app(&controller), is_sent, "{refusals:?}");
        assert_eq!(push(&mut controller, &[]), Done);
    }
}

#[test]
fn a_push_tests_the_login_that_a_killed_one_left() {
    for step in 0.. {
        let mut controller = Controller::new(&declaration(0, 0));
        refuse(&controller, &[LoginErrorKind::Address; 9]);
        controller.network.world().fault = Some(Fault::Crash { step });
        if controller.push(&[], DataOptions::default()).is_some() {
            return assert!(step > 3);
        }
        controller.network.world().fault = None;
        assert_eq!(push(&mut controller, &[]), Incomplete, "step {step}");
    }
}

#[test]
fn a_move_does_not_start_without_a_connection_to_the_new_server() {
    let mut controller = deployed();
    controller.declare(&declaration(2, 0));
    for (refusal, verdict) in [
        (LoginErrorKind::Blocked, Incomplete),
        (LoginErrorKind::Account, Done),
    ] {
        refuse(&controller, &[refusal]);
        let options = controller.move_options(None);
        assert_eq!(controller.push(&[], options).unwrap().verdict(), verdict);
        assert_eq!(has_sent_app(&controller), verdict == Done);
        controller.network.world().assert_working();
    }
}
