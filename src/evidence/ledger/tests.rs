//! The ledger's transition rules and edge cases.

use proptest::prelude::*;

use super::*;
use crate::evidence::condition::Reason;

const MAX: u64 = u64::MAX;

impl Ledger {
    pub(crate) fn report(&mut self, report: &Report, now: Timestamp) -> Verdict {
        self.apply(report, Protocol::Legacy, now)
    }
}

fn epoch(number: u8) -> Epoch {
    Epoch::from_bytes([number; 16])
}

fn at(second: i64) -> Timestamp {
    Timestamp::from_second(1_800_000_000 + second).unwrap()
}

/// A report of epoch 1.
fn report(sequence: u64, rejected: u64, clean: bool) -> Report {
    of(1, sequence, rejected, clean)
}

fn of(number: u8, sequence: u64, rejected: u64, clean: bool) -> Report {
    let replica = Replica::new("gw-0").unwrap();
    Report::new(epoch(number), sequence, rejected, clean, replica).unwrap()
}

/// A ledger that accepted these, at second 0.
fn after(reports: &[Report]) -> Ledger {
    let mut ledger = Ledger::new();
    for report in reports {
        let verdict = ledger.report(report, at(0));
        assert!(matches!(verdict, Verdict::Accepted { .. }), "{report:?}");
    }
    ledger
}

/// The state of an epoch, or `None` if it is not recorded.
fn standing(ledger: &Ledger, number: u8) -> Option<EvidenceState> {
    ledger.record(epoch(number)).map(Record::standing)
}

#[test]
fn first_report_of_epoch_is_compared_with_counter_zero() {
    for (first, then) in [
        (report(0, 0, true), EvidenceState::Clean),
        (report(9, 0, true), EvidenceState::Clean),
        (report(0, 0, false), EvidenceState::Rejected),
        (report(0, 1, true), EvidenceState::Rejected),
        (report(0, 1, false), EvidenceState::Rejected),
        (report(MAX, 0, false), EvidenceState::Rejected),
        (report(0, MAX, false), EvidenceState::Rejected),
        (report(MAX, MAX, false), EvidenceState::Rejected),
        (report(MAX - 1, 0, true), EvidenceState::Clean),
    ] {
        let mut ledger = Ledger::new();
        assert_eq!(
            ledger.report(&first, at(0)),
            Verdict::Accepted { changed: true }
        );
        assert_eq!(standing(&ledger, 1), Some(then), "{first:?}");
        let record = ledger.record(epoch(1)).unwrap();
        assert_eq!((record.report(), record.received()), (&first, at(0)));
    }
}

#[test]
fn identical_report_changes_nothing_and_does_not_refresh() {
    for first in [
        report(4, 0, true),
        report(4, 3, true),
        report(4, 3, false),
        report(MAX, MAX, false),
    ] {
        let mut ledger = after(std::slice::from_ref(&first));
        let before = ledger.clone();
        assert_eq!(ledger.report(&first, at(200)), Verdict::Identical);
        assert_eq!(ledger, before);
        assert!(!ledger.record(epoch(1)).unwrap().is_fresh(at(301)));
    }
}

#[test]
fn same_sequence_with_different_content_is_conflict() {
    let mut ledger = after(&[report(4, 3, false)]);
    let before = ledger.clone();
    let other_replica = Replica::new("gw-1").unwrap();
    for changed in [
        report(4, 3, true),
        report(4, 4, false),
        report(4, 2, false),
        report(4, MAX, false),
        Report::new(epoch(1), 4, 3, false, other_replica).unwrap(),
    ] {
        let why = ConflictReason::Changed;
        assert_eq!(ledger.report(&changed, at(1)), Verdict::Conflict { why });
    }
    assert_eq!(ledger, before);
}

#[test]
fn a_lower_sequence_or_a_lower_counter_is_a_conflict() {
    let mut ledger = after(&[report(3, 1, false), report(4, 3, false)]);
    let before = ledger.clone();
    for (late, why) in [
        (report(3, 1, false), ConflictReason::Replayed),
        (report(3, 3, true), ConflictReason::Replayed),
        (report(0, 9, false), ConflictReason::Replayed),
        (report(5, 2, true), ConflictReason::Decreased),
        (report(5, 0, false), ConflictReason::Decreased),
        (report(MAX, 2, false), ConflictReason::Decreased),
    ] {
        assert_eq!(ledger.report(&late, at(1)), Verdict::Conflict { why });
    }
    assert_eq!(ledger, before);
}

