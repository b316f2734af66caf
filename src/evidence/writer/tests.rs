//! The writer's publications, answers and events, including under storage faults.

use std::cell::Cell;

use proptest::prelude::*;

use super::*;
use crate::evidence::storage::{Fault, MemoryStatusStore};
use crate::evidence::{ConflictReason, Reason};
use crate::evidence::{Protocol, Report};
use crate::types::Replica;

const ACCEPTED: Answer = Answer::Known(Verdict::Accepted { changed: true });
const STILL: Answer = Answer::Known(Verdict::Accepted { changed: false });
const IDENTICAL: Answer = Answer::Known(Verdict::Identical);

impl<H: StatusStore> Writer<H> {
    fn take(
        &mut self,
        reports: &[Report],
        now: Timestamp,
        remaining: &dyn Fn() -> Duration,
    ) -> Outcome {
        let legacy = |report: &Report| Submission {
            report: report.clone(),
            protocol: Protocol::Legacy,
        };
        self.submit(
            &reports.iter().map(legacy).collect::<Vec<_>>(),
            now,
            remaining,
        )
    }
}

fn at(second: i64) -> Timestamp {
    Timestamp::from_second(1_800_000_000 + second).unwrap()
}

fn of(number: u8, sequence: u64, rejected: u64, clean: bool) -> Report {
    let replica = Replica::new("gw-0").unwrap();
    let epoch = Epoch::from_bytes([number; 16]);
    Report::new(epoch, sequence, rejected, clean, replica).unwrap()
}

fn plenty() -> Duration {
    OPERATION_TIMEOUT
}

fn writer(faults: impl IntoIterator<Item = Fault>) -> Writer<MemoryStatusStore> {
    Writer::new(MemoryStatusStore {
        faults: faults.into_iter().collect(),
        ..MemoryStatusStore::default()
    })
}

fn take(writer: &mut Writer<MemoryStatusStore>, reports: &[Report], second: i64) -> Outcome {
    writer.take(reports, at(second), &plenty)
}

/// The document that another writer would publish after applying `report`.
fn by_another(stored: Option<&Document>, report: &Report) -> Document {
    let mut ledger = stored.map_or_else(Ledger::new, |stored| stored.ledger().clone());
    ledger.report(report, at(0));
    Document::new(ledger, stored.map(Document::condition), at(0))
}

fn persisted(writer: &Writer<MemoryStatusStore>) -> &Document {
    writer.store.document.as_ref().unwrap()
}

fn holds(writer: &Writer<MemoryStatusStore>, report: &Report) -> bool {
    let stored = writer.store.document.as_ref();
    let record = stored.and_then(|stored| stored.ledger().record(report.epoch()));
    record.is_some_and(|record| record.report() == report)
}

#[test]
fn batched_reports_are_applied_in_order_in_one_write() {
    let mut writer = writer([]);
    let reports = [
        of(1, 1, 0, true),
        of(2, 1, 3, false),
        of(1, 2, 0, true),
        of(1, 2, 0, true),
        of(1, 1, 0, true),
        of(2, 2, 3, true),
    ];
    let outcome = take(&mut writer, &reports, 0);
    let replayed = Verdict::Conflict {
        why: ConflictReason::Replayed,
    };
    let expected = [
        ACCEPTED,
        ACCEPTED,
        STILL,
        IDENTICAL,
        Answer::Known(replayed),
        ACCEPTED,
    ];
    assert_eq!(outcome.answers, expected);
    let statuses = outcome.answers.iter().map(|answer| answer.status());
    assert_eq!(statuses.collect::<Vec<_>>(), [204, 204, 204, 204, 409, 204]);
    assert!(outcome.events.is_empty() && outcome.failure.is_none());
    assert_eq!((writer.store.reads, writer.store.writes), (1, 1));
    assert_eq!(persisted(&writer).condition().reason(), Reason::Clean);
}

