//! Fixed histories in which a server refuses logins. `db` is on m0, and `app` on m1.

use super::commands::Controller;
use super::history::Declaration;
use super::tunnels::address;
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
                .filter(|planned| planned.action.name == "test-login")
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

/// An opened server with the further `keys`, and two consumers that both run on m1 and m2.
fn shared_server(keys: &str) -> String {
    let nodes =
        ["m0", "m1", "m2"].map(|node| format!("nodes.{node}.address = '{}'\n", address(node)));
    let consumers = ["api", "app"]
        .map(|name| format!("services.{name} = {{ nodes = ['m1', 'm2'], consumes = ['db'] }}\n"));
    format!(
        "{}{}[services.db]\nnode = 'm0'\npackages = ['postgresql']\nprovides.kind = 'postgresql'\n{keys}\n",
        nodes.concat(),
        consumers.concat()
    )
}

fn before_change(old: &str, new: &str) -> Controller {
    let mut controller = Controller::new(old);
    assert_eq!(push(&mut controller, &[]), Done);
    controller.declare(new);
    controller
}

const NEW_FILE: &str = "files = [{ path = 'tuning.conf', content = '1' }]";

#[test]
fn a_changed_provider_tests_each_machine_and_account_once() {
    let (plain, listed) = (
        shared_server(""),
        shared_server("listen.from = ['0.0.0.0/0']"),
    );
    for (old, new) in [
        (&plain, shared_server(NEW_FILE)),
        (&plain, shared_server("apply = ['reload']")),
        (&plain, shared_server("check = ['true']")),
        (&plain, shared_server("listen = false")),
        (
            &plain,
            plain.replace("['postgresql']", "['postgresql', 'ufw']"),
        ),
        (&plain, listed.clone()),
        (&listed, plain.clone()),
        (
            &shared_server("setup = [['close'], ['open']]"),
            shared_server("setup = [['close']]"),
        ),
    ] {
        let mut controller = before_change(old, &new);
        let actions = controller.plan(&[]).0.actions;
        let planned = actions
            .iter()
            .filter(|planned| planned.action.name == "test-login");
        assert_eq!(planned.count(), 2, "{new}");
        assert_eq!(push(&mut controller, &[]), Done);
        assert_eq!(controller.network.world().logins, ["m1", "m2"], "{new}");
        let notes = controller.findings.take();
        assert!(
            notes.contains("as api") && notes.contains("as app"),
            "{notes}"
        );
        assert_eq!(push(&mut controller, &[]), Done);
        assert!(controller.network.world().logins.is_empty());
    }
}

#[test]
fn a_new_consumer_tests_no_other_machine() {
    let added = shared_server("[services.report]\nnode = 'm0'\nconsumes = ['db']");
    let mut controller = before_change(&shared_server(""), &added);
    assert_eq!(push(&mut controller, &[]), Done);
    assert_eq!(controller.network.world().logins, ["m0"]);
}

#[test]
fn after_a_provider_change_only_a_refusal_fails_the_push() {
    use LoginErrorKind::{Address, Busy, Untested};
    for (refusal, verdict, logins) in [
        (Address, Incomplete, &["m1", "m2", "m1", "m2"][..]),
        (Busy, Done, &["m1", "m2"]),
        // The other machine covers the account instead.
        (Untested, Done, &["m1", "m2", "m2"]),
    ] {
        let mut controller = before_change(&shared_server(""), &shared_server(NEW_FILE));
        refuse(&controller, &[refusal]);
        assert_eq!(push(&mut controller, &["m0"]), verdict, "{refusal:?}");
        let mut tested = controller.network.world().logins.clone();
        tested.retain(|node| node != "m0");
        assert_eq!(tested, logins, "{refusal:?}");
        assert_eq!(
            controller.findings.take().contains("api on m1"),
            verdict == Done
        );
        assert_eq!(controller.status().is_empty(), verdict == Done);
        assert_eq!(push(&mut controller, &["m0"]), Done);
        assert_eq!(controller.status(), []);
    }
}

#[test]
fn a_machine_on_hold_tests_a_changed_provider_after_the_hold() {
    use LoginErrorKind::{Address, Busy};
    let held = format!("nodes.m1.hold = 'repair'\n{}", shared_server(NEW_FILE));
    for (refusal, verdict) in [(Address, Incomplete), (Busy, Done)] {
        let mut controller = before_change(&shared_server(""), &held);
        assert_eq!(push(&mut controller, &[]), Done);
        assert_eq!(controller.network.world().logins, ["m2", "m2"]);
        assert!(controller.findings.take().contains("m1 is on hold"));
        assert_eq!(push(&mut controller, &[]), Done);
        assert!(controller.network.world().logins.is_empty());

        controller.declare(&shared_server(NEW_FILE));
        refuse(&controller, &[refusal]);
        assert_eq!(push(&mut controller, &[]), verdict, "{refusal:?}");
        assert_eq!(controller.network.world().logins, ["m1", "m1"]);
    }
}

#[test]
fn an_unreachable_machine_tests_a_changed_provider_once_it_answers() {
    let mut controller = before_change(&shared_server(""), &shared_server(NEW_FILE));
    refuse(&controller, &[LoginErrorKind::Untested]);
    for logins in [&["m1", "m2", "m2"][..], &["m1", "m1"], &[]] {
        assert_eq!(push(&mut controller, &[]), Done);
        assert_eq!(controller.network.world().logins, logins);
    }
}

#[test]
fn a_push_tests_the_provider_that_a_killed_one_changed() {
    for step in 0.. {
        let mut controller = before_change(&shared_server(""), &shared_server(NEW_FILE));
        refuse(&controller, &[LoginErrorKind::Address; 20]);
        controller.network.world().fault = Some(Fault::Crash { step });
        if controller.push(&[], DataOptions::default()).is_some() {
            return assert!(step > 3);
        }
        controller.network.world().fault = None;
        assert_eq!(push(&mut controller, &[]), Incomplete, "step {step}");
    }
}

#[test]
fn new_networks_warn_only_of_addresses_that_were_admitted() {
    let only_m2 = format!("listen.from = ['{}']", address("m2"));
    for (old, new, warnings) in [
        ("", "listen.from = ['203.0.113.5/32']", 2),
        ("", "listen.from = ['0.0.0.0/0']", 0),
        ("listen.from = ['0.0.0.0/0']", &only_m2, 1),
        (&only_m2, "listen.from = ['::/0']", 1),
        (&only_m2, "", 0),
    ] {
        let mut controller = before_change(&shared_server(old), &shared_server(new));
        assert_eq!(push(&mut controller, &[]), Done);
        let notes = controller.findings.take();
        assert_eq!(notes.matches("excludes").count(), warnings, "{notes}");
    }
}