#[test]
fn higher_counter_marks_epoch_rejected_regardless_of_clean_flag() {
    for clean in [true, false] {
        let mut ledger = after(&[report(4, 0, true)]);
        let verdict = ledger.report(&report(5, 1, clean), at(1));
        assert_eq!(verdict, Verdict::Accepted { changed: true });
        assert_eq!(standing(&ledger, 1), Some(EvidenceState::Rejected));
        let verdict = ledger.report(&report(6, 2, clean), at(2));
        assert_eq!(verdict, Verdict::Accepted { changed: false });
        assert_eq!(ledger.record(epoch(1)).unwrap().received(), at(2));
    }
}

#[test]
fn clean_report_with_same_counter_clears_only_its_epoch() {
    let mut ledger = after(&[report(4, 3, false), of(2, 1, 3, false)]);
    let verdict = ledger.report(&report(5, 3, true), at(1));
    assert_eq!(verdict, Verdict::Accepted { changed: true });
    assert_eq!(standing(&ledger, 1), Some(EvidenceState::Clean));
    assert_eq!(standing(&ledger, 2), Some(EvidenceState::Rejected));
    let verdict = ledger.report(&report(6, 3, true), at(2));
    assert_eq!(verdict, Verdict::Accepted { changed: false });
    assert_eq!(ledger.record(epoch(1)).unwrap().received(), at(2));
}

#[test]
fn unclean_report_with_same_counter_marks_epoch_rejected() {
    let mut ledger = after(&[report(4, 0, true)]);
    let verdict = ledger.report(&report(5, 0, false), at(1));
    assert_eq!(verdict, Verdict::Accepted { changed: true });
    assert_eq!(standing(&ledger, 1), Some(EvidenceState::Rejected));
}

#[test]
fn maximum_sequence_and_counter_are_terminal() {
    let mut ledger = after(&[report(MAX, 3, false)]);
    for late in [report(MAX - 1, 3, true), report(0, 3, true)] {
        assert!(matches!(
            ledger.report(&late, at(1)),
            Verdict::Conflict { .. }
        ));
    }
    assert_eq!(ledger.clear(epoch(1), at(2)), ClearOutcome::Cleared);
    assert_eq!(
        ledger.report(&report(MAX, 3, false), at(3)),
        Verdict::Identical
    );
    assert_eq!(
        standing(&ledger, 1),
        Some(EvidenceState::Cleared { at: at(2) })
    );

    let mut ledger = after(&[report(1, MAX, false)]);
    let why = ConflictReason::Decreased;
    let verdict = ledger.report(&report(2, MAX - 1, true), at(1));
    assert_eq!(verdict, Verdict::Conflict { why });
    let verdict = ledger.report(&report(2, MAX, false), at(1));
    assert_eq!(verdict, Verdict::Accepted { changed: false });
    let replica = Replica::new("gw-0").unwrap();
    assert!(Report::new(epoch(1), 3, MAX, true, replica).is_err());
}

#[test]
fn a_newer_report_may_name_another_replica() {
    let mut ledger = after(&[report(1, 0, true)]);
    let replica = Replica::new("gw-1").unwrap();
    let renamed = Report::new(epoch(1), 2, 0, true, replica.clone()).unwrap();
    let verdict = ledger.report(&renamed, at(1));
    assert_eq!(verdict, Verdict::Accepted { changed: false });
    assert_eq!(
        ledger.record(epoch(1)).unwrap().report().replica(),
        &replica
    );
}

/// 64 epochs, 0 to 63, each clean and received at the second of its number.
fn full() -> Ledger {
    let mut ledger = Ledger::new();
    for number in 0..64 {
        let verdict = ledger.report(&of(number, 1, 0, true), at(i64::from(number)));
        assert_eq!(verdict, Verdict::Accepted { changed: true });
    }
    ledger
}

