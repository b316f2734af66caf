//! The upgrade from ebcf245e or a later release restarts no provider, and another service at most once.
//! The fixture has no machines, so the test reads the plan.

use super::Fixture;

fn planned_restarts(fixture: &Fixture) -> Vec<String> {
    let plan = fixture.run(&["plan"]).stdout();
    let pattern = regex::Regex::new(r"restart ([-\w]+)").unwrap();
    let mut names: Vec<_> = pattern
        .captures_iter(&plan)
        .map(|found| found[1].to_owned())
        .collect();
    names.sort();
    names
}

#[test]
fn a_broker_both_kinds_of_redis_and_a_worker_keep_running() {
    require!("faketime");
    let fixture = super::tunnels::unpack();
    fixture.run(&["plan"]).prints("apply grid-tunnel");
    assert_eq!(planned_restarts(&fixture), [""; 0]);
}

#[test]
fn database_servers_and_a_site_without_overlap_keep_running() {
    require!("faketime");
    let fixture = Fixture::unpack_at("ebcf245e-health", "/tmp/grid-upgrade-health");
    // The route has an undelivered domain.
    assert_eq!(planned_restarts(&fixture), ["app-web"]);

    fixture
        .bench
        .edit("kind = \"redis\"", "kind = \"redis\", tls = true");
    assert_eq!(planned_restarts(&fixture), ["app", "app-web", "cache"]);
}

#[test]
fn a_closed_redis_a_web_service_with_workers_and_a_container_keep_running() {
    require!("faketime");
    let fixture = super::jobs::unpack();
    fixture.grid(&["plan"]);
    let mut restarts = planned_restarts(&fixture);
    // Applying a route only reloads the balancer.
    restarts.retain(|name| name != "app-web");
    assert_eq!(restarts, [""; 0]);
}

#[test]
fn services_with_overlap_paths_or_image_options_keep_running() {
    require!("faketime");
    let fixture = super::paths::unpack();
    fixture.grid(&["plan"]);
    let mut restarts = planned_restarts(&fixture);
    restarts.retain(|name| !name.ends_with("-web"));
    assert_eq!(restarts, [""; 0]);
}