#[test]
fn the_report_and_its_condition_are_persisted_together() {
    let mut writer = writer([]);
    take(&mut writer, &[of(1, 1, 0, true)], 0);
    let clean = persisted(&writer).condition().clone();
    assert_eq!(
        (clean.reason(), clean.last_transition_time()),
        (Reason::Clean, at(0))
    );
    take(&mut writer, &[of(1, 2, 1, true)], 10);
    let rejected = persisted(&writer).condition().clone();
    assert_eq!(
        (rejected.reason(), rejected.last_transition_time()),
        (Reason::Rejected, at(10))
    );
    take(&mut writer, &[of(1, 3, 2, true)], 20);
    assert_eq!(
        persisted(&writer).condition().last_transition_time(),
        at(10)
    );
}

#[test]
fn nothing_is_written_for_identical_refused_or_no_reports() {
    let mut writer = writer([]);
    take(&mut writer, &[of(1, 5, 1, false)], 0);
    let before = persisted(&writer).clone();
    for again in [vec![of(1, 5, 1, false)], vec![of(1, 4, 1, false)], vec![]] {
        // A day later the document would not be the same, if it were written.
        let outcome = take(&mut writer, &again, 86_400);
        assert!(outcome.failure.is_none());
    }
    assert_eq!(writer.store.writes, 1);
    assert_eq!(persisted(&writer), &before);
}

#[test]
fn each_overflow_is_counted_once() {
    let mut writer = writer([]);
    let full: Vec<Report> = (0..64).map(|number| of(number, 1, 0, true)).collect();
    take(&mut writer, &full, 0);
    let other = by_another(writer.store.document.as_ref(), &of(9, 2, 0, true));
    writer
        .store
        .faults
        .push_back(Fault::Overtaken(Box::new(other)));
    let reports = [of(64, 1, 0, true), of(1, 2, 0, true), of(65, 1, 1, false)];
    let outcome = take(&mut writer, &reports, 300);
    let overflow = Answer::Known(Verdict::Overflow);
    assert_eq!(outcome.answers, [overflow, STILL, overflow]);
    assert_eq!(
        outcome.events,
        [Event::Conflict, Event::Overflow, Event::Overflow]
    );
}

#[test]
fn the_condition_goes_stale_without_a_report() {
    let mut writer = writer([]);
    let mut events = Vec::new();
    let mut refresh = |writer: &mut Writer<MemoryStatusStore>, second| {
        writer.refresh(at(second), &plenty, &mut events).unwrap();
        let condition = persisted(writer).condition();
        (
            condition.reason(),
            condition.last_transition_time(),
            writer.store.writes,
        )
    };
    assert_eq!(refresh(&mut writer, 0), (Reason::NoReports, at(0), 1));
    assert_eq!(refresh(&mut writer, 5), (Reason::NoReports, at(0), 1));
    take(&mut writer, &[of(1, 1, 0, true)], 10);
    assert_eq!(refresh(&mut writer, 310), (Reason::Clean, at(10), 2));
    assert_eq!(refresh(&mut writer, 311), (Reason::Stale, at(311), 3));
    assert_eq!(refresh(&mut writer, 400), (Reason::Stale, at(311), 3));
    // The clock jumps back: records are redated once and age from then on.
    assert_eq!(refresh(&mut writer, -1000), (Reason::Clean, at(-1000), 4));
    assert_eq!(refresh(&mut writer, -999), (Reason::Clean, at(-1000), 4));
    assert_eq!(refresh(&mut writer, -699), (Reason::Stale, at(-699), 5));
    assert!(events.is_empty());
}