#[test]
fn epoch_65_overflows_while_all_records_are_fresh() {
    let mut ledger = full();
    let before = ledger.clone();
    let verdict = ledger.report(&of(64, 1, 0, true), at(300));
    assert_eq!((verdict, verdict.status()), (Verdict::Overflow, 507));
    assert_eq!(ledger, before);
    // A known epoch needs no free slot.
    let verdict = ledger.report(&of(3, 2, 0, true), at(300));
    assert_eq!(verdict, Verdict::Accepted { changed: false });
}

#[test]
fn oldest_stale_clean_record_is_evicted() {
    let mut ledger = full();
    let verdict = ledger.report(&of(64, 1, 0, true), at(301));
    assert_eq!(verdict, Verdict::Accepted { changed: true });
    assert_eq!(ledger.records().len(), 64);
    assert_eq!(standing(&ledger, 0), None);
    assert_eq!(standing(&ledger, 1), Some(EvidenceState::Clean));
    // The next oldest is still fresh.
    let verdict = ledger.report(&of(65, 1, 0, true), at(301));
    assert_eq!(verdict, Verdict::Overflow);
    // The oldest record is evicted; ties go to the smallest epoch.
    let mut several = ledger.clone();
    several.report(&of(2, 2, 0, true), at(305));
    several.report(&of(1, 2, 0, true), at(305));
    for (new, gone) in [(65, 3), (66, 4)] {
        let verdict = several.report(&of(new, 1, 0, true), at(320));
        assert_eq!(verdict, Verdict::Accepted { changed: true });
        assert_eq!(standing(&several, gone), None);
        assert_eq!(standing(&several, gone + 1), Some(EvidenceState::Clean));
    }
    let mut as_old = Ledger::new();
    for number in 0..64 {
        as_old.report(&of(number, 1, 0, true), at(0));
    }
    as_old.report(&of(64, 1, 0, true), at(301));
    assert_eq!(standing(&as_old, 0), None);
    assert_eq!(as_old.records().len(), 64);
    // An evicted epoch's next report counts as its first.
    let verdict = ledger.report(&of(0, 2, 1, true), at(302));
    assert_eq!(verdict, Verdict::Accepted { changed: true });
    assert_eq!(standing(&ledger, 0), Some(EvidenceState::Rejected));
}

#[test]
fn rejected_record_is_not_evicted_until_cleared() {
    let mut ledger = Ledger::new();
    for number in 0..64 {
        ledger.report(&of(number, 1, 1, false), at(0));
    }
    let late = at(1_000_000);
    assert_eq!(ledger.report(&of(64, 1, 0, true), late), Verdict::Overflow);
    assert_eq!(ledger.clear(epoch(7), late), ClearOutcome::Cleared);
    let verdict = ledger.report(&of(64, 1, 0, true), late);
    assert_eq!(verdict, Verdict::Accepted { changed: true });
    assert_eq!(standing(&ledger, 7), None);
    assert_eq!(ledger.report(&of(65, 1, 0, true), late), Verdict::Overflow);
}

#[test]
fn cleared_epoch_keeps_counter_baseline() {
    let mut ledger = after(&[report(4, 3, false), of(2, 1, 0, true)]);
    assert_eq!(ledger.clear(epoch(9), at(1)), ClearOutcome::Unknown);
    assert_eq!(ledger.clear(epoch(2), at(1)), ClearOutcome::NothingInForce);
    assert_eq!(ledger.clear(epoch(1), at(1)), ClearOutcome::Cleared);
    assert_eq!(ledger.clear(epoch(1), at(2)), ClearOutcome::NothingInForce);
    assert_eq!(
        standing(&ledger, 1),
        Some(EvidenceState::Cleared { at: at(1) })
    );
    assert_eq!(ledger.record(epoch(1)).unwrap().received(), at(0));

    assert_eq!(
        ledger.report(&report(4, 3, false), at(3)),
        Verdict::Identical
    );
    assert_eq!(
        standing(&ledger, 1),
        Some(EvidenceState::Cleared { at: at(1) })
    );
    for late in [report(3, 3, false), report(4, 3, true), report(5, 2, true)] {
        assert!(matches!(
            ledger.report(&late, at(3)),
            Verdict::Conflict { .. }
        ));
    }
    for (next, then) in [
        (report(5, 4, true), EvidenceState::Rejected),
        (report(5, 3, false), EvidenceState::Rejected),
        (report(5, 3, true), EvidenceState::Clean),
    ] {
        let mut ledger = ledger.clone();
        let verdict = ledger.report(&next, at(4));
        assert_eq!(verdict, Verdict::Accepted { changed: true });
        assert_eq!(standing(&ledger, 1), Some(then));
    }
}

