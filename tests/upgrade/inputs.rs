//! A release without the file `inputs` is migrated without a restart, unless the same push changes an input.

use super::{Fixture, callees, keys};

/// The restarts in the plan after this edit of the declaration.
fn restarts(fixture: &Fixture, from: &str, to: &str) -> Vec<String> {
    let declaration = fixture.bench.read("mesh.toml");
    fixture.bench.edit(from, to);
    let plan = fixture.grid(&["plan"]).stdout();
    fixture.bench.file("mesh.toml", &declaration);
    let restarts = plan
        .lines()
        .filter_map(|line| line.strip_prefix("    restart "))
        // The upgrade reloads the balancer, whose route gains the rules for credentials.
        .filter(|restart| *restart != "shop-web (new settings)");
    restarts.map(str::to_owned).collect()
}

#[test]
fn a_changed_apply_restarts_its_service() {
    require!("faketime");
    let fixture = keys::import();
    let apply = r#"apply = ["true", "apply"]"#;
    for changed in [
        "apply = ['true']",
        "apply = ['true', 'appl']",
        "apply = ['true', 'apply', '']",
        "",
    ] {
        assert_eq!(
            restarts(&fixture, apply, changed),
            ["client (new apply)"],
            "{changed}"
        );
    }
    let added = restarts(
        &fixture,
        "[services.api]",
        "[services.api]\napply = ['true']",
    );
    assert_eq!(added, ["api (new apply)"]);
}

#[test]
fn a_check_restarts_nothing() {
    require!("faketime");
    let fixture = keys::import();
    for service in ["[services.api]", "[services.built]", "[services.model]"] {
        let checked = format!("{service}\ncheck = ['true']");
        assert_eq!(restarts(&fixture, service, &checked), [""; 0], "{service}");
    }
}

#[test]
fn a_removed_overlap_restarts_its_service() {
    require!("faketime");
    let fixture = keys::import();
    // The machine has the files of this version.
    fixture.bench.edit(r#"content = "v3""#, r#"content = "v2""#);
    assert_eq!(
        restarts(&fixture, "overlap = true", "overlap  = true"),
        [""; 0]
    );
    let removed = restarts(&fixture, "overlap = true", "overlap = false");
    assert!(
        removed.iter().any(|line| line.starts_with("shop (")),
        "{removed:?}"
    );
}

#[test]
fn an_address_that_becomes_a_prefix_of_the_former_one_restarts_the_server() {
    require!("faketime");
    let fixture = callees::unpack();
    let provides = r#"kind = "postgresql""#;
    let with_host = |host| restarts(&fixture, provides, &format!("{provides}, host = '{host}'"));
    assert_eq!(with_host("10.159.7.11"), [""; 0]);
    let shortened = with_host("10.159.7.1");
    assert!(
        shortened.contains(&"db (new apply)".to_owned()),
        "{shortened:?}"
    );
}

/// `fixtures/upgrade/generate-scripts.sh` describes the fixture. Each `apply` adds a line to `applied`.
fn with_machines() -> Fixture {
    Fixture::unpack_at("b5e7444a-scripts", "/tmp/grid-upgrade-scripts")
}

#[test]
fn new_scripts_arrive_without_a_restart_and_a_later_change_has_one() {
    require!("faketime");
    let (moved, unmoved) = ("localhost", "127.0.0.1");
    // Another address and a takeover make the push ask the machine first.
    for (address, push) in [
        (unmoved, &["push", "--behind"][..]),
        (moved, &["push", "m"]),
        (unmoved, &["push", "m", "--take-over"]),
    ] {
        let fixture = with_machines();
        fixture.bench.edit(unmoved, address);
        fixture.grid(push);
        fixture.grid(&["status", "--exit-code"]);
        assert_eq!(fixture.bench.read("applied"), "", "{push:?}");
        for (from, to) in [("good\"", "good too\""), ("good too\"", "good\"")] {
            fixture.bench.edit(from, to);
            fixture.grid(&["push", "--behind"]);
        }
        assert_eq!(fixture.bench.read("applied"), "app\napp\n", "{push:?}");
    }
}

#[test]
fn the_first_push_repairs_an_unhealthy_service() {
    require!("faketime");
    let fixture = with_machines();
    std::fs::remove_file(fixture.bench.path("applied")).unwrap();
    fixture.grid(&["push", "m"]);
    assert_eq!(fixture.bench.read("applied"), "app\n");
}

#[test]
fn new_scripts_are_no_part_of_a_failed_change() {
    require!("faketime");
    let fixture = with_machines();
    fixture.bench.edit("good\"", "bad\"");
    let push = fixture.run(&["push", "--behind"]).exits(4);
    let shown = push.prints("its change did not arrive").all();
    assert!(!shown.contains("its change arrived"), "{shown}");
    assert_eq!(fixture.bench.read("applied"), "app\napp\n");
}

#[test]
fn a_new_text_of_an_http_check_resumes_no_halt() {
    require!("faketime");
    let fixture = with_machines();
    let plan = ["--mesh", "halted", "plan"];
    fixture.run(&plan).exits(4).prints("restart of page halted");
    fixture.bench.file("halted/key", "first-corrected");
    fixture.grid(&plan).prints("restart page (new files)");
}