#[test]
fn report_after_backward_clock_jump_redates_other_records() {
    let mut writer = writer([]);
    take(&mut writer, &[of(1, 1, 0, true)], 0);
    take(&mut writer, &[of(2, 1, 0, true)], -1000);
    let records = persisted(&writer).ledger().records();
    let received: Vec<Timestamp> = records.map(|record| record.received()).collect();
    assert_eq!(received, [at(-1000), at(-1000)]);
    // Clearing never redates records, since the operator's clock may be slow.
    take(&mut writer, &[of(3, 1, 1, false)], -900);
    let epoch = Epoch::from_bytes([3; 16]);
    writer.clear(epoch, at(-2000), &plenty).unwrap();
    let record = persisted(&writer).ledger().record(epoch).unwrap();
    assert_eq!(record.received(), at(-900));
}

#[test]
fn clear_is_persisted_with_condition() {
    let mut writer = writer([]);
    take(
        &mut writer,
        &[of(1, 1, 1, false), of(2, 1, 1, false), of(3, 1, 0, true)],
        0,
    );
    let epoch = |number| Epoch::from_bytes([number; 16]);
    let clearing = |writer: &mut Writer<MemoryStatusStore>, number, second| {
        writer.clear(epoch(number), at(second), &plenty).unwrap()
    };
    assert_eq!(clearing(&mut writer, 4, 1), ClearOutcome::Unknown);
    assert_eq!(clearing(&mut writer, 3, 1), ClearOutcome::NothingInForce);
    assert_eq!(writer.store.writes, 1);
    assert_eq!(clearing(&mut writer, 1, 1), ClearOutcome::Cleared);
    assert_eq!(persisted(&writer).condition().reason(), Reason::Rejected);
    assert_eq!(writer.clear_stale(at(300), &plenty).unwrap(), []);
    assert_eq!(writer.clear_stale(at(301), &plenty).unwrap(), [epoch(2)]);
    assert_eq!(persisted(&writer).condition().reason(), Reason::Stale);
    // The next reports are compared with the retained baseline.
    let outcome = take(&mut writer, &[of(1, 1, 1, false), of(2, 2, 1, true)], 302);
    assert_eq!(outcome.answers, [IDENTICAL, ACCEPTED]);
    // A failure to clear is reported.
    take(&mut writer, &[of(1, 2, 2, false)], 303);
    writer.store.faults.push_back(Fault::FailBefore);
    assert!(writer.clear(epoch(1), at(304), &plenty).is_err());
    assert_eq!(persisted(&writer).condition().reason(), Reason::Rejected);
}

#[test]
fn event_labels_are_stable() {
    let labels = Event::ALL.map(Event::label);
    assert_eq!(
        labels,
        [
            "conflict",
            "conflict_exhausted",
            "overflow",
            "unauthorized",
            "write_failure"
        ]
    );
}

proptest! {
    /// Under any faults and concurrent writes: 204 implies the report is persisted with a matching condition, every
    /// failure is reported and counted, and a retry without faults gets a verdict.
    #[test]
    fn acknowledged_reports_are_persisted(
        batches in proptest::collection::vec(
            (
                proptest::collection::vec((0_u8..5, 0_u64..6, 0_u64..3, any::<bool>()), 0..4),
                proptest::collection::vec(0_u8..5, 0..4),
            ),
            0..40,
        )
    ) {
        let mut writer = writer([]);
        for (second, (reports, faults)) in (0_i64..).zip(batches) {
            let reports: Vec<Report> = reports
                .into_iter()
                .map(|(number, sequence, rejected, clean)| of(number, sequence, rejected, clean))
                .collect();
            let mut other = writer.store.document.clone();
            writer.store.faults = (0_u64..)
                .zip(faults)
                .map(|(nth, fault)| match fault {
                    0 => Fault::FailBefore,
                    1 => Fault::FailAfter,
                    2 => Fault::ShowsOld,
                    3 => {
                        let sequence = u64::try_from(second).unwrap() * 10 + nth;
                        let theirs = by_another(other.as_ref(), &of(9, sequence, 0, true));
                        other = Some(theirs.clone());
                        Fault::Overtaken(Box::new(theirs))
                    }
                    _ => Fault::None,
                })
                .collect();
            let outcome = take(&mut writer, &reports, second);
            prop_assert_eq!(outcome.answers.len(), reports.len());
            let unknown = outcome.answers.contains(&Answer::Unknown);
            prop_assert_eq!(outcome.failure.is_some(), unknown);
            let told = outcome.events.iter().any(|event| {
                matches!(event, Event::WriteFailure | Event::ConflictExhausted)
            });
            prop_assert_eq!(told, unknown);
            for (report, answer) in reports.iter().zip(&outcome.answers) {
                if answer.status() == 204 {
                    let stored = persisted(&writer).ledger().record(report.epoch());
                    prop_assert!(stored.unwrap().report().sequence() >= report.sequence());
                }
            }
            if let Some(document) = &writer.store.document {
                let json = document.to_json().unwrap();
                let read = Document::from_json(&json);
                prop_assert_eq!(read.as_ref(), Ok(document));
            }
            writer.store.faults.clear();
            let again = take(&mut writer, &reports, second);
            prop_assert!(again.failure.is_none() && !again.answers.contains(&Answer::Unknown));
        }
    }
}

