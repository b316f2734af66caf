//! `run.NAME.count`. The beds `running-work` and `images` run real copies.

use crate::support::Bench;
use crate::support::team::{FULL, OUTDATED, Team, UNBUILT};

fn declare(keys: &str) -> Bench {
    let bench = Bench::bare();
    let head = "mesh.name = 'shop'\n[nodes.box]\n[services.app]\nnode = 'box'";
    bench.file("mesh.toml", &format!("{head}\n{keys}\n"));
    bench
}

#[test]
fn the_count_is_from_1_to_64() {
    for (count, code) in [(-1, 3), (0, 3), (1, 0), (64, 0), (65, 3), (258, 3)] {
        let bench = declare(&format!("run.a = {{ command = ['a'], count = {count} }}"));
        let output = bench.grid(&["check"]).exits(code).all();
        assert_eq!(output.contains("from 1 to 64"), code == 3, "{output}");
        assert_eq!(output.contains("stopped = [\"a\"]"), count == 0, "{output}");
    }
}

#[test]
fn only_a_worker_can_have_copies() {
    const SERVER: &str = "own number of workers, or run the service on more machines";
    for (keys, message) in [
        ("run.a.schedule = 'daily'", "it has a `schedule`"),
        ("run.a.socket = 8000", "it has a `socket`"),
        ("run.a.everywhere = false", "it has `everywhere = false`"),
        ("web = { domains = ['a.example'], https = false }", SERVER),
        ("provides = { kind = 'custom', port = 7700 }", SERVER),
        ("image = { name = 'a.example/a:1', port = 80 }", SERVER),
    ] {
        let bench = declare(&format!("run.a.command = ['a']\nrun.a.count = 2\n{keys}"));
        let seen = bench.grid(&["check"]).exits(3);
        seen.prints("a cannot have copies").prints(message);
        bench.edit("count = 2", "count = 1");
        bench.grid(&["check"]).exits(0);
    }
}

#[test]
fn copies_of_a_scheduler_are_refused_and_those_of_a_worker_that_schedules_are_named() {
    for (words, code) in [("'beat'", 3), ("'worker', '-B'", 0)] {
        declare(&format!(
            "run.a = {{ command = ['celery', {words}], count = 2 }}"
        ))
        .grid(&["check"])
        .exits(code)
        .prints("every periodic task");
    }
}

#[test]
fn a_count_of_1_changes_no_file_of_the_release() {
    let bench = declare("run.a = { command = ['a'], count = 1 }");
    let release = || bench.grid(&["compose", "box", "--json"]).exits(0).all();
    let before = release();
    bench.edit(", count = 1", "");
    assert_eq!(release(), before);
}

const WORKER: &str = "run.worker = { command = ['/bin/true'], count = 2 }";

/// `app` has two versions, both with [`WORKER`].
fn deployed() -> Team {
    let team = Team::new().mock("app/*");
    team.add_to_app(WORKER);
    team.deploy();
    assert_eq!(state(&team), ("v2".to_owned(), 2));
    team
}

/// The code of `app`, and the number of its worker's units.
fn state(team: &Team) -> (String, usize) {
    let units = std::fs::read_dir(team.bench.path("units")).unwrap();
    let names = units.map(|unit| unit.unwrap().file_name().into_string().unwrap());
    let copies = names.filter(|name| name.contains(".app.worker") && name.ends_with(".service"));
    (team.read("a", "app/code"), copies.count())
}

