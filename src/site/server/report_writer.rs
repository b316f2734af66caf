//! The thread that persists gateway reports. It applies all queued reports in order and publishes them in one write.
//!
//! A dedicated thread is used because storage calls block. A report that times out in the queue is dropped: its sender
//! has already received 503 and will retry.

use std::sync::Arc;
use std::sync::mpsc::{self, Receiver, RecvTimeoutError, SyncSender};
use std::thread::JoinHandle;
use std::time::{Duration, Instant};

use jiff::Timestamp;
use tokio::sync::oneshot;

use crate::evidence::storage::StatusStore;
use crate::evidence::{Answer, Event, OPERATION_TIMEOUT, Report, Submission, Writer, to_signed};
use crate::site::metrics::Metrics;

/// Maximum queue length and batch size, equal to the default connection limit.
const MAX_BATCH: usize = 256;

/// Interval at which the condition is re-evaluated, so that it becomes stale when reports stop.
const REFRESH_INTERVAL: Duration = Duration::from_secs(5);

struct QueuedReport {
    report: Submission,
    until: Instant,
    answer: oneshot::Sender<Answer>,
}

/// The sending side of the report queue.
#[derive(Debug, Clone)]
pub struct ReportQueue {
    sender: SyncSender<QueuedReport>,
    is_signed: bool,
}

impl ReportQueue {
    /// Converts `report` to the storage's number range. `None` if it does not fit, and would fail its whole batch.
    pub fn storable(&self, report: &Report) -> Option<Report> {
        if self.is_signed {
            to_signed(report)
        } else {
            Some(report.clone())
        }
    }

    /// Queues a report and waits for the result until the deadline `until`.
    pub async fn submit(&self, report: Submission, until: Instant) -> Answer {
        let (answer, answered) = oneshot::channel();
        let queued = QueuedReport {
            report,
            until,
            answer,
        };
        if self.sender.try_send(queued).is_err() {
            return Answer::Unknown;
        }
        let answered = tokio::time::timeout_at(until.into(), answered).await;
        answered
            .ok()
            .and_then(Result::ok)
            .unwrap_or(Answer::Unknown)
    }
}

/// Starts the thread, which exits once every [`ReportQueue`] is dropped and the queue is drained.
pub fn start(
    store: impl StatusStore + Send + 'static,
    metrics: Arc<Metrics>,
) -> std::io::Result<(ReportQueue, JoinHandle<()>)> {
    let (sender, receiver) = mpsc::sync_channel(MAX_BATCH);
    let is_signed = store.is_signed();
    let thread = std::thread::Builder::new()
        .name("evidence".to_owned())
        .spawn(move || work(&mut Writer::new(store), &receiver, &metrics))?;
    Ok((ReportQueue { sender, is_signed }, thread))
}

fn work<H: StatusStore>(
    writer: &mut Writer<H>,
    receiver: &Receiver<QueuedReport>,
    metrics: &Metrics,
) {
    refresh(writer, metrics);
    let mut next = Instant::now() + REFRESH_INTERVAL;
    loop {
        let left = next.saturating_duration_since(Instant::now());
        match receiver.recv_timeout(left) {
            Ok(first) => {
                let mut batch = vec![first];
                batch.extend(receiver.try_iter().take(MAX_BATCH - 1));
                publish(writer, batch, metrics);
            }
            Err(RecvTimeoutError::Timeout) => {}
            Err(RecvTimeoutError::Disconnected) => return,
        }
        if Instant::now() >= next {
            refresh(writer, metrics);
            next = Instant::now() + REFRESH_INTERVAL;
        }
    }
}

fn publish<H: StatusStore>(
    writer: &mut Writer<H>,
    mut batch: Vec<QueuedReport>,
    metrics: &Metrics,
) {
    let now = Instant::now();
    batch.retain(|queued| queued.until > now);
    let Some(latest) = batch.iter().map(|queued| queued.until).max() else {
        return;
    };
    let left = || latest.saturating_duration_since(Instant::now());
    let reports: Vec<Submission> = batch.iter().map(|queued| queued.report.clone()).collect();
    let outcome = writer.submit(&reports, Timestamp::now(), &left);
    count(metrics, &outcome.events);
    metrics.condition(writer.shown());
    if let Some(failure) = outcome.failure {
        tracing::warn!(reports = reports.len(), %failure, "failed to persist reports");
    }
    for (queued, answer) in batch.into_iter().zip(outcome.answers) {
        // If the sender has disconnected, it will retry the report.
        let _ = queued.answer.send(answer);
    }
}

fn refresh<H: StatusStore>(writer: &mut Writer<H>, metrics: &Metrics) {
    let until = Instant::now() + OPERATION_TIMEOUT;
    let left = || until.saturating_duration_since(Instant::now());
    let mut events = Vec::new();
    if let Err(failure) = writer.refresh(Timestamp::now(), &left, &mut events) {
        tracing::warn!(%failure, "failed to refresh the gateway condition");
    }
    count(metrics, &events);
    metrics.condition(writer.shown());
}

fn count(metrics: &Metrics, events: &[Event]) {
    for event in events {
        metrics.feedback(*event);
    }
}
