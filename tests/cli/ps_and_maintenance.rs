//! `grid maintenance` and `grid ps` without a balancer or systemd. The bed `on-call` has both.

use crate::support::schema::hold;
use crate::support::{Bench, one_service};

/// `tool` is deployed, and `app` only declared.
fn declared() -> Bench {
    let bench = Bench::new("");
    let head = "mesh.name = 'shop'\nnodes.m = { courier = 'local', root = 'm' }\n\
                services.tool = { node = 'm', apply = ['true'] }\n";
    bench.file("mesh.toml", head);
    bench.grid(&["push", "--all"]).exits(0);
    let app = "[services.app]\nnode = 'm'\nrun.web = ['serve']\n\
               files = [{ path = 'code', source = 'not-built' }]\n\
               web = { domains = ['shop.example'], https = false }\n";
    bench.file("mesh.toml", &format!("{head}{app}"));
    bench
}

#[test]
fn maintenance_needs_a_deployed_route() {
    let bench = declared();
    for (service, message) in [
        ("ap", "did you mean app?"),
        ("App!", "invalid name"),
        ("app", "`grid push --behind` deploys it"),
        ("app-web", "name the route's service, app"),
        ("tool", "only a service with `web` has one"),
    ] {
        for state in ["on", "off"] {
            let seen = bench.grid(&["maintenance", service, state]);
            seen.exits(2).prints(message);
        }
    }
}

#[test]
fn a_page_is_a_file_of_at_most_16_kib() {
    let bench = declared();
    bench.file("empty", "");
    bench.file("full", &"x".repeat(16 * 1024));
    bench.file("long", &"x".repeat(16 * 1024 + 1));
    for (file, message) in [
        ("absent", "No such file"),
        ("m", "it is not a regular file"),
        ("empty", "it is empty"),
        ("long", "it exceeds 16 KiB"),
        ("full", "no balancer of grid has a route to app"),
    ] {
        let path = bench.path(file);
        let arguments = ["maintenance", "app", "on", "--page", path.to_str().unwrap()];
        bench.grid(&arguments).exits(2).prints(message);
    }
}

#[test]
fn the_options_of_maintenance_need_on() {
    let bench = declared();
    for option in ["--freeze", "--page=page.html"] {
        let seen = bench.grid(&["maintenance", "app", "off", option]);
        seen.exits(2).prints("--page and --freeze need `on`");
    }
}

#[test]
fn ps_lists_only_deployed_processes_and_needs_no_source() {
    let bench = declared();
    let seen = bench.grid(&["ps", "app"]).exits(0);
    seen.prints("no process in `run` of app is deployed");
    let seen = bench.grid(&["ps", "ap"]).exits(2);
    seen.prints("did you mean app?");
    let seen = bench.grid(&["ps", "--json"]).exits(0);
    let listing: serde_json::Value = serde_json::from_slice(seen.raw()).unwrap();
    assert_eq!(listing["processes"], serde_json::json!([]));
    hold("ps", &[listing]);
}

#[test]
fn a_container_without_figures_does_not_fail_its_machine() {
    let bench = one_service("");
    bench.file("grid.box.service", "Environment=GRID_CONTAINER=grid.box\n");
    bench.file("containers/grid.box/file", "");
    bench.file("engine", "sh engine.sh\n");
    bench.file("engine.sh", "echo 7");
    bench.file("proc/7/cgroup", "0::/ended.scope\n");
    let figures = include_str!("../../src/ops/processes/figures.sh")
        .replace("/run/grid-containers/", "containers/")
        .replace("/proc/", "proc/");
    let script = format!("systemctl() {{ :; }}; root=. prefix=./grid.box.\n{figures}");
    let output = bench.around("sh").args(["-c", &script]).output().unwrap();
    bench.seen(output, &[]).exits(0).prints("MemoryCurrent=");
}