#[test]
fn reports_are_reapplied_after_a_concurrent_write() {
    let other = by_another(None, &of(1, 5, 0, true));
    let mut writer = writer([Fault::Overtaken(Box::new(other))]);
    let outcome = take(
        &mut writer,
        &[of(1, 5, 0, true), of(1, 4, 0, true), of(2, 1, 0, true)],
        0,
    );
    let replayed = Verdict::Conflict {
        why: ConflictReason::Replayed,
    };
    assert_eq!(
        outcome.answers,
        [IDENTICAL, Answer::Known(replayed), ACCEPTED]
    );
    assert_eq!(outcome.events, [Event::Conflict]);
    assert!(holds(&writer, &of(1, 5, 0, true)) && holds(&writer, &of(2, 1, 0, true)));
}

#[test]
fn three_conflicts_exhaust_the_attempts() {
    let mut stored = None;
    let faults: Vec<Fault> = (1..=3)
        .map(|sequence| {
            let other = by_another(stored.as_ref(), &of(9, sequence, 0, true));
            stored = Some(other.clone());
            Fault::Overtaken(Box::new(other))
        })
        .collect();
    let mut writer = writer(faults);
    let outcome = take(&mut writer, &[of(1, 1, 0, true)], 0);
    assert_eq!(outcome.answers, [Answer::Unknown]);
    assert_eq!(
        outcome.events,
        [
            Event::Conflict,
            Event::Conflict,
            Event::Conflict,
            Event::ConflictExhausted
        ]
    );
    assert!(matches!(outcome.failure, Some(Failure::Overtaken)));
    assert!(!holds(&writer, &of(1, 1, 0, true)));
    // The reporter repeats it.
    let outcome = take(&mut writer, &[of(1, 1, 0, true)], 1);
    assert_eq!(outcome.answers, [ACCEPTED]);
    assert!(holds(&writer, &of(1, 1, 0, true)) && holds(&writer, &of(9, 3, 0, true)));
}

#[test]
fn failed_write_answers_unknown_and_retry_reflects_stored_state() {
    for (fault, again) in [
        (Fault::FailBefore, ACCEPTED),
        (Fault::ShowsOld, ACCEPTED),
        (Fault::FailAfter, IDENTICAL),
    ] {
        let mut writer = writer([fault]);
        let report = of(1, 1, 4, false);
        let outcome = take(&mut writer, std::slice::from_ref(&report), 0);
        assert_eq!(outcome.answers, [Answer::Unknown]);
        assert_eq!(outcome.answers[0].status(), 503);
        assert_eq!(outcome.events, [Event::WriteFailure]);
        assert!(outcome.failure.is_some());
        let outcome = take(&mut writer, std::slice::from_ref(&report), 1);
        assert_eq!(outcome.answers, [again]);
        assert!(holds(&writer, &report));
    }
}

