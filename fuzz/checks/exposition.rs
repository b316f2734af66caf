//! Checks the parsing of metrics from providers and peers.

use grid::testing::signals::EpochMs;
use grid::testing::signals::contract::{Accepted, MAX_AGE_MS, scrape};
use grid::testing::signals::exposition::{Item, Limits, Reader};
use grid::testing::signals::query::Query;
use grid::testing::signals::reading;
use grid::testing::signals::response::respond;
use grid::testing::types::{NodeName, ProviderName};

const NOW: EpochMs = EpochMs::new(784_111_777_000);

/// Reduced limits that a small input can reach.
const SMALL: Limits = Limits {
    body: 4096,
    line: 200,
    labels: 4,
    samples: 12,
    name: 24,
};

/// # Panics
/// If a limit or format rule is violated, or output does not round-trip.
pub fn check(body: &[u8]) {
    for limits in [Limits::CONTRACT, SMALL] {
        if let Ok(reader) = Reader::new(body, limits) {
            within(reader, body, limits);
        } else {
            assert!(body.len() > limits.body);
        }
    }
    if body.len() <= Limits::CONTRACT.body {
        serve(body);
        take(body);
    }
}

fn within(mut reader: Reader<'_>, body: &[u8], limits: Limits) {
    let (mut items, mut samples) = (0_u64, 0);
    while let Some(item) = reader.next_item() {
        items += 1;
        let name = match item {
            Item::Type { name, .. } => name,
            Item::Sample(sample) => {
                samples += 1;
                assert!(sample.labels.len() <= limits.labels);
                assert!(sample.labels.is_sorted_by(|a, b| a.name < b.name));
                assert!(sample.labels.iter().all(|l| l.name.len() <= limits.name));
                sample.name
            }
        };
        assert!(!name.is_empty() && name.len() <= limits.name);
    }
    assert!(samples <= limits.samples);
    let lines = body.split(|&byte| byte == b'\n').count() as u64;
    let flaws: u64 = reader.flaws.iter().map(|(_, count)| count).sum();
    // A missing final line feed counts as an additional error.
    assert!(items + flaws <= lines + 1, "{items} {flaws} {lines}");
}

fn serve(body: &[u8]) {
    let site = NodeName::new("atlas").unwrap();
    let provider = ProviderName::new("pool").unwrap();
    let scrape = scrape(&site, &provider, body, NOW, Limits::CONTRACT).unwrap();
    for row in &scrape.rows {
        assert!(row.value.is_finite());
        assert!((0..=MAX_AGE_MS).contains(&NOW.since(row.stamp)));
        assert!(row.site == site && row.provider == provider);
    }
    let response = respond(&scrape.rows, &Query::default(), NOW, Limits::CONTRACT);
    assert!(response.body.len() <= Limits::CONTRACT.body);
    let mut reader = Reader::new(response.body.as_bytes(), Limits::CONTRACT).unwrap();
    let mut served = 0_u64;
    while let Some(item) = reader.next_item() {
        let Item::Sample(sample) = item else {
            panic!("a TYPE line is served")
        };
        let of = |label: &str| sample.labels.iter().find(|l| l.name == label);
        assert_eq!(of("grid_site").unwrap().value, "atlas");
        assert_eq!(of("grid_provider").unwrap().value, "pool");
        served += 1;
    }
    assert_eq!(reader.flaws.total(), 0, "{}", response.body);
    assert_eq!(served + response.left_out, scrape.rows.len() as u64);
}

fn take(body: &[u8]) {
    let site = NodeName::new("atlas").unwrap();
    let accepted = Accepted::with([]);
    let date = NOW.http_date();
    let read = |body: &[u8]| {
        reading::read(&site, body, Some(&date), NOW, &accepted, Limits::CONTRACT).unwrap()
    };
    let pulled = read(body);
    for row in &pulled.rows {
        let scale = accepted.scale(row.name.as_str()).unwrap();
        assert!(scale.holds(row.value));
        assert!((0..=MAX_AGE_MS).contains(&NOW.since(row.stamp)));
        assert!(row.site == site);
    }
    let response = respond(&pulled.rows, &Query::default(), NOW, Limits::CONTRACT);
    if response.left_out == 0 {
        let again = read(response.body.as_bytes());
        assert!(again.flaws.total() == 0 && again.refused.total() == 0);
        assert_eq!(again.rows, pulled.rows);
    }
}
