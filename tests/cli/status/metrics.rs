//! `grid status --format prometheus`. The bed `firewall` covers the certificate of a route.

use super::{push_build, shop};
use crate::support::Bench;

/// The page, which promtool must accept without lint.
fn page(bench: &Bench, flags: &[&str], exit: i32) -> String {
    let seen = bench
        .grid(&[&["status", "--format", "prometheus"], flags].concat())
        .exits(exit);
    bench.file("grid.prom", &seen.stdout());
    let checked = bench
        .around("sh")
        .args(["-c", "promtool check metrics <grid.prom"])
        .output();
    bench.seen(checked.unwrap(), &["promtool"]).exits(0);
    seen.stdout()
}

fn value(page: &str, name: &str, labels: &str) -> Option<i64> {
    let series = format!("grid_status_{name}{{mesh=\"shop\",environment=\"\"{labels}}} ");
    page.lines()
        .find_map(|line| line.strip_prefix(&series)?.parse().ok())
}

#[test]
fn metrics_report_faults_and_cover_the_alert_rules() {
    require!("promtool");
    let keys = "persist = ['data/']\ncheck = ['test', '!', '-e', 'data/broken']\nrollout = { waves = [1] }";
    let bench = shop(2, keys);
    let (web1, web2, app) = (",node=\"web1\"", ",node=\"web2\"", ",service=\"app\"");
    let stored = page(&bench, &["--exit-code"], 0);
    assert_eq!(value(&stored, "needs_attention", ""), Some(0));
    assert_eq!(value(&stored, "machine_behind", web1), Some(0));
    assert_eq!(value(&stored, "machine_healthy", web1), None);
    assert_eq!(
        value(&stored, "last_backup_timestamp_seconds", app),
        Some(0)
    );

    bench.file("machines/web1/current/services/app/data/upload", "x");
    bench.grid(&["backup", "app", "app.age"]).exits(0);
    push_build(&bench, "bad for web1", 4);
    bench.file("machines/web2/current/services/app/data/broken", "");
    bench.edit("[nodes]", "[nodes]\nnew = { root = 'machines/new' }");
    let probed = page(&bench, &["--probe", "--exit-code"], 6);
    for (name, labels, expected) in [
        ("needs_attention", "", 1),
        ("machine_behind", ",node=\"new\"", 1),
        ("machine_healthy", web1, 1),
        ("machine_healthy", web2, 0),
        ("machine_reachable", web2, 1),
        ("service_healthy", &format!("{web1}{app}"), 1),
        ("service_healthy", &format!("{web2}{app}"), 0),
        ("rollout_halted", app, 1),
    ] {
        assert_eq!(
            value(&probed, name, labels),
            Some(expected),
            "{name}{labels}\n{probed}"
        );
    }
    let [before, after] = [&stored, &probed].map(|page| value(page, "timestamp_seconds", ""));
    assert!((before..=after).contains(&value(&probed, "last_backup_timestamp_seconds", app)));

    let site = Bench::new(
        "mesh.name = 'shop'\n[signals]\nmode = 'poll'\n[nodes.a]\naddress = '127.0.0.1'\ncourier = 'manifests'\nfolder = 'a'",
    );
    site.grid(&["push", "--all"]).exits(0);
    let of_site = page(&site, &[], 0);
    assert!(
        value(
            &of_site,
            "certificate_expiry_timestamp_seconds",
            ",node=\"a\",service=\"site\""
        ) > after
    );
    let (pages, names) = (
        probed + &of_site,
        regex::Regex::new(r"grid_status_\w+").unwrap(),
    );
    for name in names.find_iter(include_str!("../../../packaging/alerts.yml")) {
        assert!(
            pages.contains(&format!("# TYPE {} ", name.as_str())),
            "{name:?}"
        );
    }
}
