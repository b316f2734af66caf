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
        .filter_map(|line| line.strip_prefix("    restart "));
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
