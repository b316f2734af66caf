//! The pushes that follow a failed send, in situations that random histories rarely reach.

use grid::testing::push::Verdict;

use super::declared::{machine, service};
use super::history::{Ended, History};
use super::machine::Machine;
use super::plan::{Death, Fault, FaultKind, Op, PushPlan, Whom};
use super::progress::{current, history, plan, push, rolling_back, sent};

fn failing_on_m0() -> PushPlan {
    PushPlan {
        whom: Whom::One(0),
        ..rolling_back(0)
    }
}

fn accounts(history: &History, node: usize) -> usize {
    history.floor.machines[&machine(node)].loaded[&service(0)].len()
}

#[test]
fn an_unreachable_machine_uses_no_further_round() {
    let mut history = current(2, &[(&[0], &[]), (&[1], &[])]);
    history.happens(&Op::Edit(1));
    history.happens(&Op::Down(1));
    let (rounds, report) = push(&mut history, &plan(Whom::Behind));
    assert_eq!(rounds, sent(&[(0, &["m1"])]));
    assert_eq!((report.rounds, report.verdict()), (0, Verdict::Incomplete));
}

#[test]
fn an_account_that_outlived_a_rollback_is_closed_once_revoked() {
    for death in [None, Some(Death::BeforeReceipt(0))] {
        let mut history = current(2, &[(&[0], &[]), (&[1], &[])]);
        history.happens(&Op::Issue(0, 1));
        let ended = history.push(&PushPlan {
            death,
            ..failing_on_m0()
        });
        assert_eq!(matches!(ended, Ended::Died), death.is_some());
        assert_eq!(accounts(&history, 0), 1);
        history.happens(&Op::Revoke(0));
        let (_, report) = push(&mut history, &plan(Whom::Behind));
        assert_eq!(report.verdict(), Verdict::Done);
        assert_eq!(accounts(&history, 0), 0);
    }
}

#[test]
fn a_new_root_after_a_rolled_back_first_send_takes_one_send() {
    let mut history = history(1, &[(&[0], &[])]);
    push(&mut history, &failing_on_m0());
    history.happens(&Op::Reroot(0));
    let (rounds, report) = push(&mut history, &plan(Whom::One(0)));
    assert_eq!(rounds, sent(&[(0, &["m0"])]));
    assert_eq!(report.verdict(), Verdict::Done);
}

#[test]
fn a_mistyped_root_after_a_rolled_back_first_send_needs_no_take_over() {
    let mut history = history(1, &[(&[0], &[])]);
    push(&mut history, &failing_on_m0());
    history.happens(&Op::Misroot(0));
    push(&mut history, &plan(Whom::One(0)));
    history.happens(&Op::PutRight);
    let (_, report) = push(&mut history, &plan(Whom::One(0)));
    assert_eq!(report.verdict(), Verdict::Done);
}

#[test]
fn a_rolled_back_take_over_of_a_current_machine_is_not_flushed() {
    let mut history = current(2, &[(&[0], &[]), (&[1], &[])]);
    let mut taking_over = failing_on_m0();
    taking_over.take_over = true;
    taking_over.faults.push(Fault {
        at: 0,
        kind: FaultKind::Intruded,
        step: 0,
    });
    push(&mut history, &taking_over);
    // The rollback returned to the other store's state, which has no service.
    let returned = history.floor.machine(&machine(0));
    *returned = Machine {
        token: returned.token,
        ..Machine::default()
    };
    let (rounds, report) = push(&mut history, &plan(Whom::One(1)));
    assert_eq!(rounds, sent(&[]));
    assert_eq!(report.rolled_back, [machine(0)].into());
}

#[test]
fn a_machine_that_missed_the_removal_of_a_shared_provider_reloads_its_list() {
    let mut history = current(2, &[(&[0, 1], &[]), (&[], &[])]);
    history.happens(&Op::Issue(0, 1));
    push(&mut history, &plan(Whom::Behind));
    history.happens(&Op::Down(1));
    history.happens(&Op::Unassign(0));
    push(&mut history, &plan(Whom::Behind));
    history.happens(&Op::Up);
    history.happens(&Op::Assign(0, [0, 1].into()));
    let (rounds, report) = push(&mut history, &plan(Whom::Behind));
    assert_eq!(rounds, sent(&[(0, &["m0", "m1"])]));
    assert_eq!(report.verdict(), Verdict::Done);
}
