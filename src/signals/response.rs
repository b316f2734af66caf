//! Builds the response to `GET /v1/site/signals`. `Age` and `Date` come from a single clock reading.
//!
//! Rows are written in the given order. Once the size limit is reached the rest are omitted and counted, because a
//! peer would reject an oversized body entirely.

use super::clock::EpochMs;
use super::exposition::Limits;
use super::query::Query;
use super::row::Row;

/// The response's `Content-Type`.
pub const CONTENT_TYPE: &str = "text/plain; version=0.0.4; charset=utf-8";

/// A successful response.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Response {
    /// The rows in Prometheus text format.
    pub body: String,
    /// The `Age` header: the age of the oldest row in whole seconds. `None` if there are no rows.
    pub age: Option<u64>,
    /// The `Date` header: the time at which `age` was computed.
    pub date: String,
    /// Number of rows that did not fit.
    pub left_out: u64,
}

/// Builds a response within `limits` from the rows that `query` selects.
pub fn respond<'a>(
    rows: impl IntoIterator<Item = &'a Row>,
    query: &Query,
    now: EpochMs,
    limits: Limits,
) -> Response {
    let mut body = String::new();
    let mut oldest: Option<EpochMs> = None;
    let (mut left_out, mut is_full) = (0_u64, false);
    for row in rows.into_iter().filter(|row| query.picks(row)) {
        let before = body.len();
        if !is_full {
            row.write(&mut body);
        }
        let line = body.len().saturating_sub(before);
        is_full |= body.len() > limits.body;
        // The line limit excludes the line feed.
        if is_full || line.saturating_sub(1) > limits.line {
            body.truncate(before);
            left_out = left_out.saturating_add(1);
            continue;
        }
        oldest = Some(oldest.map_or(row.stamp, |stamp| stamp.min(row.stamp)));
    }
    Response {
        body,
        age: oldest.map(|stamp| stamp.age_at(now) / 1000),
        date: now.http_date(),
        left_out,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::signals::row::Labels;
    use crate::signals::sample::row;
    use crate::types::LabelName;

    const NOW: EpochMs = EpochMs::new(784_111_777_500);

    fn all(rows: &[Row]) -> Response {
        respond(rows, &Query::default(), NOW, Limits::CONTRACT)
    }

    #[test]
    fn age_header_is_age_of_oldest_row_in_seconds() {
        let rows = [
            row("atlas", "broker", "queue_size", 3.0, 784_111_775_501),
            row("atlas", "pool", "queue_size", 4.5, 784_111_777_500),
        ];
        let response = all(&rows);
        insta::assert_snapshot!(response.body, @r#"
        queue_size{grid_provider="broker",grid_site="atlas"} 3 784111775501
        queue_size{grid_provider="pool",grid_site="atlas"} 4.5 784111777500
        "#);
        assert_eq!(response.age, Some(1));
        assert_eq!(response.date, "Sun, 06 Nov 1994 08:49:37 GMT");
        let younger = respond(
            &rows,
            &Query::parse("target=pool").unwrap(),
            NOW,
            Limits::CONTRACT,
        );
        assert_eq!(younger.age, Some(0));
    }

    #[test]
    fn response_without_rows_is_empty_and_has_no_age() {
        let response = all(&[]);
        assert_eq!((response.body.as_str(), response.age), ("", None));
    }

    #[test]
    fn backward_clock_jump_clamps_age_to_zero() {
        let rows = [row("atlas", "broker", "queue_size", 3.0, NOW.get() + 5_000)];
        assert_eq!(all(&rows).age, Some(0));
    }

    #[test]
    fn rows_over_size_limit_are_dropped_and_counted() {
        let mut long = row("atlas", "a", "m", 1.0, 0);
        long.labels = Labels::new(vec![(
            LabelName::new("a").unwrap(),
            "x".repeat(Limits::CONTRACT.line).into(),
        )])
        .unwrap();
        let rows = [long, row("atlas", "b", "m", 1.0, NOW.get())];
        let response = all(&rows);
        assert_eq!(response.body.lines().count(), 1);
        assert_eq!((response.left_out, response.age), (1, Some(0)));

        let rows = vec![row("atlas", "broker", "queue_size", 3.0, 0); 20_000];
        let response = all(&rows);
        assert!(response.body.len() <= Limits::CONTRACT.body);
        assert!(response.body.ends_with('\n'));
        let lines = response.body.lines().count() as u64;
        assert_eq!(lines + response.left_out, 20_000);
        assert!(response.left_out > 0);
    }
}
