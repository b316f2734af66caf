//! The records of failed services, large files and a take-back survive an upgrade from 095922ea.
//! `fixtures/upgrade/generate-neighbours.sh` describes the fixture.

use super::Fixture;

fn unpack() -> Fixture {
    let mut fixture = Fixture::unpack_at("095922ea-neighbours", "/tmp/grid-upgrade-neighbours");
    let cache = fixture.bench.path("cache").display().to_string();
    fixture
        .bench
        .variables
        .insert("XDG_CACHE_HOME".into(), cache);
    fixture
}

#[test]
fn a_failed_version_holds_only_its_recorded_companion() {
    require!("faketime");
    let fixture = unpack();
    let bench = &fixture.bench;
    assert_eq!(
        fixture.json(&["history"]),
        fixture.json_file("expected/history.json")
    );
    bench.file("blog.version", "2\n");
    fixture.run(&["push", "one"]).exits(4);
    let version = |name| {
        bench.read(&format!(
            "machines/one/grid/current/services/{name}/version"
        ))
    };
    assert_eq!(
        ["billing", "shop", "blog"].map(version),
        ["1\n", "1\n", "2\n"]
    );
}

#[test]
fn a_service_whose_rollback_failed_is_started() {
    require!("faketime");
    let fixture = unpack();
    let bench = &fixture.bench;
    std::fs::remove_file(bench.path("billing.dead")).unwrap();
    bench.file("billing.version", "1\n");
    bench.file("shop.version", "1\n");
    fixture.grid(&["push", "--all"]);
    assert_eq!(bench.read("starts"), "billing\n");
    assert!(!bench.path("machines/one/grid/current/.down").exists());
}

#[test]
fn recorded_digests_hide_no_change_and_left_files_stay() {
    require!("faketime");
    let fixture = unpack();
    let (bench, weights) = (&fixture.bench, "x".repeat(5 << 20));
    std::fs::remove_file(bench.path("billing.dead")).unwrap();
    bench.file("weights", &weights);
    fixture.grid(&["push", "--behind"]);
    let read = |path: &str| bench.read(&format!("machines/two/grid/{path}"));
    assert!(read("current/services/weights/weights") == weights);
    let left = read("set-aside/.left.model.uploads");
    let contents = left
        .lines()
        .map(|path| read(&format!("set-aside/model/{path}")));
    assert_eq!(contents.collect::<Vec<_>>(), ["earlier"; 9]);
}
