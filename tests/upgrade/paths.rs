//! Routes with paths, image options and the records of processes survive an upgrade from 095922ea.
//! `fixtures/upgrade/generate-paths.sh` describes the fixture.
//!
//! The fixture has no machines, so the tests run today's shell functions on a machine's files.

use std::process::Command;

use super::Fixture;

pub(super) fn unpack() -> Fixture {
    Fixture::unpack_at("095922ea-paths", "/tmp/grid-upgrade-paths")
}

fn run_on_records(fixture: &Fixture, script: &str) -> String {
    let output = Command::new("bash")
        .args(["-c", script])
        .env("src", concat!(env!("CARGO_MANIFEST_DIR"), "/src"))
        .env("root", fixture.bench.path("records/grid/bed"))
        .env("state", fixture.bench.path("records/grid-balancer"))
        .output()
        .unwrap();
    assert!(output.status.success(), "{output:?}");
    String::from_utf8(output.stdout).unwrap()
}

#[test]
fn the_store_keeps_the_options_and_the_user_of_an_image() {
    require!("faketime");
    let fixture = unpack();
    assert_eq!(
        fixture.json(&["history"]),
        fixture.json_file("expected/history.json")
    );
    fixture.assert_stored(&[r"declared_options: \[[^\]]*NET_RAW", "has_user: true"]);
}

#[test]
fn installed_routes_keep_their_paths_and_wildcards() {
    let script = ". $src/compose/web/routing.sh; print_host_rules; print_path_rules";
    let rules = run_on_records(&unpack(), script);
    for rule in [
        r"txn.owner\) str\(bed.front\) .* \*.shop.example ",
        r"txn.backend\) str\(bed.api\) .* shop.example .* /api/ ",
    ] {
        assert!(regex::Regex::new(rule).unwrap().is_match(&rules), "{rules}");
    }
}

#[test]
fn only_a_file_from_after_the_recorded_start_is_unsaved() {
    let script = "for name in basics caches command_files service_directory sqlite written_files unsaved_files; do
            . $src/shell_library/$name.sh
        done
        test -f $root/current/services/worker/state.json && svc=worker &&
            select_running_directory && find_unsaved && print_unsaved";
    assert_eq!(run_on_records(&unpack(), script), "orders.json\n");
}

#[test]
fn the_worker_that_a_restore_stopped_is_started() {
    let script = r#"service=worker tag=$(cat $root/setup/.worker.stopped)
        touch $root/grid.bed.worker.main.service
        . <(sed "s,/etc/systemd/system,$root," $src/compose/data_scripts/processes.sh)
        sleep() { :; }; are_steady() { :; }
        systemctl() { if [ $1 = is-active ]; then echo inactive; else echo "$@"; fi; }
        has_tag $running && resume_running"#;
    assert_eq!(
        run_on_records(&unpack(), script),
        "start grid.bed.worker.main.service\n"
    );
}