#[test]
fn a_count_arrives_without_code_and_while_the_version_waits() {
    require!("git", "root");
    let team = deployed();
    team.edit("count = 2", "count = 4");
    team.build("app", "v3");
    team.commit();
    team.grid(UNBUILT, "push --keep-versions").exits(0);
    assert_eq!(state(&team), ("v2".to_owned(), 4));

    team.edit("count = 4", "count = 1");
    team.edit(r#"persist = ["uploads/"]"#, "persist = ['media/']");
    team.commit();
    team.push().exits(4).prints("uploads");
    assert_eq!(state(&team), ("v2".to_owned(), 1));

    team.edit_in(OUTDATED, "count = 2", "count = 5");
    let seen = team.grid(OUTDATED, "push --keep-versions").exits(4);
    seen.prints("its edit of `count` of app is not delivered");
    assert_eq!(state(&team), ("v2".to_owned(), 1));
}

#[test]
fn a_count_outlasts_a_rollback_and_does_not_end_it() {
    require!("git", "root");
    let team = deployed();
    team.edit("count = 2", "count = 3");
    team.commit();
    team.push().exits(0);
    team.grid(FULL, "rollback app").exits(0);
    assert_eq!(state(&team), ("v1".to_owned(), 3));
    team.edit("count = 3", "count = 5");
    team.commit();
    team.push().exits(0);
    assert_eq!(state(&team), ("v1".to_owned(), 5));
}

#[test]
fn a_version_that_cannot_have_the_copies_ignores_the_count() {
    require!("git", "root");
    for (earlier, units) in [
        ("run.other = ['/bin/true']", 0),
        ("run.worker = { command = ['a'], schedule = 'daily' }", 1),
        ("run.worker = { command = ['a'], everywhere = false }", 1),
    ] {
        let team = Team::new().mock("app/*");
        team.add_to_app(earlier);
        team.deploy();
        team.edit(earlier, WORKER);
        team.commit();
        team.push().exits(0);
        assert_eq!(state(&team).1, 2);
        team.grid(FULL, "rollback app").exits(0);
        assert_eq!(state(&team).1, units, "{earlier}");
    }
}

#[test]
fn a_missing_volume_blocks_a_start_but_no_stop() {
    require!("git", "root");
    let team = deployed();
    let record = "machines/a/volumes/app";
    team.bench.file(record, "/mnt/detached\n");
    let push = |old, new, copies| {
        team.edit(old, new);
        team.commit();
        let seen = team.grid(FULL, "push --keep-versions");
        assert_eq!(state(&team).1, copies, "{}", seen.all());
        seen
    };
    let seen = push("count = 2", "count = 3", 2);
    seen.exits(4).prints("is not mounted");
    push("count = 3 }", "count = 3 }\nstopped = ['worker']", 0).exits(0);
    let seen = push("stopped = ['worker']", "", 0);
    seen.exits(4).prints("is not mounted");
}

#[test]
fn a_provider_loads_its_accounts_when_a_process_starts() {
    require!("git", "root");
    let team = Team::new().mock("db/[!l]*");
    team.edit(
        r#"load = ["true"], check = ["true"] }"#,
        "load = ['sh', '-c', 'echo load >>BENCH/applied'], check = ['true'] }\n\
         run = { server = ['serve'], exporter = ['export'] }\nstopped = ['server']",
    );
    team.deploy();
    team.take_applied();
    team.edit("stopped = ['server']", "");
    team.commit();
    team.push().exits(0).prints("started db.server");
    assert_eq!(team.take_applied(), ["load"]);
}

#[test]
fn an_earlier_version_keeps_the_count_of_a_renamed_worker() {
    require!("git", "root");
    let team = deployed();
    team.edit("run.worker", "run.jobs");
    team.commit();
    team.push().exits(0);
    assert_eq!(state(&team).1, 0);
    team.grid(FULL, "rollback app").exits(0);
    assert_eq!(state(&team).1, 2);
    let status = team.grid(FULL, "status --json").all();
    assert!(!status.contains("differs"), "{status}");
    for command in ["push --all", "push --keep-versions"] {
        let output = team.grid(FULL, command).exits(0).all();
        assert!(!output.contains("`count`"), "{output}");
        assert_eq!(state(&team).1, 2, "{command}");
    }
}

#[test]
fn a_rollback_restarts_a_worker_whose_command_changed_while_it_was_stopped() {
    require!("git", "root");
    let team = deployed();
    team.add_to_app("stopped = ['worker']");
    team.commit();
    team.push().exits(0);
    team.edit("stopped = ['worker']", "");
    team.edit("/bin/true", "/bin/echo");
    team.commit();
    team.push().exits(0);
    let output = team.grid(FULL, "rollback app").exits(0).all();
    assert!(!output.contains("drifted"), "{output}");
    assert!(output.contains("applied app"), "{output}");
}

#[test]
fn an_invalid_checkout_does_not_pretend_to_deliver_a_count_of_1() {
    require!("git", "root");
    let team = deployed();
    team.append("[services.other]\nnode = 'unknown'");
    team.grid(FULL, "push --keep-versions").exits(0);
    for (old, new) in [("count = 2", "count = 1"), ("count = 1", "count = 99")] {
        team.edit(old, new);
        let seen = team.grid(FULL, "push --keep-versions").exits(4);
        seen.prints("its edit of `count` of app is not delivered");
        assert_eq!(state(&team).1, 2);
    }
}

#[test]
fn a_worker_with_a_runtime_directory_gets_and_loses_copies_without_a_restart() {
    require!("git", "root");
    let team = Team::new().mock("app/*");
    team.add_to_app(&WORKER.replace('}', ", systemd.Service.RuntimeDirectory = 'app' }"));
    team.deploy();
    for (old, new) in [("count = 2", "count = 1"), ("count = 1", "count = 2")] {
        team.edit(old, new);
        let output = team.grid(FULL, "push --keep-versions").exits(0).all();
        assert!(!output.contains("applied app"), "{output}");
        assert!(output.contains(" app.worker_2"), "{output}");
    }
}
