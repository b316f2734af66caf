//! The metrics of known providers become signals without a mapping, locally and at a peer.

use serde_json::{Value, json};

use crate::support::site::client::get;
use crate::support::site::{Authority, Provider, Site, until};

/// Queue depth, KV-cache pressure and readiness in the site's overlay.
fn signals(site: &Site, provider: &str) -> Option<Value> {
    let overlay = site.json("overlay.json")?;
    let row = overlay["rows"]
        .as_array()?
        .iter()
        .find(|row| row["provider"] == provider)?;
    Some(json!(
        ["queue_depth", "kv_cache_pressure", "ready"].map(|name| &row["signals"][name]["value"])
    ))
}

fn expect_signals(site: &Site, provider: &str, expected: &Value) {
    until(&format!("{provider} has the signals {expected}"), || {
        signals(site, provider).filter(|found| found == expected)
    });
}

/// A site that scrapes `pages`, and its peer.
fn pair(pages: &[(&'static str, &str)], providers_toml: &str) -> (Site, Site, Vec<Provider>) {
    let authority = Authority::new();
    let (mut site, mut peer) = (
        Site::new("atlas", &authority),
        Site::new("borealis", &authority),
    );
    site.knows(&peer);
    peer.knows(&site);
    let mut providers = Vec::new();
    for (name, page) in pages {
        let provider = Provider::new(page);
        site.scrapes.push((name, provider.url.clone()));
        providers.push(provider);
    }
    std::fs::write(
        site.folder().join("providers.toml"),
        format!("format = 1\n{providers_toml}"),
    )
    .unwrap();
    site.start();
    peer.start();
    (site, peer, providers)
}

fn check(page: &str, expected: &Value) {
    let (site, peer, _) = pair(&[("model", page)], "");
    for site in [&site, &peer] {
        assert_eq!(
            until("the provider appears", || signals(site, "model")),
            *expected
        );
    }
    assert!(!site.log().contains("no signal"));
}

#[test]
fn vllm_engines_are_summed() {
    let page = r#"# TYPE vllm:num_requests_waiting gauge
vllm:num_requests_waiting{engine="0",model_name="org/m"} 3.0
vllm:num_requests_waiting{engine="1",model_name="org/m"} 4.0
vllm:num_requests_waiting_by_reason{engine="0",reason="capacity"} 3.0
vllm:kv_cache_usage_perc{engine="0",model_name="org/m"} 0.25
vllm:kv_cache_usage_perc{engine="1",model_name="org/m"} 0.5
"#;
    check(page, &json!([7.0, 0.5, null]));
    check(
        &page.replace("kv_cache", "gpu_cache"),
        &json!([7.0, 0.5, null]),
    );
}

#[test]
fn sglang_counts_each_scheduler_once() {
    let page = r#"sglang:num_queue_reqs{dp_rank="0",tp_rank="0",pp_rank="0",moe_ep_rank="0",priority=""} 5.0
sglang:num_queue_reqs{dp_rank="0",tp_rank="0",pp_rank="0",moe_ep_rank="0",priority="1"} 4.0
sglang:num_queue_reqs{dp_rank="0",tp_rank="1",pp_rank="0",moe_ep_rank="1",priority=""} 5.0
sglang:num_queue_reqs{dp_rank="0",tp_rank="0",pp_rank="1",moe_ep_rank="0",priority=""} 5.0
sglang:num_queue_reqs{dp_rank="1",tp_rank="2",pp_rank="0",moe_ep_rank="0",priority=""} 2.0
sglang:token_usage{dp_rank="0",tp_rank="0"} 0.75
"#;
    check(page, &json!([7.0, 0.75, null]));
    check(
        &page.replace("sglang:", "sglang_"),
        &json!([7.0, 0.75, null]),
    );
}

#[test]
fn tgi_has_only_a_queue() {
    check(
        "# TYPE tgi_queue_size gauge\ntgi_queue_size 6\n\ntgi_batch_current_size 2\n",
        &json!([6.0, null, null]),
    );
}

#[test]
fn llama_cpp_queues_the_requests_that_have_no_slot() {
    let page = "# TYPE llamacpp:requests_processing gauge\nllamacpp:requests_processing 2\n\
                # TYPE llamacpp:requests_deferred gauge\nllamacpp:requests_deferred 3\n";
    check(page, &json!([3.0, null, null]));
    let older = format!("{page}llamacpp:kv_cache_usage_ratio 0.25\n");
    check(&older, &json!([3.0, 0.25, null]));
}

const EPP_NAMES: [[&str; 3]; 3] = [
    ["llm_d_epp", "ready_endpoints", "llm_d_epp"],
    ["llm_d_router_epp", "ready_endpoints", "llm_d_router_epp"],
    ["inference_pool", "ready_pods", "inference_extension"],
];

fn pool(
    [prefix, ready, flow]: [&str; 3],
    name: &str,
    queue: u32,
    endpoints: u32,
    held: u32,
) -> String {
    format!(
        "{prefix}_average_queue_size{{name=\"{name}\"}} {queue}\n\
         {prefix}_average_kv_cache_utilization{{name=\"{name}\"}} 0.5\n\
         {prefix}_{ready}{{name=\"{name}\"}} {endpoints}\n\
         {flow}_flow_control_queue_size{{inference_pool=\"{name}\",priority=\"0\"}} {held}\n"
    )
}

#[test]
fn llm_d_pool_without_endpoints_is_neither_ready_nor_idle() {
    for names in EPP_NAMES {
        let (_site, peer, providers) = pair(&[("epp", &pool(names, "a", 0, 0, 500))], "");
        expect_signals(&peer, "epp", &json!([500.0, 0.5, 0.0]));
        providers[0].shows(&pool(names, "a", 2, 3, 0));
        expect_signals(&peer, "epp", &json!([2.0, 0.5, 1.0]));
    }
}

#[test]
fn llm_d_pool_that_completes_requests_is_ready() {
    let page = |completed: u32| {
        pool(EPP_NAMES[0], "a", 9, 0, 0)
            + &format!("llm_d_epp_request_duration_seconds_count {completed}\n")
    };
    let (site, _peer, providers) = pair(&[("epp", &page(7))], "");
    expect_signals(&site, "epp", &json!([9.0, 0.5, 0.0]));
    providers[0].shows(&page(8));
    expect_signals(&site, "epp", &json!([9.0, 0.5, 1.0]));
}

#[test]
fn llm_d_prefixes_on_one_page_count_once() {
    check(
        &EPP_NAMES.map(|names| pool(names, "a", 2, 3, 0)).concat(),
        &json!([2.0, 0.5, 1.0]),
    );
}

#[test]
fn labels_select_a_pool_and_mistakes_are_logged_once() {
    let names = EPP_NAMES[0];
    let page =
        pool(names, "a", 2, 1, 0) + &pool(names, "b", 40, 1, 900) + &pool(names, "c", 0, 0, 5);
    let mut pages = ["a", "c", "all", "bad-value", "bad-label"]
        .map(|name| (name, page.as_str()))
        .to_vec();
    pages.push(("other", "go_goroutines 12\n"));
    let filters = "[scrape]\na.labels.name = 'a'\nc.labels.name = 'c'\nbad-value.labels.name = 'x'\nbad-label.labels.pool = 'a'\n";
    let (site, peer, _) = pair(&pages, filters);
    expect_signals(&peer, "a", &json!([2.0, 0.5, 1.0]));
    expect_signals(&peer, "c", &json!([5.0, 0.5, 0.0]));
    expect_signals(&peer, "all", &json!([40.0, 0.5, 1.0]));
    for warning in [
        "select one with `signals.labels.name` provider=all",
        "excludes every load sample provider=bad-value",
        "the label pool, which no sample has provider=bad-label",
        "no built-in or mapped metric has a valid value provider=other",
    ] {
        assert_eq!(site.log().matches(warning).count(), 1, "{warning}");
    }
}

#[test]
fn truncated_responses_keep_every_signal_exact() {
    slow!();
    let padding = "q".repeat(200);
    let queues: String = (0..4000)
        .map(|n| format!("rabbitmq_queue_messages_ready{{queue=\"{padding}{n}\"}} 2\n"))
        .collect();
    let (site, peer, _) = pair(&[("broker", &queues), ("model", "tgi_queue_size 3\n")], "");
    expect_signals(&peer, "broker", &json!([8000.0, null, null]));
    expect_signals(&peer, "model", &json!([3.0, null, null]));
    let read = |path| get(site.socket(), &site.identity, path).unwrap().body;
    let limited = read("/v1/site/signals");
    assert!(limited.len() <= 1 << 20 && limited.contains("tgi_queue_size"));
    let full = read("/v1/site/signals?full=true");
    assert!(full.len() > 1 << 20);
    assert_eq!(full.lines().count(), 4002);
}

#[test]
fn a_removed_provider_leaves_no_metrics() {
    let page = "tgi_queue_size 1\ntgi_request_count 2\n";
    let (mut site, _peer, _) = pair(&[("kept", page), ("retired", page)], "");
    expect_signals(&site, "retired", &json!([1.0, null, null]));
    assert!(
        site.metrics()
            .contains("withheld_total{provider=\"retired\"")
    );
    site.scrapes.pop();
    site.write();
    until("its series are gone", || {
        (!site.metrics().contains("retired")).then_some(())
    });
    assert!(site.counter("grid_provider_scrape_total{provider=\"kept\",outcome=\"success\"}") > 0);
}