#[test]
fn possibly_undurable_document_is_republished_before_acknowledgement() {
    let report = of(1, 1, 0, true);
    let mut writer = writer([Fault::FailAfter, Fault::FailBefore]);
    take(&mut writer, std::slice::from_ref(&report), 0);
    let before = persisted(&writer).clone();
    // The report is stored but not known to be durable, and republishing fails too.
    let outcome = take(&mut writer, std::slice::from_ref(&report), 500);
    assert_eq!(outcome.answers, [Answer::Unknown]);
    let outcome = take(&mut writer, std::slice::from_ref(&report), 500);
    assert_eq!((outcome.answers, writer.store.writes), (vec![IDENTICAL], 2));
    assert_eq!(persisted(&writer), &before);
    let outcome = take(&mut writer, std::slice::from_ref(&report), 500);
    assert_eq!((outcome.answers, writer.store.writes), (vec![IDENTICAL], 2));
    // Another failed write makes durability uncertain again.
    let next = of(1, 2, 0, true);
    writer.store.faults.push_back(Fault::FailAfter);
    take(&mut writer, std::slice::from_ref(&next), 501);
    let before = persisted(&writer).clone();
    let outcome = take(&mut writer, std::slice::from_ref(&next), 502);
    assert_eq!((outcome.answers, writer.store.writes), (vec![IDENTICAL], 4));
    let report = next;
    // So does a daemon restart.
    let mut writer = Writer::new(std::mem::take(&mut writer.store));
    let outcome = take(&mut writer, std::slice::from_ref(&report), 500);
    assert_eq!((outcome.answers, writer.store.writes), (vec![IDENTICAL], 5));
    assert_eq!(persisted(&writer), &before);
}

#[test]
fn failed_write_keeps_answers_that_do_not_depend_on_it() {
    let mut writer = writer([]);
    take(&mut writer, &[of(1, 5, 0, true)], 0);
    writer.store.faults.push_back(Fault::FailBefore);
    let reports = [
        of(1, 5, 0, true), // identical to what is persisted
        of(1, 4, 0, true), // a replay
        of(2, 1, 0, true), // needs the write
        of(2, 1, 0, true), // identical to what was not persisted
        of(1, 4, 0, true),
    ];
    let outcome = take(&mut writer, &reports, 1);
    let replayed = Answer::Known(Verdict::Conflict {
        why: ConflictReason::Replayed,
    });
    let unknown = Answer::Unknown;
    assert_eq!(
        outcome.answers,
        [IDENTICAL, replayed, unknown, unknown, unknown]
    );
}

#[test]
fn unreadable_storage_answers_unknown_and_is_not_written() {
    let mut writer = writer([]);
    writer.store.unreadable = true;
    let outcome = take(&mut writer, &[of(1, 1, 0, true), of(2, 1, 0, true)], 0);
    assert_eq!(outcome.answers, [Answer::Unknown, Answer::Unknown]);
    assert_eq!(outcome.events, [Event::WriteFailure]);
    assert_eq!(writer.store.writes, 0);
    writer.store.unreadable = false;
    assert_eq!(
        take(&mut writer, &[of(1, 1, 0, true)], 1).answers,
        [ACCEPTED]
    );
}

#[test]
fn no_operation_starts_after_deadline() {
    // The deadline passes after `steps` steps.
    for (steps, reads) in [(0, 0), (1, 1)] {
        let mut writer = writer([]);
        let steps = Cell::new(steps);
        let left = || match steps.get() {
            0 => Duration::ZERO,
            more => {
                steps.set(more - 1);
                OPERATION_TIMEOUT
            }
        };
        let outcome = writer.take(&[of(1, 1, 0, true)], at(0), &left);
        assert_eq!(outcome.answers, [Answer::Unknown]);
        assert!(matches!(outcome.failure, Some(Failure::Late)));
        assert!(outcome.events.is_empty());
        assert_eq!((writer.store.reads, writer.store.writes), (reads, 0));
    }
}
