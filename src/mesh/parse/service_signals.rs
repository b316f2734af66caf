//! Parses `[services.*.signals]`.

use camino::Utf8Path;

use super::input::Table;
use super::strings::Metric;
use super::{provider_options, raw};
use crate::mesh::diagnostics::span::{At, Problem, Span};
use crate::mesh::model::ServiceSignals;
use crate::types::{MAX_METRIC_MAPPINGS, Signal, Strategy};

/// Validates a service's `signals`. `table` is the table of the service.
pub(crate) fn read(
    raw: raw::ServiceSignals,
    table: Table<'_>,
    directory: &Utf8Path,
    problems: &mut Vec<Problem>,
) -> ServiceSignals {
    let key = table.get("signals").map_or(table.key, |input| input.key);
    if table.get("metrics").is_none() {
        problems.push(Problem::new(
            key,
            "`signals` requires `metrics`",
            "add `metrics = \"http://…\"`",
        ));
    }
    let options = provider_options::read(&raw, table, directory, problems);
    let maps: Vec<_> = raw.map.into_iter().flat_map(mapped).collect();
    if maps.len() > MAX_METRIC_MAPPINGS {
        problems.push(Problem::new(
            key,
            format!("too many mapped metrics for one provider: {}", maps.len()),
            format!("map at most {MAX_METRIC_MAPPINGS}"),
        ));
    }
    ServiceSignals {
        options,
        score: score(raw.score, key, problems).unwrap_or_default(),
        maps: maps
            .into_iter()
            .map(|(signal, metric)| (signal, metric.value.0))
            .collect(),
    }
}

fn score(raw: Option<raw::Score>, key: Span, problems: &mut Vec<Problem>) -> Option<Strategy> {
    let raw = raw?;
    let Some(by) = raw.by else {
        problems.push(Problem::new(
            key,
            "missing key `by` in `score`",
            "write `score = { by = \"queue-depth\", capacity = … }`, or `{ by = \"kv-cache-pressure\" }`",
        ));
        return None;
    };
    match (by, raw.capacity) {
        (raw::ScoreBy::QueueDepth, Some(capacity)) => Some(Strategy::QueueDepth {
            capacity: capacity.value,
        }),
        (raw::ScoreBy::QueueDepth, None) => {
            problems.push(Problem::new(
                key,
                "scoring by queue depth requires `capacity`",
                "add `capacity = …`, the depth at which the provider is full",
            ));
            None
        }
        (raw::ScoreBy::KvCachePressure, None) => Some(Strategy::KvCachePressure),
        (raw::ScoreBy::KvCachePressure, Some(capacity)) => {
            problems.push(Problem::new(
                capacity.span,
                "scoring by KV-cache pressure takes no `capacity`",
                "remove `capacity`; the pressure is already a fraction from 0 to 1",
            ));
            None
        }
    }
}

fn mapped(map: raw::SignalMap) -> impl Iterator<Item = (Signal, At<Metric>)> {
    let of = |signal, metrics: Vec<At<Metric>>| metrics.into_iter().map(move |one| (signal, one));
    of(Signal::QueueDepth, map.queue_depth)
        .chain(of(Signal::KvCachePressure, map.kv_cache_pressure))
        .chain(of(Signal::Ready, map.ready))
}
