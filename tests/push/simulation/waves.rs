//! The machines and services that a rollout passes over or holds back.

use grid::testing::push::Verdict;

use super::history::History;
use super::plan::{Op, PushPlan, Whom};
use super::progress::{history, is_up_to_date, plan, push, rolling_back};

/// Service 0 goes to m0 and m1 in waves of one. Service 1 is on m2.
fn deployed(relations: &[Op]) -> History {
    let mut history = history(3, &[(&[0, 1], &[]), (&[2], &[])]);
    history.happens(&Op::Policy(0, 1, false));
    assert_eq!(push_after(&mut history, relations), Verdict::Done);
    history
}

fn push_after(history: &mut History, events: &[Op]) -> Verdict {
    for event in events {
        history.happens(event);
    }
    push(history, &plan(Whom::Behind)).1.verdict()
}

fn fail_first_wave(history: &mut History) {
    let failing = PushPlan {
        whom: Whom::Behind,
        ..rolling_back(0)
    };
    assert_eq!(push(history, &failing).1.verdict(), Verdict::Incomplete);
}

#[test]
fn a_wave_passes_over_a_machine_on_hold() {
    let mut history = deployed(&[]);
    push_after(&mut history, &[Op::Hold(0), Op::Edit(0)]);
    assert!(!is_up_to_date(&history, 0, 0));
    assert!(is_up_to_date(&history, 0, 1));
}

#[test]
fn a_wave_passes_over_a_machine_that_waits() {
    let mut history = deployed(&[Op::Assign(0, [1, 2].into())]);
    // m0 waits until the service has stopped on m2.
    let events = [Op::Hold(2), Op::Assign(0, [0, 1].into()), Op::Edit(0)];
    push_after(&mut history, &events);
    assert!(!is_up_to_date(&history, 0, 0));
    assert!(is_up_to_date(&history, 0, 1));
}

#[test]
fn a_rolled_back_leader_holds_its_follower() {
    let mut history = deployed(&[Op::Follow(1, 0)]);
    push_after(&mut history, &[Op::Edit(0)]);
    push_after(&mut history, &[Op::Rollback(0, None)]);
    push_after(&mut history, &[Op::Edit(1)]);
    assert!(!is_up_to_date(&history, 1, 2));
}

#[test]
fn a_halted_rollout_holds_a_service_with_the_same_change() {
    let mut history = deployed(&[Op::Share(0), Op::Share(1)]);
    history.happens(&Op::EditShared);
    fail_first_wave(&mut history);
    assert!(!is_up_to_date(&history, 1, 2));
}

#[test]
fn a_halt_on_a_machine_that_was_on_hold_holds_the_follower() {
    let mut history = deployed(&[Op::Follow(1, 0)]);
    push_after(&mut history, &[Op::Hold(0), Op::Edit(0)]);
    history.happens(&Op::Unhold);
    fail_first_wave(&mut history);
    push_after(&mut history, &[Op::Hold(0), Op::Edit(1)]);
    assert!(!is_up_to_date(&history, 1, 2));
}
