//! The limits and habits of a polling gateway.

use std::collections::BTreeSet;
use std::fs::File;

use serde_json::json;

use super::routing::{configure, expect_candidates};
use crate::support::site::client::{Caller, get, post, report};
use crate::support::site::{Authority, Provider, Site, until};

const QUEUE: &str = "vllm:num_requests_waiting";
const CACHE: &str = "vllm:kv_cache_usage_perc";
const LEFT_OUT: &str = "grid_signals_rows_left_out_total";

fn gauges(prefix: &str, count: usize) -> String {
    (0..count).map(|n| format!("{prefix}_{n} 1\n")).collect()
}

fn series(name: &str, count: usize) -> String {
    (0..count)
        .map(|n| format!("{name}{{n=\"{n}\"}} 1\n"))
        .collect()
}

fn start(metrics: &str) -> (Site, Provider) {
    let provider = Provider::new(metrics);
    let mut site = Site::new("atlas", &Authority::new());
    site.scrapes.push(("llm", provider.url.clone()));
    site.start();
    (site, provider)
}

fn read(site: &Site, query: &str) -> String {
    let path = format!("/v1/site/signals{query}");
    get(site.socket(), &site.identity, &path).unwrap().body
}

/// The plain response, once the site has a row with `text`.
fn poll(site: &Site, text: &str) -> String {
    until(&format!("a row has {text}"), || {
        read(site, "?full=true").contains(text).then_some(())
    });
    read(site, "")
}

fn names(body: &str) -> BTreeSet<&str> {
    let lines = body.lines();
    lines.map(|line| line.split_once('{').unwrap().0).collect()
}

#[test]
fn names_fit_across_polls_and_signals_come_first() {
    let first = gauges("go", 44) + &gauges("vendor", 20) + &series(QUEUE, 1);
    let (site, provider) = start(&first);
    let before = poll(&site, QUEUE);
    assert!(before.starts_with(QUEUE));
    assert_eq!(names(&before), BTreeSet::from([QUEUE]));
    assert_eq!(names(&read(&site, "?target=llm")), names(&before));
    assert_eq!(read(&site, "?full=true").lines().count(), 65);
    assert_eq!(read(&site, "?collect[]=go_9").lines().count(), 1);

    provider.shows("status 503");
    let mut all = poll(&site, "grid_provider_up");
    assert!(all.contains("grid_provider_up"));
    provider.shows(&gauges("starting", 15));
    all += &poll(&site, "starting_0");
    provider.shows(&(gauges("added", 30) + &first + &series(CACHE, 1)));
    let after = poll(&site, CACHE);
    assert_eq!(&names(&after) ^ &names(&before), BTreeSet::from([CACHE]));
    assert!(names(&(all + &after)).len() <= 64);
    assert_eq!(site.counter(LEFT_OUT), 0);
    assert_eq!(site.log().matches("over 64 metric names").count(), 1);
}

#[test]
fn names_fit_across_a_restart_of_the_daemon() {
    for count in [10, 40] {
        let first = gauges("go", 44) + &gauges("vendor", count) + &series(QUEUE, 1);
        let later = gauges("added", 37) + &first + &series(CACHE, 1);
        let (site, provider) = start(&first);
        let mut all = poll(&site, QUEUE);
        provider.shows(&later);
        all += &poll(&site, CACHE);
        // A daemon stores no names, so a new one stands for the restarted one.
        let (restarted, _provider) = start(&later);
        let after = poll(&restarted, CACHE);
        assert_eq!(names(&after), BTreeSet::from([QUEUE, CACHE]));
        assert!(names(&(all + &after)).len() <= 64);
    }
}

#[test]
fn a_provider_at_both_limits_is_served_whole_until_a_signal_needs_room() {
    let metrics = gauges("go", 62) + &series("sessions", 4032) + &series(QUEUE, 1);
    let (site, provider) = start(&metrics);
    let size = |body: &str| (names(body).len(), body.lines().count());
    assert_eq!(size(&poll(&site, QUEUE)), (64, 4095));
    provider.shows("status 503");
    assert_eq!(poll(&site, "grid_provider_up"), "");
    provider.shows(&(metrics + &series(CACHE, 1)));
    let body = poll(&site, CACHE);
    assert_eq!(size(&body), (64, 4095));
    assert!(body.contains(QUEUE) && body.contains(CACHE));
}

#[test]
fn rows_are_limited_for_each_provider_also_when_relayed() {
    let authority = Authority::new();
    let [mut atlas, mut borealis] = ["atlas", "borealis"].map(|name| Site::new(name, &authority));
    atlas.knows(&borealis);
    borealis.knows(&atlas);
    let own = Provider::new(&(series("a", 4095) + &series(CACHE, 1)));
    atlas.scrapes.push(("llm", own.url));
    borealis
        .scrapes
        .push(("llm", Provider::new(&series(QUEUE, 4200)).url));
    borealis.start();
    atlas.start();
    poll(&atlas, CACHE);
    let body = poll(&atlas, QUEUE);
    for site in ["atlas", "borealis"] {
        assert_eq!(body.matches(site).count(), 4095, "{site}");
    }
    assert!(body.contains(CACHE));
    assert!(body.contains("queue_depth{grid_provider=\"llm\",grid_site=\"borealis\"} 4200 "));
    assert!(atlas.counter(LEFT_OUT) > 0);
    let collected = read(&atlas, &format!("?collect[]={QUEUE}"));
    assert_eq!(collected.lines().count(), 4200);
}

#[test]
fn a_sample_is_dropped_before_it_is_a_day_old() {
    let day_ago = jiff::Timestamp::now().as_millisecond() - 86_400_000;
    let [expiring, old] = [2, 30].map(|minutes| day_ago + minutes * 60_000);
    let (site, _provider) = start(&format!("expiring 1 {expiring}\nold 1 {old}\n"));
    assert_eq!(names(&poll(&site, "expiring")), BTreeSet::from(["old"]));
}

#[test]
fn a_cluster_with_the_name_of_its_service_finds_its_load() {
    let (site, _provider) = start(&series(QUEUE, 1));
    configure(
        &site,
        "[[backend]]\nprovider = 'llm'\nsites = ['atlas']\ncluster = 'llm'\n",
    );
    let document = expect_candidates(&site, "cluster", &json!(["llm"]));
    let candidate = &document["overlay"]["candidates"][0];
    let labels = format!(
        "{{grid_provider={},grid_site={},",
        candidate["cluster"], candidate["site"]
    );
    assert!(poll(&site, QUEUE).contains(&labels), "{labels}");
}

#[test]
fn an_abandoned_report_is_counted_once() {
    let mut site = Site::new("atlas", &Authority::new());
    site.start();
    let count = |code: u16| site.counter(&format!("grid_gateway_reports_total{{code=\"{code}\"}}"));
    let request = |sequence| post(&report(&"a".repeat(32), sequence, 0, true));
    let mut gateway = Caller::connect(site.socket(), Some(&site.identity)).unwrap();
    assert_eq!(gateway.ask(&request(1)).unwrap().status, 204);

    let lock = File::create(site.state("evidence.json.lock")).unwrap();
    lock.lock().unwrap();
    gateway.send(request(2).as_bytes()).unwrap();
    std::thread::sleep(std::time::Duration::from_millis(300));
    drop(gateway);
    until("the report is counted", || (count(499) > 0).then_some(()));
    assert_eq!([204, 499, 503].map(count), [1, 1, 0]);
}
