//! Sends a reporter's pending reports to its site, with retries.

use std::time::{Duration, Instant};

use rand::RngExt as _;

use crate::evidence::reporter::{Reporter, ResponseKind};
use crate::evidence::{Epoch, Protocol, Report};
use crate::site::{Endpoint, ReportResponse, SendError};

/// The site's own five-second timeout, plus the round trip.
const ATTEMPT_TIMEOUT: Duration = Duration::from_secs(7);
/// The first retry delay. It doubles with each attempt, with 50% jitter.
const INITIAL_BACKOFF: Duration = Duration::from_millis(250);
const MAX_BACKOFF: Duration = Duration::from_secs(4);

/// The reason that some reports were not acknowledged.
pub(crate) enum StopReason {
    /// The report will be retried.
    Pending(String),
    /// The site rejected the report.
    Refused(String),
}

/// The reason that a report is no longer pending.
pub(crate) enum Settlement {
    Acknowledged,
    GivenUp,
}

/// Sends pending reports in order, saving the reporter before each.
pub(crate) fn send_all<E>(
    endpoint: &Endpoint,
    reporter: &mut Reporter,
    timeout: Duration,
    mut save: impl FnMut(&Reporter) -> Result<(), E>,
    mut on_settled: impl FnMut(&Report, Settlement),
) -> Result<Option<StopReason>, E> {
    let until = Instant::now() + timeout;
    let mut skipped: Vec<Epoch> = Vec::new();
    let mut stopped = None;
    loop {
        let report = reporter.next(&skipped);
        save(reporter)?;
        let Some(report) = report else {
            return Ok(stopped);
        };
        let response = match send(endpoint, reporter.protocol(), &report, until) {
            Ok(response) => response,
            Err(why) => {
                return Ok(Some(
                    stopped.unwrap_or(StopReason::Pending(why.to_string())),
                ));
            }
        };
        let answer = match response.said.as_str() {
            "" => response.status.to_string(),
            body => format!("{} ({body})", response.status),
        };
        match response.meaning {
            ResponseKind::Acknowledged => {
                reporter.acknowledged(&report);
                on_settled(&report, Settlement::Acknowledged);
            }
            ResponseKind::Refused => {
                stopped = Some(StopReason::Refused(format!(
                    "the site rejected the report of epoch {}: {answer}",
                    report.epoch()
                )));
                if reporter.refused(&report) {
                    on_settled(&report, Settlement::GivenUp);
                } else {
                    skipped.push(report.epoch());
                }
            }
            // Epochs that the site already knows can still report.
            ResponseKind::NoRoom => {
                stopped.get_or_insert(StopReason::Pending(format!(
                    "the site's ledger has no room for another process: {answer}"
                )));
                skipped.push(report.epoch());
            }
            ResponseKind::NotLocal => {
                return Ok(Some(StopReason::Refused(format!(
                    "the site accepts reports from its own certificate only: {answer}"
                ))));
            }
            ResponseKind::Unsupported if response.status == 400 => {
                return Ok(Some(StopReason::Pending(
                    "the site daemon accepts only --protocol legacy".to_owned(),
                )));
            }
            ResponseKind::Unsupported => {
                return Ok(Some(StopReason::Pending(format!(
                    "the site daemon is too old to accept reports: {answer}"
                ))));
            }
            ResponseKind::NotEchoed => {
                return Ok(Some(StopReason::Pending(
                    "invalid acknowledgement: the response does not echo the report".to_owned(),
                )));
            }
            ResponseKind::Unknown | ResponseKind::Strange => {
                return Ok(Some(StopReason::Pending(format!(
                    "the site did not acknowledge the report: {answer}"
                ))));
            }
        }
    }
}

/// Retries a report until there is a definite response or the deadline passes. If the last attempt timed out, returns
/// the previous attempt's result, which is more informative.
fn send(
    endpoint: &Endpoint,
    protocol: Protocol,
    report: &Report,
    until: Instant,
) -> Result<ReportResponse, SendError> {
    let mut backoff = INITIAL_BACKOFF;
    let mut before = None;
    loop {
        let sent = endpoint.send(
            protocol,
            report,
            until.min(Instant::now() + ATTEMPT_TIMEOUT),
        );
        let retryable = match &sent {
            Ok(response) => response.meaning == ResponseKind::Unknown,
            Err(error) => error.may_pass(),
        };
        let jittered = backoff.mul_f64(rand::rng().random_range(0.5..1.5));
        if !retryable || Instant::now() + jittered >= until {
            return match (sent, before) {
                (Err(SendError::Late(_)), Some(before)) => before,
                (sent, _) => sent,
            };
        }
        before = Some(sent);
        std::thread::sleep(jittered);
        backoff = backoff.saturating_mul(2).min(MAX_BACKOFF);
    }
}
