//! The metrics of known providers, and the rules for combining their series.
//!
//! Each list is in order of preference. An llm-d endpoint picker (EPP) may export a value under several prefixes.

use std::collections::BTreeMap;

use super::contract::Scale;
use super::row::Row;
use crate::types::Signal;

// Metrics that a site derives.
pub(crate) const QUEUE_DEPTH: &str = "grid_provider_queue_depth";
pub(crate) const KV_CACHE_PRESSURE: &str = "grid_provider_kv_cache_pressure";
pub(crate) const READY: &str = "grid_provider_ready";
/// Served with the value 0 in place of a provider's readings while its scrapes fail, so that peers keep the provider.
pub(crate) const UP: &str = "grid_provider_up";
/// The label of [`UP`] while the scrapes time out or get a server error. Earlier peers would refuse a new metric.
pub(super) const UNAVAILABLE_LABEL: (&str, &str) = ("cause", "unavailable");
/// Served with the value 1 beside [`UP`] while the provider refuses connections.
pub(crate) const REFUSED: &str = "grid_provider_connection_refused";
/// Served with the value 1 while the provider must get no new sessions.
pub(super) const DRAINING: &str = "grid_provider_draining";

/// A signal with more series than this is also served as one summary row, which survives truncation.
pub(crate) const MAX_UNSUMMARIZED_SERIES: usize = 16;

/// The label that names an EPP's pool.
pub(super) const POOL_LABEL: &str = "name";
/// The same for flow-control metrics.
pub(super) const FLOW_CONTROL_POOL_LABEL: &str = "inference_pool";

pub(super) const EPP_AVERAGE_QUEUE: &[&str] = &[
    "llm_d_epp_average_queue_size",
    "inference_pool_average_queue_size",
    "llm_d_router_epp_average_queue_size",
];

/// Requests that the EPP holds until an endpoint has capacity.
pub(super) const EPP_HELD: &[&str] = &[
    "llm_d_epp_flow_control_queue_size",
    "inference_extension_flow_control_queue_size",
    "llm_d_router_epp_flow_control_queue_size",
];

pub(super) const EPP_ENDPOINTS: &[&str] = &[
    "llm_d_epp_ready_endpoints",
    "inference_pool_ready_pods",
    "llm_d_router_epp_ready_endpoints",
];

/// Counters of completed requests.
pub(super) const EPP_COMPLETED: &[&str] = &[
    "llm_d_epp_request_duration_seconds_count",
    "inference_objective_request_duration_seconds_count",
    "llm_d_router_epp_request_duration_seconds_count",
];

/// Not a source of any signal, but gateways rank on them.
const EPP_RELAYED: &[&str] = &[
    "llm_d_epp_flow_control_pool_saturation",
    "llm_d_epp_std_dev_kv_cache_utilization",
    "llm_d_router_epp_average_running_requests",
    "llm_d_router_epp_per_endpoint_queue_size",
];

/// The prefix depends on the version.
const SGLANG_QUEUE: [&str; 2] = ["sglang:num_queue_reqs", "sglang_num_queue_reqs"];

/// SGLang repeats a scheduler's queue for each of these ranks, and reports its total beside the share of each priority.
/// Data-parallel ranks have separate queues.
const SGLANG_REPEATS: &[&str] = &["tp_rank", "pp_rank", "moe_ep_rank", "priority"];

const SERVER_QUEUE: &[&str] = &[
    "vllm:num_requests_waiting",
    SGLANG_QUEUE[0],
    SGLANG_QUEUE[1],
    "tgi_queue_size",
    "llamacpp:requests_deferred",
    "rabbitmq_queue_messages_ready",
    "rabbitmq_detailed_queue_messages_ready",
];

const KV_CACHE: &[&str] = &[
    "llm_d_epp_average_kv_cache_utilization",
    "inference_pool_average_kv_cache_utilization",
    "llm_d_router_epp_average_kv_cache_utilization",
    "vllm:kv_cache_usage_perc",
    "vllm:gpu_cache_usage_perc",
    "sglang:token_usage",
    "sglang_token_usage",
    "llamacpp:kv_cache_usage_ratio",
];

/// The built-in source metrics of a signal.
pub(super) fn sources<'a>(signal: Signal) -> impl Iterator<Item = &'a str> {
    let lists: &[&[&str]] = match signal {
        Signal::QueueDepth => &[EPP_AVERAGE_QUEUE, EPP_HELD, SERVER_QUEUE],
        Signal::KvCachePressure => &[KV_CACHE],
        Signal::Ready => &[&[READY]],
    };
    lists.iter().copied().flatten().copied()
}

/// The name of a signal's summary row.
pub(super) fn summary(signal: Signal) -> Option<&'static str> {
    match signal {
        Signal::QueueDepth => Some(QUEUE_DEPTH),
        Signal::KvCachePressure => Some(KV_CACHE_PRESSURE),
        Signal::Ready => None,
    }
}

/// The range of a known gauge.
pub(super) fn scale(name: &str) -> Option<Scale> {
    if [UP, REFUSED, DRAINING].contains(&name)
        || EPP_ENDPOINTS.contains(&name)
        || EPP_RELAYED.contains(&name)
    {
        return Some(Scale::Amount);
    }
    [Signal::QueueDepth, Signal::KvCachePressure]
        .into_iter()
        .find(|signal| {
            sources(*signal)
                .chain(summary(*signal))
                .any(|known| known == name)
        })
        .map(Signal::scale)
}

/// The sum of the first of `names` that has a valid row.
pub(super) fn total<'a>(
    names: &[&str],
    rows: impl Iterator<Item = &'a Row> + Clone,
) -> Option<f64> {
    names.iter().find_map(|name| {
        let rows = rows.clone().filter(|row| row.name.as_str() == *name);
        let values = rows
            .map(|row| row.value)
            .filter(|value| Scale::Amount.holds(*value));
        values.reduce(|sum, value| sum + value)
    })
}

/// Combines the series of the metric `name` into one queue depth.
pub(super) fn queue_depth<'a>(name: &str, rows: impl Iterator<Item = &'a Row>) -> f64 {
    if SGLANG_QUEUE.contains(&name) {
        let mut schedulers: BTreeMap<Vec<_>, f64> = BTreeMap::new();
        for row in rows {
            let key = row
                .labels
                .iter()
                .filter(|(label, _)| !SGLANG_REPEATS.contains(label));
            let depth = schedulers.entry(key.collect()).or_default();
            *depth = depth.max(row.value);
        }
        schedulers.into_values().sum()
    } else if EPP_AVERAGE_QUEUE.contains(&name) {
        // The averages of different pools do not add up, so the busiest pool counts.
        let mut pools: BTreeMap<_, f64> = BTreeMap::new();
        for row in rows {
            *pools.entry(row.labels.get(POOL_LABEL)).or_default() += row.value;
        }
        pools.into_values().fold(0.0, f64::max)
    } else {
        rows.map(|row| row.value).sum()
    }
}