#[test]
fn clear_stale_keeps_fresh_rejections() {
    let mut ledger = after(&[report(1, 1, false), of(2, 1, 0, true)]);
    ledger.report(&of(3, 1, 1, false), at(1));
    assert_eq!(ledger.clear_stale(at(300)), []);
    assert_eq!(ledger.clear_stale(at(301)), [epoch(1)]);
    assert_eq!(standing(&ledger, 3), Some(EvidenceState::Rejected));
    assert_eq!(standing(&ledger, 2), Some(EvidenceState::Clean));
    assert_eq!(ledger.clear_stale(at(302)), [epoch(3)]);
}

#[test]
fn backward_clock_jump_causes_no_staleness_or_negative_age() {
    let mut ledger = after(&[report(1, 0, true)]);
    let record = ledger.record(epoch(1)).unwrap();
    for now in [at(-1), at(-1_000_000), Timestamp::MIN] {
        assert_eq!(record.age(now), Duration::ZERO);
        assert_eq!(ledger.condition(now).reason(), Reason::Clean);
    }
    assert!(Ledger::new().condition(Timestamp::MIN).reason() == Reason::NoReports);
    // A newer report is newer by its sequence, whatever the clock says.
    let verdict = ledger.report(&report(2, 0, true), at(-500));
    assert_eq!(verdict, Verdict::Accepted { changed: false });
    assert_eq!(ledger.record(epoch(1)).unwrap().received(), at(-500));
}

#[test]
fn future_record_is_redated_to_now() {
    let mut ledger = after(&[report(1, 0, true)]);
    assert!(!ledger.redate(at(0)));
    assert!(ledger.redate(at(-1_000_000)));
    assert!(!ledger.redate(at(-1_000_000)));
    let stale = at(-1_000_000 + 301);
    assert_eq!(ledger.condition(stale).reason(), Reason::Stale);
}

proptest! {
    /// For any reports: at most 64 records exist, sequences increase, counters never decrease, only a newer clean
    /// report ends a rejection, and a refused report changes nothing.
    #[test]
    fn stored_reports_advance_monotonically(
        steps in proptest::collection::vec((0_u8..70, 0_u64..4, 0_u64..3, any::<bool>(), -400_i64..900), 0..300)
    ) {
        let mut ledger = Ledger::new();
        for (number, sequence, rejected, clean, second) in steps {
            let report = of(number, sequence, rejected, clean);
            let before = ledger.clone();
            let verdict = ledger.report(&report, at(second));
            let stored = before.record(epoch(number));
            match verdict {
                Verdict::Accepted { .. } => {
                    let now = ledger.record(epoch(number)).unwrap();
                    prop_assert_eq!(now.report(), &report);
                    if let Some(stored) = stored {
                        prop_assert!(report.sequence() > stored.report().sequence());
                        prop_assert!(report.rejected() >= stored.report().rejected());
                    }
                    if now.standing() == EvidenceState::Clean {
                        prop_assert!(clean);
                        prop_assert_eq!(rejected, stored.map_or(0, |stored| stored.report().rejected()));
                    }
                    let gone = before.records().filter(|was| ledger.record(was.report().epoch()).is_none());
                    for gone in gone {
                        prop_assert!(!gone.is_rejected() && !gone.is_fresh(at(second)));
                    }
                }
                _ => prop_assert_eq!(&before, &ledger),
            }
            prop_assert!(ledger.records().len() <= CAPACITY);
            prop_assert_eq!(ledger.report(&report, at(second)) == Verdict::Identical,
                ledger.record(epoch(number)).is_some_and(|stored| stored.report() == &report));
        }
    }
}
